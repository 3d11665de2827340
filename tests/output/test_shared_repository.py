"""Pipelines that write to different branches or roots of one repository leave each other's gates alone."""

import pytest

from tests import gitrepo
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

PLACES = [("prod", "rollouts"), ("main", "prod"), ("main", "clusters/prod"), ("env/prod", "rollouts")]


def output_of_gate(world: World, gate: str) -> str:
    """Return the `branch:root` of the output that a gate belongs to."""
    message = gitrepo.git(world.output, "log", "-1", "--format=%B", gate)
    return next(line.split(": ")[1] for line in message.splitlines() if line.startswith("Rollout-Output"))


@pytest.mark.parametrize(("branch", "root"), PLACES)
def test_two_pipelines_in_one_repository_roll_out_independently(world: World, branch: str, root: str) -> None:
    prod = world.beside("prod", branch, root)
    world.commit({"specs/chat.yaml": serving()})
    for pipeline in (world, prod):
        pipeline.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    for pipeline in (world, prod, world, prod):
        pipeline.settle()
    before = world.refs()
    for pipeline in (world, prod) * 2:
        assert pipeline.poll().had_nothing_to_push
    assert world.refs() == before
    gates = {output_of_gate(world, gate): gate for gate in world.gates()}
    assert set(gates) == {"main:rollouts", f"{branch}:{root}"}
    gitrepo.merge(world.output, branch, gates[f"{branch}:{root}"])
    for pipeline in (world, prod):
        pipeline.settle()
    published = f"{root}/serving/chat/capacity/modelserving.yaml"
    assert "engine:2" in world.read(published, branch)
    assert "engine:2" not in world.read("rollouts/serving/chat/capacity/modelserving.yaml")
    assert gates["main:rollouts"] in world.gates()


def test_the_gate_of_another_output_is_not_deleted_as_a_leftover(world: World) -> None:
    prod = world.beside("prod", "prod")
    world.commit({"specs/chat.yaml": serving()})
    prod.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    prod.settle()
    world.commit({"specs/chat.yaml": "}{", "specs/b.yaml": serving("b")})
    world.settle()
    assert len(world.gates("chat")) == 1
