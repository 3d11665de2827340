"""Render the preview comment and commit status, which show what merging a source pull request would do. Pure.

Anyone may have written the pull request, so text taken from it is escaped before it is shown.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import CommitState
from gitops_rollout.api.text.markdown import code_span, escape_markdown
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.step_phrases import (
    describe_surge,
    format_pods_and_gpus,
    restarting_components,
    sum_pods_and_gpus,
)
from gitops_rollout.output.render.diff_text import impact_lines, problem_item
from gitops_rollout.preview.diff.objects import Action, ObjectChange, markdown_lines
from gitops_rollout.preview.diff.unread import is_unread
from gitops_rollout.preview.diff.workloads import WorkloadComparison
from gitops_rollout.workloads.registry import workload_ref

MAX_COMMENT_CHARS = 50_000
"""Comments are truncated to this length, which every forge accepts."""
_MAX_ROWS, _MAX_NAMES = 50, 10
_VERBS = ((Action.REMOVED, "removes"), (Action.CHANGED, "changes"), (Action.ADDED, "adds"))
_VERDICT_TEXT = {
    Verdict.NO_CHANGE: "no change",
    Verdict.CONTROL_ONLY: "nothing restarts",
    Verdict.SCALE_ONLY: "is scaled without a gate",
    Verdict.RESTART: "restarts, step by step as gates are merged",
    Verdict.TOPOLOGY: "is re-created, step by step as gates are merged",
    Verdict.NEW: "starts without a gate",
    Verdict.DELETED: "is deleted after its gates are merged",
    Verdict.REJECT: "is refused: the last accepted spec stays",
    Verdict.BLOCK: "is blocked",
}


@dataclass(frozen=True, slots=True)
class AbandonedRollout:
    """A rollout in progress that the merge would abandon."""

    key: WorkloadKey
    revision: str
    """The display name of the revision being rolled out."""
    step_position: str
    """The step that it has reached, such as `2/4`; empty before the first step."""
    replacement: str
    """The display name of the revision that replaces it; empty if the workload returns to stable."""


@dataclass(frozen=True, slots=True)
class LocatedProblem:
    """A problem that the merge would introduce, and its line in the file (0 if unknown)."""

    problem: Problem
    line: int = 0


@dataclass(frozen=True, slots=True)
class SimulatedRollout:
    summary: str
    """A one-sentence summary."""
    chart: str = ""
    """A Mermaid chart; empty if there is nothing to draw."""


@dataclass(frozen=True, slots=True)
class MergePreview:
    """The predicted effect of merging a source pull request on one pipeline."""

    pipeline: str
    changed_workloads: Sequence[WorkloadComparison] = ()
    """The workloads that change."""
    new_problems: Sequence[LocatedProblem] = ()
    """The new problems, for which a spec or policy would be refused."""
    abandoned_rollouts: Sequence[AbandonedRollout] = ()
    """The rollouts in progress that would be abandoned."""
    simulations: Mapping[WorkloadKey, SimulatedRollout] = field(default_factory=dict)
    conflicts: bool = False
    """Git cannot merge the pull request, so nothing else is known."""
    weakened_policies: Mapping[WorkloadKey, tuple[str, ...]] = field(default_factory=dict)
    """For each workload, descriptions of the ways in which its policy becomes weaker."""
    object_changes: Sequence[ObjectChange] = ()
    """The pass-through objects that are added, changed or removed."""
    pipeline_label: str = ""
    """The pipeline's name if the comment has to show it, otherwise empty."""
    diff_command: str = ""
    """The CLI command that shows the whole diff, suggested when the comment is truncated."""
    warnings: Sequence[Problem] = ()
    """The warnings about new or changed files that belong to no workload."""

    @property
    def is_empty(self) -> bool:
        """Return whether a merge would change nothing that this pipeline reads."""
        return not (
            self.changed_workloads
            or self.new_problems
            or self.weakened_policies
            or self.object_changes
            or self.warnings
        )

    @property
    def description(self) -> str:
        """Return the text of the commit status."""
        return f"weakens a policy, {self.headline}" if self.weakened_policies else self.headline

    @property
    def headline(self) -> str:
        """Summarize the merge in a phrase that completes "Merging this ..."."""
        if self.conflicts:
            return "conflicts with its base branch, so it has no preview yet"
        count = len(self.new_problems)
        problems = f", and introduces {plural(count, 'problem')}" if count else ""
        impacts = (workload.impact for workload in self.changed_workloads if workload.impact.restarts)
        parts = [part for impact in impacts for part in restarting_components(impact) or impact.components]
        pods, gpus = sum_pods_and_gpus(parts)
        actions = Counter(change.action for change in self.object_changes)
        objects = "".join(
            f", {verb} {plural(actions[action], 'other object')}"
            for action, verb in _VERBS
            if actions[action]
        )
        unread = ", changes files that are not read" if any(map(is_unread, self.warnings)) else ""
        return (
            f"restarts {format_pods_and_gpus(pods, gpus) if pods else 'nothing'}{objects}{unread}{problems}"
        )

    @property
    def status(self) -> CommitState:
        """Return the commit status: a failure if the merge conflicts or introduces a problem."""
        return CommitState.FAILURE if self.new_problems or self.conflicts else CommitState.SUCCESS


