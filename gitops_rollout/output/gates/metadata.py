"""The identity of a gate, parsed from the `Rollout-` trailers of its commit message or pull request. Pure."""

import re
from dataclasses import dataclass

from gitops_rollout.api.pull_request import PullRequest
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.gate import GATE_REF_PREFIX
from gitops_rollout.workloads.registry import kind_named

_GATE_BRANCH_PREFIX = f"{GATE_REF_PREFIX.removeprefix('refs/heads/')}/"


_TRAILER = re.compile(r"^([A-Z][A-Za-z]*(?:-[A-Z][a-z]+)+): (.*)$", re.MULTILINE)


_MEMBER = re.compile(r"([^\s/]+)/([^\s/]+)/([^\s/]+)@(\d+)")
"""Matches `namespace/kind/name@attempt`."""


_CHECK = re.compile(r"(\S+)=(\w+)")


_OBJECT_ID = re.compile(r"\b[0-9a-f]{40,64}\b")


@dataclass(frozen=True, slots=True)
class GateMetadata:
    """The values in a gate's `Rollout-` trailers, which identify the gate."""

    output: str
    """The output branch and folder, as `branch:root`."""
    key: WorkloadKey
    revision: str
    attempt: int
    """The number of the rollout attempt. A gate of an earlier attempt approves nothing."""
    step: str
    previous_request: int = 0
    """The number of the preceding pull request; 0 if there is none."""
    automatic: bool = False
    """The service merges this gate itself."""
    source_commit: str = ""
    """The source commit that introduced the revision; empty if the trailers do not name it."""
    members: tuple[tuple[WorkloadKey, int], ...] = ()
    """For a group, its workloads and their attempts. A group's `key` is a placeholder."""
    checks: tuple[tuple[str, str], ...] = ()
    """The external checks of the attempt, each with its state."""
    awaiting_commits: tuple[str, ...] = ()
    """The heads of this pull request that awaited a verdict; a status may still arrive on any of them."""
    pipeline: str = ""
    """The pipeline's name if titles and commands have to show it, otherwise empty."""

    @property
    def workload_attempts(self) -> tuple[tuple[WorkloadKey, int], ...]:
        """Return each workload that the gate applies to, with its attempt."""
        return self.members or ((self.key, self.attempt),)

    @property
    def has_unknown_kind(self) -> bool:
        """Return whether a build with more workload kinds opened this gate."""
        return any(kind_named(key.kind) is None for key, _ in self.workload_attempts)


@dataclass(frozen=True, slots=True)
class GateBranch:
    """A gate as read from its branch, whose head is `commit`."""

    branch: str
    commit: str
    metadata: GateMetadata
    message: str
    """The message of the service's gate commit."""
    draft: bool = False
    """The gate cannot be approved yet, and its commit changes no file."""
    edited: bool = False
    """The branch has manual commits."""
    member_branches: tuple[str, ...] = ()
    """For a group, the branches of the member gates that its merge approves."""
    equivalent_heads: tuple[str, ...] = ()
    """The heads that had this same diff, before and after "Update branch"; empty if it is edited."""


def parse_gate_metadata(text: str) -> GateMetadata | None:
    """Parse the trailers of a commit message or pull request body; None if it is not a gate's."""
    trailers = dict(_TRAILER.findall(text))
    parts = trailers.get("Rollout-Workload", "").split("/")
    attempt, follows = trailers.get("Rollout-Attempt", ""), trailers.get("Rollout-Follows", "0")
    if len(parts) != 3 or not (attempt.isdecimal() and follows.isdecimal()):
        return None
    members = _MEMBER.findall(trailers.get("Rollout-Members", ""))
    return GateMetadata(
        output=trailers.get("Rollout-Output", ""),
        key=WorkloadKey(*parts),
        revision=trailers.get("Rollout-Revision", ""),
        attempt=int(attempt),
        step=trailers.get("Rollout-Step", ""),
        previous_request=int(follows),
        automatic=trailers.get("Rollout-Gate") == "Automatic",
        source_commit=trailers.get("Rollout-Source", ""),
        members=tuple((WorkloadKey(*key_parts), int(number)) for *key_parts, number in members),
        checks=tuple(_CHECK.findall(trailers.get("Rollout-Checks", ""))),
        awaiting_commits=tuple(_OBJECT_ID.findall(trailers.get("Rollout-Commits", ""))),
        pipeline=trailers.get("Rollout-Pipeline", ""),
    )


def gate_of(request: PullRequest) -> GateMetadata | None:
    """Return the metadata of a gate's pull request; None for any other pull request.

    Anyone can copy the hidden trailers, so the branch name must also be that of a gate.
    """
    return (
        parse_gate_metadata(request.content.body) if request.branch.startswith(_GATE_BRANCH_PREFIX) else None
    )
