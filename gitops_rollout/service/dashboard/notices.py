"""The refusals and warnings of a pipeline that belong to no row, such as a file with broken YAML. No I/O."""

from dataclasses import dataclass

from gitops_rollout.api.problems import Problem
from gitops_rollout.reconcile.report.failures import warnings_of
from gitops_rollout.reconcile.report.pass_report import ROOT_UNOWNED, Report


@dataclass(frozen=True, slots=True)
class Notice:
    problem: Problem
    is_refusal: bool


@dataclass(frozen=True, slots=True)
class PipelineNotices:
    """The notices that `status` would print.

    An idle pass reads no source, so it reports only those about the settings, the tokens and the like.
    """

    shown: tuple[Notice, ...] = ()
    of_full_pass: tuple[Notice, ...] = ()
    """Those that no idle pass checks again."""

    def after(self, report: Report) -> PipelineNotices:
        if report.watched_commit_at is not None:  # it has read neither the source nor the output
            return self
        found = (
            *(Notice(problem, is_refusal=True) for problem in report.problems),
            *(Notice(warning, is_refusal=False) for warning in warnings_of(report)),
        )
        if report.idle:
            kept = tuple(notice for notice in self.of_full_pass if notice not in found)
        else:
            kept = tuple(notice for notice in found if notice.problem.code != ROOT_UNOWNED)
        return PipelineNotices(tuple(sorted({*kept, *found}, key=lambda notice: notice.problem)), kept)
