"""`init --deploy` for several clusters: the service's place, its accounts, and a central sync tool."""

import base64
import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.settings.installed import Installed
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.setup.install.folder import open_folder
from gitops_rollout.setup.live_cluster import read_cluster
from gitops_rollout.setup.proposal.home import HomeChoice
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.passthrough.sync_review import SyncReview, Transfer, key_of_workload
from gitops_rollout.source.survey.folders import SourceFiles
from tests.cli.shell import run
from tests.programs import program
from tests.project.checkout import build_kustomization
from tests.servers.api_server import serve, wait_until
from tests.setup.fleet import NAMES, contexts, fleet
from tests.setup.manifests import argo, deployment, document, flux, holds, service

slow = pytest.mark.slow
CONTEXTS = [f"--context={name}={name}" for name in NAMES]
PROMETHEUS = {
    "kind": "Service",
    "metadata": {"name": "prometheus", "namespace": "obs"},
    "spec": {"ports": [{"port": 9090}]},
}
SERVER = yaml.safe_dump_all([deployment(), service()])
KUBECONFIG = {"secretRef": {"name": "east"}}


@pytest.fixture
def clusters(monkeypatch):
    """The facts that `init` reads, by context."""
    facts = dict.fromkeys((*NAMES, "hub", "tools"), ClusterFacts())
    for module in ("proposing", "deployment"):
        monkeypatch.setattr(
            f"gitops_rollout.setup.init.{module}.read_cluster", lambda place, **_: facts[place.context]
        )
    return facts


def read(name):
    return list(yaml.safe_load_all(Path("install", name).read_text()))


def homes():
    """Return the settings of the pod that name its own cluster."""
    folder = open_folder(Path("install"), Path("gitops-rollout.yaml"))
    return [
        f"{pipeline['name']}.{name}"
        for pipeline in Installed(folder.plan.home.place["context"]).adapt(folder.settings)["pipelines"]
        for name in ("cluster", "syncCluster")
        if pipeline.get(name, {}).get("inCluster")
    ]


def destinations(name="sync.yaml"):
    found = (value["spec"]["template"]["spec"]["destination"] for value in read(name))
    return {(field, place[field]) for place in found for field in ("name", "server") if field in place}


def names(folder, kind):
    built = build_kustomization(Path("install", folder).absolute())
    return {value["metadata"]["name"] for value in built if value["kind"] == kind}


@pytest.mark.parametrize(
    ("pipelines", "choice", "expected"),
    [
        ("staging prod-us prod-eu", HomeChoice(), "prod-us"),
        ("local staging eu", HomeChoice(), "eu"),
        ("dev staging", HomeChoice(), "dev"),
        ("staging prod", HomeChoice("staging"), "staging"),
        ("staging prod", HomeChoice("tools", ("staging",)), "tools"),
        ("staging prod", HomeChoice("", ("gone", "staging")), "staging"),
    ],
)
def test_service_runs_in_production_unless_told_otherwise(pipelines, choice, expected):
    written = [{"name": name, "cluster": {"context": name, "status": True}} for name in pipelines.split()]
    assert choice.choose(written) == {"context": expected}


@slow
def test_installation_stays_in_its_cluster(user, clusters):
    user.has(fleet("staging"))
    user("init", "--deploy", "install", "--apply", "--context", "staging")
    user.has(fleet(*NAMES))
    user("init", *CONTEXTS)
    assert homes() == ["staging.cluster"]
    user("init", "--first", "prod-us")
    assert homes() == ["staging.cluster"]
    user("init", "--service-context", "tools")
    assert homes() == []
    assert names("", "ClusterRoleBinding") == set()