def preview_marker(pipeline: str) -> str:
    """Return the hidden first line that identifies a pipeline's preview comment, so that it can be
    updated.
    """
    return f"<!-- preview of pipeline {pipeline} -->"


def render_preview_comment(preview: MergePreview) -> str:
    """Render the comment: weakened policies, abandoned rollouts, restarts, problems, then the details."""
    if preview.conflicts:
        return f"{preview_marker(preview.pipeline)}\nThis pull request {preview.headline}."
    notable = [workload for workload in preview.changed_workloads if not workload.has_nothing_to_report]
    pipeline = f" (pipeline {code_span(preview.pipeline_label)})" if preview.pipeline_label else ""
    problems = [problem_item(located.problem, located.line) for located in preview.new_problems[:_MAX_ROWS]]
    warnings = [problem_item(warning) for warning in preview.warnings[:_MAX_ROWS]]
    if len(preview.warnings) > _MAX_ROWS:
        warnings.append(f"- and {len(preview.warnings) - _MAX_ROWS} more")
    objects = markdown_lines(preview.object_changes, _MAX_ROWS)
    parts = [
        *_weakened_policy_lines(preview.weakened_policies),
        *(_abandoned_line(rollout) for rollout in preview.abandoned_rollouts),
        f"\n**Merging this {preview.headline}.**{pipeline}",
        *_workload_table(notable),
        *_section("Other objects (published without a gate):", objects),
        *_section("Refused (the last accepted spec stays in effect):", problems),
        *_section("Warnings:", warnings),
        *_simulation_lines(preview.simulations),
        *_change_details(notable),
    ]
    return _truncate("\n".join([preview_marker(preview.pipeline), *parts]), preview.diff_command)


def _section(heading: str, lines: Sequence[str]) -> list[str]:
    return ["", heading, "", *lines] if lines else []


def _weakened_policy_lines(weakened: Mapping[WorkloadKey, tuple[str, ...]]) -> Iterator[str]:
    """Yield one line per distinct weakening, because one policy may cover a whole fleet of workloads."""
    workloads: dict[tuple[str, ...], list[str]] = {}
    for key, phrases in weakened.items():
        workloads.setdefault(phrases, []).append(code_span(workload_ref(key)))
    for phrases, names in workloads.items():
        yield (
            f"\n**Policy weakened** for {first_few(names, _MAX_NAMES)}: "
            f"{escape_markdown('; '.join(phrases))}."
        )


def _workload_table(notable: Sequence[WorkloadComparison]) -> Iterator[str]:
    if notable:
        yield from ("", "| workload | effect | pods |", "|---|---|---|")
        yield from map(_workload_row, notable[:_MAX_ROWS])
    if len(notable) > _MAX_ROWS:
        yield f"\n… and {len(notable) - _MAX_ROWS} more."


def _simulation_lines(simulations: Mapping[WorkloadKey, SimulatedRollout]) -> Iterator[str]:
    summaries = [f"- {code_span(workload_ref(key))}: {run.summary}" for key, run in simulations.items()]
    yield from _section("Simulated rollout:", summaries)
    for key, rollout in simulations.items():
        if rollout.chart:
            name = escape_markdown(f"{key.namespace}/{key.name}")
            yield from ("", f"<details><summary>Chart of {name}</summary>", "")
            yield from ("```mermaid", rollout.chart, "```", "</details>")


def _abandoned_line(rollout: AbandonedRollout) -> str:
    subject = f"the rollout of {code_span(workload_ref(rollout.key))} to {escape_markdown(rollout.revision)}"
    position = f" at step {rollout.step_position}" if rollout.step_position else " before its first step"
    next_move = (
        f"continues with {escape_markdown(rollout.replacement)}"
        if rollout.replacement
        else "returns to stable"
    )
    return f"\n**Merging this abandons {subject}{position}.** The workload {next_move}."


def _workload_row(workload: WorkloadComparison) -> str:
    verdict = workload.impact.verdict
    pods, gpus = sum_pods_and_gpus(restarting_components(workload.impact) or workload.impact.components)
    sign = "+" if verdict in (Verdict.SCALE_ONLY, Verdict.NEW) and pods > 0 else ""
    count = f"{sign}{format_pods_and_gpus(pods, gpus)}" if pods and verdict is not Verdict.NO_CHANGE else ""
    if count and workload.impact.surge is not None:
        count += f"; {describe_surge(workload.impact.surge)}"
    return (
        f"| {code_span(workload_ref(workload.key)).replace('|', '')} | {_VERDICT_TEXT[verdict]} | {count} |"
    )


def _change_details(notable: Sequence[WorkloadComparison]) -> list[str]:
    body = []
    for workload in notable[:_MAX_ROWS]:
        if lines := impact_lines(workload.impact):
            body += [code_span(workload_ref(workload.key)), "", escape_markdown("\n".join(lines)), ""]
    return ["", "<details><summary>What changes</summary>", "", *body, "</details>"] if body else []


def _truncate(text: str, command: str) -> str:
    if len(text) <= MAX_COMMENT_CHARS:
        return text
    return (
        f"{text[:MAX_COMMENT_CHARS].rpartition(chr(10))[0]}\n\n… truncated. "
        f"{code_span(command, 1000)} shows the full diff."
    )
