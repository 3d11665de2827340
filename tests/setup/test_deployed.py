"""`init` takes the servers that Flux or Argo CD deploys, as they deploy them, and nothing else."""

import subprocess

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.programs import program
from tests.servers.chart_repositories import HelmRepository, Registry, serve
from tests.setup.deployed import CHART, image_of, publish, reasons, server
from tests.setup.manifests import argo, document, flux, holds
from tests.source.helm.origins import remote_release

pytestmark = pytest.mark.usefixtures("tools")


WEB = server("web", image="nginx")
SETTINGS = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {TAG: v7}}"


def build(folder):
    output = subprocess.run([program("kustomize"), "build", folder], check=True, capture_output=True).stdout
    return {(value["kind"], value["metadata"]["name"]): value for value in yaml.safe_load_all(output)}


def flux_layout(app):
    """A parent gives its children their variables, and their folder gives them their namespace."""
    references = [{"kind": "ConfigMap", "name": "settings"}, {"kind": "Secret", "name": "secrets"}]
    patch = document(
        "kustomize.toolkit.fluxcd.io/v1",
        "Kustomization",
        "all",
        {"postBuild": {"substituteFrom": references}},
    )
    metadata = {"labels": {"team": "ml"}, "annotations": {"owner": "ada"}}
    return {
        "cluster/apps.yaml": flux(
            "apps", "apps", patches=[{"patch": patch, "target": {"kind": "Kustomization"}}]
        ),
        "apps/ai/kustomization.yaml": "namespace: ai\nresources: [settings.yaml, chat/ks.yaml]",
        "apps/ai/settings.yaml": SETTINGS,
        "apps/ai/chat/ks.yaml": flux(
            "chat", "apps/ai/chat/app", targetNamespace="ai", commonMetadata=metadata
        ),
        "apps/ai/chat/app/kustomization.yaml": "resources: [all.yaml]",
        "apps/ai/chat/app/all.yaml": app,
        "apps/ai/old/ks.yaml": flux("old", "apps/ai/old/app"),
        "apps/ai/old/app/all.yaml": server("old"),
    }


@pytest.mark.slow
def test_overlay_has_the_changes_of_a_sync_object_and_its_parent(user):
    files = flux_layout(server(image="vllm/vllm-openai:${TAG}"))
    user.has(files)
    proposal = user.init("--commit")
    assert not holds(proposal)
    assert "nothing applies apps/ai/old/ks.yaml" in reasons(proposal)["old"]
    ((name, chat),) = publish(user).items()
    assert (name, image_of(chat)) == ("ai/chat", "vllm/vllm-openai:v7")
    assert (chat["metadata"]["labels"]["team"], chat["metadata"]["annotations"]["owner"]) == ("ml", "ada")
    assert chat["spec"]["template"]["metadata"] == {"labels": {"app": "chat"}}

    user.write({"apps/ai/chat/ks.yaml": files["apps/ai/chat/ks.yaml"].replace("team: ml", "team: ops")})
    assert holds(user.init("--dry-run")) == {"chat:commonMetadata"}


@pytest.mark.slow
def test_installation_has_the_variables_also_without_a_cluster(user):
    secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: hub}\nstringData: {token: '${TOKEN}'}\n"
    user.has(flux_layout(server() + secret))
    user.init("--deploy", "install", "--sync", "flux")
    _, parent = yaml.safe_load_all((user.checkout / "install/sync.yaml").read_text())
    references = [{"kind": "ConfigMap", "name": "settings"}, {"kind": "Secret", "name": "secrets"}]
    assert yaml.safe_load(parent["spec"]["patches"][-1]["patch"])["spec"] == {
        "postBuild": {"substituteFrom": references}
    }


