"""The text of a group gate, which approves the same step for several workloads.

It has a table row per workload and lists shared changes once. It is assembled by extracting sections from the
members' own messages, so the patterns here must match the wording of single gates, including those that
an earlier release opened.
"""

import re
from collections.abc import Iterator, Sequence

from gitops_rollout.gates.metadata import GateBranch
from gitops_rollout.gates.text.message_layout import (
    OUTPUT_TRAILER,
    WARNING_PREFIX,
    WEAKENED_PREFIX,
    command_target,
    in_pipeline,
)
from gitops_rollout.gates.text.title_and_summary import STAYS

GROUP, COMMIT = "_group", "Commit"
"""Placeholders for the namespace and kind in a group's `Rollout-Workload` trailer.

No namespace can have this name.
"""
_PODS = re.compile(r"^- (?:Pods: |(?=Restarts: ))(.*)$", re.MULTILINE)
_ABORT = re.compile(r"^- To (?:abort|stop): .*(`gitops-rollout abort [^`]*`)", re.MULTILINE)
_CHANGES = re.compile(r"^What changes over the whole rollout:\n\n((?:- .*\n?)+)", re.MULTILINE)
_CHECKLIST = re.compile(
    r"^(?:By merging you confirm|(?:Check|Look) before you merge).*\n(?:.+\n)*", re.MULTILINE
)
"""Matches a paragraph that tells the reviewer what to check, up to the next blank line."""


def render_group_message(members: Sequence[GateBranch]) -> str:
    """Render a group's commit message, except for the `Gate-Base` trailer."""
    first = members[0].metadata
    changes = [_changes(member) for member in members]
    common = [line for line in changes[0] if all(line in others for others in changes)]
    subject = in_pipeline(f"{len(members)} workloads", first.pipeline)
    decline = f"gitops-rollout gate decline {command_target(first.key, first.pipeline)} --together"
    can_abort = any(_ABORT.search(member.message) for member in members)
    lines = [
        f"{subject}, step {first.step}: {_common_target([member.message for member in members])}",
        "",
        *_notices(members),
        f"- On merge: each of the {len(members)} workloads below takes the step in its row",
        "- Next: each workload continues on its own, so one that is stuck does not block the others",
        *(["- To abort: run the command listed for each workload below"] if can_abort else []),
        f"- To decline: run `{decline}`; {STAYS}",
        "",
        "| workload | step | pods |",
        "|---|---|---|",
        *map(_row, members),
        "",
        *(["What changes over the whole rollout, in each of them:", "", *common, ""] if common else []),
        *_individual_changes(members, changes, common),
        *_checklists(members),
        "Merge this gate to approve all of them.",
        "",
        f"Rollout-Workload: {GROUP}/{COMMIT}/{first.source_commit[:10]}",
        "Rollout-Members: "
        f"{' '.join(f'{_member_path(member)}@{member.metadata.attempt}' for member in members)}",
        f"Rollout-Revision: {first.revision}",
        f"Rollout-Step: {first.step}",
        "Rollout-Attempt: 0",
        f"{OUTPUT_TRAILER}: {first.output}",
    ]
    return "\n".join(lines) + "\n"


def _notices(members: Sequence[GateBranch]) -> Iterator[str]:
    """Yield the members' weakened policies, rollbacks and warnings; equal lines are joined."""
    for label in (WEAKENED_PREFIX, "- Rollback: ", WARNING_PREFIX):
        names: dict[str, list[str]] = {}
        for member in members:
            for line in member.message.splitlines():
                if line.startswith(label):
                    names.setdefault(line, []).append(_name(member))
        yield from (f"{line} ({', '.join(workloads)})" for line, workloads in names.items())


def _checklists(members: Sequence[GateBranch]) -> Iterator[str]:
    """Yield each member's checklists and its abort command."""
    for member in members:
        aborts = [f"To abort it: {command}" for command in _ABORT.findall(member.message)]
        if sections := [*_CHECKLIST.findall(member.message), *aborts]:
            yield from (f"For {_name(member)}:", "", *(section.rstrip() + "\n" for section in sections))


def _name(member: GateBranch) -> str:
    return f"{member.metadata.key.namespace}/{member.metadata.key.name}"


def _row(member: GateBranch) -> str:
    title = member.message.partition("\n")[0]
    effect = title.removeprefix(in_pipeline(_name(member), member.metadata.pipeline)).strip()
    pods = _PODS.search(member.message)
    cells = (_name(member), effect, pods[1] if pods else "")
    return f"| {' | '.join(cell.replace('|', '/') for cell in cells)} |"


def _common_target(messages: Sequence[str]) -> str:
    """Return the version that all members roll out, or "several revisions"."""
    titles = {message.partition("\n")[0].rpartition("→ ")[2] for message in messages}
    return titles.pop() if len(titles) == 1 else "several revisions"


def _changes(member: GateBranch) -> list[str]:
    match = _CHANGES.search(member.message)
    return match[1].splitlines() if match else []


def _individual_changes(
    members: Sequence[GateBranch], changes: Sequence[list[str]], common: Sequence[str]
) -> list[str]:
    """List each member's changes that are not common to all members."""
    lines = []
    for member, member_changes in zip(members, changes, strict=True):
        individual = [line for line in member_changes if line not in common]
        lines += [f"In {_name(member)}:", "", *individual, ""] if individual else []
    return lines


def _member_path(member: GateBranch) -> str:
    return f"{member.metadata.key.namespace}/{member.metadata.key.kind}/{member.metadata.key.name}"
