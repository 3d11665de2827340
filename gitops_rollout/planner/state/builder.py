"""The immutable builder that the planning phases pass from one to the next."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import TypedDict, Unpack

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state import approvals, model
from gitops_rollout.planner.state.approvals import Approval, Approvals
from gitops_rollout.planner.state.autoscaling import Autoscaling
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inconclusive import Inconclusive, InconclusiveCheck
from gitops_rollout.planner.state.inherited import NOTHING_INHERITED, Inherited
from gitops_rollout.planner.state.kept_fields import KeptField
from gitops_rollout.planner.state.load_test_record import LoadTest
from gitops_rollout.planner.state.model import Published, State, encode_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.planned_counts import PlannedCount
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.quiet_steps import QuietStep
from gitops_rollout.planner.state.room_use import NO_ROOM_USE, RoomUse
from gitops_rollout.planner.state.router_bindings import Bindings, RouterPolicy
from gitops_rollout.planner.state.stable_answers import StableAnswers
from gitops_rollout.planner.state.time_limits import TimeLimits
from gitops_rollout.planner.state.veto import Veto, VetoedOffer
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision


@dataclass(frozen=True, slots=True)
class PlanBuilder:
    """The next state of a workload, as the planning phases build it up.

    It is immutable: every method returns a new builder.
    """

    state: State
    approved: Approval | None
    """The last approval, which a merged gate left in the rollout file."""
    history: History
    notes: tuple[Problem, ...] = ()
    waits_for_scaling: bool = False
    """Whether a scaling change is waiting for traffic to leave the candidate.

    No gate that advances the rollout opens meanwhile. If one were merged before the next pass, traffic would
    have to be lowered again, and the scaling could wait forever.
    """
    ends_for_correction: bool = field(default=False, kw_only=True)
    """Whether a failure in another pipeline no longer holds this rollout, because its fix waits behind it."""
    previous: State | None = None
    """The state as it was read, before any phase changed it."""
    problems: tuple[Problem, ...] = ()
    """The reasons why the source's spec or policy was refused, if any."""
    takes_proven_gate: bool = False
    """Whether a gate was taken without a merge, because the cluster shows all of its facts."""
    room: RoomUse = NO_ROOM_USE
    """The effect of a gate that was taken, with or without a merge."""

    def note(self, code: str, message: str) -> PlanBuilder:
        """Add a message for the user. Notes never affect a decision."""
        return replace(self, notes=(*self.notes, Problem(code=code, message=message)))

    def with_state(self, **changes: Unpack[_StateChanges]) -> PlanBuilder:
        """Replace fields of the state."""
        return replace(self, state=replace(self.state, **changes))

    def with_published(self, **changes: Unpack[_PublishedChanges]) -> PlanBuilder:
        """Replace fields of `state.published`. A new weight ends a diversion."""
        if "weight" in changes:
            changes.setdefault("diverted", 0)
        return self.with_state(published=replace(self.state.published, **changes))

    def with_partition(self, partition: Thresholds, lowest: Thresholds) -> PlanBuilder:
        """Set the partition, and the lowest partition that this rollout has ever published.

        A new partition cancels the step's remaining rounds, which were approved from the old one.
        """
        goal = self.state.published.goal if partition == self.state.partition else None
        return self.with_published(
            partition=encode_partition(partition), lowest=encode_partition(lowest), goal=goal
        )

    def with_current_sizes(self) -> PlanBuilder:
        """End `State.has_former_sizes`, for a new rollout or a changed `capacity`."""
        if not self.state.has_former_sizes:
            return self
        return self.with_state(formerSizes=False, inherited=NOTHING_INHERITED)

    def with_postponement(self, **changes: Unpack[_PostponementChanges]) -> PlanBuilder:
        """Replace fields of `state.postponed`, if the rollout has that record."""
        record = self.state.postponed
        return self.with_state(postponed=replace(record, **changes)) if record else self

    def drop_postponement(self) -> PlanBuilder:
        """Forget that the rollout was postponed, and with it the approvals of its earlier try."""
        return self.with_state(postponed=None)

    def revoke_approvals(self) -> PlanBuilder:
        """End the approvals that cover later gates: `gate: Once` and `promote`."""
        return self.with_state(promoted=None, approvedOnce=None)

    def require_merge(self) -> PlanBuilder:
        """Let no gate of this attempt pass until a person merges one, or promotes."""
        return self.with_state(rewound=self.state.attempt)

    def require_merge_for_vectors(self) -> PlanBuilder:
        """Ask a person to accept changed vectors, once in an attempt. The probe may run again."""
        attempt = self.state.attempt
        if self.state.changedVectors == attempt:
            return self
        return self.require_merge().with_state(changedVectors=attempt)

    def add_inconclusive(
        self, check: str, cause: Inconclusive, reason: str, *, step: str = ""
    ) -> PlanBuilder:
        """Leave a check to a person, unless that was done before. A new reason would rewrite the gate."""
        state = self.state
        record = InconclusiveCheck(check, state.offered or "", cause, reason, step)
        if any(other.subject == record.subject for other in state.inconclusive):
            return self
        kept = (other for other in state.inconclusive if other.revision in (state.offered, state.candidate))
        return self.with_state(inconclusive=(*kept, record))

    def drop_inconclusive(self, is_settled: Callable[[InconclusiveCheck], bool]) -> PlanBuilder:
        """Withdraw the requests for a merge that are no longer needed. Accepted checks stay accepted."""
        settled = [*filter(is_settled, self.approvals.unaccepted)]
        return self.with_state(
            inconclusive=tuple(each for each in self.state.inconclusive if each not in settled)
        )

    def mark_inconclusive(self, *, accepted: bool) -> PlanBuilder:
        """Accept the offered revision's inconclusive checks, or take that back."""
        records = (
            replace(record, accepted=accepted) if record.revision == self.state.offered else record
            for record in self.state.inconclusive
        )
        return self.with_state(inconclusive=tuple(records))

    def renew_approval(self) -> PlanBuilder:
        """Record a person's merge or `promote`: it ends `require_merge`, and accepts inconclusive checks."""
        return self.with_state(rewound=None).mark_inconclusive(accepted=True)

    def clear_rollout(self) -> PlanBuilder:
        """Clear the candidate, its published step, its approval and its soak, for `causes.end_rollout`."""
        # Keep the results of external checks if the revision was rejected, so that reports can show them.
        verdicts = self.state.verdicts if self.state.rejected is not None else ()
        is_continued = self.rolling_back and self.state.is_postponed
        ended = self.with_state(
            published=Published(),
            candidate=None,
            offered=None,
            verdicts=verdicts,
            stableAnswers=(),
            quietSteps=self.state.current_quiet_steps if self.rolling_out else (),
            resumed=None,
            immediate=None,
            promoted=None,
            approvedOnce=None,
            rewound=None,
            changedVectors=None,
            inconclusive=self.state.inconclusive if is_continued else (),
            affectsClients=None,
            vetoedOffer=None,
            waking=None,
            earlyTraffic={},
            brokenStable=False,
            lostStable=False,
            hungStable={},
            unplacedStable={},
            deadlines={},
            postponed=self.state.postponed if self.rolling_back else None,
        )
        ended = ended.with_state(since=replace(self.state.since, proven=None))
        return replace(ended, approved=None)

    @property
    def approvals(self) -> Approvals:
        return Approvals(self.state, self.approved)

    @property
    def limits(self) -> TimeLimits:
        return self.state.limits

    @property
    def approved_base(self) -> str:
        """Return the fence that the last approval was based on, or "".

        A gate taken without a merge keeps it.
        """
        return self.approved.base if self.approved else ""

    @property
    def policy(self) -> Policy:
        """Return the last accepted policy."""
        return self.state.accepted.parsed_policy

    def find_recorded(self, kind: Kind, spec_text: Object) -> Revision | None:
        """Find the recorded revision with this content, preferring offered, candidate and stable."""
        return self.history.find_equal(kind, spec_text, self._active_revisions)

    def digest_of(self, kind: Kind, spec_text: Object) -> str:
        """Return the digest under which a revision with this content is recorded, or would be."""
        return self.history.digest_of(kind, spec_text, self._active_revisions)

    @property
    def _active_revisions(self) -> tuple[str | None, ...]:
        return (self.state.offered, self.state.candidate, self.state.stable)

    @property
    def rolling_out(self) -> bool:
        """Return whether a candidate is published and is still the offered revision."""
        return self.state.phase is RolloutPhase.ROLLING_OUT

    @property
    def rolling_back(self) -> bool:
        """Return whether a candidate is still published although no revision is offered."""
        return self.state.phase is RolloutPhase.ROLLING_BACK


