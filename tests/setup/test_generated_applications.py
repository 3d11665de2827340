"""`init` takes the servers of the Applications that a local chart or an ApplicationSet makes."""

import pytest
import yaml

from gitops_rollout.setup.init import proposing
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from tests import gitrepo
from tests.cli.shell import run
from tests.servers.chart_repositories import HelmRepository, serve
from tests.setup.charts import TEMPLATE, app_of_apps, chat, list_apps, root
from tests.setup.deployed import CHART, image_of, publish, reasons, server
from tests.setup.manifests import document, holds

pytestmark = [pytest.mark.usefixtures("tools"), pytest.mark.slow]
RELEASE = "rollout-overlays/chat/chat-release.yaml"
PRODUCTION = {"root/production.yaml": list_apps(chat("v2"))}
ITSELF = {"name": "root", "path": "root", "namespace": "argocd", "helm": {"valueFiles": ["live.yaml"]}}


def read_origin(user):
    return yaml.safe_load((user.checkout / RELEASE).read_text())["spec"]["from"]


def application_set(generator, name="{{.name}}"):
    source = {"path": "charts/llm", "helm": chat("{{.tag}}")["helm"]}
    spec = {"project": "default", "source": source, "destination": {"namespace": "ai"}}
    template = {"metadata": {"name": name}, "spec": spec | {"syncPolicy": {"automated": {"prune": True}}}}
    fields = {"goTemplate": True, "generators": [generator], "template": template}
    return document("argoproj.io/v1alpha1", "ApplicationSet", "models", fields, namespace="argocd")


MEMBERS = application_set({"list": {"elements": [{"name": "chat", "tag": "v2"}]}})
LAYOUTS = {
    "root in Git": (
        app_of_apps(chat("v1")) | PRODUCTION | {"boot/root.yaml": root(valueFiles=["production.yaml"])},
        "root/production.yaml",
        "/boot/root.yaml",
    ),
    "values in the root": (
        app_of_apps() | {"boot/root.yaml": root(valuesObject={"apps": [chat("v2")]})},
        "boot/root.yaml",
        "/boot/root.yaml",
    ),
    "installed by hand": (app_of_apps(chat("v2")), "root/values.yaml", "/root/Chart.yaml"),
    "deploys itself": (
        app_of_apps(ITSELF, chat("v1")) | {"root/live.yaml": list_apps(ITSELF, chat("v2"))},
        "root/live.yaml",
        "/root/Chart.yaml",
    ),
    "nested": (
        app_of_apps({"name": "models", "path": "models"})
        | app_of_apps(chat("v2"), folder="models")
        | {"boot/root.yaml": root()},
        "models/values.yaml",
        "/boot/root.yaml",
    ),
    "set": ({"boot/set.yaml": MEMBERS}, "boot/set.yaml", "/boot/set.yaml"),
    "set in a chart": (
        app_of_apps(template=MEMBERS.replace("{{", "{{`{{").replace("}}", "}}`}}"))
        | {"boot/root.yaml": root()},
        "root/templates/apps.yaml",
        "/boot/root.yaml",
    ),
}


@pytest.mark.parametrize(("files", "values", "origin"), LAYOUTS.values(), ids=LAYOUTS)
def test_generated_application_is_rendered_as_deployed_and_follows_edits(user, files, values, origin):
    user.has(CHART | files)

    proposal = user.init("--commit")

    assert (holds(proposal), reasons(proposal), read_origin(user)["file"]) == (set(), {}, origin)
    ((name, published),) = publish(user).items()
    assert (name, image_of(published)) == ("ai/chat", "vllm/vllm-openai:v2")
    assert "Application" not in gitrepo.git(user.origin, "ls-tree", "-r", "rollouts").title()
    assert [workload["name"] for workload in user.init("--dry-run")["workloads"]] == ["chat"]

    user.has({values: files[values].replace("v2", "v3")})
    user("once")
    assert any("v3" in message for message in user.gates().values())


def test_folder_that_a_rendered_application_deploys_is_taken_and_no_other(user):
    files = app_of_apps({"name": "chat", "path": "apps/chat"}) | {"boot/root.yaml": root()}
    user.has(files | {"apps/chat/all.yaml": server(), "apps/old/all.yaml": server("old")})

    assert list(reasons(user.init("--commit"))) == ["old"]
    assert list(publish(user)) == ["ai/chat"]


