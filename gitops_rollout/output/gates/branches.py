"""Read gate branches, and plan which ones to create, rebuild or delete.

Each gate is a branch with one commit on top of the output branch, so gates work without a forge. A branch
that holds only the service's commit, or "Update branch" merges of it, is rebuilt or deleted with a
compare-and-swap push. A branch with manual commits is never overwritten. It remains the gate as long as the
workload's folder on the output branch is unchanged; after that, its replacement gets a numbered name. So does
the replacement of a branch that the server does not let us force-push.

A parameter named `identity` is the service's Git identity, and `head` is the output branch's head commit.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.problems import Problem
from gitops_rollout.infra.ports import CommitInfo, Repository
from gitops_rollout.output.gates.manual_edits import read_gate_head
from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.message_layout import (
    add_base_trailer,
    base_of,
    is_same_draft,
    output_of,
)
from gitops_rollout.output.gates.text.metric_checks_section import hides_failure
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Observation


@dataclass(frozen=True, slots=True)
class GateBranchPlan:
    """The planned changes to one workload's gate branches."""

    remove: Mapping[str, str]
    """The refs to delete, each with the commit that it must still point to."""
    create_ref: str | None = None
    """The ref to push a new gate commit to; None if no gate is needed or the open one is current."""
    expected_commit: str | None = None
    """The commit that `create_ref` must still point to; None if the ref must not exist."""
    open_ref: str | None = None
    """The ref of the open gate once the plan is applied."""
    warnings: tuple[Problem, ...] = ()


@dataclass(frozen=True, slots=True)
class GateOwner:
    """The owner of a set of gates: the service's Git identity, and its output as `branch:root`.

    One repository may hold several outputs, whose gate branches share a prefix.
    """

    committer: str
    output: str


@dataclass(frozen=True, slots=True)
class DesiredGate:
    """The gate that should be open at `ref`."""

    ref: str
    draft_message: str = ""
    """The commit message if the gate is a draft, otherwise empty.

    A draft's commit changes no file, so merging it approves nothing.
    """
    observation: Observation = EMPTY_OBSERVATION
    """The latest check results. An open gate is rebuilt when a check fails, but not for new measurements."""


def plan_gate_branches(
    location: WorkloadLocation,
    head: str,
    wanted: DesiredGate | None,
    existing: Mapping[str, str],
    owner: GateOwner,
) -> GateBranchPlan:
    """Plan the changes to a workload's `existing` gate branches so that `wanted`, if any, is the
    open gate.
    """
    identity = owner.committer
    remove: dict[str, str] = {}
    notes: list[Problem] = []
    stale: str | None = None
    own = {
        ref: commit
        for ref, commit in existing.items()
        if not belongs_to_other_output(location.repository, commit, owner)
    }
    for ref, commit in sorted(own.items()):
        unedited = is_unedited_gate(location.repository, commit, identity, head)
        # The wanted gate may have a numbered name, such as `REF-2`, if `REF` was taken.
        is_wanted = wanted is not None and re.fullmatch(re.escape(wanted.ref) + r"(-\d+)?", ref) is not None
        # The wanted gate is open already: keep it, and delete all other unedited branches.
        if wanted is not None and is_wanted and _is_current(location, head, commit, identity, wanted):
            notes += [] if unedited else [_edited_warning(ref)]
            others = {
                other: other_commit
                for other, other_commit in own.items()
                if other != ref and is_unedited_gate(location.repository, other_commit, identity, head)
            }
            return GateBranchPlan(others, open_ref=ref, warnings=tuple(notes))
        # This branch is outdated or unwanted. If it is unedited, it is rebuilt in place or deleted. With
        # manual commits it stays and gets a warning.
        if is_wanted and unedited:
            remove |= {stale: own[stale]} if stale else {}
            stale = ref
        elif unedited:
            remove[ref] = commit
        else:
            notes += [
                _edited_warning(ref),
                *(_conflict_warning(location, head, (ref, commit), identity) if is_wanted else ()),
            ]
    if wanted is None:
        return GateBranchPlan(remove, warnings=tuple(notes))
    if stale is not None:
        return GateBranchPlan(remove, stale, own[stale], stale, tuple(notes))
    # No branch can be reused. Avoid the names of edited branches and of other outputs' gates.
    unused = _unused_ref(wanted.ref, existing)
    return GateBranchPlan(remove, unused, None, unused, tuple(notes))


def is_unedited_gate(repository: Repository, commit: str, identity: str, head: str | None = None) -> bool:
    """Check that a branch has no manual commits. With `head`, updates from the output branch are allowed."""
    gate_head = read_gate_head(repository, commit, identity)
    return gate_head is not None and gate_head.is_unedited(repository, identity, head)


def base_of_gate(repository: Repository, commit: str, identity: str) -> str:
    """Return the output commit that a gate was built on, looking past updates and manual commits."""
    return (_gate_commit(repository, commit, identity) or repository.info(commit)).parents[0]


def belongs_to_other_output(repository: Repository, commit: str, owner: GateOwner) -> bool:
    """Check whether a gate, edited or not, belongs to another output in the same repository."""
    gate_commit = _gate_commit(repository, commit, owner.committer)
    return gate_commit is not None and output_of(gate_commit.message) != owner.output


