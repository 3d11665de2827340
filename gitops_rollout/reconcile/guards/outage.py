"""Judge a rollout while the output branch cannot be read or written, and continue from there afterwards.

A watch plans from the last known commit, as a pass would, but publishes nothing. Of each plan it keeps the
soak's clock, the candidate's health and any verdict, in an `Outage`. The next watch starts from those, and so
does the first pass that can push.

Traffic may move only to the safe revision. That is stable, or the candidate of a recorded rollback.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.phases.commands.rollback import find_target
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import soak_ends_at
from gitops_rollout.planner.state.emergency_stop import EmergencyStop, combine_stops
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.gate import current_step, runs_rollback
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput, PublishedState
from gitops_rollout.planner.state.metric_window import needed_soak_seconds
from gitops_rollout.planner.state.model import Health, Since, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.rollout_file import NAME, parse_rollout_file
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.guards.decide import decide
from gitops_rollout.reconcile.guards.surroundings import Surroundings
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.record import Revision

Surround = Callable[[PublishedState], Surroundings]
"""Returns the surroundings that observe the cluster against a state."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Watched:
    """The findings about one rollout that a pass would have committed."""

    seq: int
    """The commit that they add to."""
    at: datetime
    since: Since
    health: Health | None = None
    stop: EmergencyStop | None = None


@dataclass(frozen=True)
class Outage:
    began: datetime
    longest_gap: float
    """The most seconds between two watches that count as watched."""
    watched: dict[str, Watched] = field(default_factory=dict)
    """By workload key."""
    knows_output: bool = False
    """Whether a commit of the output was known, so that `watched` has every candidate."""

    def with_findings(self, findings: Mapping[str, Watched]) -> Outage:
        """A watch that ran beside another does not drop that one's verdict."""
        watched = dict(self.watched)
        for key, found in findings.items():
            earlier = watched[key].stop if key in watched else None
            watched[key] = replace(found, stop=found.stop or earlier)
        return replace(self, watched=watched)

    def resume(self, inputs: PlanInput, published: PublishedState) -> tuple[PlanInput, PublishedState]:
        """Add the findings to a plan's inputs, and pause a soak from the time at which nobody watched it."""
        before = state = published.file.state
        watched = self.watched.get(str(inputs.key))
        if watched is not None and watched.stop is not None:
            inputs = replace(inputs, stop=watched.stop)
        is_observed = state.accepted.parsed_policy.proof is Proof.CLUSTER
        if not (is_observed and state.phase is RolloutPhase.ROLLING_OUT and published.is_untouched):
            return inputs, published
        if watched is not None and watched.seq == state.seq:
            state = replace(state, since=_with_soak_of(state.since, watched.since), health=watched.health)
            if inputs.now - watched.at > timedelta(seconds=self.longest_gap):
                state = _pause_soak(inputs, state, watched.at)
        elif state.since.changed <= format_timestamp(self.began):
            state = _pause_soak(inputs, state, self.began)
        if state == before:
            return inputs, published
        file = replace(published.file, state=state)
        return inputs, replace(published, file=file, last_written=file, needs_commit=True)


def _with_soak_of(since: Since, other: Since) -> Since:
    return replace(
        since,
        proven=other.proven,
        paused=other.paused,
        pausedSeconds=other.pausedSeconds,
        pauses=other.pauses,
        clearSeconds=other.clearSeconds,
    )


def _pause_soak(inputs: PlanInput, state: State, at: datetime) -> State:
    step = current_step(inputs.kind.under(state.strategy), state)
    end = soak_ends_at(state, needed_soak_seconds(state, step)) if step is not None else None
    if end is None or end <= at:
        return state
    return replace(state, since=replace(state.since, paused=format_timestamp(at)))


@dataclass(frozen=True, slots=True, kw_only=True)
class Watch:
    """The result of watching one workload."""

    kind: Kind
    published: PublishedState
    """The state that is in effect."""
    seen: Observation
    watched: Watched
    marks: tuple[EmergencyStop, ...] = ()
    stop: EmergencyStop | None = None
    """Set if the candidate is rejected or has to lose traffic, or if it is a rollback."""
    target: RenderedPlan | None = None
    """With `stop`, the next commit of the abort or the rollback."""
    unstarted: Revision | None = None
    """The target of a `rollback` command, if only a commit could start its pods."""

    @property
    def is_rollback(self) -> bool:
        return self.stop is not None and self.stop.is_rollback