@slow
def test_an_earlier_copy_of_the_settings_stays_until_its_deletion_is_committed(user, clusters):
    copy = Path("install/service/gitops-rollout.yaml")
    user.has(fleet("staging"))
    user("init", "--apply", "--context", "staging")
    user.has({str(copy): "pipelines: []"})
    for has_copy in (True, False):
        shutil.rmtree("install")
        if not has_copy:
            user.push()
        user("init", "--deploy", "install")
        is_shared = "--print-config" in Path("install/create-secrets.sh").read_text()
        assert (copy.exists(), is_shared) == (has_copy, not has_copy)


@slow
def test_install_refuses_a_folder_for_other_pipelines_or_without_an_image(user, clusters):
    user.has(fleet(*NAMES) | {"ssh-key": "", "known_hosts": ""})
    user("init", "--deploy", "install", "--apply", *CONTEXTS)
    assert "names no image of yours" in run("install", "--yes").err
    settings = Path("gitops-rollout.yaml")
    settings.write_text(settings.read_text().replace("context: prod-us", "context: elsewhere"))
    assert "written for other pipelines or clusters" in run("install", "--yes").err


@slow
def test_running_service_is_not_moved_by_a_new_folder(user, clusters):
    running = {"kind": "Deployment", "metadata": {"name": "gitops-rollout", "namespace": "gitops-rollout"}}
    clusters["staging"] = ClusterFacts((running,))
    user.has(fleet(*NAMES))
    user("init", "--apply", *CONTEXTS)
    user("init", "--deploy", "install")
    assert homes() == ["staging.cluster"]
    assert "already runs in context staging" in str(user.init("--service-context", "prod-eu")["toDo"])


@slow
def test_external_labels_are_used_if_prometheus_cannot_be_asked(user, clusters):
    for name in NAMES:
        server = {"spec": {"externalLabels": {"cluster": name[::-1], "team": name}}}
        clusters[name] = ClusterFacts(optional={"Prometheus": (server,)})
    user.has(fleet(*NAMES))
    user("init", *CONTEXTS, "--prometheus", "http://thanos.obs.svc")
    assert [pipeline["metrics"]["matchLabels"] for pipeline in user.pipelines] == [
        {"cluster": name[::-1]} for name in NAMES
    ]


@slow
def test_service_address_of_another_cluster_is_not_written(user, clusters):
    clusters.update(dict.fromkeys(NAMES, ClusterFacts((PROMETHEUS,))))
    user.has(fleet(*NAMES))
    tasks = user.init("--automatic", *CONTEXTS)["toDo"]
    assert [pipeline["name"] for pipeline in user.pipelines if "metrics" in pipeline] == ["prod-eu"]
    lacking = [name for name in NAMES for task in tasks if f"{name} has no Prometheus" in task]
    assert lacking == ["staging", "prod-us"]


@slow
def test_port_forward_of_another_cluster_is_not_replaced(user, clusters, monkeypatch):
    monkeypatch.setattr("gitops_rollout.setup.planner.ask_prometheus", lambda *_: {})
    clusters.update(dict.fromkeys(NAMES, ClusterFacts((PROMETHEUS,))))
    user.has(fleet(*NAMES))
    urls = [f"--prometheus={name}=http://localhost/{name}" for name in NAMES]
    user("init", "--deploy", "install", "--apply", *CONTEXTS, *urls)
    (service,) = (value for value in build_kustomization(Path("install")) if value["kind"] == "Deployment")
    installed = Installed(
        **json.loads(service["spec"]["template"]["spec"]["containers"][0]["env"][-1]["value"])
    )
    assert [
        pipeline["metrics"]["url"] for pipeline in installed.adapt({"pipelines": user.pipelines})["pipelines"]
    ] == [
        "http://localhost/staging",
        "http://prometheus.obs.svc:9090",
        "http://localhost/prod-us",
    ]


@slow
def test_api_key_is_said_to_reach_only_the_services_cluster(user, clusters):
    keyed = SERVER.replace("- --model", "- --api-key=$(KEY)\n        - --model")
    user.has({f"envs/{name}/chat.yaml": keyed for name in NAMES})
    workloads = user.init(*CONTEXTS)["workloads"]
    assert all("probe" in user.policy(workload)["checks"] for workload in workloads)
    notes = [str(workload["notes"]) for workload in workloads]
    assert ["key cannot pass the API server" in note for note in notes] == [True, False, True]


