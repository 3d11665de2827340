"""Test that `init` finds the branch and the folders of the usual repositories, and that its settings work."""

import shutil

import pytest

from tests import gitrepo
from tests.cli.shell import run
from tests.project.checkout import ROOT
from tests.setup.specs import (
    GRAPH,
    MODEL_ROUTE,
    MODEL_SERVER,
    WEB_APPLICATION,
    model_server,
    overlays,
    serving,
)

pytestmark = pytest.mark.slow


def run_all(user):
    for pipeline in user.pipelines:
        user("once", "-p", pipeline["name"])


def paths(user):
    return {pipeline["name"]: pipeline["source"]["paths"] for pipeline in user.pipelines}


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (["chat.yaml"], ["."]),
        (["specs/team/chat.yaml", "examples/other.yaml"], ["specs"]),
        (["k8s/models/chat.yaml", "k8s/models/more/other.yaml"], ["k8s/models"]),
        (["one/chat.yaml", "two/other.yaml"], ["one", "two"]),
    ],
)
def test_plain_files_reach_a_canary_gate(user, with_metrics, files, expected):
    user.has({file: serving(file.rpartition("/")[2].removesuffix(".yaml")) for file in files})
    user("init", *with_metrics)
    user("once")
    user.change_image(files[0])
    user.push()
    user("once")
    assert paths(user) == {"default": expected}
    assert "ttft" in user.gates()["canary"]


def test_unrelated_manifests_are_left_out_and_routes_are_read(user):
    user.has(
        {
            "k8s/models/chat.yaml": serving(),
            "k8s/routing/route.yaml": f"{MODEL_ROUTE}---\n{MODEL_SERVER}",
            "k8s/web/web.yaml": WEB_APPLICATION,
            "mkdocs.yml": "site_name: docs\n",
        }
    )
    proposal = user.init()
    assert paths(user) == {"default": ["k8s/models", "k8s/routing"]}
    assert (proposal["refused"], user.policy(proposal["workloads"][0])["route"]) == ([], "ModelRoute/chat")
    assert any("k8s/web" in note for note in proposal["assumed"])


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize("extra", ["", "namespace: llm-{name}\nnameSuffix: -{name}"], ids=["same", "renamed"])
def test_overlays_become_pipelines_in_rollout_order(user, extra):
    user.has(overlays("prod", "staging", extra=extra))
    user("init")
    assert [(pipeline["name"], pipeline.get("after")) for pipeline in user.pipelines] == [
        ("staging", None),
        ("prod", ["staging"]),
    ]
    assert gitrepo.git(user.checkout, "diff", "--name-only") == ""
    user.push()
    run_all(user)
    user.change_image("apps/base/chat.yaml")
    user.push()
    run_all(user)
    assert list(user.gates()) == ["canary"]
    assert "staging" in user("status", "-p", "prod").out


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize("folder", ["", "specs/"])
def test_single_kustomization_gets_its_policy_without_an_edit(user, folder):
    user.has({f"{folder}chat.yaml": serving(), f"{folder}kustomization.yaml": "resources: [chat.yaml]\n"})
    user("init")
    user.push()
    user("once")
    user.change_image(f"{folder}chat.yaml")
    user.push()
    user("once")
    assert list(user.gates()) == ["canary"]


@pytest.mark.usefixtures("tools")
def test_settings_for_two_named_repositories_work_without_a_commit(user):
    user.has({"specs/chat.yaml": model_server(), "specs/kustomization.yaml": "resources: [chat.yaml]\n"})
    proposal = user.init(user.origin, gitrepo.make_bare(user.folder / "output.git"))
    user("once")
    assert paths(user) == {"default": ["specs"]}
    assert "source.paths" in proposal["toDo"][0]


def test_two_named_repositories_stay_one_pipeline_if_they_can(user):
    user.has({"specs/staging/chat.yaml": serving("small"), "specs/prod/chat.yaml": serving()})
    user("init", user.origin, gitrepo.make_bare(user.folder / "output.git"))
    user("once")
    assert paths(user) == {"default": ["specs"]}


@pytest.mark.usefixtures("tools")
def test_overlays_of_clusters_are_kept_apart_and_a_broken_one_is_reported(user):
    user.has(
        {**overlays("east", "west"), "apps/overlays/prod/kustomization.yaml": "resources: [gone.yaml]\n"}
    )
    proposal = user.init()
    assert set(paths(user)) == {"east", "west"}
    assert [workload["canary"] for workload in proposal["workloads"]] == [True, True]
    assert "Not part of any pipeline: apps/overlays/prod" in " ".join(proposal["assumed"])


