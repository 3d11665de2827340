"""A pool's port is that of the user's own backend, or else that of the engine."""

import pytest

from gitops_rollout.workloads.modelserving.observation import pod_labels
from tests.reconcile.support.world import World, codes
from tests.workloads.routes.pickers.publishing import merge_all, published
from tests.workloads.routes.pickers.specs import POOL, ROUTE, SERVING, files, rollout

pytestmark = pytest.mark.slow

RUNTIME = "name: runtime, image: agent, args: [--engine, vllm]"
SERVICE_ROUTE = ROUTE.replace("group: inference.networking.k8s.io, kind: InferencePool", "port: 80")


def service(port, app="chat"):
    listed = f"[{{name: a, port: 90}}, {{name: b, port: 80, targetPort: {port}}}]"
    spec = f"{{selector: {{app: {app}}}, ports: {listed}}}"
    return f"apiVersion: v1\nkind: Service\nmetadata: {{name: chat, namespace: serving}}\nspec: {spec}\n"


def create_world(folder, backend="", sidecar=RUNTIME, engine='image: "vllm:1"'):
    first = f"containers:\n          - {{{sidecar}, ports: [{{name: side, containerPort: 8100}}]}}"
    chat = SERVING.replace('image: "vllm:1"', engine).replace("containers:", first)
    route = ROUTE if "InferencePool" in backend else SERVICE_ROUTE
    world = World(folder)
    world.commit(files(chat=chat, picker="", pool=backend, route=route, rollout=rollout("backend: Service")))
    return world


def ports(world):
    return [value["spec"]["ports"][0]["targetPort"] for value in published(world, "Service").values()]


@pytest.mark.parametrize(
    ("sidecar", "engine"),
    [
        (RUNTIME, "image: own"),
        ("name: agent, image: agent, args: [--engine, vllm]", "image: vllm"),
        ("name: agent, image: vllm", "image: vllm, command: [vllm, serve]"),
        ("name: agent, image: vllm", "image: own, resources: {limits: {amd.com/gpu: 1}}"),
    ],
)
def test_the_engine_is_found_behind_a_sidecar(tmp_path, sidecar, engine):
    world = create_world(tmp_path, "", sidecar, engine)
    assert "PORT_UNDECLARED" not in codes(world.poll())
    assert ports(world) == [8000]


@pytest.mark.parametrize(
    ("backend", "port"),
    [
        (service(8200), 8200),
        (service("side"), 8100),
        (service(8200, "other"), 8000),
        (POOL.replace("8000", "8300"), 8300),
    ],
    ids=["number", "name", "other pods", "pool"],
)
def test_the_users_backend_decides(tmp_path, backend, port):
    world = create_world(tmp_path, backend)
    world.poll()
    assert ports(world) == [port]


@pytest.mark.parametrize("own_port", [8000, 8100])
def test_a_port_that_an_earlier_release_chose_changes_only_through_a_gate(tmp_path, monkeypatch, own_port):
    world = create_world(tmp_path)
    with monkeypatch.context() as old_release:
        old_release.setattr(pod_labels, "_rank_as_server", lambda _container: ())
        merge_all(world)
    route = published(world, "HTTPRoute")
    assert ports(world) == [8100]
    world.commit({"specs/pool.yaml": service(own_port)})
    world.settle()
    assert (published(world, "HTTPRoute"), bool(world.gates())) == (route, own_port != 8100)
    merge_all(world)
    (rule,) = published(world, "HTTPRoute")["chat-rollout"]["spec"]["rules"]
    assert rule["backendRefs"][0]["port"] == own_port
