"""Hold a rollout that would take irreplaceable pods from stable, and warn of addresses that a rename removes.

That is so if an object selects only those pods. This depends on the revision that is offered and on the name
of its object, so the workload is planned first, and planned again with the hold if there is a reason for one.
The same look at the senders gives each revision's targets, and the ways in that bypass a generated route.
"""

import json
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.targets import TargetUse
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.senders import LiveSenders
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.routing import wanted_route
from gitops_rollout.reconcile.guards.stranded_senders import (
    build_finder,
    check_senders,
    warn_of_abandoned_senders,
)
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, GitView
from gitops_rollout.reconcile.guards.targets import RevisionTargets
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.bypasses import warn_of_bypasses
from gitops_rollout.source.passthrough.deployment_names import find_targeting
from gitops_rollout.source.passthrough.followed_services import (
    describe_keeping,
    forecast_under,
    list_addresses,
)
from gitops_rollout.source.passthrough.selectors import Stranded
from gitops_rollout.source.passthrough.stale_selectors import GRAPH_RENAMED, StaleSelector
from gitops_rollout.source.passthrough.ways_in import InboundFinder, is_kept_by_user
from gitops_rollout.workloads.protocol import Kind

SELECTORS_UNCHECKED = "SELECTORS_UNCHECKED"
_API_VERSIONS = {"Ingress": "networking.k8s.io/v1", "VirtualService": "networking.istio.io/v1beta1"}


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
    notes = list(_warn_of_lost_addresses(snapshot.source, kind, inputs.key, planned, found.finder))
    notes += warn_of_bypasses(_with_future_services(snapshot, found), inputs.key, found.serving)
    if observer is not None and state.offered:
        notes += _warn_of_generated_hosts(state, found.finder, observer)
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
    notes: list[Problem] = []
    is_running = sizing.candidate_exists(planned.state)
    if uses and is_running:
        notes += uses.values()
        planned = replace(planned, stuck=planned.stuck or str(next(iter(uses)).hold))
    else:
        notes += warn_of_abandoned_senders(snapshot, found.kind, inputs.key, planned)
    reads_cluster = observer is not None and is_running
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
    senders = check_senders(snapshot, kind, inputs.key, planned, observer)
    all_stranded = [each for each in senders.stranded if not found.is_moved_by_user(each.sender.key)]
    all_stranded += found.find_address_callers()
    uses = dict(found.find_uses())
    notes = [obstacle.problem for obstacle in all_stranded]
    notes += filter(None, uses.values())
    notes += [stale.problem for stale in senders.stale]
    notes += warn_of_abandoned_senders(snapshot, kind, inputs.key, planned)
    reads_cluster = senders.read_cluster

    holds = [_await_change(str(stranded.sender), stranded) for stranded in all_stranded]
    holds += filter(None, [found.find_unseen_route()])
    holds += [_await_change(str(stale.selector), stale) for stale in senders.stale if stale.cuts_off]
    targeting = find_targeting(snapshot.source, inputs.key) if _renames(state, inputs) else {}
    for found_key, problem in targeting.items():
        name = f"{found_key.kind}/{found_key.name}"
        message = f"the removal of {name}, which would lose its target when the workload is renamed"
        holds.append(Hold(HoldKind.STABLE_NEEDED, message, (name,), remedy=f"Remove {name}"))
        notes.append(problem)
    if observer is not None and reads_cluster and observer.is_unreachable:
        # An outage must not lift a hold. Under Cluster proof, the gate waits for its facts anyway.
        if state.accepted.parsed_policy.proof is Proof.MANUAL:
            message = "the cluster, to check that the old pods can be removed"
            holds.append(Hold(HoldKind.CLUSTER_UNREACHABLE, message))
    elif senders.unreadable:
        notes.append(_warn_unchecked(senders.unreadable, inputs.key.namespace))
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


# Warn of the hosts that a controller serves for a workload's original object, and that go with it. Dynamo's
# operator can be set to give every frontend an Ingress or a VirtualService, which no spec shows. The rollout
# is not held, because an ingress controller may refuse a second Ingress while the first exists.


def _warn_of_generated_hosts(
    state: State, finder: InboundFinder, observer: ClusterReader
) -> Iterator[Problem]:
    """Yield a warning for each such host that none of the user's own objects serves."""
    addresses = {service.name for service in state.followed_services if service.owned}
    if not addresses:
        return
    kinds = (*_API_VERSIONS, "HTTPRoute")
    kept = {host for index in finder.indexes for _, route in index.of_kind(kinds) for host in _hosts(route)}
    for kind, api_version in _API_VERSIONS.items():
        listed = observer.list_if_allowed(api_version, kind, finder.namespace)
        for live in () if isinstance(listed, Unreadable) else listed:
            name = text(at(live, "metadata", "name"))
            if name in addresses and not is_kept_by_user(live) and (lost := _hosts(live) - kept):
                message = (
                    f"the operator's {kind} {name} serves {', '.join(sorted(lost))}, and is deleted when "
                    f"this rollout completes. Commit your own {kind} for that host under another name, and "
                    f"point it at Service {name}, which stays"
                )
                yield Problem(code=GRAPH_RENAMED, message=message)


def _hosts(route: Object) -> set[str]:
    by_rule = (at(rule, "host") for rule in sequence(at(route, "spec", "rules")))
    listed = (*sequence(at(route, "spec", "hosts")), *sequence(at(route, "spec", "hostnames")))
    return {text(host) for host in (*by_rule, *listed) if host}


def _warn_of_lost_addresses(
    source: Source, kind: Kind, key: WorkloadKey, plan: Plan, finder: InboundFinder
) -> Iterator[Problem]:
    """Yield a warning for each object that still uses the Service of the workload's original object."""
    state = plan.state
    stable = plan.history.get(state.stable)
    if stable is None or not state.graphs or source.partly_unreadable:
        return
    for name, component in list_addresses(kind, key, stable.text).items():
        written = ObjectKey(key.namespace, "", "Service", name)
        is_kept = name in finder.followed or any(
            written in index.references.objects for index in finder.indexes
        )
        endpoint = kind.endpoint(stable.text, key.name, component)
        if is_kept or endpoint is None or graphs.graph_name_of(state, stable.id, component) == key.name:
            continue
        service: Object = {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": name, "namespace": key.namespace},
            "spec": {"selector": {**endpoint.labels}, "ports": [*endpoint.service_ports]},
        }
        remedy = f"Commit this Service, which then follows the serving revision: {json.dumps(service)}"
        if finder.gateway is None or not source.publishes_passthrough:
            remedy = describe_keeping(name)
        for way in {way.origin: way for way in finder.to([("Service", name)], are_removed=True)}.values():
            if way.percent:
                message = f"{way.name} {way.action}, which an earlier rollout of {key.name} removed. {remedy}"
                yield way.problem(GRAPH_RENAMED, message)