@pytest.mark.slow
def test_outermost_kustomization_stands_in_for_a_missing_bootstrap_object(user):
    patch = {"patch": flux("chat", "chat", targetNamespace="ai")}
    user.has(
        {
            "home/kustomization.yaml": yaml.safe_dump({"resources": ["../base"], "patches": [patch]}),
            "base/kustomization.yaml": "resources: [ks.yaml]",
            "base/ks.yaml": flux("chat", "old"),
            "chat/all.yaml": server(),
            "old/all.yaml": server("old"),
        }
    )
    proposal = user.init()
    assert [(found["namespace"], found["name"]) for found in proposal["workloads"]] == [("ai", "chat")]
    assert list(reasons(proposal)) == ["old"]
    assert "home is deployed as it is written" in " ".join(proposal["assumed"])


def test_assumed_bootstrap_takes_no_server_that_a_sync_object_deploys(user):
    user.has(
        {
            "apps/kustomization.yaml": "resources: [sync.yaml, chat]",
            "apps/sync.yaml": argo("chat", "apps/chat"),
            "apps/chat/kustomization.yaml": "resources: [all.yaml]",
            "apps/chat/all.yaml": server(),
        }
    )
    assert list(user.init()["files"]) == ["rollout-policies/chat-rollout.yaml"]


def helm_release(name, image):
    spec = {"chartRef": {"kind": "OCIRepository", "name": "llm"}, "values": {"image": image}}
    return document("helm.toolkit.fluxcd.io/v2", "HelmRelease", name, spec)


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    with serve(Registry, tmp_path_factory.mktemp("charts"), has_login=False) as running:
        yield running


@pytest.mark.slow
def test_remote_chart_is_fetched_on_request_and_keeps_its_pinned_version(user, registry):
    spec = {"url": f"{registry.url}/llm", "ref": {"tag": "0.1.0"}, "insecure": True}
    app = document("source.toolkit.fluxcd.io/v1", "OCIRepository", "llm", spec)
    app += helm_release("chat", "vllm/vllm-openai:${TAG}")
    user.has(flux_layout(app))
    assert "gitops-rollout init --fetch-charts" in run("init").out
    assert "/v2/" not in (registry.folder / "log").read_text()
    assert "HELM_FAILED" in run("init", "--fetch-charts").out

    registry.publish(CHART)
    assert not holds(user.init("--fetch-charts", "--commit"))
    assert user.pipelines[0]["chartRepositories"] == [{"url": registry.url, "plainHttp": True}]
    assert image_of(publish(user)["ai/chat"]) == "vllm/vllm-openai:v7"
    release = user.checkout / "rollout-overlays/chat/chat-release.yaml"
    pinned = release.read_text()
    assert "version: 0.1.0+" in pinned

    registry.publish(CHART, "0.2.0")
    app = app.replace("0.1.0", "0.2.0") + helm_release("coder", "vllm/vllm-openai:v2")
    user.has({"apps/ai/chat/app/all.yaml": app + helm_release("hidden", "vllm/vllm-openai:${SECRET}")})
    proposal = user.init("--spare-gpus", "1")
    assert [workload["name"] for workload in proposal["workloads"]] == ["chat", "coder"]
    assert "SECRET" in reasons(proposal)["hidden"]
    assert release.read_text() == pinned


ROUTE = """{{ $v1 := .Capabilities.APIVersions.Has (printf "gateway.networking.k8s.io/v1/%s" "HTTPRoute") }}
apiVersion: gateway.networking.k8s.io/{{ ternary "v1" "v1alpha2" $v1 }}
kind: HTTPRoute
metadata: {name: docs}
"""


@pytest.mark.slow
def test_teams_own_private_chart_is_taken_by_its_folder_with_the_apis_that_it_tests_for(user, tmp_path):
    with serve(HelmRepository, tmp_path) as private:
        private.publish(CHART | {"charts/llm/templates/route.yaml": ROUTE})
        user.has(flux_layout(remote_release(private.url)))
        options = ("--path", "apps/ai/chat", "--fetch-charts", "--commit")
        assert "--chart-login" in run("init", *options).out
        user.init(*options, "--chart-login", f"{private.url}={private.folder}")
        assert list(publish(user)) == ["ai/chat"]
        route = gitrepo.git(user.origin, "grep", "-h", "^apiVersion: gateway", "rollouts")
        assert route.strip().endswith("/v1")

        release = user.checkout / "rollout-overlays/chat/chat-release.yaml"
        release.write_text(release.read_text().partition("  apiVersions:")[0])
        assert (
            "HELM_API_MISSING"
            in run("validate", "--config", "gitops-rollout.yaml", "rollout-overlays/chat").err
        )


