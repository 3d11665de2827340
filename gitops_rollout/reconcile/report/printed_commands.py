"""Complete the `gitops-rollout` commands in messages, so that they work when pasted. No I/O.

The planner and the applier suggest commands without knowing how the user selects the pipeline. The options
that select it, such as `--config`, are added here, just before a message is shown.
"""

import re
from collections.abc import Iterable
from dataclasses import replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.workloads.registry import workload_ref

_WORKLOAD_SUBCOMMANDS = (
    "abort|rollback|resume|promote|history|render|wait|import-history"
    "|gate (?:approve|decline|retry)|check (?:list|pass|fail)"
)
_PIPELINE_SUBCOMMANDS = "once|plan|status|adopt|gate list|doctor(?: check| upgrade)?"
_NAME = r"[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?"
_FLAG = rf"--(?:to|for|step|revision) [\w%-]+|--from \w+/{_NAME}|--(?:now|take|together)\b"
_SUGGESTED_COMMAND = re.compile(
    rf"(?P<name>gitops-rollout (?:(?P<verb>{_WORKLOAD_SUBCOMMANDS})|{_PIPELINE_SUBCOMMANDS}))(?![\w-])"
    rf"(?P<workload> \w+/{_NAME} -n {_NAME})?(?P<flags>(?: (?:{_FLAG}))*)"
    r"(?P<selection> --(?:config|pipeline|source) )?"
)
"""Matches a command such as `gitops-rollout rollback ModelServing/chat -n serving --now`.

The groups are `name` (program and subcommand), `verb` (the subcommand, if it takes a workload), `workload`,
`flags`, and `selection` (the start of an option that already selects a pipeline).
"""


def complete_text(text: str, options: str, key: WorkloadKey | None = None) -> str:
    """Add `options` to each command in `text` that selects no pipeline, and `key` if it lacks a workload."""

    def complete(command: re.Match[str]) -> str:
        workload = command["workload"] or (
            f" {workload_ref(key)}" if key is not None and command["verb"] else ""
        )
        return f"{command['name']}{workload}{command['flags']}{command['selection'] or options}"

    return _SUGGESTED_COMMAND.sub(complete, text)


def complete_commands(report: Report, options: str) -> Report:
    """Complete the commands in every problem, warning and note of a report."""
    apply_result = report.apply_result
    if apply_result is not None:
        apply_result = replace(apply_result, problems=_complete(apply_result.problems, options))
    return replace(
        report,
        workloads=tuple(_complete_workload(workload, options) for workload in report.workloads),
        problems=_complete(report.problems, options),
        warnings=_complete(report.warnings, options),
        apply_result=apply_result,
        failures=tuple(
            replace(failure, problem=_complete([failure.problem], options)[0]) for failure in report.failures
        ),
    )


def _complete_workload(workload: WorkloadReport, options: str) -> WorkloadReport:
    findings = {
        fact: replace(finding, description=complete_text(finding.description, options, workload.key))
        for fact, finding in workload.seen.findings.items()
    }
    completed = replace(
        workload,
        notes=_complete(workload.notes, options, workload.key),
        problems=_complete(workload.problems, options, workload.key),
        blocked=_complete(workload.blocked, options, workload.key),
        seen=replace(workload.seen, findings=findings),
    )
    # Few reports suggest a command, and copies of thousands take megabytes.
    return workload if completed == workload else completed


def _complete(
    problems: Iterable[Problem], options: str, key: WorkloadKey | None = None
) -> tuple[Problem, ...]:
    return tuple(
        replace(problem, message=complete_text(problem.message, options, key)) for problem in problems
    )
