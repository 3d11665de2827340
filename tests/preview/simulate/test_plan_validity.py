"""A plan stays the same until its `valid_until`. This fails if a phase gains a timer that it leaves out."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import patch

import pytest

from gitops_rollout.planner.plan import needs_commit, plan
from gitops_rollout.reconcile import environments
from tests.preview.simulate.support.runs import BASE_SCENARIO_NAMES, run

FAST = ("routed", "observed")
SLOW = [pytest.param(name, marks=pytest.mark.slow) for name in BASE_SCENARIO_NAMES if name not in FAST]


@pytest.mark.parametrize("scenario", [*FAST, *SLOW])
def test_time_alone_changes_no_plan_while_it_is_valid(scenario):
    with patch.object(environments, "plan", side_effect=plan) as spy:
        run(scenario, "all", chaos=100)
    checked = 0
    for (inputs, published), _ in spy.call_args_list:
        planned = plan(inputs, published)
        if planned.valid_until is None or planned.valid_until <= inputs.now:
            continue
        last_second = min(planned.valid_until - timedelta(seconds=1), inputs.now + timedelta(days=2))
        assert plan(replace(inputs, now=last_second), published) == planned
        assert planned.state.offered
        assert not needs_commit(planned, published)
        checked += 1
    assert checked