def test_broken_parent_chart_holds_the_workload_and_deletes_nothing(user):
    user.has(CHART | app_of_apps(chat("v2")) | {"boot/root.yaml": root()})
    user.init("--commit")
    before = publish(user)

    user.has({"root/templates/apps.yaml": TEMPLATE + "{{ end }}"})

    assert "the parent chart root is not rendered" in " ".join(run("once").err.split())
    assert (user.gates(), list(before)) == ({}, ["ai/chat"])


def test_parent_chart_that_cannot_be_rendered_is_named_with_helms_error(user):
    user.has(CHART | app_of_apps(chat("v2"), template=TEMPLATE + '{{ fail "no domain" }}'))

    assert "no domain" in " ".join(user.init("--dry-run")["assumed"])


def live_child(tag, **metadata):
    spec = {
        "project": "default",
        "source": {"repoURL": "https://git.example.com/team/specs", "targetRevision": "main"}
        | {"path": "charts/llm", "helm": chat(tag)["helm"]},
        "destination": {"server": "https://kubernetes.default.svc", "namespace": "ai"},
        "syncPolicy": {"automated": {"prune": True}},
    }
    return document("argoproj.io/v1alpha1", "Application", "chat", spec, namespace="argocd", **metadata)


@pytest.fixture
def init_with_cluster(user, monkeypatch):
    def init(*documents):
        facts = ClusterFacts(objects=tuple(map(yaml.safe_load, documents)))
        monkeypatch.setattr(proposing, "read_cluster", lambda *_, **__: facts)
        return user.init("--context", "test", "--dry-run")

    return init


def test_root_that_only_the_cluster_has_lends_its_values_files(user, init_with_cluster):
    user.has(CHART | app_of_apps(chat("v1")) | PRODUCTION)

    proposal = init_with_cluster(root(valueFiles=["production.yaml"]), live_child("v2"))

    origin = yaml.safe_load(proposal["files"][RELEASE])["spec"]["from"]
    assert (origin["valuesFiles"], reasons(proposal)) == (["/root/production.yaml"], {})


@pytest.mark.parametrize(
    ("live", "cause"),
    [
        ([root(valuesObject={"apps": [chat("v2")]})], "values of Application/root, which has no file"),
        ([], "the chart root may render it, but with values that Git does not state"),
    ],
)
def test_values_that_git_lacks_are_named_as_the_cause(user, init_with_cluster, live, cause):
    user.has(CHART | app_of_apps(chat("v1")))

    proposal = init_with_cluster(*live, live_child("v2"))

    assert (proposal["workloads"], cause in reasons(proposal)["chat"]) == ([], True)


@pytest.mark.parametrize(("generator", "is_taken"), [("clusters", True), ("plugin", False)])
def test_member_of_a_set_that_reads_the_cluster_is_copied_unless_it_may_hold_secrets(
    user, init_with_cluster, generator, is_taken
):
    user.has(CHART | {"boot/set.yaml": application_set({generator: {}})})

    proposal = init_with_cluster(
        live_child("v2", ownerReferences=[{"kind": "ApplicationSet", "name": "models"}])
    )

    assert ("openai:v2" in str(proposal["files"]), len(proposal["workloads"])) == (is_taken, int(is_taken))
    assert "ApplicationSet/models in boot/set.yaml" in str(
        proposal["toDo"] if is_taken else reasons(proposal)
    )


def test_fetch_charts_allows_the_repository_of_a_hand_written_release(user, tmp_path):
    with serve(HelmRepository, tmp_path, has_login=False) as charts:
        charts.publish(CHART)
        spec = {"repository": charts.url, "chart": "llm", "version": "0.1.0"}
        user.has(
            {
                "models/chat.yaml": document(
                    "gitops-rollout.io/v1alpha1", "ChartRelease", "chat", spec, namespace="ai"
                )
            }
        )

        refused = run("init")
        assert "--fetch-charts" in refused.out + refused.err
        assert "settings" not in refused.err
        assert charts.requests == []

        user.init("--fetch-charts", "--commit")

        assert user.pipelines[0]["chartRepositories"] == [{"url": charts.url}]
        assert list(publish(user)) == ["ai/chat"]


def test_values_files_of_a_parent_are_refused_without_its_chart(user):
    origin = {"kind": "Application", "file": "/boot/root.yaml", "valuesFiles": ["/root/production.yaml"]}
    release = document("gitops-rollout.io/v1alpha1", "ChartRelease", "chat", {"from": origin}, namespace="ai")
    user.has(CHART | app_of_apps(chat("v1")) | {"boot/root.yaml": root(), "specs/chat.yaml": release})

    assert "spec.from.valuesFiles" in run("validate", "specs").err
