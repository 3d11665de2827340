"""Whole rollouts of Dynamo graphs whose components have roles."""

import re

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.config_maps.support import ConfigWorld, config_map, reading
from tests.preview.simulate.judge.runs import run_simulation
from tests.preview.simulate.support.graph_runs import CLUSTER, WHOLE
from tests.workloads.dynamograph.role_manifests import IMAGE, NAMED, alpha, beta, by_role, lpx, shared
from tests.workloads.modelserving.manifests import pod

pytestmark = pytest.mark.slow


def published_graph(world):
    (path,) = (path for path in world.tree() if path.endswith("/dgd.yaml"))
    return world.read(path)


def test_naming_the_default_roles_publishes_nothing(world):
    world.commit({"specs/chat.yaml": emit(beta(shared()))})
    world.settle()
    before = world.refs()
    world.commit({"specs/chat.yaml": emit(beta(shared(roles=NAMED)))})
    world.settle()
    assert world.refs() == before
    assert "roles" not in published_graph(world)


def test_a_config_map_that_only_one_role_reads_is_rolled_out_through_gates(tmp_path):
    world = ConfigWorld(tmp_path)
    graph = emit(beta(by_role(worker=reading(image=IMAGE))))
    world.commit({"specs/chat.yaml": graph, "specs/engine.yaml": config_map("old")})
    world.settle()
    stable = published_graph(world)
    world.commit({"specs/engine.yaml": config_map("new")})
    world.settle()
    assert published_graph(world) == stable
    while world.gates():
        world.merge()
        world.settle()
    old_copy, new_copy = (re.findall(r"engine-[0-9a-z]+", text) for text in (stable, published_graph(world)))
    assert old_copy != new_copy
    (path,) = (path for path in world.tree() if new_copy[0] in path)
    assert "a: new" in world.read(path)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (beta(shared()), beta(by_role())),
        (alpha(by_role()), alpha(by_role(worker=pod("engine:1.6.1")))),
        (beta(lpx(replicas=2)), beta(lpx("model/2", replicas=2))),
    ],
)
def test_a_rollout_is_proven_by_the_pods_of_all_roles(old, new):
    manifests = {BEFORE: emit(old).encode(), AFTER: emit(new).encode()}
    names, policy = {BEFORE: "old.yaml", AFTER: "new.yaml"}, {"policy.yaml": (WHOLE + CLUSTER).encode()}
    run = run_simulation(SimulatedSource(manifests, names, policy, Kthena.V1_1), Faults())
    assert run.violations == ()
    assert [row.merged_gate for row in run.timeline.rows if row.merged_gate] == ["all"]
