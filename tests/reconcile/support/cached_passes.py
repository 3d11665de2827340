"""Run passes on an observed cluster, and compare each with one that has no cache."""

import shutil
from copy import deepcopy
from dataclasses import replace
from unittest.mock import patch

from gitops_rollout.reconcile.reconciler import Reconciler
from tests import gitrepo
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.world import key


def poll(world, command=None):
    """Run a pass, check that one without a cache decides the same, and return it with what it planned."""
    with world.open() as runner:
        expected = runner.preview(world.now, {world.workload: command} if command else None)
        expected_trees = [runner.output.info(commit).tree for commit in expected.commits]
    with patch.object(
        Reconciler, "plan_workload", autospec=True, side_effect=Reconciler.plan_workload
    ) as spy:
        report = world.poll(command)
    # Workloads at rest are left out of a report, and with them their warnings.
    reported = {workload.key for workload in report.workloads}
    assert all(other.is_skippable or report.idle for other in expected.workloads if other.key not in reported)
    assert report.workloads == tuple(other for other in expected.workloads if other.key in reported)
    # A stop is pushed without the source, so its message lacks the source's author.
    trees = [gitrepo.git(world.output, "rev-parse", f"{commit}^{{tree}}") for commit in report.commits]
    assert (trees, report.gate_branch_updates) == (expected_trees, expected.gate_branch_updates)
    if len(reported) == len(expected.workloads):
        assert report.warnings == expected.warnings
        # Only a real pass records since when a failure lasts.
        assert set(expected.failures) <= {replace(failure, since="") for failure in report.failures}
    return report, {call.args[2].key.name for call in spy.call_args_list}


def chat_of(report):
    return next(workload for workload in report.workloads if workload.key == key())


def converge(world):
    for _ in range(8):
        world.later(seconds=20)
        world.sync()
        if world.poll().had_nothing_to_push:
            return
    raise AssertionError("the passes come to no end")


def copy_of(original, folder):
    for repository in (original.source, original.output):
        shutil.copytree(repository, folder / repository.name)
    cluster, controllers = deepcopy((original.cluster, original.controllers))
    world = ObservedWorld(folder, original.now, cluster=cluster, controllers=controllers)
    world.poll()
    world.poll()
    return world
