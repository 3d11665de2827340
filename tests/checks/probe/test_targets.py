"""Choose the pod and the port that the probe calls."""

from copy import replace
from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout import sdk
from gitops_rollout.checks.probe.prober import find_load_obstacle
from gitops_rollout.checks.probe.targets import NoTarget, SharedFrontend, TargetFinder
from gitops_rollout.planner.state.facts import ObservedPod, PodState
from gitops_rollout.planner.state.model import Accepted, Identity, Published, Routed, Since, State
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from gitops_rollout.workloads.routes.pools import build_pool
from tests.project.checkout import ROOT
from tests.reconcile.support.services import graph
from tests.workloads.routes.pickers.fleet import AROUND, role, serving
from tests.workloads.routes.pickers.specs import rollout

KTHENA = "modelserving.volcano.sh"
GRAPH = """
apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {name: chat, namespace: serving}
spec:
  components:
  - name: Epp
    type: epp
    eppConfig: {configMapRef: {name: picker, key: config}}
    podTemplate: {spec: {containers: [{name: main, image: "epp:1.6.1"}]}}
  - &worker
    name: prefill
    type: prefill
    frontendSidecar: front
    podTemplate: {spec: {containers: [{name: main, image: "vllm:1.6.1"}, {name: front, image: "f:1.6.1"}]}}
  - {<<: *worker, name: decode, type: decode}
"""


@pytest.fixture
def files():
    """The documents of example 12, and its only role's pod spec."""
    folder = ROOT / "examples/12-kthena-router/specs"
    documents = {file.stem: yaml.safe_load(file.read_bytes()) for file in folder.iterdir()}
    roles = documents["chat"]["spec"]["template"]["roles"]
    return SimpleNamespace(
        **documents, documents=documents, roles=roles, pod=roles[0]["entryTemplate"]["spec"]
    )


def find(*arguments, **options):
    return build_finder(*arguments, **options).find("new")


def build_finder(folder, documents, components, address="10.0.0.1", revisions=("new",)):
    """The candidate has one Ready pod of each component, which is named after it."""
    (folder / "all.yaml").write_text(yaml.dump_all(documents.values()))
    specs = sdk.load_specs(folder)
    assert specs.problems == ()
    ((key, spec),) = specs.workloads.items()
    policy = specs._side.policy(key).policy
    kind, revision = (
        specs._side.kinds[key.kind].under(policy.strategy),
        Revision("new", "", 1, spec.text, NO_INJECTION, ""),
    )
    route = policy.gateway
    state = State(
        seq=1,
        workload=Identity(key.kind),
        accepted=Accepted("", spec.controls, policy.to_json()),
        stable="old",
        candidate="new",
        routed=route and Routed(route.to_json(), pools=(build_pool(kind, key, revision, route),)),
        since=Since(""),
        installation="",
    )
    observed = [ObservedPod(name, name, revisions, PodState.READY) for name in components]
    live = {
        name: {
            "metadata": {"labels": kind.endpoint(spec.text, "chat", name).labels},
            "status": {"podIP": address},
        }
        for name in components
    }
    return TargetFinder(kind, key, History((revision, replace(revision, id="old"))), state, observed, live)


@pytest.mark.parametrize(("engine", "answers_alone"), [("vLLM", True), ("SGLang", False)])
def test_decode_pod_is_called_rather_than_prefill(tmp_path, files, engine, answers_alone):
    files.roles[:] = [{**files.roles[0], "name": name} for name in ("prefill", "decode")]
    sides = {f"{name}Labels": {f"{KTHENA}/role": name} for name in ("prefill", "decode")}
    files.server["spec"]["workloadSelector"]["pdGroup"] = {"groupKey": f"{KTHENA}/group-name", **sides}
    files.server["spec"]["inferenceEngine"] = engine
    target = find(tmp_path, files.documents, ["prefill", "decode"])
    assert (target.pod, target.answers_alone) == ("decode", answers_alone)


