"""Hold a rollout that would take away pods of stable which nothing can replace.

That is so if an object selects only those pods, or if stable could not grow again in an abort. Both depend on
the revision that is offered and on the name of its object, so the workload is planned first, and planned
again with the hold if there is a reason for one. The same look at the senders gives each revision's targets,
and the ways in that bypass a generated route.
"""

from collections.abc import Callable, Iterable
from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.targets import TargetUse
from gitops_rollout.cluster.observe.senders import LiveSenders
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.passthrough.bypasses import warn_of_bypasses
from gitops_rollout.passthrough.deployment_names import find_targeting
from gitops_rollout.passthrough.followed_services import forecast_under, list_addresses
from gitops_rollout.passthrough.selectors import Stranded
from gitops_rollout.passthrough.stale_selectors import StaleSelector
from gitops_rollout.passthrough.ways_in import InboundFinder
from gitops_rollout.reconcile.rules.generated_hosts import warn_of_generated_hosts
from gitops_rollout.reconcile.rules.growth import find_stalled_objects, growth_record_of
from gitops_rollout.reconcile.rules.lost_addresses import warn_of_lost_addresses
from gitops_rollout.reconcile.rules.stranded_senders import (
    build_finder,
    check_senders,
    warn_of_abandoned_senders,
)
from gitops_rollout.reconcile.rules.surroundings import ClusterReader, GitView
from gitops_rollout.reconcile.rules.targets import RevisionTargets
from gitops_rollout.rollout.plan import Plan
from gitops_rollout.rollout.state.gate import targets_former_stable
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.strategies.parallel import sizing
from gitops_rollout.rollout.strategies.traits import strategy_traits
from gitops_rollout.rollout.traffic.routing import wanted_route

SELECTORS_UNCHECKED = "SELECTORS_UNCHECKED"


def guard_stable(
    snapshot: GitView,
    inputs: PlanInput,
    planned: Plan,
    observer: ClusterReader | None,
    replan: Callable[[PlanInput], Plan],
) -> Plan:
    """Return `planned`, or the plan under a hold, with a note for each obstacle."""
    state = planned.state
    kind = inputs.kind.under(state.strategy)
    has_targets = strategy_traits(kind).object_per_revision or wanted_route(state) is not None
    is_active = bool(state.offered or state.candidate)
    if planned.blocked or not (is_active or has_targets):
        return planned
    is_attaching = planned.gate is not None and planned.gate.route_digest
    reads_cluster = has_targets and bool(state.offered or state.graph(state.candidate) or is_attaching)
    live = observer.senders.read(inputs.key.namespace) if observer and reads_cluster else LiveSenders()
    found = RevisionTargets(kind, inputs.key, planned, build_finder(snapshot, inputs.key, state, live))
    if state.offered:
        planned = _guard_rollout(snapshot, inputs, found, observer, replan)
    elif state.candidate:
        planned = _guard_abort(snapshot, inputs, found, observer, replan)
    notes = list(warn_of_lost_addresses(snapshot.source, kind, inputs.key, planned, found.finder))
    notes += warn_of_bypasses(_with_future_services(snapshot, found), inputs.key, found.serving)
    if observer is not None and state.offered:
        notes += warn_of_generated_hosts(state, found.finder, observer)
    if live.unreadable_elsewhere and found.serving.generated:
        notes.append(_warn_unchecked(live.unreadable_elsewhere, "other namespaces"))
    return replace(planned, notes=(*planned.notes, *notes), targets=found.targets)


def _with_future_services(snapshot: GitView, found: RevisionTargets) -> InboundFinder:
    """Add the Services that will follow the next rollout. Between rollouts, the state lists only some."""
    state = found.plan.state
    stable = found.plan.history.get(state.stable)
    if stable is None or state.offered or state.candidate:
        return found.finder
    future = forecast_under(snapshot.source, found.key, state.accepted.parsed_policy, stable.text)
    if state.graphs and all(graph.name != found.key.name for graph in state.graphs):
        future -= list_addresses(found.kind, found.key, stable.text).keys()  # they are followed, or lost
    return replace(found.finder, followed=future.union(found.finder.followed))


