"""Check that the settings and policies of a pipeline have the effect that their author expects.

Each finding is a warning, so its answer is "unknown", which leaves the exit code of `doctor` alone.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.source.ineffective import POLICY_UNUSED, audit_source, lint_ended_freezes
from gitops_rollout.source.lint.fields import FIELD_INEFFECTIVE
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.bypasses import forecast_bypasses
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, read_source_objects
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.workloads.registry import workload_ref

_CODES = {
    FIELD_INEFFECTIVE,
    POLICY_UNUSED,
    "AFFINITY_NOT_KEPT",
    "CHECK_CANNOT_FAIL",
    "CHECK_INEFFECTIVE",
    "CONFIRMATION_UNUSED",
    "NOT_IN_PLACE",
    "POLICY_IGNORED",
    "POLICY_UNKNOWN",
    "ROUTE_BYPASSED",
    "SCRAPED_TWICE",
    "STEPS_CAPPED",
    "STEPS_NOT_KEPT",
    "TIMEOUTS_DROPPED",
}
"""The warnings of a pass that report a field, step or check without effect."""


def check_effects(runner: PipelineRunner, report: Report, now: datetime) -> Iterator[tuple[str, Finding]]:
    """Yield a finding for each field without effect, and for the counterparts in earlier pipelines.

    `report` is a preview of the next pass.
    """
    source = runner.read_source_after(report.output_commit, report.source_commit)
    of_workloads = (
        problem for workload in report.workloads for problem in (*workload.problems, *workload.notes)
    )
    from_pass = (problem for problem in (*report.warnings, *of_workloads) if problem.code in _CODES)
    yield from describe_warnings(
        (
            *audit_source(source, runner.pipeline),
            *from_pass,
            *_find_live_bypasses(runner, source),
            *lint_ended_freezes(source, now),
        )
    )
    for name in runner.pipeline.after:
        yield from _check_counterparts(runner, source, name, now)


def _find_live_bypasses(runner: PipelineRunner, source: Source) -> Iterator[Problem]:
    """Look in the cluster too, which a pass does not do for a workload at rest."""
    routed = [key for key in sorted(source.specs) if source.policy(key).policy.gateway]
    if runner.cluster_observer is None or not routed:
        return
    written = SenderIndex(ReferenceIndex(read_source_objects(source)), source)
    for key in routed:
        live = runner.cluster_observer.senders.read(key.namespace)
        yield from forecast_bypasses(source, key, source.policy(key).policy, written, *live.indexes)


def describe_warnings(warnings: Iterable[Problem]) -> Iterator[tuple[str, Finding]]:
    """Yield a numbered finding for each distinct warning."""
    for number, warning in enumerate(dict.fromkeys(warnings), 1):
        yield f"effect {number}", Finding(Answer.UNKNOWN, str(warning))


def _check_counterparts(
    runner: PipelineRunner, source: Source, name: str, now: datetime
) -> Iterator[tuple[str, Finding]]:
    """Yield a finding for each workload whose counterpart in the pipeline `name` is in doubt."""
    environments, matched = runner.earlier_environments, 0
    for key in sorted(source.specs):
        counterparts = environments.find_counterparts(name, key, source.commit, now, source)
        doubt = (
            f"it waits for {name}, {counterparts.obstacle}" if counterparts.obstacle else counterparts.warning
        )
        if doubt:
            yield f"after {name}: {workload_ref(key)}", Finding(Answer.UNKNOWN, str(doubt))
        elif counterparts.keys:
            matched += 1
    if matched:
        yield f"after {name}", Finding(Answer.YES, f"found the counterpart of {plural(matched, 'workload')}")
