"""The parts of a gate's text that its group repeats, stored as data in the gate's commit.

A group is built from its members' branches, in a pass that may not have planned them. So a gate that may join
a group carries these parts in its `Gate-Summary` trailer. Only a gate without one is read from its prose: an
earlier release opened it, or `gateGroup` was set later.
"""

import json
import re
from dataclasses import asdict, dataclass, field

from gitops_rollout.output.gates.text.downtime_notice import DOWNTIME_LABEL

SUMMARY_TRAILER = "Gate-Summary"


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberSummary:
    effect: str
    """The title without the workload's name."""
    version: str
    pods: str
    abort_command: str
    """As a code span; empty if the gate has nothing to abort."""
    notices: list[str]
    """The lines about a weakened policy, a rollback and warnings."""
    changes: list[str]
    checklists: list[str]
    """The paragraphs that tell the reviewer what to check."""
    diff: list[str] = field(default_factory=list)
    """The short diff and the warnings about it."""
    evidence: list[str] = field(default_factory=list)
    """The "Checks" line and its measurements, if the service checks the cluster."""

    @property
    def trailer(self) -> str:
        return f"{SUMMARY_TRAILER}: {json.dumps(asdict(self))}"


def read_member_summary(message: str, name: str) -> MemberSummary:
    """Read the summary of a gate. `name` is the workload as the title begins with it."""
    for line in message.rstrip("\n").rpartition("\n\n")[2].split("\n"):
        trailer, _, value = line.partition(": ")
        if trailer == SUMMARY_TRAILER:
            try:
                return MemberSummary(**json.loads(value))
            except ValueError, TypeError:
                break
    return _read_prose(message, name)


def _read_prose(message: str, name: str) -> MemberSummary:
    def find(pattern: str) -> list[str]:
        return re.findall(pattern, message, re.MULTILINE)

    title = message.partition("\n")[0]
    changes = find(r"^What changes over the whole rollout:\n\n((?:- .*\n?)+)")
    checklists = find(r"^(?:By merging you confirm|(?:Check|Look) before you merge).*\n(?:.+\n)*")
    return MemberSummary(
        effect=title.removeprefix(DOWNTIME_LABEL).removeprefix(name).strip(),
        version=title.rpartition("→ ")[2],
        pods=next(iter(find(r"^- (?:Pods: |(?=Restarts: ))(.*)$")), ""),
        abort_command=next(iter(find(r"^- To (?:abort|stop): .*(`gitops-rollout abort [^`]*`)")), ""),
        notices=find(r"^- (?:Downtime|Retry|Policy weakened|Rollback|Warning): .*$"),
        changes="".join(changes[:1] + find(r"^Warnings:\n((?:- .*\n)+)")).splitlines(),
        checklists=[checklist.rstrip() for checklist in checklists],
        diff="".join(find(r"^\n(?:The change:\n\n(?:    .*\n)+|Warnings:\n(?:- .*\n)+)")).splitlines(),
    )