def _guard_abort(
    snapshot: GitView,
    inputs: PlanInput,
    found: RevisionTargets,
    observer: ClusterReader | None,
    replan: Callable[[PlanInput], Plan],
) -> Plan:
    """Keep the candidate's pods while a user's route needs them. The rest of the abort goes on."""
    planned = found.plan
    state = planned.state
    uses = {use: warning for use, warning in found.find_uses() if warning}
    guarded = inputs
    if observer is not None and observer.is_unreachable and state.graphs:
        hold = Hold(HoldKind.CLUSTER_UNREACHABLE, "the cluster, to check that no route uses the candidate")
        guarded = inputs.with_holds(hold)
        if sizing.is_unrouted(found.kind, state) and any(target.backend_refs for target in found.targets[1:]):
            warning = Problem(code="ROUTES_UNCHECKED", message=f"its pods stay until it can read {hold}")
            uses[TargetUse(state.candidate or "", 100, hold)] = warning
    if uses or guarded is not inputs:
        planned = replan(_with_uses(guarded, uses))
    location = WorkloadLocation(snapshot.output.repository, snapshot.output.root, inputs.key, found.kind)
    notes = [
        stalled.problem for stalled in find_stalled_objects(location, snapshot.output.head, planned, observer)
    ]
    is_running = sizing.candidate_exists(planned.state)
    if uses and is_running:
        notes += uses.values()
        planned = replace(planned, stuck=planned.stuck or str(next(iter(uses)).hold))
    else:
        notes += warn_of_abandoned_senders(snapshot, found.kind, inputs.key, planned)
    reads_cluster = observer is not None and (is_running or growth_record_of(found.kind, planned) is not None)
    return replace(
        planned, notes=(*planned.notes, *notes), watches_cluster=planned.watches_cluster or reads_cluster
    )


def _guard_rollout(
    snapshot: GitView,
    inputs: PlanInput,
    found: RevisionTargets,
    observer: ClusterReader | None,
    replan: Callable[[PlanInput], Plan],
) -> Plan:
    planned = found.plan
    state = planned.state
    kind = found.kind
    location = WorkloadLocation(snapshot.output.repository, snapshot.output.root, inputs.key, kind)
    senders = check_senders(snapshot, kind, location.key, planned, observer)
    stalled = tuple(find_stalled_objects(location, snapshot.output.head, planned, observer))
    all_stranded = [each for each in senders.stranded if not found.is_moved_by_user(each.sender.key)]
    all_stranded += found.find_address_callers()
    uses = dict(found.find_uses())
    notes = [obstacle.problem for obstacle in all_stranded] + [obstacle.problem for obstacle in stalled]
    notes += filter(None, uses.values())
    notes += [stale.problem for stale in senders.stale]
    notes += warn_of_abandoned_senders(snapshot, kind, location.key, planned)
    reads_cluster = senders.read_cluster or (
        observer is not None and growth_record_of(kind, planned) is not None
    )

    holds = [_await_change(str(stranded.sender), stranded) for stranded in all_stranded]
    holds += filter(None, [found.find_unseen_route()])
    holds += [_await_change(str(stale.selector), stale) for stale in senders.stale if stale.cuts_off]
    targeting = find_targeting(snapshot.source, inputs.key) if _renames(state, inputs) else {}
    for found_key, problem in targeting.items():
        name = f"{found_key.kind}/{found_key.name}"
        message = f"the removal of {name}, which would lose its target when the workload is renamed"
        holds.append(Hold(HoldKind.STABLE_NEEDED, message, (name,), remedy=f"Remove {name}"))
        notes.append(problem)
    for obstacle in stalled:
        if obstacle.is_stable and obstacle.is_observed and not targets_former_stable(state):
            remedy = f"Run `{obstacle.fix_command}`"
            message = f"{obstacle.name} to be able to grow again. {remedy}"
            holds.append(Hold(HoldKind.STABLE_NEEDED, message, (obstacle.name,), remedy=remedy))
    if observer is not None and reads_cluster and observer.is_unreachable:
        # An outage must not lift a hold. Under Cluster proof, the gate waits for its facts anyway.
        if state.accepted.parsed_policy.proof is Proof.MANUAL:
            message = "the cluster, to check that the old pods can be removed"
            holds.append(Hold(HoldKind.CLUSTER_UNREACHABLE, message))
    elif senders.unreadable:
        notes.append(_warn_unchecked(senders.unreadable, location.key.namespace))
    if holds or uses:
        planned = replan(_with_uses(inputs.with_holds(*holds), uses))
    if not notes and not reads_cluster:
        return planned
    return replace(
        planned, notes=(*planned.notes, *notes), watches_cluster=planned.watches_cluster or reads_cluster
    )


def _renames(state: State, inputs: PlanInput) -> bool:
    """Return whether the offered revision would retire the object with the workload's own name."""
    stable, offered = (state.graph(revision) for revision in (state.stable, state.offered))
    return stable is not None and offered is not None and stable.name == inputs.key.name != offered.name


def _await_change(name: str, obstacle: Stranded | StaleSelector) -> Hold:
    message = f"a change of {name}, which {obstacle.cause}. {obstacle.remedy}"
    return Hold(HoldKind.STABLE_NEEDED, message, (name,), remedy=obstacle.remedy)


def _with_uses(inputs: PlanInput, uses: Iterable[TargetUse]) -> PlanInput:
    return replace(inputs, desired=replace(inputs.desired, target_uses=tuple(uses)))


def _warn_unchecked(kinds: Iterable[str], place: str) -> Problem:
    message = (
        f"this account may not list {', '.join(kinds)} in {place}. Check yourself that none of them "
        "selects only the old pods, or grant the permission"
    )
    return Problem(code=SELECTORS_UNCHECKED, message=message)