@slow
def test_remote_cluster_gets_monitors_and_its_own_sync_objects(user, clusters):
    served = frozenset({"PodMonitor", "PrometheusRule", "ModelServing", "GitRepository", "Kustomization"})
    clusters.update(dict.fromkeys(NAMES, ClusterFacts(served=served)))
    user.has(fleet(*NAMES))
    result = user(
        "init", "--deploy", "install", *CONTEXTS, "--prometheus", "http://all.obs.svc", "-o", "json"
    )
    assert (
        "kubectl --context=staging apply -f install/sync-staging.yaml"
        in result.json["deployment"]["commands"]
    )
    assert names("clusters/staging", "PodMonitor") == {
        "rollout-checks-kthena",
        "rollout-checks-kthena-router",
    }
    assert names("clusters/staging", "RoleBinding") == {"gitops-rollout-request-flux-sync"}
    assert names("", "Kustomization") == {
        "prod-eu.rollouts",
        "gitops-rollout-installation",
        "gitops-rollout-settings",
    }


@slow
@pytest.mark.parametrize("destination", [{"name": "east"}, {"server": "https://east.example.com"}])
def test_central_argocd_keeps_its_destination(user, destination):
    user.has({"llm/chat.yaml": SERVER, "argocd/chat.yaml": argo("chat", "llm", destination=destination)})
    proposal = user.init("--deploy", "install", "--sync", "argocd")
    assert (destinations(), holds(proposal)) == (set(destination.items()), set())


@slow
@pytest.mark.usefixtures("tools")
def test_destination_that_a_parent_patches_in_is_carried(user):
    patch = {
        "target": {"kind": "Application"},
        "patch": "- {op: add, path: /spec/destination/name, value: east}",
    }
    user.has(
        {
            "llm/chat.yaml": SERVER,
            "root.yaml": argo("root", "apps"),
            "apps/chat.yaml": argo("chat", "llm", destination={"namespace": "serving"}),
            "apps/kustomization.yaml": json.dumps({"resources": ["chat.yaml"], "patches": [patch]}),
        }
    )
    user("init")
    user("init", "--deploy", "install", "--sync", "argocd")
    assert destinations() == {("name", "east")}


@slow
def test_generator_that_cannot_be_followed_yields_no_local_destination(user):
    template = yaml.safe_load(argo("chat", "llm", destination={"server": "{{server}}"}))
    spec = {
        "generators": [{"clusters": {}}],
        "template": {name: template[name] for name in ("metadata", "spec")},
    }
    user.has(
        {
            "llm/chat.yaml": SERVER,
            "set.yaml": document("argoproj.io/v1alpha1", "ApplicationSet", "chat", spec),
        }
    )
    proposal = user.init("--deploy", "install", "--sync", "argocd")
    assert destinations() == {("name", "default")}
    assert "Correct that name" in str(proposal["toDo"])


@slow
@pytest.mark.usefixtures("tools")
def test_one_folder_for_two_clusters_never_mixes_their_destinations(user):
    apps = "".join(argo(name, "llm", destination={"name": name}) for name in ("east", "west"))
    user.has({"llm/chat.yaml": SERVER, "argocd/chat.yaml": apps})
    proposal = user.init("--deploy", "install", "--sync", "argocd")
    assert holds(proposal) == {"east:destination.name", "west:destination.name"}
    assert not names("", "ApplicationSet")
    assert "gets no sync objects" in str(proposal["toDo"])


