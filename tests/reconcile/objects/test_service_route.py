"""A Service as the route, from the files that a user writes to the pods that it selects after each merge."""

import pytest

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.reconcile.support.routes import open_step
from tests.reconcile.support.services import (
    GRAPH,
    SERVING,
    graph,
    merge_until,
    model_serving,
    published,
    rollout,
    selected,
    service,
)

pytestmark = pytest.mark.slow

NAME_LABEL = "modelserving.volcano.sh/name"
ADDRESS = "chat-frontend"


def start_serving(world, selector=None, **policy):
    world.commit(
        {
            "specs/chat.yaml": model_serving(app="chat"),
            "specs/service.yaml": service(selector or {"app": "chat"}, type="NodePort"),
            "specs/rollout.yaml": rollout(SERVING, "Service/chat", **policy),
        }
    )
    return world.settle()


def start_graph(world, steps=("50%", "100%"), policy=None, **size):
    policy_text = rollout(GRAPH, f"Service/{ADDRESS}", steps, **policy or {})
    world.commit({"specs/chat.yaml": graph(**size), "specs/rollout.yaml": policy_text})
    return world.settle()


def messages(report):
    found = (*report.problems, *(each for workload in report.workloads for each in workload.problems))
    return " ".join(problem.message for problem in found)


@pytest.mark.parametrize("selector", [{"app": "chat"}, {NAME_LABEL: "chat"}], ids=["label", "name"])
def test_only_the_selector_changes_from_stable_to_both_to_the_candidate(world, selector):
    start_serving(world, selector)
    (adopted,) = published(world, SERVING)
    world.commit({"specs/chat.yaml": model_serving("engine:2", app="chat")})
    world.settle()

    assert published(world, SERVING) == [adopted]
    assert merge_until(world, "complete", "chat") == [
        ("50pct", {"1": 4}),
        ("50pct-traffic", {"1": 4, "2": 2}),
        ("drained", {"1": 2, "2": 2}),
        ("100pct", {"1": 2, "2": 4}),
        ("100pct-traffic", {"2": 4}),
        ("drained", {"2": 4}),
        ("complete", {"2": 4}),
    ]
    (kept,) = (value for value in published(world, "Service") if value["metadata"]["name"] == "chat")
    assert kept["spec"] | {"selector": None} == {
        "selector": None,
        "type": "NodePort",
        "ports": [{"port": 80, "targetPort": 8000}],
    }


def test_an_abort_selects_stable_even_if_the_same_commit_changed_the_labels(world):
    start_serving(world)
    changed = {
        "specs/chat.yaml": model_serving("engine:2", app="v2"),
        "specs/service.yaml": service({"app": "v2"}),
    }
    world.commit(changed)
    merge_until(world, "50pct-traffic", "chat")

    world.poll(Command.ABORT)

    assert selected(world, "chat") == {"1": 4}
    assert merge_until(world, "complete", "chat")[-1] == ("complete", {"1": 4})


def test_the_status_names_the_revision_that_drains(world):
    start_graph(world)
    world.commit({"specs/chat.yaml": graph("engine:2")})
    merge_until(world, "100pct-traffic", ADDRESS)
    world.merge()

    (promoted,) = world.poll().workloads

    subject, _ = status_of(promoted).message.split(" gets no new requests")
    assert "engine:1" in subject


def test_one_frontend_gets_traffic_only_with_half_of_the_workers(world):
    start_graph(world, ("25%", "50%", "100%"), workers=8)
    world.commit({"specs/chat.yaml": graph("engine:2", workers=8)})

    assert merge_until(world, "50pct-traffic", ADDRESS) == [
        ("25pct", {"1": 1}),
        ("50pct", {"1": 1}),
        ("50pct-traffic", {"1": 1, "2": 1}),
    ]


def test_adopted_frontends_that_look_like_a_neighbours_are_never_selected_with_them(world):
    world.commit({"specs/other.yaml": graph("engine:other", "other")})
    start_graph(world)
    journeys = []
    for image in ("engine:2", "engine:3"):
        world.commit({"specs/chat.yaml": graph(image)})
        journeys.append([pods for _, pods in merge_until(world, "complete", ADDRESS)])

    first, second = journeys
    assert {tuple(pods) for pods in first} == {("1",), ("2",)}
    assert {"2": 1, "3": 1} in second
    assert not any("other" in pods for pods in second)


def test_a_neighbour_that_arrives_in_mid_rollout_gets_no_request(world):
    start_graph(world)
    world.commit({"specs/chat.yaml": graph("engine:2")})
    merge_until(world, "50pct-traffic", ADDRESS)

    world.commit({"specs/other.yaml": graph("engine:other", "other")})
    world.poll()

    assert selected(world, ADDRESS) == {"1": 1}
    assert merge_until(world, "complete", ADDRESS)[-1] == ("complete", {"2": 1})


