"""The checks of a workload's current step, each with a state that tells "not yet" from "no data". No I/O."""

from dataclasses import dataclass
from enum import StrEnum

from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.reconcile.report.pass_report import WorkloadReport


class CheckResult(StrEnum):
    """The state of a check."""

    FAILED = "failed"
    NO_DATA = "no data"
    PENDING = "pending"
    """It is warming up or collecting requests, or its external verdict is awaited."""
    PASSED = "passed"


@dataclass(frozen=True, slots=True)
class CheckRow:
    """One metric check or external check."""

    name: str
    result: CheckResult
    detail: str
    """The measured value and its limit, or the reason why there is none."""
    aborts: bool
    """Whether a failure aborts the rollout. Otherwise it holds the rollout."""
    missing_metric: str = ""

    @property
    def lack(self) -> str:
        """Complete "the check has …" if its result is `NO_DATA`."""
        return f"no data from {self.missing_metric}" if self.missing_metric else "no data"


def build_check_rows(report: WorkloadReport) -> tuple[CheckRow, ...]:
    """Return the checks that have been evaluated or are awaited."""
    aborting = {name for step in report.outline.steps for name in step.rollback_checks}
    return tuple(
        CheckRow(
            name,
            _result(finding, is_metric=name in report.metric_checks),
            str(finding),
            name in aborting,
            finding.missing_metric,
        )
        for name, finding in report.checks.items()
    )


def _result(finding: Finding, *, is_metric: bool) -> CheckResult:
    if finding.answer is not Answer.UNKNOWN:
        return CheckResult.PASSED if finding.answer is Answer.YES else CheckResult.FAILED
    return CheckResult.PENDING if finding.is_measuring or not is_metric else CheckResult.NO_DATA
