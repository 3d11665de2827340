"""Plan the first publication of a workload whose objects an earlier output has published.

The running revision becomes stable under its live name. If the source has another revision, the next pass
offers it like any change. Approvals, rejections and the progress of a rollout are not in the cluster.
"""

import copy
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import permutations

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object, at, mapping, text, with_at
from gitops_rollout.api.policy.policy import GateMode, Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import Spec
from gitops_rollout.cluster.observe.adoption import inspect_running_workload
from gitops_rollout.cluster.observe.fields.replica_ownership import is_count_released
from gitops_rollout.cluster.observe.own_objects import OwnObjects
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.output.render.traffic import ROUTE_PATHS
from gitops_rollout.planner.phases.settle import update_capacity_and_pools
from gitops_rollout.planner.phases.source_spec.config_maps import bind_first_publication
from gitops_rollout.planner.phases.source_spec.replica_ownership import controls_with_retained_counts
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import LiveWorkload, PlanInput
from gitops_rollout.planner.state.model import Accepted, Graph, Identity, Since, State
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies.graphs import restart_request
from gitops_rollout.planner.strategies.planned_sizes import update_planned_counts
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.route_edits import keep_generated_names
from gitops_rollout.reconcile.guards.recovery.revisions import (
    RevisionMatcher,
    read_live_copy,
    recover_history,
)
from gitops_rollout.reconcile.guards.recovery.service_records import with_live_services
from gitops_rollout.reconcile.guards.recovery.traffic import recover_traffic
from gitops_rollout.workloads.changes.references import find_config_maps
from gitops_rollout.workloads.rendering.prune_protection import remove_prune_protection
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.values import with_field, without


class Unrecovered(Problem):
    """Blocks a workload that may run from an earlier output. Its pass-through objects must wait with it."""

    @classmethod
    def because(cls, why: str) -> Unrecovered:
        return cls(code="ADOPT_BLOCKED", message=why)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecoveredPlan(Plan):
    live_files: Mapping[str, bytes]
    """The live route, in place of its lost file. The renderer keeps the names of its rules."""


@dataclass(frozen=True, slots=True)
class _Running:
    live: Object
    spec: Spec
    source: Spec
    """The source's spec, bound to the ConfigMap versions of this object."""


def plan_recovery(
    inputs: PlanInput, spec: Spec, last_seq: int, own: OwnObjects, written_services: Collection[str] = ()
) -> Plan | Problem:
    """Adopt the objects in `own` as they run, or explain why that is not certain."""
    try:
        builder = with_live_services(inputs, _recover(inputs, spec, own), own, written_services)
    except Refused as error:
        return Unrecovered.because(f"it runs from an output branch, but its record is missing, and {error}")
    numbers = (change_number_of(live) or 0 for live in (*own.workloads, *own.traffic))
    state = replace(builder.state, seq=max(last_seq, *numbers))
    history = builder.history
    first_route = at(state.routed.terms, "name") if state.routed else None
    files = {
        path: emit({"spec": live["spec"]}).encode()
        for live in own.traffic
        if at(live, "metadata", "name") == first_route and (path := ROUTE_PATHS.get(text(live["kind"])))
    }
    return RecoveredPlan(
        state, None, history, history, live_files=files, notes=builder.notes, problems=inputs.desired.problems
    )


def _recover(inputs: PlanInput, spec: Spec, own: OwnObjects) -> PlanBuilder:
    policy = inputs.desired.policy
    if policy is None:
        raise Refused("its policy is unknown. Correct the source")
    if own.doubtful:
        raise Refused(
            f"the shortened name {own.doubtful[0]} may be another workload's. Restore the output branch, or "
            "give the workload that name in the source"
        )
    kind = inputs.kind.under(policy.strategy)
    inputs = replace(inputs, kind=kind)
    running = [_read_running(inputs, spec, own, live) for live in own.workloads]
    history, graphs, running = _identify(inputs, own, running)
    stable = history[graphs[-1].revision]
    is_source = forms_equal(kind.canonical(stable.text), kind.canonical(running[-1].source.text))
    is_parked = _check_partition(inputs, policy, running[0])
    has_graphs = strategy_traits(inputs.kind).object_per_revision or graphs[0].name != inputs.key.name
    controls = _choose_controls(inputs, policy, running, is_source=is_source)
    state = State(
        seq=0,
        workload=Identity(
            inputs.key.kind, None if has_graphs else text(at(running[0].live, "metadata", "uid"))
        ),
        accepted=Accepted(inputs.source_commit, controls, policy.to_json(), inputs.desired.derivation),
        stable=stable.id,
        graphs=graphs if has_graphs else (),
        released=() if has_graphs else graphs[0].released,
        unparked=policy.parking and not is_parked,
        since=Since(format_timestamp(inputs.now)),
        installation=inputs.installation,
    )
    builder = PlanBuilder(state, None, replace(history, claims=spec.claims)).note(
        "RECORD_RESTORED",
        f"its record was missing, and is rebuilt from the cluster: {graphs[-1].name} runs {stable.id}. "
        "Earlier approvals and rejections are lost",
    )
    if not is_source:
        builder = builder.note("ADOPTED_OTHER", "the source has another revision, which gets the next gate")
        # It may have been aborted, so its attempt must not start by itself.
        if any(step.gate is GateMode.AUTOMATIC for step in policy.steps):
            builder = builder.with_state(rewound=state.attempt + 1)
    builder = update_capacity_and_pools(inputs, _with_traffic(inputs, builder, own))
    return update_planned_counts(replace(inputs, live_workload=LiveWorkload(running[0].spec)), builder)