def test_rounds_do_not_start_if_the_service_cannot_select_both_revisions(world):
    world.commit({"specs/other.yaml": graph("engine:other", "other")})
    start_graph(world, policy={"capacity": {"maxSurge": 0, "maxUnavailable": 1}}, frontends=4, workers=4)
    world.commit({"specs/chat.yaml": graph("engine:2", frontends=4, workers=4)})

    report = world.settle()

    assert not open_step(world)
    assert "maxUnavailable: 67%" in str(report.workloads)

    capacity = {"maxSurge": 0, "maxUnavailable": "67%"}
    world.commit({"specs/rollout.yaml": rollout(GRAPH, f"Service/{ADDRESS}", capacity=capacity)})
    journey = merge_until(world, "complete", ADDRESS)
    assert journey[-1] == ("complete", {"2": 4})
    assert all(len(pods) == 1 and sum(pods.values()) >= 2 for _, pods in journey)


def test_the_address_outlives_the_route(world):
    start_graph(world)
    world.commit({"specs/chat.yaml": graph("engine:2")})
    merge_until(world, "complete", ADDRESS)

    world.commit({"specs/rollout.yaml": None})
    world.settle()
    world.commit({"specs/chat.yaml": graph("engine:3")})

    assert merge_until(world, "complete", ADDRESS)[-1] == ("complete", {"3": 1})


@pytest.mark.parametrize(
    ("policy", "cause"),
    [
        ({"strategy": "InPlace"}, "write strategy: Parallel"),
        ({"route": "Service/missing"}, "Service missing in namespace serving"),
        ({"route": "chat"}, "write Service/chat"),
        ({"route": ["Service/chat", "public"]}, "only HTTPRoutes, or only Services"),
        ({"gateway": {"hostnames": ["a.example.com"]}}, "a Service has no such setting"),
        ({"steps": [{"replicas": 1, "traffic": {"header": True}}, "100%"]}, "cannot match headers"),
        ({"steps": [{"replicas": "50%", "traffic": {"weight": 10}}, "100%"]}, "has no weights"),
        ({"steps": ["25%", {"replicas": "50%", "traffic": {"weight": 0}}, "100%"]}, "can have weight 0"),
    ],
)
def test_a_setting_that_a_service_cannot_honour_is_refused(world, policy, cause):
    text = rollout(SERVING, **{"route": "Service/chat"} | policy)
    files = {"specs/chat.yaml": model_serving(app="chat"), "specs/service.yaml": service({"app": "chat"})}
    world.commit({**files, "specs/rollout.yaml": text})

    assert cause in messages(world.poll())


@pytest.mark.parametrize(
    ("written", "cause"),
    [
        (service({"app": "web"}), "selects no pod of server"),
        (service({"team": "a"}), "also selects the pods of ModelServing other"),
        (service({"app": "chat"}, ports=[{"port": 80, "targetPort": "web"}]), "does not declare"),
    ],
    ids=["no-pod", "other-pods", "no-port"],
)
def test_a_service_that_does_not_lead_to_this_workload_alone_is_refused(world, written, cause):
    specs = {
        "specs/chat.yaml": model_serving(app="chat", team="a"),
        "specs/other.yaml": model_serving(name="other", team="a"),
    }
    world.commit({**specs, "specs/service.yaml": written, "specs/rollout.yaml": rollout(SERVING, "svc/chat")})

    assert cause in messages(world.poll())


def test_rounds_are_refused_for_a_graph_with_too_few_frontends(world):
    report = start_graph(world, policy={"capacity": {"maxSurge": 1}}, workers=8)

    assert "Scale Frontend to 8" in messages(report)


@pytest.mark.parametrize("strategy", ["Parallel", "InPlace"])
def test_a_service_beside_a_weighted_route_does_not_reach_an_unprobed_candidate(world, strategy):
    fields = {
        "strategy": strategy,
        "gateway": {"parentRefs": [{"name": "edge"}], "backend": "Service"},
        "checks": [{"preset": "probe"}],
    }
    if strategy == "InPlace":
        fields |= {"renames": None, "adopt": {"revisionLabel": {"key": "version", "value": "one"}}}
    files = {
        "specs/service.yaml": service({"app": "chat"}),
        "specs/rollout.yaml": rollout(SERVING, "", **fields),
    }
    world.commit({**files, "specs/chat.yaml": model_serving(app="chat", version="one")})
    merge_until(world, "attach", "chat")
    world.commit({"specs/chat.yaml": model_serving("engine:2", app="chat", version="two")})

    world.settle()
    assert selected(world, "chat") == {"1": 4}

    ((_, pods),) = merge_until(world, "50pct", "chat")

    assert "2" not in pods


def test_the_services_of_a_graph_with_a_dot_in_its_name_have_none(world):
    policy = rollout(GRAPH, "Service/qwen3-0-6b-frontend", workload=f"{GRAPH}/qwen3-0.6b")
    world.commit({"specs/chat.yaml": graph(name="qwen3-0.6b"), "specs/rollout.yaml": policy})
    world.settle()
    world.commit({"specs/chat.yaml": graph("engine:2", name="qwen3-0.6b")})
    world.settle()

    names = [value["metadata"]["name"] for value in published(world, "Service")]

    assert len(names) == 2
    assert all(name.startswith("qwen3-0-6b-") for name in names)
