"""Git operations of simulated users on the output branch: merges, reverts, edits and force pushes.

This module only performs the operations; `Actors` decides when they happen.
"""

from dataclasses import dataclass, field
from random import Random

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import at, with_at
from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.preview.simulate.cluster.manifests import ManifestCache
from gitops_rollout.preview.simulate.output_reader import CachedLocation
from gitops_rollout.preview.simulate.repository import MAIN, USER_COMMITTER, Changes, MemoryRepository
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN


@dataclass(frozen=True, slots=True)
class GateBranch:
    """A gate branch, with the approval and the file changes that merging it would bring."""

    ref: str
    commit: str
    approval: Approval
    changes: Changes
    parent: str

    @property
    def step_name(self) -> str:
        return self.approval.step


@dataclass
class Users:
    """The users who work on the output branch."""

    branch: MemoryRepository
    location: CachedLocation
    manifest_cache: ManifestCache
    merged: list[GateBranch] = field(default_factory=list)
    seen_gates: dict[str, GateBranch] = field(default_factory=dict)
    """Every gate that was ever seen open, by its commit."""

    def open_gates(self) -> list[GateBranch]:
        gates = []
        for ref, commit in self.branch.refs(GATE_REF_PATTERN).items():
            if commit not in self.seen_gates:
                gate = self._read_gate(ref, commit)
                if gate is None:
                    continue
                self.seen_gates[commit] = gate
            gates.append(self.seen_gates[commit])
        return gates

    def mergeable(self, gate: GateBranch) -> bool:
        """Return whether the gate merges without a conflict and is not merged already."""
        head, base = self.branch.files, self.branch.files_at(gate.parent)
        already_applied = [head.get(path) == content for path, content in gate.changes.items()]
        untouched = [head.get(path) == base.get(path) for path in gate.changes]
        conflict_free = all(map(any, zip(already_applied, untouched, strict=True)))
        return conflict_free and not all(already_applied)

    def merge(self, gate: GateBranch) -> None:
        """Merge a gate. On a conflict the gate's version wins, as with `git merge -X theirs`."""
        self._commit(gate.changes, f"Merge {gate.ref}")
        self.merged.append(gate)

    def revert(self) -> str:
        """Revert the last merge by restoring the files that it changed."""
        if not self.merged:
            return ""
        gate = self.merged[-1]
        before = self.branch.files_at(gate.parent)
        self._commit({path: before.get(path) for path in gate.changes}, "Revert the last gate")
        return f"reverts the merge of {gate.step_name}"

    def edit(self, rng: Random) -> str:
        """Make a random manual change to the output branch."""
        return rng.choice(
            (self._edit_partition, self._edit_weights, self._edit_rollout_file, self._remove_folder)
        )(rng)

    def rewind_branch(self, rng: Random) -> str:
        """Rewind the branch by a few commits, as a force push would."""
        ancestry = list(self.branch.ancestry(self.branch.head))
        if len(ancestry) < 3:
            return ""
        back = rng.randrange(1, min(6, len(ancestry) - 1))
        self.branch.ref_targets[MAIN] = ancestry[back]
        return f"rewinds the output branch by {plural(back, 'commit')}"

    def _edit_partition(self, rng: Random) -> str:
        path = f"{self.location.folder}/capacity/{self.location.kind.filename}"
        manifest = self.manifest_cache.read(self.branch.files.get(path))
        rolling = ("spec", "rolloutStrategy", "rollingUpdateConfiguration")
        partition = at(manifest.value, *rolling, "partition") if manifest is not None else None
        if manifest is None or not isinstance(partition, int):
            return ""
        number = rng.randrange(partition + 2)
        value = with_at(manifest.value, (*rolling, "partition"), number)
        self._commit({path: emit(value).encode()}, "Edit the partition")
        return f"edits the partition from {partition} to {number}"

    def _edit_weights(self, _rng: Random) -> str:
        return self._corrupt_numbers("traffic/httproute.yaml", b"weight: ", "edits the route's weights")

    def _edit_rollout_file(self, _rng: Random) -> str:
        return self._corrupt_numbers(NAME, b"revisionHistoryLimit: ", "edits the rollout file")

    def _corrupt_numbers(self, file: str, marker: bytes, description: str) -> str:
        """Insert the digit 1 after every occurrence of `marker` in a file."""
        path = f"{self.location.folder}/{file}"
        raw = self.branch.files.get(path)
        if raw is None:
            return ""
        self._commit({path: raw.replace(marker, marker + b"1")}, f"Edit {file}")
        return description

    def _remove_folder(self, _rng: Random) -> str:
        files = [path for path in self.branch.files if path.startswith(f"{self.location.folder}/")]
        self._commit(dict.fromkeys(files), "Remove the folder")
        return "removes the workload's folder"

    def _commit(self, changes: Changes, message: str) -> None:
        self.branch.committer, writer = USER_COMMITTER, self.branch.committer
        self.branch.commit(changes, f"{message}\n")
        self.branch.committer = writer

    def _read_gate(self, ref: str, commit: str) -> GateBranch | None:
        file, parent = self.location.version(commit).file, self.branch.commits[commit].parent
        if file is None or file.approved is None or parent is None:
            return None
        before, after = self.branch.files_at(parent), self.branch.files_at(commit)
        names = {*before, *after}
        changes = {path: after.get(path) for path in names if before.get(path) != after.get(path)}
        return GateBranch(ref, commit, file.approved, changes, parent)