def application_set(generator, source):
    spec = yaml.safe_load(argo("", "", source=source, destination={"namespace": "ai"}))["spec"]
    template = {"metadata": {"name": "{{name}}"}, "spec": spec}
    return document(
        "argoproj.io/v1alpha1", "ApplicationSet", "all", {"generators": [generator], "template": template}
    )


@pytest.mark.slow
def test_each_application_of_a_local_chart_is_a_release(user):
    source = {"path": "charts/llm", "helm": {"values": "image: vllm/vllm-openai:{{name}}"}}
    user.has(
        CHART
        | {"cd/all.yaml": application_set({"list": {"elements": [{"name": "a"}, {"name": "b"}]}}, source)}
    )
    proposal = user.init("--commit")
    assert (holds(proposal), proposal["leftOut"]) == (set(), [])
    images = {name: image_of(value) for name, value in publish(user).items()}
    assert images == {"ai/a": "vllm/vllm-openai:a", "ai/b": "vllm/vllm-openai:b"}


def test_chart_whose_template_names_the_engine_is_a_release(user):
    template = server("chat", image="vllm/vllm-openai:{{ .Values.tag }}")
    chart = CHART | {"charts/llm/values.yaml": "tag: v1\n", "charts/llm/templates/all.yaml": template}
    user.has(chart | {"cd/all.yaml": argo("chat", "charts/llm", destination={"namespace": "ai"})})
    assert user.init("--commit")["leftOut"] == []
    assert [image_of(value) for value in publish(user).values()] == ["vllm/vllm-openai:v1"]


def test_unknown_generator_is_a_stated_assumption(user):
    user.has(
        {
            "cd/all.yaml": application_set({"clusters": {}}, {"path": "chat"}) + argo("web", "web"),
            "chat/all.yaml": server(),
            "web/all.yaml": WEB,
        }
    )
    assumed = " ".join(user.init()["assumed"])
    assert "generator 'clusters'" in assumed
    assert "chat is deployed as it is written" in assumed


SHARED = """\
# This comment stays.
namespace: ai
labels: [{pairs: {backup: daily}}]
images: [{name: vllm/vllm-openai, newTag: v9}]
patches:
- path: scale.yaml
configMapGenerator:
- name: tuning
  envs: [tuning.env]
resources:
- %s
- web.yaml
"""
TUNED = server(envFrom=[{"configMapRef": {"name": "tuning"}}])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("entry", "files"),
    [
        ("chat", {"apps/chat/kustomization.yaml": "resources: [all.yaml]", "apps/chat/all.yaml": TUNED}),
        ("chat/all.yaml", {"apps/chat/all.yaml": TUNED, "apps/chat/old.yaml": server("old")}),
        ("all.yaml", {"apps/all.yaml": TUNED}),
        ("all.yaml", {"apps/all.yaml": TUNED + server("ui", image="ui", args=["http://chat:80"])}),
    ],
    ids=["folder", "subfolder", "file", "document"],
)
def test_shared_build_is_divided_without_a_change_to_any_object(user, entry, files):
    user.has(
        files
        | {
            "cluster/apps.yaml": flux("apps", "apps"),
            "apps/kustomization.yaml": SHARED % entry,
            "apps/scale.yaml": document("apps/v1", "Deployment", "chat", {"replicas": 2}),
            "apps/tuning.env": "A=b\n",
            "apps/web.yaml": WEB,
        }
    )
    before = build("apps")
    assert not holds(user.init("--commit"))
    assert build("apps") == before
    user.git("apply", "--index", "rollout-overlays/apps.patch.txt")
    ours = build("rollout-overlays/apps/kustomize")
    assert sorted(kind for kind, _ in ours) == ["ConfigMap", "Deployment", "Service"]
    assert ours.items() <= before.items()
    assert build("apps") == {key: before[key] for key in before.keys() - ours.keys()}
    assert (user.checkout / "apps/kustomization.yaml").read_text().startswith("# This comment stays.")
    assert "nothing to add" in run("init").err


