"""Approve a gate with plain Git, by merging its branch into the output branch.

This implements `gate approve`. The result is an ordinary merge commit, so the next pass treats it like a
merge made by hand or on a forge.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import NewCommit, RefUpdate, Repository
from gitops_rollout.output.gates.branches import base_of_gate, is_unedited_gate, without_drafts
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.reconcile.rendered_plan import diff_files
from gitops_rollout.workloads.registry import kind_named


@dataclass(frozen=True, slots=True)
class Approver:
    """The user who approves a gate, as `Name <mail>`, and the time of the approval."""

    name: str
    now: datetime


@dataclass(frozen=True, slots=True)
class GateToMerge:
    """A gate branch and the workloads that it covers: one, or several for a gate group."""

    branch: str
    keys: Sequence[WorkloadKey]


def merge_gate(
    output: Repository, pipeline: Pipeline, gate_to_merge: GateToMerge, committer: str, approver: Approver
) -> str:
    """Merge a gate on behalf of `approver`, push the merge commit and return it.

    `committer` is the service's own identity. The push is a compare-and-swap, so it fails if the output
    branch has moved since the gate was checked.
    """
    head, gate_commit, base = check_gate(output, pipeline, gate_to_merge, committer)
    changes = {
        f"{location.folder}/{path}": content
        for location in _locations(output, pipeline, gate_to_merge)
        for path, content in diff_files(location.files(base), location.files(gate_commit)).items()
    }
    date = max(output.info(head).committed, int(approver.now.timestamp()))
    message = f"Merge {gate_to_merge.branch}\n\nApproved-By: {single_line(approver.name)}\n"
    merge = output.write(NewCommit((head, gate_commit), changes, message, date))
    output.push([RefUpdate(f"refs/heads/{pipeline.output.branch}", head, merge)])
    return merge


def check_gate(
    output: Repository, pipeline: Pipeline, gate_to_merge: GateToMerge, committer: str
) -> tuple[str, str, str]:
    """Return the commits of the output branch, of the gate, and of the gate's base.

    Raises Refused if the gate no longer exists, is a draft, contains manual commits, or was built on a
    workload folder that has changed since.
    """
    locations = _locations(output, pipeline, gate_to_merge)
    output_ref, gate_ref = f"refs/heads/{pipeline.output.branch}", f"refs/heads/{gate_to_merge.branch}"
    refs = output.refs(output_ref, gate_ref)
    if output_ref not in refs or gate_ref not in refs:
        raise Refused(f"{gate_to_merge.branch} no longer exists; run `gitops-rollout gate list`")
    output.fetch(refs)
    head, gate_commit = refs[output_ref], refs[gate_ref]
    if not without_drafts(output, {gate_ref: gate_commit}):
        raise Refused(f"{gate_to_merge.branch} is a draft; to open it, run gitops-rollout once")
    if not is_unedited_gate(output, gate_commit, committer, head):
        raise Refused(f"{gate_to_merge.branch} holds manual commits: merge it with git if you want them")
    base = base_of_gate(output, gate_commit, committer)
    if any(
        output.tree(base, location.folder) != output.tree(head, location.folder) for location in locations
    ):
        raise Refused(
            f"{gate_to_merge.branch} is outdated; run `gitops-rollout once`, then review the new gate"
        )
    return head, gate_commit, base


def _locations(output: Repository, pipeline: Pipeline, gate: GateToMerge) -> list[WorkloadLocation]:
    return [_location(output, pipeline.output.root, key) for key in gate.keys]


def _location(output: Repository, root: str, key: WorkloadKey) -> WorkloadLocation:
    kind = kind_named(key.kind)
    if kind is None:
        raise Refused(f"{key} has an unknown kind")
    return WorkloadLocation(output, root, key, kind)
