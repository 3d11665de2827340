"""Under Parallel, a stable that Kthena cannot scale up again is not scaled down without a word."""

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.planner.state.inputs import Command
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.selectors import commit, files, gate_text, merge_gates, workload
from tests.reconcile.support.world import codes

pytestmark = pytest.mark.slow

REMEDY = "kubectl delete controllerrevisions -n serving -l modelserving.volcano.sh/name=chat"


def with_two_instances(image):
    return workload(image).replace("      replicas: 1", "      replicas: 2")


def test_stale_record_holds_the_rollout_until_it_is_deleted(tmp_path):
    world = ObservedWorld(tmp_path)
    commit(world, files(workload("engine:1")))
    world.sync()
    commit(world, {"chat.yaml": with_two_instances("engine:2")})
    world.sync()
    (report,) = world.settle().workloads
    assert (REMEDY in report.closed, world.gates()) == (True, [])

    for key, value in list(world.cluster.objects.items()):
        if key[0] == "controllerrevisions" and "ownerReferences" in value["metadata"]:
            del world.cluster.objects[key]
    assert "NO_NEW_GROUPS" not in codes(world.settle())
    assert len(world.gates()) == 1


@pytest.mark.parametrize(("version", "warns"), [(Kthena.MAIN, True), (Kthena.V1_0, False)])
def test_without_a_cluster_the_gate_and_the_abort_name_the_remedy(world, version, warns):
    world.configure(kthena=version)
    commit(world, files(workload("engine:1")))
    commit(world, {"chat.yaml": with_two_instances("engine:1")})
    commit(world, {"chat.yaml": with_two_instances("engine:2")})
    assert (REMEDY in gate_text(world)) == warns
    merge_gates(world, 2)
    assert ("NO_NEW_GROUPS" in codes(world.poll(Command.ABORT))) == warns


def test_role_scaling_waits_for_the_end_of_the_rollout(world):
    commit(world, files(workload("engine:1")))
    commit(world, {"chat.yaml": workload("engine:2")})
    merge_gates(world, 2)
    report = commit(world, {"chat.yaml": with_two_instances("engine:2")})
    assert {"CONTROLS_HELD", "NO_NEW_GROUPS"} & set(codes(report)) == {"CONTROLS_HELD"}
    merge_gates(world)
    (path,) = [path for path in world.tree() if "/capacity/modelserving" in path]
    assert yaml.safe_load(world.read(path))["spec"]["template"]["roles"][0]["replicas"] == 2