@pytest.mark.parametrize(
    ("engine", "decode_port", "answers_alone"),
    [("vllm", 8000, True), ("sglang", 8200, True), ("sglang", 8000, False)],
)
def test_decode_is_called_with_a_prefill_pod_of_its_pool(tmp_path, engine, decode_port, answers_alone):
    chat = serving(role("encode"), role("prefill"), role("decode", ports=(decode_port,)))
    written = "---\n".join([chat.replace("vllm", engine), *AROUND, rollout()])
    finder = build_finder(
        tmp_path, dict(enumerate(yaml.safe_load_all(written))), ["encode", "prefill", "decode"]
    )
    for number, (name, pod) in enumerate(finder.live.items()):
        pod["status"] = {"podIP": f"10.0.0.{number + 1}"}
        pod["metadata"]["labels"]["llm-d.ai/role"] = name
    target = finder.find("new")
    assert (target.pod, target.port, target.prefill) == ("decode", 8000, "10.0.0.2:8000")
    assert target.answers_alone == answers_alone


def test_frontend_sidecar_of_a_decode_worker_is_called_behind_an_endpoint_picker(tmp_path, files):
    files.rollout["spec"] = {"workload": "dgd/chat", "strategy": "Parallel", "renames": "Accepted"}
    files.rollout["spec"]["gateway"] = {"parentRefs": [{"name": "edge"}]}
    target = find(
        tmp_path, {"chat": yaml.safe_load(GRAPH), "rollout": files.rollout}, ["Epp", "prefill", "decode"]
    )
    assert (target.pod, target.port, target.proves_loaded) == ("decode", 8000, True)


def test_port_of_the_route_must_be_declared_on_a_nodes_network(tmp_path, files):
    files.server["spec"]["workloadPort"]["port"] = 8080
    assert find(tmp_path, files.documents, ["server"]).port == 8080
    files.pod["hostNetwork"] = True
    with pytest.raises(NoTarget, match="declare it as a containerPort"):
        find(tmp_path, files.documents, ["server"])
    files.pod["containers"].append({"name": "proxy", "image": "proxy:1", "ports": [{"containerPort": 8080}]})
    assert find(tmp_path, files.documents, ["server"]).port == 8080


@pytest.mark.parametrize("address", ["", "example.com", "fe80::1"])
def test_only_a_pod_address_is_used(tmp_path, files, address):
    with pytest.raises(NoTarget, match="no usable address"):
        find(tmp_path, files.documents, ["server"], address)


def test_without_a_route_the_servers_own_port_is_called_unless_both_revisions_share_it(tmp_path, files):
    documents = {"chat": files.chat}
    assert find(tmp_path, documents, ["server"]).port == 8000
    with pytest.raises(NoTarget, match="write route or gateway"):
        find(tmp_path, documents, ["server"], revisions=("old", "new"))


@pytest.mark.parametrize(
    ("fields", "port"),
    [
        ({"args": ["--port=9000"]}, 9000),
        ({"readinessProbe": {"httpGet": {"port": 9001}}}, 9001),
        ({"ports": [{"name": "metrics", "containerPort": 9090}, {"containerPort": 9002}]}, 9002),
        ({"ports": [{"containerPort": 5557}, {"containerPort": 8000}]}, 8000),
        ({"image": "sglang:1"}, 30000),
    ],
)
def test_without_a_route_the_port_follows_from_the_container(tmp_path, files, fields, port):
    files.pod["containers"] = [{"name": "main", "image": "vllm:1", **fields}]
    assert find(tmp_path, {"chat": files.chat}, ["server"]).port == port


def test_server_without_any_sign_of_a_port_is_no_target(tmp_path, files):
    files.pod["containers"] = [{"name": "main", "image": "custom:1"}]
    with pytest.raises(NoTarget, match="declare the server's containerPort"):
        find(tmp_path, {"chat": files.chat}, ["server"])


@pytest.mark.parametrize(("engine", "answers_alone"), [("vllm", True), ("sglang", False)])
def test_without_a_route_only_vllm_decodes_alone(tmp_path, engine, answers_alone):
    chat = yaml.safe_load(serving(role("prefill"), role("decode")).replace("vllm", engine))
    target = find(tmp_path, {"chat": chat}, ["prefill", "decode"])
    assert (target.pod, target.answers_alone) == ("decode", answers_alone)


