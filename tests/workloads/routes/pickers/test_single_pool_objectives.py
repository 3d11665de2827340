"""An objective with a single `poolRef` names the pool that has most of the traffic."""

import pytest
import yaml

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests import gitrepo
from tests.reconcile.support.world import World, codes
from tests.workloads.routes.pickers.publishing import merge_all, published
from tests.workloads.routes.pickers.specs import (
    GROUPS,
    ONE_POOL,
    PICKER,
    POOL,
    ROUTE,
    SERVING,
    SIDE_ROUTE,
    files,
    objective,
    rollout,
)

pytestmark = pytest.mark.slow

STEPS = """\
  steps:
  - {name: half, replicas: 50%, traffic: {weight: 50}}
  - {name: most, replicas: 75%, traffic: {weight: 75}}
  - {name: all, replicas: 100%, traffic: {weight: 100}}
"""
FOUR = SERVING.replace("replicas: 2", "replicas: 4")


def create_world(folder, group="llm-d.ai", **others):
    world = World(folder)
    gold = objective(ONE_POOL, version="v1alpha2", group=group)
    world.commit(files(chat=FOUR, rollout=rollout() + STEPS, objective=gold, **others))
    world.settle()
    return world


def read_objective(world):
    (path,) = (path for path in world.tree() if "inferenceobjective" in path)
    return yaml.safe_load(world.read(path))


def named_pool(world):
    value = read_objective(world)
    name = value["spec"]["poolRef"]["name"]
    assert (value["metadata"]["name"], value["spec"]["poolRef"]["group"]) == (
        "gold",
        "inference.networking.k8s.io",
    )
    assert name in ("chat", *published(world, "InferencePool"))
    return name


def read_weights(world):
    (route,) = published(world, "HTTPRoute").values()
    return {backend["name"]: backend["weight"] for backend in route["spec"]["rules"][-1]["backendRefs"]}


def read_gate(world):
    return " ".join(gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate()).split())


def advance(world):
    if world.gates():
        world.merge()
        named_pool(world)
    world.later(hours=1)
    return world.settle()


def start_rollout(world):
    merge_all(world)
    world.commit({"specs/chat.yaml": FOUR.replace("vllm:1", "vllm:2")})
    world.settle()
    return named_pool(world)


def roll_until(world, stable, stable_weight):
    """Merge gates, and check the objective against the route after each."""
    for _ in range(15):
        advance(world)
        weights = read_weights(world)
        assert named_pool(world) == (
            stable if weights.get(stable, 0) >= 50 else max(weights, key=weights.get)
        )
        if weights.get(stable, 0) == stable_weight:
            return
    raise AssertionError(f"stable never had {stable_weight} %")


def finish(world):
    for _ in range(8):
        (report,) = advance(world).workloads
        if report.state.candidate is None:
            return
    raise AssertionError("the rollout does not end")


@pytest.mark.parametrize("group", GROUPS)
def test_it_follows_a_take_over_a_rollout_and_a_detach(tmp_path, group):
    world = create_world(tmp_path, group)
    written = read_objective(world)
    for gate in ("-attach-", "-attach-traffic-"):
        assert (gate in world.gate(), named_pool(world)) == (True, "chat")
        assert "the other revision get the default priority" in read_gate(world)
        advance(world)
    assert {named_pool(world): 100} == read_weights(world)
    assert "OBJECTIVE_ON_ONE_POOL" not in codes(world.poll())

    stable = start_rollout(world)
    assert "the other revision get the default priority" in read_gate(world)
    for stable_weight in (50, 25, 0):
        roll_until(world, stable, stable_weight)
    finish(world)
    assert {named_pool(world): 100} == read_weights(world)

    world.commit({"specs/rollout.yaml": rollout().partition("  route:")[0]})
    world.settle()
    assert "-detach-" in world.gate()
    while world.gates():
        advance(world)
        assert read_objective(world) == written
    assert not published(world, "HTTPRoute")


@pytest.mark.parametrize(
    ("group", "stable_weight", "has_source"),
    [(GROUPS[0], 50, True), (GROUPS[1], 50, True), (GROUPS[0], 25, True), (GROUPS[1], 25, False)],
)
def test_it_returns_to_stable_after_an_abort(tmp_path, group, stable_weight, has_source):
    world = create_world(tmp_path, group)
    stable = start_rollout(world)
    roll_until(world, stable, stable_weight)
    if not has_source:
        world.source.rename(tmp_path / "away")
    (report,) = world.poll(Command(CommandKind.ABORT)).workloads
    assert report.state.offered is None
    roll_until(world, stable, 100)
    finish(world)
    assert named_pool(world) == stable


def test_an_edit_is_published_with_the_current_pool(tmp_path):
    world = create_world(tmp_path)
    merge_all(world)
    stable = named_pool(world)
    world.commit({"specs/objective.yaml": objective(ONE_POOL).replace("10", "20")})
    world.settle()
    assert (named_pool(world), read_objective(world)["spec"]["priority"]) == (stable, 20)
    world.commit({"specs/objective.yaml": objective("poolRefs: [{name: chat}]")})
    world.settle()
    assert read_objective(world)["spec"] == {"priority": 10, "poolRefs": [{"name": "chat"}, {"name": stable}]}
    world.commit({"specs/objective.yaml": objective("poolRef: {name: other}")})
    world.settle()
    assert read_objective(world) == yaml.safe_load(objective("poolRef: {name: other}"))


def test_an_unreadable_objective_returns_to_the_users_pool_too(tmp_path):
    world = create_world(tmp_path)
    merge_all(world)
    world.commit({"specs/rollout.yaml": rollout().partition("  route:")[0]})
    world.settle()
    world.commit({"specs/objective.yaml": "kind: ["})
    advance(world)
    assert named_pool(world) == "chat"


def test_it_leaves_the_pool_of_a_deleted_workload(tmp_path):
    world = create_world(tmp_path)
    merge_all(world)
    world.commit({"specs/chat.yaml": None, "specs/rollout.yaml": None})
    for _ in range(5):
        advance(world)
    assert (published(world, "InferencePool"), named_pool(world)) == ({}, "chat")


def test_another_route_to_the_users_pool_is_named_before_and_after_the_take_over(tmp_path):
    world = create_world(tmp_path, batch=SIDE_ROUTE)
    loss = "HTTPRoute batch sends requests to InferencePool chat, and those get the default priority"
    advance(world)
    assert loss in read_gate(world)
    (report,) = advance(world).workloads
    assert named_pool(world) != "chat"
    assert any(loss in note.message for note in report.notes)


def test_it_returns_to_a_pool_that_the_route_no_longer_stands_for(tmp_path):
    world = create_world(tmp_path)
    merge_all(world)
    world.commit(
        {
            "specs/second.yaml": POOL.replace("{name: chat, n", "{name: second, n"),
            "specs/route.yaml": ROUTE.replace("InferencePool, name: chat", "InferencePool, name: second"),
            "specs/picker.yaml": PICKER.replace("--pool-name, chat", "--pool-name, second"),
        }
    )
    merge_all(world)
    assert named_pool(world) == "chat"
