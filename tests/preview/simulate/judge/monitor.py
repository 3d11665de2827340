"""The monitor that checks the invariants of one world, and keeps what they need to know about its past."""

from copy import copy
from dataclasses import dataclass, field, replace
from datetime import datetime

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.preview.simulate.monitor import Monitor
from gitops_rollout.preview.simulate.repository import MAIN, SERVICE_COMMITTER
from gitops_rollout.preview.simulate.snapshots import sum_counts
from gitops_rollout.preview.simulate.world import is_service
from tests.preview.simulate.judge import (
    bookkeeping,
    capacity_checks,
    catalog,
    liveness,
    lost_stable,
    pass_checks,
    shortfall,
)
from tests.preview.simulate.judge.bookkeeping import record_service
from tests.preview.simulate.judge.commit_checks import CommitChange
from tests.preview.simulate.judge.coverage import Coverage
from tests.preview.simulate.judge.definition import Violation
from tests.preview.simulate.judge.excuses import Excuse, expire_excuses
from tests.preview.simulate.judge.ledger import Ledger, PassContext
from tests.preview.simulate.judge.pool_member import PoolMember
from tests.preview.simulate.judge.shortfall_clock import ShortfallClock
from tests.preview.simulate.judge.snapshot import SnapshotExtender

_MAX_CONSECUTIVE_WRITES = 8  # limit on consecutive passes that write although no other actor did anything