@pytest.mark.parametrize("revisions", [("new",), ("old", "new")])
def test_frontend_of_a_whole_graph_is_called_once_stable_has_no_worker(tmp_path, revisions):
    finder = build_finder(tmp_path, {"chat": yaml.safe_load(graph("dynamo:1.6.1"))}, [])
    pod = {
        "metadata": {"labels": {"nvidia.com/dynamo-component": "Frontend"}},
        "status": {"podIP": "10.0.0.1"},
    }
    frontend = ObservedPod("front", "Frontend", revisions, PodState.READY)
    finder = replace(finder, observed=[frontend], live={"front": pod})
    assert (finder.find("new").port, finder.find("old")) == (8000, None)
    with pytest.raises(SharedFrontend):
        replace(finder, observed=[frontend, ObservedPod("w", "Worker", ("old",), PodState.READY)]).find("new")


@pytest.mark.parametrize(("action", "proves_loaded"), [("httpGet", True), ("tcpSocket", False)])
def test_only_a_real_readiness_probe_proves_that_the_model_is_loaded(tmp_path, files, action, proves_loaded):
    files.pod["containers"][0]["readinessProbe"] = {action: {"port": 8000}}
    assert find(tmp_path, files.documents, ["server"]).proves_loaded is proves_loaded


def test_sidecars_readiness_does_not_prove_that_the_model_is_loaded(tmp_path, files):
    probe = {"httpGet": {"port": 8000}}
    files.pod["containers"][0].pop("readinessProbe", None)
    files.pod["containers"].insert(0, {"name": "proxy", "image": "proxy:1", "readinessProbe": probe})
    assert not find(tmp_path, files.documents, ["server"]).proves_loaded
    files.pod["containers"][1]["readinessProbe"] = files.pod["containers"][0].pop("readinessProbe")
    assert find(tmp_path, files.documents, ["server"]).proves_loaded


def test_ollama_may_still_pull_its_models_when_it_answers_http(tmp_path, files):
    server = {"image": "ollama/ollama:1", "command": ["ollama"], "args": ["serve"]}
    files.pod["containers"][0] |= {**server, "readinessProbe": {"httpGet": {"port": 8000}}}
    assert not find(tmp_path, files.documents, ["server"]).proves_loaded
    files.pod["containers"][0]["readinessProbe"] = {"exec": {"command": ["ollama", "show", "chat"]}}
    assert find(tmp_path, files.documents, ["server"]).proves_loaded


def test_load_test_needs_a_candidate_without_clients_or_autoscaler_beside_a_serving_stable(tmp_path, files):
    def build(**options):
        return build_finder(tmp_path, files.documents, [files.roles[0]["name"]], **options)

    finder = build()
    assert find_load_obstacle(finder, stable_serves=True) == ""
    assert "nothing would serve" in find_load_obstacle(finder, stable_serves=False)
    weighted = replace(finder, state=replace(finder.state, published=Published(weight=10)))
    assert "serves clients" in find_load_obstacle(weighted, stable_serves=True)
    assert "stable's clients" in find_load_obstacle(build(revisions=("old", "new")), stable_serves=True)
    files.rollout["spec"] |= {"replicasFrom": "Cluster", "proof": "Cluster"}
    assert "autoscaler" in find_load_obstacle(build(), stable_serves=True)


@pytest.mark.parametrize(("strategy", "shared"), [("time-slicing", "gpu-1"), ("none", "")])
def test_a_time_sliced_gpu_is_shared(tmp_path, files, strategy, shared):
    files.pod["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": 1}}
    role = files.roles[0]["name"]
    finder = build_finder(tmp_path, files.documents, [role])
    finder.live[role]["spec"] = {**files.pod, "nodeName": "gpu-1"}
    node = {"metadata": {"name": "gpu-1", "labels": {"nvidia.com/gpu.sharing-strategy": strategy}}}
    assert replace(finder, list_nodes=lambda: [node]).find("new").shared_node == shared
