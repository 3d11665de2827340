"""Read a workload's earlier states from the history of the output branch.

The rollout file only holds the current state. Gate descriptions and approval checks also need to know when a
rollback began, and whether the policy has been weakened since the last completed rollout.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property, lru_cache

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.weakening import align_defaults, find_weakenings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.workload import copy_path
from gitops_rollout.output.workload_folder import MAX_FOLDER_VERSIONS, WorkloadLocation
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.revisions.record import Revision, read_controller_revision, read_copy


@dataclass(frozen=True)
class Lineage:
    """The states of one workload up to the commit `head`, which is None if nothing is published."""

    location: WorkloadLocation
    head: str | None
    known_commits: tuple[str, ...] = ()
    """The value of `commits`, if the caller has it already."""

    @cached_property
    def commits(self) -> tuple[str, ...]:
        """The commits that changed the workload's folder, newest first."""
        if self.head is None or self.known_commits:
            return self.known_commits
        return self.location.repository.changed_on_first_parent(
            self.head, self.location.folder, MAX_FOLDER_VERSIONS
        )

    def states(self) -> Iterator[tuple[str, State]]:
        """Yield each commit with a readable rollout file and its state, the newest first."""
        for commit in self.commits:
            raw = self.location.repository.read(commit, f"{self.location.folder}/{rollout_file.NAME}")
            state = parse_state(self.location.key, raw) if raw is not None else None
            if state is not None:
                yield commit, state

    def first_of_streak(self, predicate: Callable[[State], bool]) -> tuple[str, State] | None:
        """Return the oldest commit, and its state, since which `predicate` has been true without a break.

        Return None if it is not true of the newest state.
        """
        oldest = None
        for commit, state in self.states():
            if not predicate(state):
                break
            oldest = commit, state
        return oldest

    def revision(self, name: str) -> Revision | None:
        """Read a recorded revision at the head; None if it is missing or damaged."""
        key = self.location.key
        manifest = self._load(f"capacity/revisions/{key.name}-{name}.yaml")
        revision = read_controller_revision(
            key, manifest, lambda copy: read_copy(key, self._load(copy_path(copy)))
        )
        return revision if isinstance(revision, Revision) else None

    def _load(self, path: str) -> Json:
        location = self.location
        raw = location.repository.read(self.head, f"{location.folder}/{path}") if self.head else None
        return load_single_or_none(raw or b"")

    def earlier_policies(
        self, new: Policy, derived: Derivation | None, planned: State | None = None
    ) -> list[Policy]:
        """Return the policies to compare `new` with: all since the last completed rollout began, in order.

        An aborted rollout and a return to a former stable do not count as completed: a weaker policy must not
        become the baseline through them. `planned` is a state that this pass is about to publish.

        Example: one commit drops a check from the policy, and a later one changes the image. The policy with
        the check is still returned, so the new rollout's gate can point out the weakening.
        """
        policies: list[Policy] = []
        newer_state, completed_attempt = planned, None
        # Walk back in time. Where `stable` differs from the next newer state, a rollout completed. Continue
        # through that rollout's states, and stop at the first one before it. They share an `attempt` number,
        # which rises whenever a revision is offered or abandoned.
        for _, state in self.states():
            if (
                completed_attempt is None
                and newer_state
                and state.stable != newer_state.stable
                and not targets_former_stable(state)
            ):
                completed_attempt = state.attempt
            if completed_attempt not in (None, state.attempt):
                break
            policy = align_defaults(state.accepted.parsed_policy, state.accepted.derived, new, derived)
            if policy not in policies:
                policies.insert(0, policy)
            newer_state = state
        return policies

    def weakenings(self, current: State) -> tuple[str, ...]:
        """Describe how the policy of `current` is weaker than those since the last rollout."""
        counts = self.location.kind.counts(current.accepted.controls)
        policy = current.accepted.parsed_policy
        return find_weakenings(
            self.earlier_policies(policy, current.accepted.derived, current), policy, counts
        )


@lru_cache(maxsize=1024)
def parse_state(key: WorkloadKey, raw: bytes) -> State | None:
    try:
        return rollout_file.parse_rollout_file(key, {rollout_file.NAME: raw}).state
    except BadRolloutFile:
        return None