def test_server_that_cannot_be_separated_is_left_out_until_its_folder_is_named(user):
    user.has(
        {
            "cluster/apps.yaml": flux("apps", "apps"),
            "apps/kustomization.yaml": "resources: [all.yaml]\nconfigMapGenerator: [{name: tuning}]",
            "apps/all.yaml": TUNED + TUNED.replace("chat", "web").replace("vllm", "web"),
        }
    )
    assert "Deployment/chat would differ" in reasons(user.init("--dry-run"))["chat"]
    assert holds(user.init("--path", "apps")) == {"apps:unrelated"}


def test_each_cluster_gets_its_own_overlay_and_pipeline(user):
    sites = ("east", "west")
    user.has(
        {"chat/all.yaml": server()}
        | {
            f"clusters/{site}/chat.yaml": flux(
                "chat", "chat", targetNamespace="ai", images=[{"name": "vllm/vllm-openai", "newTag": site}]
            )
            for site in sites
        }
    )
    assert not holds(user.init())
    assert [pipeline["name"] for pipeline in user.pipelines] == [*sites]
    for site in sites:
        assert image_of(build(f"rollout-overlays/chat/{site}/kustomize")["Deployment", "chat"]).endswith(site)


@pytest.mark.slow
def test_argo_cd_s_kustomize_options_are_reproduced(user):
    options = {
        "images": ["vllm/vllm-openai=mirror.test:5000/vllm-openai:v3"],
        "commonLabels": {"a": "b"},
        "namePrefix": "my-",
    }
    application = argo(
        "chat", "", source={"path": "chat", "kustomize": options}, destination={"namespace": "ai"}
    )
    user.has(
        {
            "cd/chat.yaml": application,
            "chat/kustomization.yaml": "resources: [all.yaml]",
            "chat/all.yaml": server(),
        }
    )
    assert not holds(user.init("--commit"))
    chat = publish(user)["ai/my-chat"]
    assert (image_of(chat), chat["spec"]["selector"]["matchLabels"]["a"]) == (
        "mirror.test:5000/vllm-openai:v3",
        "b",
    )


@pytest.mark.slow
@pytest.mark.parametrize("is_edited", [False, True])
def test_plain_init_adds_a_new_application_after_the_old_owner_is_gone(user, is_edited):
    user.has(
        {"cd/all.yaml": argo("chat", "chat", destination={"namespace": "ai"}), "chat/all.yaml": server()}
    )
    user.init("--commit")
    settings = user.checkout / "gitops-rollout.yaml"
    written = settings.read_text() + "# mine\n" * is_edited
    settings.write_text(written)
    user.has(
        {
            "cd/all.yaml": argo("coder", "coder", destination={"namespace": "code"}),
            "coder/all.yaml": server("coder"),
        }
    )
    proposal = user.init("--commit")
    if is_edited:
        assert settings.read_text() == written
        assert 'source.paths[1] to "rollout-overlays/coder"' in proposal["toDo"][0]
    else:
        assert sorted(publish(user)) == ["ai/chat", "code/coder"]


def test_later_server_gets_a_warning_until_it_has_a_policy_or_opts_out(user):
    def warned():
        warnings = user("validate", "specs", "-o", "json").json["warnings"]
        return [
            warning["file"]
            for warning in warnings
            if warning["code"] in ("UNGATED_SERVER", "ANNOTATION_IGNORED")
        ]

    user.has({"specs/chat.yaml": server()})
    user.init("--commit", "--deploy", "install", "--sync", "flux")
    silenced = server("tiny").replace(
        "metadata:\n", "metadata:\n  annotations: {gitops-rollout.io/ungated: 'true'}\n", 1
    )
    user.has({"specs/coder.yaml": server("coder"), "specs/tiny.yaml": silenced})
    assert warned() == ["specs/coder.yaml"]
    assert list(user.init("--commit")["files"]) == ["specs/coder-rollout.yaml"]
    assert warned() == []
    assert "nothing to add" in run("init", "--commit").err


