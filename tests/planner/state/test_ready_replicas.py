"""Observed replicas, which are counted by role, are converted to the groups that a rollout counts."""

import pytest

from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.ready_replicas import ready_instances, ready_units
from tests.planner.support.stage import KIND, accepted, roles

ROLES = {
    name: {"replicas": count, "image": "engine:a"}
    for name, count in (("prefill", 1), ("decode", 3), ("spare", 0))
}


@pytest.mark.parametrize(
    ("strategy", "by_role", "seen", "units", "instances"),
    [
        (None, False, (2, 2, 0), {"*": 2}, [2, 6, 0]),
        (Strategy.PARALLEL, False, (2, 2, 0), {"*": 2}, [2, 6, 0]),
        (Strategy.PARALLEL, True, (2, 5, 0), {"*": 1}, [2, 5, 0]),
        (None, True, (2, 5, 0), {"prefill": 2, "decode": 5, "spare": 0}, [2, 5, 0]),
    ],
)
def test_roles_are_converted_to_the_unit_of_the_strategy(strategy, by_role, seen, units, instances):
    observation = Observation(serving_replicas={"r1": dict(zip(ROLES, seen, strict=True))})
    arguments = KIND.under(strategy), accepted(roles(ROLES, by_role=by_role)).controls, observation
    assert ready_units(*arguments, "r1") == units
    assert list(ready_instances(*arguments, "r1").values()) == instances
    assert ready_units(*arguments, "unknown") == {}
