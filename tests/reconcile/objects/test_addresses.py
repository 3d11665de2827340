"""A graph's address stays, and a mention of one that would go holds the rollout."""

import json

import pytest
import yaml

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command
from tests.cli.shell import run
from tests.reconcile.support.selectors import write
from tests.reconcile.support.services import (
    GRAPH,
    graph,
    merge_until,
    published,
    rollout,
    selected,
    service,
)
from tests.reconcile.support.world import codes
from tests.takeover.team import files, manifest, merge_all

pytestmark = pytest.mark.slow

HELD = "LAST_PODS_SELECTED"
SERVICE_ROUTE = rollout("dgd", "Service/chat-frontend")
WEIGHTED = rollout("dgd", None, gateway={"parentRefs": [{"name": "edge"}], "backend": "Service"})
UNROUTED = rollout("dgd", None)


@pytest.fixture(autouse=True)
def command_the_graph(world):
    world.workload = WorkloadKey("serving", GRAPH, "chat")


def proxy(host):
    value = manifest("v1", "ConfigMap", "proxy", None, namespace="web")
    del value["spec"]
    return yaml.safe_dump({**value, "data": {"config.yaml": f"models:\n- api_base: http://{host}:8000\n"}})


def calling(host, **fields):
    value = yaml.safe_load(graph(**fields))
    container = value["spec"]["components"][0]["podTemplate"]["spec"]["containers"][0]
    container["env"] = [{"name": "UPSTREAM", "value": host}]
    return yaml.safe_dump(value)


def offer(world, policy, others):
    """Return the report of the offer, and the output of `validate` for the same files."""
    contents = {"chat.yaml": graph(), "rollout.yaml": policy, **others}
    world.commit({f"specs/{name}": content for name, content in contents.items()})
    merge_all(world)
    world.commit({"specs/chat.yaml": contents["chat.yaml"].replace("engine:1", "engine:2")})
    result = run("validate", write(world.folder / "written", contents))
    return world.settle(), " ".join((result.out + result.err).split())


def notes(report, code):
    return [note.message for workload in report.workloads for note in workload.notes if note.code == code]


def test_the_gate_that_would_delete_the_address_says_so(world):
    report, _ = offer(world, SERVICE_ROUTE, {})
    while not notes(report, "SERVICE_GAP"):
        (gate,) = world.gates()
        world.merge(gate)
        report = world.settle()
    assert notes(report, "SERVICE_GAP")[0].startswith("Service chat-frontend is deleted with chat")
    assert ["complete" in gate for gate in world.gates()] == [True]


@pytest.mark.parametrize(
    ("others", "holder"),
    [
        ({"proxy.yaml": proxy("chat-worker.serving")}, "ConfigMap web/proxy"),
        ({"other.yaml": calling("chat-worker:9090", name="other")}, f"{GRAPH} other"),
        ({"chat.yaml": calling("chat-worker:9090")}, f"{GRAPH} chat"),
        ({"chat.yaml": calling("http://chat-worker:9090")}, None),
        ({"proxy.yaml": proxy("chat-worker")}, None),
    ],
    ids=["ConfigMap", "other graph", "itself", "itself, rewritten", "other namespace"],
)
def test_mention_of_a_removed_address_holds_the_pass_and_validate(world, others, holder):
    report, validated = offer(world, SERVICE_ROUTE, others)
    expected = f"{holder} mentions the address of Service chat-worker"
    assert [message[: len(expected)] for message in notes(report, HELD)] == [expected] * bool(holder)
    assert (HELD in validated, not world.gates()) == (bool(holder), bool(holder))


def test_new_mention_closes_an_open_gate_until_it_is_gone(world):
    offer(world, SERVICE_ROUTE, {})
    for path, content in (
        ("proxy", proxy("chat-worker.serving")),
        ("other", calling("chat-worker:1", name="o")),
    ):
        world.commit({f"specs/{path}.yaml": content})
        world.settle()
        assert not world.gates("chat/")
        world.commit({f"specs/{path}.yaml": content.replace("chat-worker", "gateway")})
        world.settle()
        assert world.gates("chat/")


@pytest.mark.parametrize("policy", [SERVICE_ROUTE, WEIGHTED], ids=["Service", "HTTPRoute"])
def test_callers_of_the_frontend_hold_nothing(world, policy):
    ingress = {"defaultBackend": {"service": {"name": "chat-frontend"}}}
    others = files(manifest("networking.k8s.io/v1", "Ingress", "public", ingress), folder="")
    report, validated = offer(world, policy, {**others, "proxy.yaml": proxy("chat-frontend.serving")})
    assert set(codes(report)) & {HELD, "GRAPH_RENAMED"} == set()
    assert HELD not in validated
    bypasses = notes(report, "ROUTE_BYPASSED")
    assert len(bypasses) == validated.count("[ROUTE_BYPASSED]") == (2 if policy == WEIGHTED else 0)
    assert all("follow the ready replicas" in message and message in validated for message in bypasses)
    journey = merge_until(world, "complete", "chat-frontend")
    assert all(pods for _, pods in journey)
    assert journey[-1] == ("complete", {"2": 1})


