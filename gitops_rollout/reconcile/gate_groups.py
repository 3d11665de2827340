"""Maintain group branches, which approve several gates with one merge (`gateGroup` in the settings).

When one source commit changes many workloads, their gates for the same step are combined on an additional
branch. This runs after the pass and reads the gates that it pushed. Each gate keeps its own branch, and
merging the group has the same result as merging every member, so the planner does not need to know about
groups.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Content, NewCommit, RefUpdate, Repository
from gitops_rollout.output.gates.branches import GateOwner, base_of_gate, read_open_gates
from gitops_rollout.output.gates.groups import plan_groups, without_grouped_gates
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.group_gate import render_group_message
from gitops_rollout.output.gates.text.message_layout import add_base_trailer
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.reconcile.gate_approval import GateToMerge
from gitops_rollout.reconcile.gate_push import GatePushes
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from gitops_rollout.reconcile.rendered_plan import diff_files
from gitops_rollout.workloads.registry import kind_named, workload_ref


@dataclass(frozen=True, slots=True)
class GateGroups:
    """Creates, updates and looks up the group branches of one output."""

    output: Repository
    owner: GateOwner
    pushes: GatePushes = field(default_factory=GatePushes)

    def sync_branches(self) -> int:
        """Update the group branches to match the open gates; return the number of attempted ref updates."""
        head, refs = self._fetch_refs()
        if head is None:
            return 0
        gate_branches = read_open_gates(self.output, refs, self.owner, head)
        gate_branches = tuple(gate for gate in gate_branches if not gate.metadata.has_unknown_kind)
        # A branch with `members` is a group; any other is the gate of one workload.
        current = [
            gate_branch
            for gate_branch in gate_branches
            if gate_branch.metadata.members or self._is_current(gate_branch, head)
        ]
        wanted = dict(plan_groups(current))
        updates = []
        for gate_branch in gate_branches:
            # Delete a group that is no longer wanted, unless a user has committed to it.
            if gate_branch.metadata.members and gate_branch.branch not in wanted and not gate_branch.edited:
                updates.append(
                    RefUpdate(
                        f"refs/heads/{gate_branch.branch}", gate_branch.commit, None, fast_forward=False
                    )
                )
        for branch, members in wanted.items():
            ref = f"refs/heads/{branch}"
            if ref not in refs or not self._is_group_current(refs[ref], head, members):
                updates.append(
                    RefUpdate(ref, refs.get(ref), self._write_group_commit(head, members), fast_forward=False)
                )
        self.pushes.push(self.output, updates)
        return len(updates)

    def mergeable_groups(self) -> tuple[GateBranch, ...]:
        """Return the groups that can be merged now."""
        head, refs = self._fetch_refs()
        return tuple(
            gate_branch
            for gate_branch in without_grouped_gates(read_open_gates(self.output, refs, self.owner, head))
            if gate_branch.metadata.members
        )

    def group_containing(self, key: WorkloadKey) -> GateToMerge:
        """Return the group that contains a workload's gate. Raises Refused if there is none."""
        for group in self.mergeable_groups():
            keys = [member_key for member_key, _ in group.metadata.members]
            if key in keys:
                return GateToMerge(group.branch, keys)
        raise Refused(f"{workload_ref(key)} is in no gate group: leave out --together")

    def _fetch_refs(self) -> tuple[str | None, Mapping[str, str]]:
        """Fetch and return the head of the output branch and the gate refs."""
        # `owner.output` is `branch:root`.
        branch = f"refs/heads/{self.owner.output.partition(':')[0]}"
        refs = dict(self.output.refs(branch, GATE_REF_PATTERN))
        self.output.fetch(refs)
        return refs.pop(branch, None), refs

    def _write_group_commit(self, head: str, members: Sequence[GateBranch]) -> str:
        """Write a commit on top of `head` that combines the changes of all members."""
        changes: dict[str, Content | None] = {}
        for member in members:
            location = self._location(member.metadata.key)
            files = diff_files(location.files(head), location.files(member.commit))
            changes |= {f"{location.folder}/{path}": content for path, content in files.items()}
        date = max(
            self.output.info(commit).committed for commit in (head, *(member.commit for member in members))
        )
        return self.output.write(
            NewCommit((head,), changes, add_base_trailer(render_group_message(members), head), date)
        )

    def _is_current(self, gate_branch: GateBranch, head: str) -> bool:
        """Return whether a gate was built on the workload's folder as it is published now."""
        folder, base = self._location(gate_branch.metadata.key).folder, self._base(gate_branch.commit)
        return self.output.tree(base, folder) == self.output.tree(head, folder)

    def _is_group_current(self, commit: str, head: str, members: Sequence[GateBranch]) -> bool:
        """Return whether a group's commit has its members' current changes and is still mergeable."""
        base = self._base(commit)
        folders = {member.commit: self._location(member.metadata.key).folder for member in members}
        return all(
            self.output.tree(commit, folder) == self.output.tree(gate, folder)
            and self.output.tree(base, folder) == self.output.tree(head, folder)
            for gate, folder in folders.items()
        )

    def _base(self, commit: str) -> str:
        return base_of_gate(self.output, commit, self.owner.committer)

    def _location(self, key: WorkloadKey) -> WorkloadLocation:
        kind = kind_named(key.kind)
        # Gates of unknown kinds are filtered out before this is called.
        assert kind is not None  # noqa: S101
        return WorkloadLocation(self.output, self.owner.output.partition(":")[2], key, kind)
