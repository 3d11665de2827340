"""Enter commits and passes in the `Ledger`."""

from dataclasses import replace

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, RolloutApproval
from gitops_rollout.planner.state.facts import LIVE, Answer, Fact, FactType, Observation
from gitops_rollout.planner.state.gate import ATTACH, rollout_steps
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.strategies.own_sizes import controls_of, counted_revision
from gitops_rollout.preview.simulate.snapshots import PublishedCommit
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.workloads.protocol import Kind
from tests.preview.simulate.judge.capacity_checks import must_give_up_capacity
from tests.preview.simulate.judge.commit_checks import approved_by_policy
from tests.preview.simulate.judge.ledger import Ledger, PassContext
from tests.preview.simulate.judge.snapshot import JudgedSnapshot


def record_commit(
    ledger: Ledger, world: World, before: PublishedCommit | None, after: PublishedCommit, *, by_service: bool
) -> Ledger:
    """Return the ledger after a commit. `by_service` is whether the service wrote it."""
    state = after.state
    rendered = {world.revision_of(manifest) for manifest in after.workloads}
    # Every revision in the first commit, or in a user's commit (a merge or an edit), is approved.
    if not by_service or not ledger.approved_revisions:
        ledger = replace(ledger, approved_revisions=ledger.approved_revisions | rendered)
    merged = after.folder.file.approved if after.folder.file and not by_service else None
    if merged is not None and "policy" in merged.allows:
        # The gate that takes a derived route over shows and approves the offered revision.
        revision = state.offered if merged.step == ATTACH and state is not None else merged.revision
        approval = RolloutApproval(merged.attempt, revision, str(merged.allows["policy"]))
        ledger = replace(ledger, approved_rollouts=ledger.approved_rollouts | {approval})
    if state is None:
        return ledger
    if (
        before is not None
        and before.specs != after.specs
        and (after.has_downtime or _is_lost(ledger, world.snapshot, state))
    ):
        ledger = replace(ledger, downtime=True)
    if merged is not None:
        ledger = replace(ledger, approval_lost=False)
        ledger = _record_merged_steps(ledger, world.kind_of(after), state, merged.step)
    if before is not None and before.state is not None:
        ledger = _carry_approvals(ledger, before.state, state)
    ledger = replace(
        ledger, approved_revisions=ledger.approved_revisions | (rendered & approved_by_policy(state, ledger))
    )
    # Track the lowest partitions of the objects that run a new revision, until the rollout ends.
    lowest = ledger.lowest_partitions
    partitions = [
        world.kind_of(after).read_partition(manifest.value, state.accepted.controls)
        for manifest in after.workloads
        if world.revision_of(manifest) not in {state.stable, "(unknown)"}
    ]
    if partitions or lowest is not None:
        lowest = lowest_partition(lowest, *partitions)
    ended = by_service and state.candidate is None
    ledger = replace(
        ledger,
        lowest_partitions=None if ended else lowest,
        highest_seq=max(ledger.highest_seq, state.seq),
    )
    ledger = replace(
        ledger, fully_released=frozenset() if ended else ledger.fully_released | _fully_released(state)
    )
    previous = before.state if before is not None else None
    if previous is None or previous.accepted.controls == state.accepted.controls:
        return ledger
    return _record_scaling(ledger, world.kind_of(after), previous, state)


def _is_lost(ledger: Ledger, snapshot: JudgedSnapshot, state: State) -> bool:
    """Return whether the service has given up a stable that a fault really keeps from serving."""
    return (
        bool(state.lostStable)
        and ledger.lost_stable == state.stable
        and snapshot.is_recovering(state.stable)
        and not snapshot.can_serve(state.stable)
    )


def _record_merged_steps(ledger: Ledger, kind: Kind, state: State, gate: str) -> Ledger:
    """Record that a merge approves its step and all earlier ones."""
    names = [step.name for step in rollout_steps(kind, state)]
    step = gate.removesuffix(TRAFFIC_SUFFIX)
    approved = names[: names.index(step) + 1] if step in names else []
    return replace(
        ledger, merged_steps=ledger.merged_steps | {(state.rollout_approval, name) for name in approved}
    )


