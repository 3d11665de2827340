"""Whole rollouts through a ModelRoute, on a real API server with stand-ins for Kthena and its router."""

import pytest

from tests import gitrepo
from tests.cluster.support.model_route import run_until, start
from tests.servers.kthena_router import FAILED
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, RATE_LIMIT, with_spec

pytestmark = pytest.mark.slow


def route_names(router):
    return [route["metadata"]["name"] for route in router.routes]


def test_canary_with_a_new_model_then_detach_fails_no_request(server, tmp_path):
    stage, router = start(server, tmp_path, with_spec(EXAMPLE, "route.yaml", rateLimit=RATE_LIMIT))
    stage.until("Stable")
    stage.turn()
    assert (route_names(router), router.rate_limit, stage.merged) == (["chat-rollout"], RATE_LIMIT, [])

    # One commit changes the model in both objects. Stable must still be asked for the model that it has.
    sources = {name: gitrepo.read(stage.team.source, "main", f"specs/{name}") for name in EXAMPLE}
    changed = {name: text.replace("chat-8b", "chat-9b").replace(OLD, NEW) for name, text in sources.items()}
    router.models = {OLD: "/models/chat-8b", NEW: "/models/chat-9b"}
    stage.team.commit(changed)
    assert "MODEL_SERVER_KEPT" in {note.code for note in stage.turn().notes}
    stage.until("Stable")
    assert stage.merged == ["canary", "tenth-traffic", "half", "all"]
    assert router.seen == [
        ({OLD: 100}, {OLD: 100}),
        ({OLD: 100}, {NEW: 100}),
        ({OLD: 90, NEW: 10}, {NEW: 100}),
        ({OLD: 50, NEW: 50}, {OLD: 50, NEW: 50}),
        ({NEW: 100}, {NEW: 100}),
    ]

    # The team's ModelServer selects the name that the rollout has retired.
    steps = [{"replicas": "100%"}]
    stage.team.commit(with_spec(changed, "rollout.yaml", route=None, steps=steps))
    (problem,) = stage.turn().problems
    assert (problem.code, stage.gates()) == ("DETACH_BLOCKED", [])
    stage.change(
        "name: chat\n  workloadPort", f"name: {problem.message.split()[-1]}\n  workloadPort", "server.yaml"
    )
    stage.until("Stable")
    stage.turn()
    assert route_names(router) == ["chat"]
    assert router.seen[-1:] == router.seen[4:]


def test_abort_and_route_edits_with_apply(server, tmp_path):
    stage, router = start(server, tmp_path, EXAMPLE, apply=True)
    stage.until("Stable")
    stage.change(OLD, NEW)
    run_until(stage, router, {OLD: 50, NEW: 50})

    stage.change("300s", "200s", "server.yaml")
    assert "MODEL_SERVER_KEPT" in {note.code for note in stage.turn().notes}
    stage.run_command("abort")
    run_until(stage, router, {OLD: 100})
    assert f"registry.example.com/vllm:{NEW}" in stage.images()

    stage.change(NEW, OLD)
    stage.until("Stable")
    stage.turn()
    (target,) = router.routes[0]["spec"]["rules"][0]["targetModels"]
    assert router.servers[target["modelServerName"]]["trafficPolicy"] == {"timeout": "200s"}
    assert stage.images() == {f"registry.example.com/vllm:{OLD}": 4}
    assert not any(FAILED in answers for pair in router.seen for answers in pair)


def test_older_route_of_somebody_else_stops_the_takeover(server, tmp_path):
    stage, router = start(server, tmp_path, EXAMPLE)
    rules = [{"targetModels": [{"modelServerName": "chat"}]}]
    rival = {
        "apiVersion": "networking.serving.volcano.sh/v1alpha1",
        "kind": "ModelRoute",
        "metadata": {"name": "rival", "namespace": stage.namespace},
        "spec": {"modelName": stage.namespace, "rules": rules},
    }
    assert server.apply(rival, "modelroutes", manager="kubectl").status == 201
    for _ in range(3):
        stage.turn()
    assert stage.merge() == "attach"
    for _ in range(3):
        stage.turn()
    assert (
        f"ModelRoute {stage.namespace}/rival is older"
        in stage.typed("status", "ms/chat", "-n", stage.namespace).out
    )
    assert "chat" in route_names(router)
    assert "rival matches the same requests" in stage.typed("doctor").out
