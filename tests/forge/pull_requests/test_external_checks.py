"""A commit status on the gate reports an external check, on each forge."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.forge.support.commit_statuses import LINK, set_status
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import codes, image

pytestmark = pytest.mark.slow
ON_GITHUB = pytest.mark.parametrize("ground", ["github"], indirect=True)


def require_check(team, on_failure="Hold"):
    check = f"{{name: eval, external: true, onFailure: {on_failure}}}"
    team.commit({"specs/policy.yaml": policy(spec=f"{{steps: [1, 50%, 100%], checks: [{check}]}}")})
    team.poll()


def advance(team):
    """Merge the open gate, and return the commit of the next one."""
    team.merge()
    team.poll()
    return team.refs()[team.gate()]


def test_a_status_on_a_rewritten_gate_counts_without_any_cache(asked):
    require_check(asked)
    evaluated = advance(asked)
    set_status(asked.on, evaluated, "pending")
    asked.commit({"specs/chat.yaml": serving(image="vllm:2", replicas=6, policy="steps")})
    asked.poll()
    assert asked.request().content.draft
    assert evaluated not in asked.refs().values()
    set_status(asked.on, evaluated, "success")
    asked.replica().poll()
    says = asked.request().content
    assert (says.draft, f"<{LINK}>" in says.body, "@all" in says.body) == (False, True, False)
    set_status(asked.on, asked.refs()[asked.gate()], "success", link=f"{LINK}0")
    assert asked.poll().had_nothing_to_push


def test_a_failure_rolls_back_and_its_gate_counts_for_no_later_attempt(asked):
    require_check(asked, "Rollback")
    evaluated = advance(asked)
    set_status(asked.on, evaluated, "failure")
    asked.poll()
    assert (image(asked), LINK in asked.request().content.body) == ("vllm:1", True)
    asked.merge()
    asked.poll(Command.RETRY)
    set_status(asked.on, evaluated, "success")
    advance(asked)
    assert (image(asked), asked.request().content.draft) == ("vllm:2", True)


@ON_GITHUB
def test_an_early_status_a_wrong_name_and_a_bad_link_are_reported(asked):
    asked.configure(gate_group=True)
    require_check(asked)
    set_status(asked.on, asked.refs()[asked.gate()], "success")
    assert "before the check was due" in str(asked.poll().warnings)
    evaluated = advance(asked)
    set_status(asked.on, evaluated, "success", check="evil")
    assert "CHECK_STATUS_IGNORED" in codes(asked.poll())
    assert asked.request().content.draft
    set_status(asked.on, evaluated, "success", link="javascript:x()")
    assert "its link is left out" in str(asked.poll().warnings)
    assert not asked.request().content.draft


@ON_GITHUB
def test_the_newest_result_counts_by_status_or_by_command(asked):
    require_check(asked)
    evaluated = advance(asked)
    for result in ("failure", "success"):
        set_status(asked.on, evaluated, result)
        state = asked.poll().workloads[0].state
        assert asked.request().content.draft is (result == "failure")
    asked.now = datetime.now(UTC)
    asked.poll(Command(CommandKind.CHECK, verdict=CheckVerdict("eval", state.offered, state.attempt, False)))
    assert (asked.poll().had_nothing_to_push, asked.request().content.draft) == (True, True)
