"""A gate's section on external checks and the probe."""

from gitops_rollout.output.gates.text.external_checks_section import external_check_lines, folded_sample_lines
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.external_checks import CheckState, ExternalCheck


def test_long_result_of_the_probe_keeps_its_end():
    untested = ", ".join(f"model-{number}" for number in range(100))
    reason = f"the candidate answers like stable; not tested: {untested}"
    verdict = CheckVerdict("probe", "abc", 1, passed=True, reason=reason)
    check = ExternalCheck("probe", "abc", 1, CheckState.PASSED, verdict=verdict, is_probe=True)
    assert reason in "\n".join(external_check_lines([check], "ms/chat", running=True))


def test_samples_of_a_passed_probe_are_folded_unless_the_reviewer_must_judge_them():
    verdict = CheckVerdict("probe", "abc", 1, passed=True, reason="alike", samples=("Paris",))
    checks = [ExternalCheck("probe", "abc", 1, CheckState.PASSED, verdict=verdict, is_probe=True)]
    shown = [
        "Paris" in "".join(external_check_lines(checks, "ms/chat", running=True, needs_reading=needs_reading))
        for needs_reading in (False, True)
    ]
    assert (shown, "Paris" in "".join(folded_sample_lines(checks))) == ([False, True], True)