@pytest.mark.usefixtures("tools")
def test_chart_gets_a_release_for_each_values_file(user):
    shutil.copytree(ROOT / "examples/11-helm-chart/specs/charts", user.checkout / "charts")
    user.has(
        {
            "charts/llm/values-staging.yaml": "image: {tag: a}\nreplicas: 2\n",
            "envs/prod/values.yaml": "image: {tag: a}\nreplicas: 4\n",
        }
    )
    proposal = user.init("-n", "serving")
    assert [(workload["pipeline"], len(workload["steps"])) for workload in proposal["workloads"]] == [
        ("staging", 2),
        ("prod", 3),
    ]
    user.push()
    run_all(user)
    assert "rollouts/prod/serving/llm/capacity/modelserving.yaml" in gitrepo.paths(user.origin, "rollouts")


@pytest.mark.usefixtures("tools")
def test_chart_that_does_not_render_is_reported(user):
    shutil.copytree(ROOT / "examples/11-helm-chart/specs/charts", user.checkout / "charts")
    user.has({"models/chat.yaml": model_server()})
    proposal = user.init()
    assert list(proposal["files"]) == ["models/chat-rollout.yaml"]
    assert "set image.tag" in proposal["toDo"][0]


@pytest.mark.usefixtures("tools")
def test_repository_that_is_one_chart_gets_releases(user):
    shutil.copytree(ROOT / "examples/11-helm-chart/specs/charts/llm", user.checkout, dirs_exist_ok=True)
    user.has({f"values-{name}.yaml": "image: {tag: a}\n" for name in ("staging", "prod")})
    user("init", "--commit")
    user.git("push", "origin", "HEAD")
    run_all(user)
    assert paths(user) == {"staging": ["releases/staging"], "prod": ["releases/prod"]}


def test_new_routes_of_two_pipelines_do_not_take_the_same_requests(user):
    user.has(
        {
            f"{name}/chat.yaml": GRAPH.replace("namespace: serving", f"namespace: {name}")
            for name in ("staging", "prod")
        }
    )
    workloads = user.init("--gateway", "gateways/edge")["workloads"]
    staging, production = (user.policy(workload)["gateway"]["matches"] for workload in workloads)
    assert staging != production


def test_foreign_yaml_beside_the_manifests_gets_a_remedy(user):
    user.has({"chat.yaml": serving(), "mkdocs.yml": "site_name: Models\n"})
    assert "mkdocs.yml" in user.init()["toDo"][0]


def test_manifest_without_a_namespace_gets_the_chosen_one(user):
    user.has({"specs/chat.yaml": serving().replace("  namespace: serving\n", "")})
    assert any("--namespace" in note for note in user.init("--dry-run")["assumed"])
    assert user.init("-n", "llm")["workloads"][0]["namespace"] == "llm"
    assert user.pipelines[0]["defaultNamespace"] == "llm"


def test_remote_is_read_at_its_default_branch(user, monkeypatch):
    gitrepo.commit_files(user.origin, "trunk", {"models/chat.yaml": model_server()})
    gitrepo.commit_files(user.origin, "feature", {"README": "x"})
    gitrepo.git(user.origin, "symbolic-ref", "HEAD", "refs/heads/trunk")
    monkeypatch.chdir(user.folder)
    user("init", user.origin)
    assert user.pipelines[0]["source"] == {"url": str(user.origin), "branch": "trunk", "paths": ["models"]}
    assert (user.folder / "gitops-rollout-proposal/models/chat-rollout.yaml").is_file()
    user("once")


def test_path_is_relative_to_the_current_folder(user, monkeypatch):
    user.has({"k8s/one/chat.yaml": serving(), "k8s/two/other.yaml": model_server("other")})
    monkeypatch.chdir("k8s")
    assert list(user.init("--path", "two")["files"]) == ["k8s/two/other-rollout.yaml"]
    assert (user.checkout / "k8s/two/other-rollout.yaml").is_file()


def test_folder_whose_only_spec_is_unreadable_is_reported(user):
    user.has({"models/chat.yaml": serving().replace("namespace: serving", "namespace: <your-namespace>")})
    refused = run("init")
    assert (refused.code, "models/chat.yaml" in refused.err) == (2, True)
    assert not user.git("status", "--porcelain")