def test_caller_of_a_graph_without_a_route_holds_until_the_service_is_the_route(world):
    _, validated = offer(world, UNROUTED, {"proxy.yaml": proxy("chat-frontend.serving")})
    (message,) = notes(merge_all(world), HELD)
    assert all("Write `route: Service/chat-frontend`" in text for text in (message, validated))
    assert len(published(world, GRAPH)) == 1
    world.commit({"specs/rollout.yaml": SERVICE_ROUTE})
    merge_all(world)
    assert selected(world, "chat-frontend") == {"2": 1}


def test_caller_of_a_kept_address_holds_once_the_route_is_gone(world):
    offer(world, SERVICE_ROUTE, {"proxy.yaml": proxy("chat-frontend.serving")})
    merge_all(world)
    world.commit({"specs/rollout.yaml": UNROUTED, "specs/chat.yaml": graph("engine:3")})
    (message,) = notes(merge_all(world), HELD)
    assert "Write `route: Service/chat-frontend`" in message
    assert selected(world, "chat-frontend") == {"2": 1}
    world.commit({"specs/rollout.yaml": SERVICE_ROUTE})
    merge_all(world)
    assert selected(world, "chat-frontend") == {"3": 1}


def test_service_with_the_name_of_the_address_is_withheld(world):
    offer(world, SERVICE_ROUTE, {})
    merge_all(world)
    world.commit({"specs/mine.yaml": service({"app": "chat"}, name="chat-frontend")})
    world.settle()
    world.commit({"specs/notes.yaml": "# nothing\n"})
    assert "ROUTE_NOT_OWNED" in codes(world.poll())
    assert selected(world, "chat-frontend") == {"2": 1}


def test_lost_address_is_reported_with_a_service_that_restores_it(world, monkeypatch):
    with monkeypatch.context() as earlier_release:
        finder = "gitops_rollout.reconcile.guards.service_discovery._ServiceFinder"
        earlier_release.setattr(f"{finder}.find", lambda _: ())
        offer(world, WEIGHTED, {})
        assert "GRAPH_RENAMED" not in codes(merge_all(world))
    world.commit({"specs/proxy.yaml": proxy("chat-frontend.serving")})
    (message,) = notes(world.settle(), "GRAPH_RENAMED")
    world.commit({"specs/address.yaml": yaml.safe_dump(json.loads(message[message.index("{") :]))})
    assert "GRAPH_RENAMED" not in codes(world.settle())
    assert selected(world, "chat-frontend") == {"2": 1}
    world.commit({"specs/chat.yaml": graph("engine:3")})
    assert merge_until(world, "complete", "chat-frontend")[-1] == ("complete", {"3": 1})


@pytest.mark.parametrize("policy", [SERVICE_ROUTE, UNROUTED], ids=["Service", "no route"])
def test_users_file_at_the_path_of_the_address_stays(world, policy):
    offer(world, policy, {})
    path = "rollouts/serving/chat/traffic/address-mine.yaml"
    world.edit({path: "# mine\n"})
    assert "ROUTE_NOT_OWNED" in codes(world.settle())
    assert path in world.tree()


def test_address_is_listed_again_after_an_edit_of_the_aggregate(world):
    offer(world, SERVICE_ROUTE, {})
    merge_all(world)
    world.settle()
    path = "rollouts/_traffic/kustomization.yaml"
    listed = world.read(path)
    world.edit({path: listed.replace("chat", "other")})
    world.settle()
    assert world.read(path) == listed


def abort_with_all_traffic(world, policy=SERVICE_ROUTE):
    offer(world, policy, {})
    merge_until(world, "100pct-traffic", "chat-frontend")
    world.poll(Command.ABORT)
    world.settle()


def has_address(world):
    return any(value["metadata"]["name"] == "chat-frontend" for value in published(world, "Service"))


@pytest.mark.parametrize("policy", [SERVICE_ROUTE, WEIGHTED], ids=["Service", "HTTPRoute"])
def test_an_aborted_first_rollout_leaves_the_address_to_the_operator_until_the_next(world, policy):
    abort_with_all_traffic(world, policy)
    assert has_address(world)
    merge_all(world)
    assert (len(published(world, GRAPH)), has_address(world)) == (1, False)

    world.commit({"specs/chat.yaml": graph("engine:3")})
    assert merge_until(world, "complete", "chat-frontend")[-1] == ("complete", {"3": 1})


def test_the_address_stays_published_while_nobody_has_confirmed_the_abort(world):
    abort_with_all_traffic(world)
    for _ in range(6):
        world.later(days=1)
        world.settle()
    assert selected(world, "chat-frontend") == {"1": 1}


def test_a_rollback_to_the_first_revision_does_not_bring_its_graph_back_beside_the_address(world):
    offer(world, SERVICE_ROUTE, {})
    merge_all(world)
    world.commit({"specs/chat.yaml": graph()})
    merge_all(world)
    assert [value["metadata"]["name"] for value in published(world, GRAPH)] != ["chat"]
    assert selected(world, "chat-frontend") == {"1": 1}


@pytest.mark.xfail(
    strict=True, reason="a rebuilt cluster can get this Service before the operator creates it"
)
def test_the_output_never_has_the_first_graph_and_its_address_together(world):
    offer(world, SERVICE_ROUTE, {})
    merge_until(world, "50pct-traffic", "chat-frontend")
    assert not has_address(world)