def watch(inputs: PlanInput, known: PublishedState, surround: Surround, outage: Outage) -> Watch:
    """Raises Refused if `inputs` has a command that cannot be carried out."""
    if not known.is_untouched:
        known = _settle_merge(inputs, known, surround(known))
    inputs, unstarted = _translate_rollback(inputs, known)
    inputs, published = outage.resume(inputs, known)
    before = published.file.state
    surroundings = surround(published)
    first = decide(inputs, published, surroundings)
    latest = first
    # A candidate that has lost pods first loses traffic, and is judged only in the following plan.
    if _lowers_traffic(before, first.state) and first.state.phase is RolloutPhase.ROLLING_OUT:
        relieved = _as_published(published, first)
        latest = decide(inputs, relieved, surround(relieved))
    seen = first.plan.seen
    stop = combine_stops([first.plan.stop, _find_stop(inputs, before, latest.state, seen)])
    is_same_step = first.state.phase is RolloutPhase.ROLLING_OUT and not _advances(before, first.state)
    kept = first.state if is_same_step else before
    health = kept.health and replace(kept.health, loweredFrom=(before.health or Health()).loweredFrom)
    verdict = replace(stop, weight=100) if stop is not None and stop.rejects else None
    watched = Watched(seq=before.seq, at=inputs.now, since=kept.since, health=health, stop=verdict)
    result = Watch(kind=inputs.kind, published=published, seen=seen, watched=watched, marks=first.plan.marks)
    if stop is None or unstarted is not None:
        return replace(result, unstarted=unstarted)
    # The route may lag behind the last commit. A stop must not give the candidate more than it has.
    live_weight = seen.live_traffic.weights.get(stop.revision, 0) if seen.live_traffic else 100
    capped = stop if stop.is_rollback else replace(stop, weight=min(stop.weight, live_weight))
    target = decide(replace(inputs, stop=capped), published, surroundings)
    # Under Manual proof, only the stop has made the plan observe a rollback.
    return replace(result, stop=stop, target=target, seen=target.plan.seen if stop.is_rollback else seen)


def _translate_rollback(inputs: PlanInput, known: PublishedState) -> tuple[PlanInput, Revision | None]:
    """Replace a `rollback` command by what it can do without Git. Also return a target that has no pods."""
    command, state = inputs.command, known.file.state
    if command is None or command.kind is not CommandKind.ROLLBACK:
        return inputs, None
    target = find_target(PlanBuilder(state, known.file.approved, known.history), command.revision)
    if target is None:
        raise Refused(f"{workload_ref(inputs.key)}: the last known commit has no such revision")
    if target.id == state.stable:
        return replace(inputs, command=Command(CommandKind.ABORT, reason=command.reason, by=command.by)), None
    is_running = runs_rollback(state) and target.id == state.candidate
    return replace(inputs, command=None), None if is_running else target


def _settle_merge(inputs: PlanInput, known: PublishedState, surroundings: Surroundings) -> PublishedState:
    """Return the state after a merge that has taken effect by itself, and otherwise the one before it."""
    recorded = decide(replace(inputs, command=None), known, surroundings)
    is_in_effect = not any(path.startswith("traffic/") for path in recorded.main_changes)
    gains_traffic = (recorded.state.published.weight or 0) > (known.file.state.published.weight or 0)
    if is_in_effect and not gains_traffic and recorded.state.offered is not None:
        # The objects stay as the merge has left them. The rest of this plan may never be published.
        changes = {path: raw for path, raw in recorded.main_changes.items() if path == NAME}
        return _as_published(known, replace(recorded, main_changes=changes))
    return PublishedState(known.last_written, known.last_written, known.history, damage=known.damage)


def list_files_after(published: PublishedState, rendered: RenderedPlan) -> Mapping[str, bytes]:
    files = {**published.file.files, **rendered.main_changes}
    return {path: raw for path, raw in files.items() if raw is not None}


def _as_published(published: PublishedState, rendered: RenderedPlan) -> PublishedState:
    if NAME not in rendered.main_changes:
        return published
    file = parse_rollout_file(rendered.key, list_files_after(published, rendered))
    return PublishedState(file, file, rendered.plan.history)


def _lowers_traffic(before: State, after: State) -> bool:
    is_same = (before.stable, before.candidate) == (after.stable, after.candidate)
    return is_same and (after.published.weight or 0) < (before.published.weight or 0)


def _advances(before: State, after: State) -> bool:
    """Return whether a plan moves on. It is not published, so its clocks must not replace those in effect."""
    old, new = before.published, after.published
    has_more_traffic = new.traffic_percent > old.traffic_percent
    rebinds_routers = after.bindings != before.bindings and not _lowers_traffic(before, after)
    return has_more_traffic or rebinds_routers or (old.step, old.partition) != (new.step, new.partition)


def _find_stop(inputs: PlanInput, before: State, after: State, seen: Observation) -> EmergencyStop | None:
    revision = before.candidate or before.offered
    if revision is None:
        return None
    command, rejected = inputs.command, after.rejected
    is_failing = any(finding.fails_most_requests for finding in seen.findings.values())
    stop = EmergencyStop(
        workload=inputs.key.name,
        revision=revision,
        attempt=before.attempt,
        seq=before.seq,
        why="traffic",
        is_failing=is_failing or (command is not None and command.force),
    )
    if command is not None:
        return replace(stop, why="aborted", reason=command.reason)
    if rejected is not None and rejected != before.rejected and rejected.why == "failed":
        if rejected.unhealthy:
            return replace(stop, why="unhealthy", reason=rejected.unhealthy)
        return replace(stop, why="failed", reason=rejected.said)
    if before.phase is RolloutPhase.ROLLING_BACK:
        return None if before.abort.is_routine else stop
    rollback = replace(stop, why="rollback", is_failing=False) if runs_rollback(before) else None
    return stop if _lowers_traffic(before, after) else rollback