def _record_scaling(ledger: Ledger, kind: Kind, old: State, new: State) -> Ledger:
    """The accepted counts also change when they become those of another object, which scales nothing."""
    before, after = (kind.counts(state.accepted.controls) for state in (old, new))
    is_other = kind.parallel is not None and counted_revision(kind, old) != counted_revision(kind, new)
    was, now = (kind.counts(controls_of(kind, state, new.stable)) for state in (old, new))
    if is_other and before != after and was == now:
        return ledger
    # During a rollback the source scales stable alone, while the accepted counts stay the candidate's.
    fewest = dict(before)
    for name in before.keys() & after.keys() & was.keys() & now.keys():
        if was[name] < now[name]:
            fewest[name] = min(before[name], after[name] * was[name] // now[name])
    return ledger.with_scaling(fewest, after)


def _carry_approvals(ledger: Ledger, old: State, new: State) -> Ledger:
    """Hand the approvals of a candidate that is withdrawn for lack of room to its next attempt."""
    given = old.rollout_approval
    if given is None or new.postponed is None or new.offered or new.rejected:
        return ledger
    carried = replace(given, attempt=new.attempt + 1)
    steps = {(carried, name) for approval, name in ledger.merged_steps if approval == given}
    rollouts = {carried} if given in ledger.approved_rollouts else set()
    return replace(
        ledger,
        merged_steps=ledger.merged_steps | steps,
        approved_rollouts=ledger.approved_rollouts | rollouts,
    )


def _fully_released(state: State) -> frozenset[str]:
    """Return the candidate if all its partitions are 0, else an empty set."""
    protected = state.partition
    if state.candidate is None or protected is None or any(protected.values()):
        return frozenset()
    return frozenset({state.candidate})


def is_superseded(
    world: World, before: PublishedCommit, after: PublishedCommit, context: PassContext
) -> bool:
    """Return `Ledger.superseded` for a commit of the service."""
    old, new, judge = before.state, after.state, world.monitor
    if old is None or new is None or not new.phase.abandons_candidate or context.has_command:
        return False
    if new.held or (new.rejected is not None and new.rejected.revision == new.candidate):
        return False
    if context.source_text is None:
        return judge.ledger.superseded
    canonical = world.location.kind.canonical
    is_revert = forms_equal(canonical(context.source_text), canonical(judge.revision_specs[new.stable]))
    return not is_revert and (judge.ledger.superseded or old.offered == new.candidate)


def record_zero_replicas(ledger: Ledger, world: World, state: State | None) -> Ledger:
    """Begin the excuse of a scaling to zero once that has reached the cluster."""
    if 0 not in (ledger.fewest_replicas or {}).values():
        return ledger
    published = state.published_graphs("") if state else ()
    leaving = {graph.name for graph in published if graph.stage == "leaving"}
    objects = world.cluster.list_stored(world.controller.kind)
    serving = [manifest for manifest in objects if manifest.object_name not in leaving]
    is_empty = any(0 in world.controller.wanted(manifest).values() for manifest in serving)
    return replace(ledger, scaled_to_zero=True) if is_empty else ledger


def describe_pass(world, service, command, outside, observed) -> PassContext:
    """Return the circumstances of a pass that has queued pushes, for the invariants of its commit."""
    is_readable = outside.obstacle is not HoldKind.SOURCE_UNREADABLE
    mistake = world.source_state.mistake if is_readable else None
    is_behind = not service.has_cache and outside.observer is not None and world.snapshot.is_cluster_ahead
    spec = world.source_state.desired.spec if is_readable else None
    state = world.snapshot.state
    is_scaled = world.monitor.was_scaled or world.source_state.replicas is not None
    specs = () if is_scaled else (world.source.state(name).desired.spec for name in (BEFORE, AFTER))
    return PassContext(
        mistake=mistake,
        written_policy=world.written_policy if mistake else None,
        is_behind_cluster=is_behind,
        source_text=spec.text if spec is not None else None,
        has_command=command is not None or bool(state and state._has_recorded_abort),
        orders_rollback=command is not None and command.immediate,
        is_suspended=is_readable and world.source.edits.suspend,
        is_only_candidate_up=observed.is_only_candidate_up,
        unscaled_specs=tuple(filter(None, specs)),
        holds_newest=world.source_state.name == THIRD
        and outside.obstacle in (HoldKind.QUEUE, HoldKind.ENVIRONMENT),
    )


def record_excuses(ledger: Ledger, world: World, rendered: RenderedPlan | None, seen: Observation) -> Ledger:
    """Record why a pass moved traffic or stopped pods without proof, and whether it saw the cluster."""
    codes = {note.code for note in rendered.plan.notes} if rendered is not None else set()
    state = world.snapshot.state
    if "ROLLBACK_DEADLINE" in codes:
        is_blind = state is None or state.stable not in seen.serving_replicas
        ledger = replace(ledger, forced_by_deadline=True, forced_blindly=ledger.forced_blindly or is_blind)
    if codes & {"DRAIN_DEADLINE", "DRAIN_SKIPPED"} and seen.answer_to(LIVE) is Answer.UNKNOWN:
        ledger = replace(ledger, drained_blindly=True)
    planned = rendered.state if rendered is not None else None
    if planned is not None and planned.phase.abandons_candidate:
        if any(finding.fails_most_requests for finding in seen.findings.values()):
            ledger = replace(ledger, candidate_fails=True)
        if must_give_up_capacity(world, planned):
            ledger = replace(ledger, stable_lacks_room=True)
        if seen.answer_to(Fact(FactType.ROUTABLE, planned.candidate or "")) is not Answer.NO:
            codes.discard("SHARE_LOWERED")  # an abort also lowers the share of a healthy candidate
    if may_lose_pods(world) and codes & {"SHARE_LOWERED", "BACKEND_UNREACHABLE", "CANDIDATE_UNROUTABLE"}:
        ledger = replace(ledger, candidate_lost_pods=True)
    return ledger


def may_lose_pods(world: World) -> bool:
    faults = world.faults
    loses_pods = faults.pod_fault_rates or faults.pod_deaths or world.evictions
    return bool(loses_pods or faults.router_restarts or faults.flapping)


def record_service(ledger: Ledger, snapshot: JudgedSnapshot) -> Ledger:
    """Record that the candidate serves in the published step. A merge starts the next step's pods."""
    state, head = snapshot.state, snapshot.head
    if state is None or head is None or head.has_merged_gate or not snapshot.can_serve(state.candidate):
        return ledger
    step = state.attempt, state.published.step
    return (
        ledger if step in ledger.served_steps else replace(ledger, served_steps=ledger.served_steps | {step})
    )