@dataclass(repr=False)
class Judge(Monitor):
    violations: list[Violation] = field(default_factory=list)
    coverage: Coverage = field(default_factory=Coverage)
    ledger: Ledger = field(default_factory=Ledger)
    shortfall: ShortfallClock = field(default_factory=ShortfallClock)
    revision_specs: dict[str, Object] = field(default_factory=dict)
    """The recorded spec of each revision."""
    last_frontend: tuple[object, datetime] | None = None
    """The attempt and stable's capacity at which a last frontend keeps its share, and since when."""
    was_scaled: bool = False
    """Whether a source commit has changed only the replicas."""
    _known_revisions: set[str] = field(default_factory=set)
    _pass_contexts: dict[str, PassContext] = field(default_factory=dict)
    """The circumstances of the pass that wrote each commit."""
    _extender: SnapshotExtender = field(default_factory=SnapshotExtender)
    _reported: frozenset[tuple[str, str]] = frozenset()
    """The violations of the previous step, so that a lasting one is reported only once."""
    _consecutive_writes: int = 0
    """Pushes to the output branch since the last idle pass or outside action."""
    _idle_commits: liveness.IdleCommits | None = None

    def fork(self):
        """Return the judge of a copy of the world. It begins without violations."""
        extender = copy(self._extender)
        return replace(self, violations=[], _extender=extender, _consecutive_writes=0, _idle_commits=None)

    def judge(self, world, invariant, violation="", excuses=()):
        """Count a check of an invariant of a whole pass or run, and record its violation, if any."""
        state = world.snapshot.state
        violation, claimed = invariant.read_result(violation)
        excuses = {*excuses, *claimed}
        self.coverage.record(invariant, excuses, has_candidate=bool(state and state.candidate))
        is_repeated = any(
            (known.invariant, known.description) == (invariant, violation) for known in self.violations[-2:]
        )
        if violation and not excuses and not is_repeated:
            self.report([Violation(world.tick, invariant, violation)])

    def report(self, violations):
        self.violations.extend(violations)

    def on_change(self, world):
        self.shortfall = ShortfallClock(meter=world.meter)
        policy = world.written_policy
        takes_turns = policy is not None and policy.proof is Proof.CLUSTER
        world.scheduler = PoolMember(**vars(world.scheduler), takes_turns=takes_turns)

    def on_input(self):
        self._consecutive_writes = 0

    def on_autoscale(self, world):
        if world.load:
            before = world.snapshot.assured_replicas
            ledger = self.ledger.with_scaling(before, dict.fromkeys(before, world.load))
            self.ledger = replace(ledger, load=world.load)
            return
        before = world.snapshot.desired_replicas
        after = sum_counts(
            map(world.controller.wanted, world.cluster.of_kind(world.controller.kind).values())
        )
        if after != before:
            self.ledger = self.ledger.with_scaling(before, after)

    def on_pass(self, world, service, command, outside, observed):
        has_caught_up = not service.has_pushes and observed is world.snapshot
        self.ledger = lost_stable.record_loss(self.ledger, world, has_caught_up=has_caught_up)
        if service.has_pushes:
            context = bookkeeping.describe_pass(world, service, command, outside, observed)
            self._pass_contexts |= {
                update.new: context for update in service.push_queue.waiting if update.new
            }
        if command is not None:
            return
        self._check_pass(world, pass_checks.AFTER_PLANNING, service)
        if not service.has_pushes:
            self._consecutive_writes = 0
            if not self.ledger.superseded:  # nothing has failed, so no deadline is wanted
                self._check_pass(world, pass_checks.WHEN_IDLE, service)
        if self._consecutive_writes > _MAX_CONSECUTIVE_WRITES:
            self.judge(world, catalog.SETTLES, f"{self._consecutive_writes} passes in a row wrote a commit")
            self._consecutive_writes = 0
        else:
            self.judge(world, catalog.SETTLES)

    def _check_pass(self, world, checks, service):
        for check, invariant in checks.items():
            self.judge(world, invariant, check(service, self.ledger))

    def on_push(self, world, service, ref):
        if ref != MAIN:
            self._check_pass(world, pass_checks.AFTER_GATE_PUSH, service)
            return
        self._consecutive_writes += 1
        self._record_excuses(world, service.last_rendered, service.observation)
        if world.scheduler.pool is not None and not bookkeeping.may_lose_pods(world):
            self.judge(world, catalog.WAITS_FOR_ROOM, capacity_checks.describe_rejection_for_room(world))

    def on_command(self, world, process):
        self._record_excuses(world, process.last_rendered, process.observation)

    def on_emergency_stop(self, world, watch, stop, applied):
        self._record_excuses(world, watch.target, watch.seen)
        if stop.rejects or stop.is_rollback:
            self.ledger = replace(self.ledger, emergency_stop=stop)
        controller = world.controller
        for before, after in applied:
            if after.kind == controller.kind:
                old, new = (controller.wanted(world.cluster.stored(each)) for each in (before, after))
                is_kept = controller.made_from(before.value) == controller.made_from(after.value)
                is_kept = is_kept and all(new.get(name, 0) >= count for name, count in old.items())
                violation = "" if is_kept else f"it replaces or stops pods of {after.object_name}"
                self.judge(world, catalog.STOP_KEEPS_PODS, violation)

    def _record_excuses(self, world, rendered, seen):
        self.ledger = bookkeeping.record_excuses(self.ledger, world, rendered, seen)

    def before_step(self, world, actor):
        self.was_scaled = self.was_scaled or world.source_state.replicas is not None
        if world.is_tampered and not self.ledger.careless_user:
            self.ledger = replace(self.ledger, careless_user=True)
        if world.revived_objects != self.ledger.revived_objects:
            self.ledger = replace(self.ledger, revived_objects=world.revived_objects)
        old, new = world.snapshot.head and world.snapshot.head.commit, world.branch.head
        if old == new:
            return
        is_rewound = new is None or (old is not None and not world.branch.is_ancestor(old, new))
        if is_service(actor):
            self.judge(world, catalog.NO_FORCE, f"{old} is not an ancestor of {new}" if is_rewound else "")
        if is_rewound:
            self.ledger = replace(self.ledger, rewound=True, careless_user=True)

    def on_commit(self, world, commit):
        context = self._pass_contexts.get(commit, PassContext())
        if context.is_behind_cluster:
            self.ledger = replace(self.ledger, approval_lost=True)
        stored = world.branch.commits[commit]
        before, after = stored.parent and world.read_commit(stored.parent), world.read_commit(commit)
        if not after.controller_revisions.keys() <= self._known_revisions:
            # An unpublished or unreadable state has no history.
            history = getattr(world.location.published_state(commit), "history", ())
            self.revision_specs |= {revision.id: revision.text for revision in history}
            self._known_revisions |= after.controller_revisions.keys()
        by_service = stored.committer == SERVICE_COMMITTER
        if by_service and before is not None:
            superseded = bookkeeping.is_superseded(world, before, after, context)
            self.ledger = replace(self.ledger, superseded=superseded)
            change = CommitChange(
                world.kind_of(after),
                before,
                after,
                world.revision_of,
                world.controller.wanted,
                self.revision_specs,
                self.ledger,
                context,
                world.snapshot,
            )
            self.report(catalog.check_commit(world.tick, change, self.coverage))
        self.ledger = bookkeeping.record_commit(self.ledger, world, before, after, by_service=by_service)

    def extend_snapshot(self, world, snapshot):
        self.ledger = bookkeeping.record_zero_replicas(
            self.ledger, world, snapshot.head and snapshot.head.state
        )
        return self._extender.extend(world, snapshot, self.ledger)

    def after_step(self, world, before):
        self.shortfall = self.shortfall.after_step(before, world.snapshot, world.meter)
        if world.has_scalers:
            excuses = (Excuse.CARELESS_USER,) if self.ledger.careless_user else ()
            self.judge(world, catalog.COUNT_IS_KEPT, next(iter(world.cluster.resets), ""), excuses)
            world.cluster.resets = ()
        violations = {
            (violation.invariant.id, violation.description): violation
            for violation in catalog.check_step(before, world.snapshot, self.coverage)
        }
        self.report(violation for key, violation in violations.items() if key not in self._reported)
        self._reported = frozenset(violations)
        self._expire_excuses(world)
        self.ledger = record_service(self.ledger, world.snapshot)

    def _expire_excuses(self, world):
        snapshot = world.snapshot
        self.ledger = expire_excuses(
            snapshot, is_controller_current=world.is_controller_current, is_service_idle=world.is_service_idle
        )
        if self.ledger.careless_user and world.has_settled:
            highest_seq = snapshot.state.seq if self.ledger.rewound else self.ledger.highest_seq
            ledger = replace(self.ledger, careless_user=False, rewound=False, highest_seq=highest_seq)
            # Some damage outlasts the repair of the branch, such as a protected pod that was replaced.
            if not any(catalog.check_step(snapshot, replace(snapshot, ledger=ledger))):
                self.ledger = ledger

    def on_turn(self, world, progress):
        if self._idle_commits is None or self._idle_commits.progress is not progress:
            self._idle_commits = liveness.IdleCommits(progress)
        self._idle_commits.judge_turn(world)

    def on_idle(self, world, progress, *, is_unfinished):
        capacity_checks.judge_wait(world)
        if is_unfinished:
            liveness.judge_time(world, progress)

    def wants_poll(self, world):
        return shortfall.is_poll_urgent(world)

    def on_wait(self, world, until):
        if until is None:
            shortfall.judge_standstill(world)
        else:
            shortfall.judge_shortfall(world, until)

    def on_end(self, simulation):
        liveness.judge_end(simulation)