def gates_of_output(repository: Repository, refs: Mapping[str, str], owner: GateOwner) -> list[str]:
    """Return the sorted refs of this output's gates, edited or not.

    Gates are built on the output branch, so if any exist while that branch is missing, it was deleted rather
    than never created.
    """
    gates = {ref: _gate_commit(repository, commit, owner.committer) for ref, commit in refs.items()}
    return sorted(ref for ref, gate in gates.items() if gate and output_of(gate.message) == owner.output)


def without_drafts(repository: Repository, refs: Mapping[str, str]) -> dict[str, str]:
    """Filter out the refs whose head commit changes no file, such as draft gates."""
    return {ref: commit for ref, commit in refs.items() if not _is_draft(repository, repository.info(commit))}


def read_open_gates(
    repository: Repository, refs: Mapping[str, str], owner: GateOwner, head: str | None = None
) -> tuple[GateBranch, ...]:
    """Read this output's gates from their branches. Without `head`, updates count as manual edits."""
    gates = []
    for ref, commit in sorted(refs.items()):
        tip = read_gate_head(repository, commit, owner.committer)
        gate = parse_gate_metadata(tip.gate_commit.message) if tip is not None else None
        if tip is not None and gate is not None and gate.output == owner.output:
            unedited = tip.is_unedited(repository, owner.committer, head)
            heads = tuple(info.commit for info in reversed(tip.history)) if unedited else ()
            branch, draft = ref.removeprefix("refs/heads/"), _is_draft(repository, tip.gate_commit)
            gates.append(
                GateBranch(
                    branch, commit, gate, tip.gate_commit.message, draft, not unedited, equivalent_heads=heads
                )
            )
    return tuple(gates)


def is_outdated_gate(repository: Repository, gate: GateBranch, head: str, owner: GateOwner) -> bool:
    """Check whether an edited gate is obsolete: all its workloads have changed on the output branch since.

    Such a branch remains only because it holds manual commits.
    """
    if not gate.edited:
        return False
    base, root = base_of(gate.message) or head, owner.output.partition(":")[2]
    folders = (f"{root}/{key.namespace}/{key.name}" for key, _ in gate.metadata.workload_attempts)
    return all(repository.tree(base, folder) != repository.tree(head, folder) for folder in folders)


def _is_draft(repository: Repository, gate_commit: CommitInfo) -> bool:
    """Check whether a commit changes no file, which is what marks a gate as a draft."""
    # The last parent is on the output branch, both for the gate commit and for an update's merge commit.
    return bool(gate_commit.parents) and gate_commit.tree == repository.info(gate_commit.parents[-1]).tree


def _gate_commit(repository: Repository, commit: str, identity: str) -> CommitInfo | None:
    """Find the service's gate commit below any updates and manual commits; None if there is none."""
    gate_head = read_gate_head(repository, commit, identity)
    return gate_head.gate_commit if gate_head is not None else None


def _is_current(
    location: WorkloadLocation, head: str, commit: str, identity: str, wanted: DesiredGate
) -> bool:
    """Check whether an existing gate, edited or not, can stay open as the wanted gate.

    It must have been built on the workload's current folder and must not hide a failed check. A draft must
    wait for the same reason as the wanted one, or have exactly its message.
    """
    gate_commit = _gate_commit(location.repository, commit, identity)
    if gate_commit is None:
        return False
    base = gate_commit.parents[0]
    unchanged = location.repository.tree(base, location.folder) == location.repository.tree(
        head, location.folder
    )
    if wanted.draft_message:
        reworded = unchanged and is_same_draft(gate_commit.message, wanted.draft_message)
        return reworded or gate_commit.message.strip() == add_base_trailer(wanted.draft_message, base).strip()
    if _is_draft(location.repository, gate_commit) or hides_failure(gate_commit.message, wanted.observation):
        return False
    return unchanged


def _unused_ref(wanted: str, existing: Mapping[str, str]) -> str:
    name, number = wanted, 1
    while name in existing:
        number += 1
        name = f"{wanted}-{number}"
    return name


def _conflict_warning(
    location: WorkloadLocation, head: str, branch: tuple[str, str], identity: str
) -> Iterator[Problem]:
    """Yield a warning that names the files changed by both an edited gate and the output branch."""
    ref, commit = branch
    gate_commit = _gate_commit(location.repository, commit, identity)
    if gate_commit is None or location.repository.is_ancestor(commit, head):
        return
    versions = [location.files(side) for side in (gate_commit.parents[0], commit, head)]
    paths = {path for files in versions for path in files}
    # A file conflicts if the gate's base, the gate and the output head all have different contents.
    conflicting = [
        f"{location.folder}/{path}"
        for path in sorted(paths)
        if len({files.get(path) for files in versions}) == 3
    ]
    if conflicting:
        message = (
            f"{ref.removeprefix('refs/heads/')} cannot be merged: the output branch has changed "
            f"{', '.join(conflicting)}, too. A new gate offers the same step; merge that one, and delete "
            "this branch"
        )
        yield Problem(code="MERGE_BLOCKED_BY_CONFLICT", message=message)


def _edited_warning(ref: str) -> Problem:
    return Problem(
        code="GATE_MODIFIED",
        message=f"{ref.removeprefix('refs/heads/')} holds manual commits and stays untouched",
    )
