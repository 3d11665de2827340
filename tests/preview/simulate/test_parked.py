"""A workload without workers opens no gate, and wakes as the new revision, under each strategy."""

import re

import pytest
import yaml

from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE
from tests.cli.shell import run
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.runs import SCENARIOS
from tests.reconcile.support.services import rollout
from tests.source.capacity_specs import KINDS, workload


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [0, 2])
@pytest.mark.parametrize("is_parallel", [False, True])
@pytest.mark.parametrize("kind", KINDS)
def test_only_the_new_revision_loads_after_one_merge(tmp_path, kind, is_parallel, replicas):
    route = "Service/chat-router" if is_parallel and kind != "ModelServing" else None
    fields = {} if is_parallel else {"strategy": None, "renames": None}
    files = {
        tmp_path / "before.yaml": yaml.dump(workload(kind, 0)),
        tmp_path / "after.yaml": re.sub(r"image: \S+", r"\g<0>1", yaml.dump(workload(kind, replicas))),
        tmp_path / "policy.yaml": rollout(kind, route, proof="Cluster", **fields),
    }
    for path, content in files.items():
        path.write_text(content)
    before, after, policy = files

    result = run("simulate", before, after, "--policy", policy)

    assert result.code == 0, result.out + result.err
    assert f"Model loads: {replicas}." in result.out
    assert result.out.count("opens gate") == bool(replicas)


def test_roles_that_woke_as_a_new_revision_can_get_more_groups():
    simulation = prepare_simulation(SCENARIOS["roles-v1.1"], Faults())
    world = simulation.world
    list(simulation.begin())
    pods_per_group = len(world.pods) // 3
    for name, groups in ((BEFORE, 0), (AFTER, 1), (AFTER, 2)):
        world.source_state = world.source.state(name, groups)
        list(simulation._calm())
    assert (world.monitor.violations, len(world.pods)) == ([], 2 * pods_per_group)