def _with_traffic(inputs: PlanInput, builder: PlanBuilder, own: OwnObjects) -> PlanBuilder:
    routed = recover_traffic(inputs, builder, own)
    policy = builder.policy
    if routed is not None and policy.gateway is not None:
        policy = copy.replace(
            policy, gateway=keep_generated_names(inputs.key, policy.gateway, routed.route, None)
        )
    return builder.with_state(
        routed=routed, accepted=replace(builder.state.accepted, policy=policy.to_json())
    )


def _read_running(inputs: PlanInput, source: Spec, own: OwnObjects, live: Object) -> _Running:
    """Read a live object's spec with its ConfigMap versions, under the conditions of any adoption."""
    if inputs.kind.observed.describe_update(live):
        raise Refused(_MID_UPDATE.format(at(live, "metadata", "name")))
    annotations = mapping(at(remove_prune_protection(live), "metadata", "annotations"))
    plain = with_at(live, ("metadata", "annotations"), without(annotations, (f"{LABEL_DOMAIN}/seq",)))
    found = inspect_running_workload(inputs.kind, plain, inputs.desired)
    if isinstance(found, Problem):
        raise Refused(found.message)
    assert found.spec is not None  # noqa: S101  # the object exists
    names = find_config_maps(found.spec.text, inputs.key.namespace)
    manifests = {name: own.get("v1", "ConfigMap", name) for name in names}
    readable = {name: value for name, value in manifests.items() if not isinstance(value, Unreadable)}
    copies = tuple(filter(None, (read_live_copy(inputs.key, own, name) for name in names)))
    spec = replace(found.spec, config_maps=copies)
    bound, source = bind_first_publication(
        replace(inputs, live_workload=LiveWorkload(spec, config_maps=readable)), source
    )
    return _Running(live, (bound.live_workload or found).spec or spec, source)


_MID_UPDATE = (
    "{} is in the middle of a rollout. Restore the output branch. Or end the rollout in the cluster: put the "
    "pod templates to keep into that object, remove its partition, and wait for its pods"
)


def _identify(
    inputs: PlanInput, own: OwnObjects, objects: Sequence[_Running]
) -> tuple[History, tuple[Graph, ...], list[_Running]]:
    """Find the one revision that runs: in one object, or in a graph of workers and a router-only graph."""
    recorded = recover_history(inputs.key, own)
    for order in permutations(objects) if len(objects) <= 2 else ():
        history = recorded
        graphs: list[Graph] = []
        for running in order:
            graph = _build_graph(inputs, running)
            if graphs:
                holds = tuple(sorted(inputs.kind.components(running.spec.text)))
                counts = inputs.kind.counts(order[0].spec.controls)
                if (
                    not strategy_traits(inputs.kind).object_per_revision
                    or not any(counts.values())
                    or any(counts.get(name, 1) for name in holds)
                ):
                    break
                graph = replace(graph, workers=graphs[0].name, holds=holds)
            match = RevisionMatcher(inputs.kind, own, running.live, running.spec).find(
                history, running.source, graph
            )
            if match is None:
                break
            revision, graph = match
            versions = {
                version.name: version for version in (*running.spec.config_maps, *revision.config_maps)
            }
            history = history.record(
                replace(revision, config_maps=tuple(versions[name] for name in sorted(versions)))
            )
            graphs.append(graph)
        else:
            return history, tuple(graphs), list(order)
    names = " and ".join(sorted(running.spec.key.name for running in objects))
    if len(objects) == 1:
        raise Refused(f"no revision renders {names} as it runs. Restore the output branch")
    raise Refused(
        f"{names} run side by side. Restore the output branch. Or end the rollout in the cluster: scale the "
        "object to keep to its full size, send all traffic to it, and delete the other"
    )


def _build_graph(inputs: PlanInput, running: _Running) -> Graph:
    spec = running.spec
    scaled = inputs.kind.adapter_components(spec.controls) | inputs.kind.planned_components(spec.text, {})
    released = scaled & _counts_of_others(inputs, running)
    graph = Graph(running.spec.key.name, "", released=tuple(sorted(released)))
    if restart_request(inputs.kind, running.spec.controls) is None:
        # A restart request that the object lacks may be older than the object.
        return replace(graph, restart=restart_request(inputs.kind, running.source.controls))
    return graph


def _counts_of_others(inputs: PlanInput, running: _Running) -> set[str]:
    """Return the components whose live count is not the sync's, but for example an autoscaler's."""
    names = inputs.kind.written_counts(running.spec.controls)
    return {name for name in names if is_count_released(running.live, name)}


def _check_partition(inputs: PlanInput, policy: Policy, running: _Running) -> bool:
    """Return whether the object is parked. Refuse a step's partition, which the status may not show yet."""
    kind = inputs.kind.under(None) if strategy_traits(inputs.kind).object_per_revision else inputs.kind
    controls = running.spec.controls
    floors = kind.floors(controls)
    if policy.parking and floors == kind.floors(kind.parked(controls)):
        return True
    written = kind.floors(with_field(controls, "floor", running.source.controls.get("floor")))
    if any(floor > written.get(name, 0) for name, floor in floors.items()):
        raise Refused(_MID_UPDATE.format(running.spec.key.name))
    return False


def _choose_controls(
    inputs: PlanInput, policy: Policy, objects: Sequence[_Running], *, is_source: bool
) -> Object:
    """Return the source's controls if they describe the running revision, and otherwise the live ones."""
    kind = inputs.kind
    source = objects[0].source.controls
    live = with_field(objects[0].spec.controls, "floor", source.get("floor"))
    scaled: set[str] = set()
    for running in objects:
        live = kind.with_counts(live, kind.written_counts(running.spec.controls))
        scaled |= _counts_of_others(inputs, running)
    return controls_with_retained_counts(
        kind, policy, source if is_source else live, kind.without_counts(live, scaled)
    )