def test_error_of_a_failed_release_is_shown(user):
    release = document("gitops-rollout.io/v1alpha1", "ChartRelease", "chat", {"chart": "/charts/llm"})
    user.has(
        CHART | {"charts/llm/templates/all.yaml": '{{ fail "no model" }}', "releases/chat.yaml": release}
    )
    assert "no model" in run("init").err


def test_diff_warns_of_an_edit_to_a_replaced_sync_object(user):
    files = flux_layout(server())
    user.has(files)
    user.init("--commit")
    written = files["apps/ai/chat/ks.yaml"]
    for edited, warns in (
        (written.replace("prune: true", "prune: false"), False),
        (written.replace("team: ml", "team: ops"), True),
    ):
        user.has({"apps/ai/chat/ks.yaml": edited})
        assert ("commonMetadata of Kustomization/chat" in user("diff", "HEAD~1", "HEAD").err) == warns


SCALE = document("apps/v1", "Deployment", "chat", {"replicas": 2})
SCALE_WEB = SCALE.replace("chat", "web")


@pytest.mark.slow
@pytest.mark.parametrize(
    "patches",
    [
        {"patches": [{"path": "web-only.yaml"}]},
        {"patches": [{"path": "both.yaml"}]},
        {"patches": [{"patch": SCALE + SCALE_WEB}]},
        {"patchesStrategicMerge": ["both.yaml"]},
    ],
    ids=["others", "mixed", "inline", "deprecated"],
)
def test_each_document_of_a_patch_goes_with_its_own_object(user, patches):
    user.has(
        {
            "cluster/apps.yaml": flux("apps", "apps"),
            "apps/kustomization.yaml": yaml.safe_dump({"resources": ["chat", "web.yaml"], **patches}),
            "apps/chat/kustomization.yaml": "resources: [all.yaml]",
            "apps/chat/all.yaml": server(),
            "apps/web.yaml": WEB + server("blog", image="nginx"),
            "apps/web-only.yaml": SCALE_WEB + SCALE.replace("chat", "blog"),
            "apps/both.yaml": SCALE_WEB + SCALE,
        }
    )
    before = build("apps")
    assert not user.init("--commit")["leftOut"]
    user.git("apply", "--index", "rollout-overlays/apps.patch.txt")
    ((_, chat),) = publish(user).items()
    assert chat["spec"]["replicas"] == before["Deployment", "chat"]["spec"]["replicas"]
    assert build("apps") == {key: value for key, value in before.items() if key[1] != "chat"}


@pytest.mark.slow
@pytest.mark.parametrize("prefix", ["", "\nnamePrefix: new-"])
def test_patch_leaves_the_server_in_a_base_that_another_cluster_builds(user, prefix):
    user.has(
        {
            "clusters/staging/apps.yaml": flux("apps", "apps/staging"),
            "clusters/production/apps.yaml": flux("apps", "apps/production"),
            "apps/staging/kustomization.yaml": "resources: [../base]",
            "apps/production/kustomization.yaml": f"resources: [../base]{prefix}",
            "apps/base/kustomization.yaml": "resources: [chat.yaml, web.yaml]",
            "apps/base/chat.yaml": server(),
            "apps/base/web.yaml": WEB + server("blog", image="nginx"),
        }
    )
    before = build("apps/staging")
    steps = " ".join(user("init", "--commit").out.split())
    if prefix:  # a deletion by name would miss
        assert "also takes them from Kustomization/apps of clusters/staging/apps.yaml" in steps
        return
    user.git("apply", "--index", "rollout-overlays/apps/production.patch.txt")
    assert build("apps/staging") == before
    assert build("apps/production") == {key: value for key, value in before.items() if key[1] != "chat"}
    user.git("apply", "--index", "rollout-overlays/apps/staging.patch.txt")
    assert build("apps/staging") == build("apps/production")


