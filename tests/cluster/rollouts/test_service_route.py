"""Rollouts behind a Service on a real API server. tests/upstream repeats them with the real controllers."""

from contextlib import contextmanager

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.service_route import Callers, commit_objects, commit_policy, new_stage
from tests.cluster.support.stage import KthenaPlayers
from tests.reconcile.support.services import GRAPH, SERVING, graph, model_serving, service
from tests.servers.crds import DYNAMO, KTHENA, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.engine import Engine, Engines
from tests.servers.kthena import MERGE

pytestmark = pytest.mark.slow


def start(stage, controller, name, **files):
    """Adopt a running workload, and return the clients of its Service."""
    commit_objects(stage, **files)
    stage.ran_before(*(f"{file}.yaml" for file in files))
    controller.tick()
    controller.tick()
    callers = Callers(stage, name)
    stage.players = [callers, controller, callers]
    stage.engines = Engines(stage.server, stage.namespace, choose_engine)
    commit_policy(stage, name)
    stage.once()
    assert stage.typed("adopt", "--take").code == 0
    stage.until("Stable")
    return callers


def choose_engine(image):
    return Engine(deltas=({"content": "\ufffd\ufffd"},)) if image.endswith("garbage") else Engine()


@contextmanager
def slow_to_terminate(stage, image):
    """Keep the frontend with this image, even if it is deleted, until the end of the block."""
    path = f"/api/v1/namespaces/{stage.namespace}/pods"
    (name,) = (
        pod["metadata"]["name"]
        for pod in stage.server.ask("GET", path).body["items"]
        if pod["spec"]["containers"][0]["image"] == image and "frontend" in pod["metadata"]["name"]
    )
    stage.server.ask("PATCH", f"{path}/{name}", {"metadata": {"finalizers": ["example.com/wait"]}}, MERGE)
    yield
    released = stage.server.ask("PATCH", f"{path}/{name}", {"metadata": {"finalizers": None}}, MERGE)
    assert "deletionTimestamp" in released.body["metadata"]


def test_first_service_of_a_graph_serves_through_every_rollout(server, tmp_path):
    install_crds(server, DYNAMO)
    stage = new_stage(server, tmp_path, GRAPH, apply=True)
    callers = start(stage, DynamoPlayer(server, stage.namespace), "chat-frontend", chat=graph(frontends=2))

    stage.change("engine:1", "engine:garbage")
    assert "probe" in status_of(stage.until("Failed")).message

    stage.change("engine:garbage", "engine:2")
    stage.until("WaitingForGate", merges=1)
    assert callers.selected.keys() == {"1", "2"}
    stage.until("Stable")
    assert (callers.selected, stage.live(GRAPH, "chat")["code"]) == ({"2": 2}, 404)

    stage.change("engine:2", "engine:3")
    stage.until("WaitingForGate", merges=1)
    assert callers.selected.keys() == {"2", "3"}
    with slow_to_terminate(stage, "engine:3"):
        stage.run_command("abort")
        stage.pace = 30
        for _ in range(8):
            stage.turn()
        assert (callers.selected, stage.images()["engine:3"]) == ({"2": 2}, 2)
    stage.until("Aborted")
    assert (callers.selected, stage.images()) == ({"2": 2}, {"engine:2": 4})
    assert callers.reached == {"1", "2", "3"}
    assert "ownerReferences" not in stage.live("Service", "chat-frontend")["metadata"]


def test_abort_returns_the_users_service_to_stable_over_a_manual_edit(server, tmp_path):
    install_crds(server, KTHENA)
    stage = new_stage(server, tmp_path, SERVING, apply=True, kthena="v1.1")
    files = {"chat": model_serving(replicas=2, app="chat"), "service": service({"app": "chat"})}
    callers = start(stage, KthenaPlayers(stage), "chat", **files)

    stage.change("engine:1", "engine:2")
    stage.until("WaitingForGate", merges=1)
    assert callers.selected.keys() == {"1", "2"}
    edited = stage.live("Service", "chat")
    edited["spec"]["selector"]["modelserving.volcano.sh/entry"] = "true"
    path = f"/api/v1/namespaces/{stage.namespace}/services/chat?fieldManager=kubectl-edit"
    assert server.ask("PUT", path, edited).status == 200
    key = WorkloadKey(stage.namespace, *stage.workload)
    applied = stage.once({key: Command(CommandKind.ABORT)}).apply_result
    assert (applied.written[0].kind, applied.written[0].name, applied.problems) == ("Service", "chat", ())
    stage.until("Aborted")
    assert (stage.images(), callers.selected) == ({"engine:1": 2}, {"1": 2})


def test_first_rollout_holds_if_the_operator_would_reset_the_selector(server, tmp_path):
    install_crds(server, DYNAMO)
    stage = new_stage(server, tmp_path, GRAPH, apply=True)
    start(stage, DynamoPlayer(server, stage.namespace), "chat-frontend", chat=graph())
    live = stage.live("Service", "chat-frontend")
    live["metadata"] = {name: live["metadata"][name] for name in ("name", "namespace", "ownerReferences")}
    assert server.apply(live, "services", manager="dynamo-operator").status == 200

    stage.change("engine:1", "engine:2")
    reports = [stage.turn() for _ in range(3)]
    assert "resets the selector of Service chat-frontend" in reports[-1].closed
    assert (stage.gates(), stage.images()) == ([], {"engine:1": 3})
