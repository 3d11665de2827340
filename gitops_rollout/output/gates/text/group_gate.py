"""The text of a group gate, which approves the same step for several workloads.

It has a table row per workload and lists shared changes once. It is assembled from each `MemberSummary`.
"""

from collections.abc import Iterator, Sequence

from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.context import DETAILS_HEADING
from gitops_rollout.output.gates.text.downtime_notice import DOWNTIME_LABEL, DOWNTIME_PREFIX
from gitops_rollout.output.gates.text.first_rollout_notice import FIRST_ROLLOUT_PREFIX
from gitops_rollout.output.gates.text.member_summary import MemberSummary, read_member_summary
from gitops_rollout.output.gates.text.message_layout import (
    OUTPUT_TRAILER,
    RETRY_PREFIX,
    ROLLBACK_PREFIX,
    WARNING_PREFIX,
    WEAKENED_PREFIX,
    command_target,
    in_pipeline,
)
from gitops_rollout.output.gates.text.title_and_summary import STAYS

GROUP, COMMIT = "_group", "Commit"
"""Placeholders for the namespace and kind in a group's `Rollout-Workload` trailer.

No namespace can have this name.
"""
_Summaries = Sequence[tuple[str, MemberSummary]]
"""Each member's name and summary."""
_NOTICE_ORDER = (
    DOWNTIME_PREFIX,
    FIRST_ROLLOUT_PREFIX,
    RETRY_PREFIX,
    WEAKENED_PREFIX,
    ROLLBACK_PREFIX,
    WARNING_PREFIX,
)


def render_group_message(members: Sequence[GateBranch]) -> str:
    """Render a group's commit message, except for the `Gate-Base` trailer."""
    first = members[0].metadata
    summaries, member_ids = [], []
    for member in members:
        gate, key = member.metadata, member.metadata.key
        name = f"{key.namespace}/{key.name}"
        summaries.append((name, read_member_summary(member.message, in_pipeline(name, gate.pipeline))))
        member_ids.append(f"{key.namespace}/{key.kind}/{key.name}@{gate.attempt}")
    changes = [summary.changes for _, summary in summaries]
    versions = {summary.version for _, summary in summaries}
    common = [line for line in changes[0] if all(line in others for others in changes)]
    subject = in_pipeline(f"{len(members)} workloads", first.pipeline)
    if any(line.startswith(DOWNTIME_PREFIX) for _, summary in summaries for line in summary.notices):
        subject = DOWNTIME_LABEL + subject
    decline = f"gitops-rollout gate decline {command_target(first.key, first.pipeline)} --together"
    can_abort = any(summary.abort_command for _, summary in summaries)
    change_lines = (
        ["What changes over the whole rollout, in each of them:", "", *common, ""] if common else []
    )
    for name, summary in summaries:
        if individual := [line for line in summary.changes if line not in common]:
            change_lines += [f"In {name}:", "", *individual, ""]
    diffs = {tuple(summary.diff) for _, summary in summaries}
    diff = diffs.pop() if len(diffs) == 1 else ()
    lines = [
        f"{subject}, step {first.step}: {versions.pop() if len(versions) == 1 else 'several revisions'}",
        "",
        *_notices(summaries),
        f"- On merge: each of the {len(members)} workloads below takes the step in its row",
        "- Next: each workload continues on its own, so one that is stuck does not block the others",
        *(["- To abort: run the command listed for each workload below"] if can_abort else []),
        f"- To decline: run `{decline}`; {STAYS}",
        *diff,
        "",
        "| workload | step | pods |",
        "|---|---|---|",
        *(_row(name, summary) for name, summary in summaries),
        "",
        *(() if diff else change_lines),
        *_checklists(summaries),
        "Merge this gate to approve all of them.",
        "",
        *([DETAILS_HEADING, "", *change_lines] if diff else ()),
        f"Rollout-Workload: {GROUP}/{COMMIT}/{first.source_commit[:10]}",
        f"Rollout-Members: {' '.join(member_ids)}",
        f"Rollout-Revision: {first.revision}",
        f"Rollout-Step: {first.step}",
        "Rollout-Attempt: 0",
        f"{OUTPUT_TRAILER}: {first.output}",
    ]
    return "\n".join(lines) + "\n"


def _notices(summaries: _Summaries) -> Iterator[str]:
    """Yield the members' notices, the most important first; equal lines are joined."""
    names: dict[str, list[str]] = {}
    for name, summary in summaries:
        for line in summary.notices:
            names.setdefault(line, []).append(name)
    for label in _NOTICE_ORDER:
        yield from (f"{line} ({', '.join(names[line])})" for line in names if line.startswith(label))


def _checklists(summaries: _Summaries) -> Iterator[str]:
    """Yield each member's evidence, its checklists and its abort command."""
    for name, summary in summaries:
        aborts = [f"To abort it: {summary.abort_command}"] if summary.abort_command else []
        evidence = ["\n".join(summary.evidence)] if summary.evidence else []
        if sections := [*evidence, *summary.checklists, *aborts]:
            yield from (f"For {name}:", "", *(f"{section}\n" for section in sections))


def _row(name: str, summary: MemberSummary) -> str:
    return f"| {' | '.join(cell.replace('|', '/') for cell in (name, summary.effect, summary.pods))} |"