@pytest.mark.slow
@pytest.mark.parametrize(("clusters", "folder"), [(["a"], "apps/chat"), (["a", "b"], "rollout-policies")])
def test_policy_stays_out_of_a_folder_that_another_cluster_syncs(user, clusters, folder):
    files = {"base/kustomization.yaml": "resources: [chat.yaml]", "base/chat.yaml": flux("chat", "apps/chat")}
    for name in clusters:
        files[f"clusters/{name}/root.yaml"] = flux("root", f"clusters/{name}")
        files[f"clusters/{name}/kustomization.yaml"] = "resources: [root.yaml, ../../base]"
    user.has(files | {"apps/chat/all.yaml": server()})
    user.init("--commit")
    assert user.git("ls-files", "*-rollout.yaml", ":!gitops-*").split() == [f"{folder}/chat-rollout.yaml"]
    assert len(publish(user)) == 1


def local_release():
    chart = {"chart": "./charts/llm", "sourceRef": {"kind": "GitRepository", "name": "git"}}
    spec = {"chart": {"spec": chart}, "releaseName": "coder"}
    return document("helm.toolkit.fluxcd.io/v2", "HelmRelease", "chat", spec, namespace="ai")


@pytest.mark.slow
def test_helm_release_that_nothing_leads_to_beats_the_guess_from_its_chart(user):
    spec = {"url": str(user.origin), "ref": {"branch": "main"}}
    source = document("source.toolkit.fluxcd.io/v1", "GitRepository", "git", spec, namespace="ai")
    user.has(CHART | {"apps/release.yaml": local_release() + source})
    assert [(found["namespace"], found["name"]) for found in user.init()["workloads"]] == [("ai", "coder")]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "stays"), [("Ingress", True), ("PodMonitor", False)])
def test_shared_parent_keeps_the_objects_beside_a_release_unless_they_follow_its_pods(user, kind, stays):
    spec = {"url": str(user.origin), "ref": {"branch": "main"}}
    source = document("source.toolkit.fluxcd.io/v1", "GitRepository", "git", spec, namespace="ai")
    version = {"Ingress": "networking.k8s.io/v1", "PodMonitor": "monitoring.coreos.com/v1"}[kind]
    files = {
        "cluster/apps.yaml": flux("apps", "apps"),
        "apps/kustomization.yaml": "resources: [chat, web.yaml]",
        "apps/chat/kustomization.yaml": "resources: [all.yaml]",
        "apps/chat/all.yaml": local_release() + source + document(version, kind, "chat", {}, namespace="ai"),
        "apps/web.yaml": WEB + server("blog", image="nginx"),
    }
    user.has(CHART | files)
    assert [found["name"] for found in user.init("--commit")["workloads"]] == ["coder"]
    assert len(publish(user)) == 1
    published = gitrepo.git(user.origin, "ls-tree", "-r", "--name-only", "rollouts").lower()
    needs_patch = (user.checkout / "rollout-overlays/apps.patch.txt").exists()
    assert (needs_patch, "gitrepository" in published, kind.lower() in published) == (not stays,) * 3


@pytest.mark.slow
@pytest.mark.parametrize("naming", [local_release(), argo("chat", "charts/llm")], ids=["flux", "argocd"])
def test_no_release_is_guessed_for_a_chart_that_a_disabled_object_names(user, naming):
    disabled = {"apps/kustomization.yaml": "resources:\n# - release.yaml\n- web.yaml", "apps/web.yaml": WEB}
    user.has(CHART | disabled | {"apps/release.yaml": naming})
    proposal = user.init("--dry-run")
    assert not proposal["workloads"]
    assert "apps/release.yaml names this chart" in reasons(proposal)[None]


def test_an_application_below_a_folder_that_is_not_read_recursively_is_followed(user):
    files = {"k8s/settings.yaml": SETTINGS, "platform.yaml": argo("platform", "k8s")}
    user.has(
        files
        | {
            "k8s/chat/app.yaml": argo("chat", "llm", destination={"namespace": "ai"}),
            "llm/all.yaml": server(),
        }
    )
    assert not reasons(user.init("--commit"))
    assert [*publish(user)] == ["ai/chat"]