@slow
def test_flux_applies_the_folders_remotely_and_their_list_locally(user):
    user.has({"llm/chat.yaml": SERVER, "hub/chat.yaml": flux("chat", "llm", "east", kubeConfig=KUBECONFIG)})
    assert not holds(user.init("--deploy", "install", "--sync", "flux"))
    _, parent = read("sync.yaml")
    assert "kubeConfig" not in parent["spec"]
    assert parent["spec"]["targetNamespace"] == "east"
    patches = {patch["patch"]: patch["target"] for patch in parent["spec"]["patches"]}
    (patch,) = (patch for patch in patches if "kubeConfig" in patch)
    assert yaml.safe_load(patch)["spec"] == {"kubeConfig": KUBECONFIG}
    assert patches[patch]["labelSelector"] == "gitops-rollout.io/part"


@slow
@pytest.mark.parametrize(
    ("synced", "is_held"), [({"name": "east"}, False), ({"name": "west"}, True), ({}, True)]
)
def test_hand_over_is_held_while_the_output_goes_to_another_cluster(user, synced, is_held):
    user.has({"llm/chat.yaml": SERVER})
    (pipeline,) = read_settings(user("init", "-o", "json").json["settings"]).pipelines
    source = SourceFiles(DiskTree(user.checkout), "").read(pipeline)
    owner = yaml.safe_load(argo("chat", "llm", destination={"name": "east"}))
    successor = yaml.safe_load(argo("new", "rollouts/serving/chat/capacity", destination=synced))
    transfer = Transfer(owner, frozenset(map(key_of_workload, source.specs.values())))
    found = SyncReview(pipeline, source, [], [transfer], [successor]).find_holds(transfer)
    assert [(hold.field, hold.can_accept) for hold in found] == [("destination.name", False)] * is_held


@slow
@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize("has_local_server", [False, True])
def test_kubeconfig_of_a_helm_release_is_carried(user, has_local_server):
    chart = {"spec": {"chart": "./charts/llm", "sourceRef": {"kind": "GitRepository", "name": "git"}}}
    spec = {"chart": chart, "kubeConfig": KUBECONFIG}
    user.has(
        {
            "charts/llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
            "charts/llm/templates/server.yaml": SERVER,
            "apps/release.yaml": document(
                "helm.toolkit.fluxcd.io/v2", "HelmRelease", "chat", spec, namespace="east"
            ),
            "hub/apps.yaml": flux("apps", "apps")
            + document(
                "source.toolkit.fluxcd.io/v1",
                "GitRepository",
                "git",
                {"url": str(user.origin)},
                namespace="east",
            ),
            **({"apps/ocr.yaml": yaml.safe_dump(deployment("ocr"))} if has_local_server else {}),
        }
    )
    proposal = user.init("--deploy", "install", "--sync", "flux")
    if has_local_server:
        assert not names("", "Kustomization")
        assert "gets no sync objects" in str(proposal["toDo"])
    else:
        _, parent = read("sync.yaml")
        assert (parent["metadata"]["namespace"], "kubeConfig" in str(parent["spec"]["patches"])) == (
            "east",
            True,
        )


@slow
def test_management_cluster_gets_the_service_and_all_sync_objects(user, clusters):
    source = {"repoURL": str(user.origin)}
    live = [
        yaml.safe_load(
            argo(name, "", source={**source, "path": f"envs/{name}"}, destination={"name": f"gpu-{name}"})
        )
        for name in NAMES[:2]
    ]
    live = tuple({**value, "metadata": {**value["metadata"], "namespace": "cd"}} for value in live)
    clusters["hub"] = ClusterFacts(live, served=frozenset({"Application"}))
    user.has(fleet(*NAMES))
    result = user("init", "--deploy", "install", *CONTEXTS, "--sync-context", "hub", "-o", "json").json
    assert [pipeline["syncCluster"] for pipeline in user.pipelines] == [{"context": "hub"}] * 3
    assert homes() == [f"{name}.syncCluster" for name in NAMES]
    found = [destinations(f"sync-{name}.yaml") for name in NAMES]
    assert found == [{("name", name)} for name in ("gpu-staging", "gpu-prod-eu", "prod-us")]
    assert len(names("", "ApplicationSet")) == 12
    assert names("", "RoleBinding") == {"gitops-rollout-request-argocd-sync"}
    assert "gitops-rollout-observe" in names("", "ClusterRoleBinding")
    assert "gitops-rollout-dry-run" in names("clusters/prod-us", "ClusterRoleBinding")
    assert [command for command in result["deployment"]["commands"] if " apply " in command] == [
        *(f"kubectl --context={name} apply -k install/clusters/{name}" for name in NAMES),
        "kubectl --context=hub apply -k install",
    ]


