"""Group the gates of workloads that one source commit changed and that are at the same step. Pure.

A group is a single branch and pull request that approves all its members. An existing group takes no new
members, so that it does not grow during a review. Gates that open later stay single or form a new group.
"""

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from gitops_rollout.output.gates.metadata import GateBranch, GateMetadata
from gitops_rollout.planner.state.gate import DELETE, GROUP_GATE_REF_PREFIX, UNPROTECTED

MAX_GROUP_SIZE = 50
"""Keeps a group's pull request small enough to review."""
_NEVER_GROUPED = {DELETE, UNPROTECTED}
"""Deleting a workload takes two merges of its own, so that one approval cannot delete many workloads."""

MemberId = tuple[str, int, str]
"""Identifies a single gate: its workload, attempt and step."""


def plan_groups(open_gates: Sequence[GateBranch]) -> Iterator[tuple[str, tuple[GateBranch, ...]]]:
    """Yield the branch name and the members of each group that should exist, given all open gates."""
    ungrouped = {member_id(gate.metadata): gate for gate in open_gates if _may_join(gate)}
    # First the existing groups; a single gate has no members, so nothing happens for it. A group continues
    # with the members that are still open, if there are at least two. An edited group is not rebuilt, but it
    # keeps its members out of new groups.
    for group in open_gates:
        remaining = [ungrouped[key] for key in member_ids(group.metadata) if key in ungrouped]
        if len(remaining) > 1 or group.edited:
            for gate in remaining:
                del ungrouped[member_id(gate.metadata)]
        if len(remaining) > 1 and not group.edited:
            yield _group_branch(remaining), tuple(remaining)
    # Then form new groups from the other gates, by source commit and step.
    rest = sorted(ungrouped.values(), key=_group_key)
    for _, matching in groupby(rest, _group_key):
        similar = list(matching)
        for start in range(0, len(similar), MAX_GROUP_SIZE):
            if len(batch := similar[start : start + MAX_GROUP_SIZE]) > 1:
                yield _group_branch(batch), tuple(batch)


def without_grouped_gates(open_gates: Sequence[GateBranch]) -> tuple[GateBranch, ...]:
    """Drop the gates that a group covers, and list their branches in its `member_branches`."""
    single = {
        member_id(gate.metadata): gate for gate in open_gates if not gate.metadata.members and not gate.edited
    }
    grouped: set[str] = set()
    gates = []
    for gate in open_gates:
        covers = tuple(single[name].branch for name in member_ids(gate.metadata) if name in single)
        grouped.update(covers)
        gates.append(replace(gate, member_branches=covers))
    return tuple(gate for gate in gates if gate.branch not in grouped)


def member_id(gate: GateMetadata) -> MemberId:
    return str(gate.key), gate.attempt, gate.step


def member_ids(gate: GateMetadata) -> list[MemberId]:
    """Return the IDs of a group's members; empty for a single gate."""
    return [(str(key), attempt, gate.step) for key, attempt in gate.members]


def _may_join(open_gate: GateBranch) -> bool:
    alone = (
        open_gate.draft
        or open_gate.edited
        or open_gate.metadata.members
        or open_gate.metadata.automatic
        or open_gate.metadata.step in _NEVER_GROUPED
    )
    return not alone and bool(open_gate.metadata.source_commit)


def _group_key(open_gate: GateBranch) -> tuple[str, str]:
    return open_gate.metadata.source_commit, open_gate.metadata.step


def _group_branch(gates: Sequence[GateBranch]) -> str:
    """Name a group's branch after its members' branches, so that the name changes with what it approves."""
    branches = "\n".join(sorted(open_gate.branch for open_gate in gates))
    digest = hashlib.sha256(branches.encode()).hexdigest()[:8]
    gate = gates[0].metadata
    return (
        f"{GROUP_GATE_REF_PREFIX.removeprefix('refs/heads/')}/{gate.source_commit[:10]}/{gate.step}-{digest}"
    )