def end_attempt(builder: PlanBuilder) -> PlanBuilder:
    """Stop offering the revision. This ends its attempt and invalidates all of its approvals."""
    builder = builder.revoke_approvals().with_state(offered=None, attempt=builder.state.attempt + 1)
    builder = builder.with_state(lostStable=False, hungStable={}, vetoedOffer=None)
    return replace(builder.with_published(step=None, diverted=0), approved=None)


class _StateChanges(TypedDict, total=False):
    inherited: Inherited
    workload: model.Identity
    accepted: model.Accepted
    stable: str
    candidate: str | None
    offered: str | None
    attempt: int
    published: model.Published
    rejected: model.Rejected | None
    held: model.Held | None
    withdraw: model.Withdraw | None
    routed: model.Routed | None
    graphs: tuple[model.Graph, ...]
    routerPolicy: RouterPolicy | None
    bindings: Bindings | None
    since: model.Since
    health: model.Health | None
    baselines: tuple[model.Baseline, ...]
    stables: tuple[str, ...]
    turns: int
    released: tuple[str, ...]
    orphans: dict[str, Object]
    verdicts: tuple[CheckVerdict, ...]
    resumed: int | None
    unparked: bool
    autoscaling: Autoscaling | None
    planned: dict[str, dict[str, PlannedCount]]
    immediate: int | None
    promoted: approvals.Promotion | None
    stableAnswers: tuple[StableAnswers, ...]
    quietSteps: tuple[QuietStep, ...]
    loadTests: tuple[LoadTest, ...]
    undecided: tuple[CheckVerdict, ...]
    approvedOnce: approvals.RolloutApproval | None
    rewound: int | None
    changedVectors: int | None
    inconclusive: tuple[InconclusiveCheck, ...]
    formerSizes: bool
    postponed: Postponement | None
    deadlines: dict[str, int]
    origin: model.Origin | None
    forced: int | None
    selectedAlone: int | None
    affectsClients: str | None
    waking: int | None
    earlyTraffic: dict[str, int]
    brokenStable: bool
    lostStable: bool
    hungStable: dict[str, int]
    kept: tuple[KeptField, ...]
    queued: tuple[model.Origin, ...]
    vetoes: tuple[Veto, ...]
    failures: tuple[Veto, ...]
    vetoedOffer: VetoedOffer | None
    unplacedStable: dict[str, int]


class _PublishedChanges(TypedDict, total=False):
    partition: model.StoredPartition | None
    lowest: model.StoredPartition | None
    step: str | None
    split: int | None
    header: bool | None
    weight: int | None
    emptied: bool
    failing: bool
    awaitsPods: bool
    diverted: int
    groups: int
    goal: dict[str, int] | None
    vacated: tuple[str, ...]


class _PostponementChanges(TypedDict, total=False):
    attempt: int
    queuedAt: str | None
    retryAt: str | None
    steps: tuple[str, ...]
    once: bool
    causedOutage: bool
