"""A gate's section on external checks and the probe."""

from gitops_rollout.output.gates.text.external_checks_section import external_check_lines
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.external_checks import CheckState, ExternalCheck


def test_long_result_of_the_probe_keeps_its_end():
    untested = ", ".join(f"model-{number}" for number in range(100))
    reason = f"the candidate answers like stable; not tested: {untested}"
    verdict = CheckVerdict("probe", "abc", 1, passed=True, reason=reason)
    check = ExternalCheck("probe", "abc", 1, CheckState.PASSED, verdict=verdict, is_probe=True)
    assert reason in "\n".join(external_check_lines([check], "ms/chat", running=True))