@slow
@pytest.mark.parametrize(
    ("arguments", "cause"),
    [
        ("--sync-context hub", "needs a cluster"),
        ("--sync-context hub --context staging --apply", "cannot be combined"),
        ("--sync-context qa=hub --context staging", "no pipeline qa"),
        ("--sync-context prod-eu=hub --context staging", "prod-eu needs --context"),
    ],
)
def test_bad_sync_context_is_refused(user, clusters, arguments, cause):
    user.has(fleet(*NAMES))
    refused = run("init", *arguments.split())
    assert (refused.code, cause in " ".join(refused.err.split())) == (2, True), refused.err


@pytest.fixture(scope="module")
def kubectl():
    return program("kubectl")


@pytest.fixture(scope="module")
def staging(tmp_path_factory):
    folder = tmp_path_factory.mktemp("staging")
    with serve(folder) as started, started.collecting(folder, "serviceaccount-token"):
        yield started


@slow
def test_printed_commands_give_the_service_a_working_account(user, server, staging, kubectl, monkeypatch):
    monkeypatch.setenv("PATH", os.path.dirname(kubectl), prepend=":")
    other = yaml.safe_dump(
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "Ingress",
            "metadata": {"name": "a", "namespace": "serving"},
        }
    )
    user.has({f"envs/{name}/chat.yaml": f"{SERVER}---\n{other}" for name in NAMES[:2]})
    options = contexts(user, server, staging=staging)[:-1]
    typo = run("init", *options, "--service-context", "prod-ue")
    assert (typo.code, "prod-ue" in typo.err) == (2, True)
    result = user("init", "--deploy", "install", "--apply", *options, "-o", "json").json
    assert "create the namespace serving" in str(result["proposal"]["toDo"])
    staging.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "serving"}})
    for command in result["deployment"]["commands"][:2]:
        subprocess.run(["sh", "-c", command], check=True)
    assert str(user.folder) not in "".join(
        file.read_text() for file in Path("install").rglob("*") if file.is_file()
    )
    assert "token:" not in "".join(file.read_text() for file in Path().glob("*") if file.is_file())
    secret = server.ask("GET", "/api/v1/namespaces/gitops-rollout/secrets/gitops-rollout-git").body
    written = user.folder / "in-the-pod"
    written.write_bytes(base64.b64decode(secret["data"]["kubeconfig"]))

    def may(request):
        command = [kubectl, f"--kubeconfig={written}", "--context=staging", "auth", "can-i"]
        return subprocess.run([*command, *request.split()], check=False).returncode == 0

    assert may("patch deployments -n serving")
    assert may("create ingresses -n serving")
    assert may("create configmaps -n gitops-rollout")
    assert may("create pods --subresource=proxy -n serving")
    assert not may("create pods --subresource=proxy -n kube-system")
    assert not may("create clusterrolebindings")
    assert "Deployment" in read_cluster(ClusterSettings(context="staging", kubeconfig=str(written))).served

    staging.ask("DELETE", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/gitops-rollout-observe")
    wait_until(lambda: not may("list pods -n gitops-rollout"))
    refused = subprocess.run(
        ["sh", "install/create-kubeconfig.sh"], check=False, capture_output=True, text=True
    )
    assert (refused.returncode, "refuses the service's token" in refused.stderr) == (1, True)
