"""Observe the replica counts that a workload's own planner sets, and the pins that resize them."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.replica_ownership import find_count_owner
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.read_results import Listed, Live
from gitops_rollout.cluster.observe.sync_status import is_unapplied
from gitops_rollout.output.render.pins import pin_items
from gitops_rollout.planner.state.facts import LIVE, Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.model import RolloutFile, State
from gitops_rollout.planner.state.planned_counts import LiveCount
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS, HPA, scale_target_name
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest
from gitops_rollout.workloads.routes.pools import owner_labels


def add_planned_counts(
    observation: Observation,
    kind: Kind,
    file: RolloutFile,
    objects: Sequence[tuple[Object, Live]],
    list_objects: Callable[[str, str, str, Mapping[str, str]], Listed],
) -> Observation:
    """Add the live counts. An object that is published without them looks synced and ready at any size."""
    key = file.key
    state = file.state
    if not state.planned:
        return observation
    counts = {}
    planners: set[str] = set()
    for published, live in objects:
        name = text(at(published, "metadata", "name"))
        if is_workload_manifest(published, key.kind) and name in state.planned and isinstance(live, dict):
            counts[name] = _read_counts(kind, published, live, tuple(state.planned[name]))
            planners |= kind.planners(published)
    findings = list(_check_targets(key, state, counts))
    if state.candidate is not None and kind.adapter_components(state.accepted.controls):
        labels = {label: text(value) for label, value in owner_labels(key).items()}
        pins = list_objects(API_VERSIONS[HPA], HPA, key.namespace, labels)
        findings += _check_pruned(state, or_empty(pins))
    unmet = {fact: finding for fact, finding in findings if observation.answer_to(fact) is Answer.YES}
    return replace(
        observation,
        answers={**observation.answers, **dict.fromkeys(unmet, Answer.NO)},
        findings={**observation.findings, **unmet},
        planned_counts=counts,
        planners=frozenset(planners),
    )


def _read_counts(kind: Kind, published: Object, live: Object, names: Sequence[str]) -> dict[str, LiveCount]:
    spec = kind.observed.read(live)
    if spec is None:
        return {}
    written = kind.written_counts(spec.controls)
    present = kind.components(spec.text)
    return {
        name: LiveCount(
            replicas=written.get(name, DEFAULT_REPLICAS),
            owner=find_count_owner(live, name),
            has_adapter=name in kind.adapter_components(spec.controls),
            is_applied=not is_unapplied(published, live),
        )
        for name in names
        if name in present
    }


def _check_targets(
    key: WorkloadKey, state: State, counts: Mapping[str, Mapping[str, LiveCount]]
) -> Iterator[tuple[Fact, Finding]]:
    for graph in state.graphs:
        for name, live in counts.get(graph.name, {}).items():
            record = state.planned[graph.name][name]
            target = record.target
            if target is None or record.is_met_by(live.replicas):
                continue
            finding = Finding(
                Answer.NO,
                f"{scale_target_name(graph.name, name)} is scaled to {live.replicas} replicas, and not yet "
                f"to {target}{': its HorizontalPodAutoscaler has not acted' if record.pin else ''}",
                inspect_command=f"kubectl get events -n {key.namespace}",
            )
            yield LIVE, finding
            yield Fact(FactType.UPDATED, graph.revision), finding
            if live.replicas < target:
                yield Fact(FactType.ROUTABLE, graph.revision), finding


def _check_pruned(state: State, pins: Sequence[Object]) -> Iterator[tuple[Fact, Finding]]:
    """A pin that is left over would hold a user's scaling adapter against the planner."""
    for pin in pins:
        name = f"{HPA}/{text(at(pin, 'metadata', 'name'))}"
        if name not in pin_items(state):
            yield LIVE, Finding(Answer.NO, f"{name} has left the output, but no sync has pruned it yet")
