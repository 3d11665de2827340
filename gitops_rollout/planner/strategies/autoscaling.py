"""Size the objects of a parallel rollout through autoscalers, without publishing a replica count.

A published count cannot be withdrawn safely: a sync resets it to 1 unless another field manager happens to
own it, and until then it undoes whatever an autoscaler does. Dynamo also refuses any change of a count that
has a scaling adapter. So the usual arithmetic computes `Graph.replicas` from the observed total, and
autoscalers carry those numbers into the cluster:

    Stage      Stable                             Candidate
    pinned     the user's autoscaler, a floor     a pin
    unpinned   the user's autoscaler, a floor     nothing, so its count stays
    moved      nothing, so its count stays        the user's autoscaler, a floor
    rollback   the user's autoscaler, a floor     nothing, or a pin if it has to give room back

A floor replaces the minimum of the user's autoscaler. A pin is a generated HorizontalPodAutoscaler whose
minimum equals its maximum. It leaves the cluster before the user's autoscaler arrives, so no object ever has
two. The only count that is published is the zero of an object that has to stop.

An autoscaler may keep more replicas than its floor. While the candidate's pods wait for that room, its
object is capped: the floor is the maximum too. Under `Recreate`, both revisions have one object, so the
stage is always `moved`.

The total follows stable's count until the first merge, ignoring drops of less than half. Then it only grows,
up to the autoscaler's maximum. A higher minimum in the source raises it, and a lower maximum cuts it.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from gitops_rollout.api.policy.policy import Proof, ReplicasFrom
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField, Limits
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs, own_sizes
from gitops_rollout.workloads.autoscalers.counts import observed_counts, with_observed_counts
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True)
class Size:
    """The replicas that an autoscaler must give one component of a revision."""

    revision: str
    object_name: str
    component: str
    replicas: int
    pinned: bool
    """True for a pin, and False for a floor."""
    may_exceed: bool = False
    """Whether a pin leaves a higher count alone."""
    is_ceiling: bool = False
    """Whether a floor is the maximum too."""


def autoscaled_components(kind: Kind, history: History, state: State) -> frozenset[str]:
    """Return the components of stable that a parallel rollout can size through autoscalers."""
    controls = state.accepted.controls
    policy = state.accepted.parsed_policy
    stable = history.get(state.stable)
    if kind.parallel is None or stable is None or policy.proof is not Proof.CLUSTER:
        return frozenset()
    if WHOLE in kind.counts(controls):
        return frozenset({WHOLE} if policy.replicas_from is ReplicasFrom.CLUSTER else ())
    adapted = kind.adapter_components(controls) - kind.planned_components(stable.text, controls)
    # A graph is created without a count, which Dynamo refuses if `minAvailable` is above the default.
    return frozenset(
        name
        for name in adapted & kind.components(stable.text).keys()
        if kind.guarantees(controls).min_replicas.get(name, 0) <= DEFAULT_REPLICAS
    )


def awaits_counts(state: State) -> bool:
    """Return whether the steps cannot be sized yet, because the cluster has not been read."""
    return state.autoscaling is not None and None in state.autoscaling.components.values()


def is_advancing(state: State) -> bool:
    """Return whether a candidate is published and has not been abandoned."""
    return state.phase is RolloutPhase.ROLLING_OUT


def scaled_revision(state: State) -> str:
    """Return the revision that the user's autoscaler scales."""
    moved = state.autoscaling is not None and state.autoscaling.stage == "moved" and is_advancing(state)
    return (state.candidate or "") if moved else state.stable


def planned_count(state: State, revision: str | None, component: str) -> int:
    """Return the replicas that the steps give a component. For stable, that is its autoscaler's floor."""
    return graphs.replicas_of(state, revision).get(component, 0)


def list_published_limits(kind: Kind, state: State) -> list[KeptField]:
    """Return the limits that replace those in the source, because they suit the revision that is scaled."""
    revision = (
        scaled_revision(state) if state.autoscaling is not None else own_sizes.counted_revision(kind, state)
    )
    if state.autoscaling is None and state.candidate is None:
        revision = state.stable
    return [kept for kept in state.kept if kept.keeping is Keeping.LIMITS and kept.revision == revision]


def find_limits(state: State, revision: str | None, component: str) -> Limits | None:
    """Return a revision's range of replicas, or None if the autoscaler has one range for all revisions."""
    found = {
        kept.revision: kept.limits
        for kept in state.kept
        if kept.limits and kept.limits.component == component
    }
    if limits := found.get(revision or ""):
        return limits.own
    other = found.get(graphs.other_revision(state, revision) or "")
    return other.source if other else None


def required_sizes(state: State) -> Iterator[Size]:
    """Yield the pins and floors of the current step. There are none before the first step."""
    if state.autoscaling is None or state.candidate is None:
        return
    scaled, advancing = scaled_revision(state), is_advancing(state)
    for component, demand in sorted(state.autoscaling.components.items()):
        if demand is None or component not in observed_counts(state.accepted.controls):
            continue
        pins_candidate = state.autoscaling.stage == "pinned" if advancing else state.autoscaling.wasCapped
        if pins_candidate:
            # Two autoscalers whose targets select one pod both stop, so such a pin goes once it has acted.
            graph = state.graph(state.candidate)
            pins = _size(state, state.candidate, component, pinned=True)
            yield from (pin for pin in pins if graph is None or graph.liveCount != pin.replicas)
        if not demand.lowest:
            continue  # scaled to zero: a minimum above zero would switch a HorizontalPodAutoscaler off
        # Without an autoscaler, only a pin can give stable its replicas back.
        if demand.has_autoscaler or not advancing:
            yield from _size(state, scaled, component, pinned=not demand.has_autoscaler)


def _size(state: State, revision: str, component: str, *, pinned: bool) -> Iterator[Size]:
    if replicas := graphs.replicas_of(state, revision).get(component):
        name = graphs.graph_name_of(state, revision, component)
        is_capped = is_advancing(state) and any(graph.isCapped for graph in graphs.graphs_of(state, revision))
        yield Size(revision, name, component, replicas, pinned, is_ceiling=is_capped)


def cap(builder: PlanBuilder, revision: str | None) -> PlanBuilder:
    """Limit one revision, or none, to the replicas that the steps give it."""
    state, record = builder.state, builder.state.autoscaling
    if record is not None and revision is not None:
        record = replace(record, wasCapped=True)
    capped = tuple(replace(graph, isCapped=graph.revision == revision) for graph in state.graphs)
    return builder.with_state(graphs=capped, autoscaling=record)


def forget_autoscaling(builder: PlanBuilder) -> PlanBuilder:
    """Drop the counts that were observed for a rollout."""
    accepted = builder.state.accepted
    return cap(builder, None).with_state(
        autoscaling=None, accepted=replace(accepted, controls=with_observed_counts(accepted.controls, {}))
    )
