"""Observe the autoscalers and the live replica counts of a workload under the parallel strategy.

Its objects are published without counts, so they look synced and ready at any size. This module adds the
conditions that are then missing: each object has the size of its step, the user's autoscaler scales the
object that it should, and no pin (an autoscaler generated for a step) is left over.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, kind_and_name, mapping, text
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.cluster.observe.fields.replica_ownership import check_replicas_co_owned
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.output.render.pins import pin_items
from gitops_rollout.planner.phases.source_spec.replica_ownership import counts_to_release
from gitops_rollout.planner.state.autoscaling import LiveScale
from gitops_rollout.planner.state.facts import LIVE, OWNED, Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import autoscaling, graphs
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.autoscalers.targets import ADAPTER, HPA, SOURCE_SPEC, Target, scale_target_name
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest
from gitops_rollout.workloads.routes.pools import owner_labels

_NOT_FROM_OUTPUT = (
    "{} scales it, but the cluster does not have this autoscaler's published version. If no sync is pending, "
    "add it to the source of this pipeline (with `others: Publish`): it has to move to each new object"
)


ListObjects = Callable[[str, str, str, Mapping[str, str]], Listed]
"""Lists live objects by API version, kind, namespace and labels."""


def add_autoscaling(
    observation: Observation,
    kind: Kind,
    published: PublishedState,
    objects: Sequence[tuple[Object, Live]],
    list_objects: ListObjects,
) -> Observation:
    """Correct an observation for the counts that are not published. Autoscalers are read only if needed."""
    key, state = published.file.key, published.file.state
    if not state.graphs:
        return observation
    recorded = state.autoscaling.components if state.autoscaling is not None else ()
    components = autoscaling.autoscaled_components(kind, published.history, state).union(recorded)
    autoscalers = _list_autoscalers(list_objects, key.namespace) if components else ()
    return _Evaluator(kind, key, state, components, objects, autoscalers).add_to(observation)


def _list_autoscalers(list_objects: ListObjects, namespace: str) -> Listed:
    found: list[Object] = []
    for kind, api_version in targets.API_VERSIONS.items():
        listed = list_objects(api_version, kind, namespace, {})
        # Earlier releases granted no right to read this kind, so it is needed only where it is in use.
        is_needed = kind != targets.HTTP_SCALED_OBJECT or any(targets.is_owned(each, kind) for each in found)
        if isinstance(listed, Unreadable) and is_needed:
            return listed
        found += [{**autoscaler, "kind": kind} for autoscaler in or_empty(listed)]
    return tuple(found)


@dataclass(frozen=True)
class _Evaluator:
    """Evaluates the autoscalers and live counts of one workload."""

    kind: Kind
    key: WorkloadKey
    state: State
    components: Collection[str]
    """The autoscaled components."""
    objects: Sequence[tuple[Object, Live]]
    """Each published object, paired with its live counterpart."""
    autoscalers: Listed
    """All autoscalers of the namespace."""

    def add_to(self, observation: Observation) -> Observation:
        """Return the observation with the live counts, and with the facts that depend on them."""
        findings = {
            fact: finding
            for fact, finding in reversed([*self._check_autoscalers(), *self._check_sizes()])
            if observation.answer_to(fact) is Answer.YES
        }
        findings |= dict(self._check_handover())
        scales = {name: scale for name in self.components if (scale := self._read_scale(name)) is not None}
        is_idle = any(not scale.replicas and self._was_idle(name) for name, scale in scales.items())
        if is_idle and autoscaling.scaled_revision(self.state) == self.state.stable:
            findings[Fact(FactType.ROUTABLE, self.state.stable)] = Finding(Answer.YES, "it is scaled to zero")
        return replace(
            observation,
            answers={**observation.answers, **{fact: finding.answer for fact, finding in findings.items()}},
            findings={**observation.findings, **findings},
            scales=scales,
        )

    def _was_idle(self, component: str) -> bool:
        demand = self.state.autoscaling.components.get(component) if self.state.autoscaling else None
        return demand is not None and not demand.lowest

    def _read_scale(self, component: str) -> LiveScale | None:
        replicas = self._live_count(self._scaled_object(component), component)
        if replicas is None or isinstance(self.autoscalers, Unreadable):
            return None
        for autoscaler, target in self._scalers_of(component):
            written = targets.find_targets(targets.restore_source_spec(autoscaler))
            limits = next((other for other in written if other.path == target.path), target)
            return LiveScale(replicas, True, limits.minimum, limits.maximum)
        return LiveScale(replicas)

    def _check_autoscalers(self) -> Iterator[tuple[Fact, Finding]]:
        """Yield the reasons why the autoscalers in the cluster are not those of the output."""
        if self.state.autoscaling is None:
            return
        if isinstance(self.autoscalers, Unreadable):
            yield LIVE, self.autoscalers.finding
            return
        for name in map(kind_and_name, filter(self._is_pin, self.autoscalers)):
            if name not in pin_items(self.state):
                yield LIVE, Finding(Answer.NO, f"{name} has left the output, but no sync has pruned it yet")
        for component in self.state.autoscaling.components:
            yield from ((LIVE, Finding(Answer.NO, reason)) for reason in self._why_misplaced(component))

    def _why_misplaced(self, component: str) -> Iterator[str]:
        """Yield the reasons why a component is not scaled by one autoscaler, at the right object."""
        scalers = list(self._scalers_of(component))
        names = sorted({kind_and_name(autoscaler) for autoscaler, _ in scalers})
        waits_for_user = self.state.offered is not None  # an abort does not
        if len(names) > 1 and waits_for_user:
            yield f"{' and '.join(names)} would scale the same object: keep only one of them"
        wanted = scale_target_name(self._scaled_object(component), component)
        for autoscaler, target in scalers:
            name = kind_and_name(autoscaler)
            if at(autoscaler, "metadata", "annotations", SOURCE_SPEC) is None:
                if waits_for_user:
                    yield _NOT_FROM_OUTPUT.format(name)
            elif target.name != wanted:
                yield f"{name} still scales {target.name}: no sync has moved it to {wanted} yet"

    def _check_sizes(self) -> Iterator[tuple[Fact, Finding]]:
        """Yield the facts that fail because an autoscaler has not yet given an object its replicas."""
        for size in autoscaling.required_sizes(self.state):
            count = self._live_count(size.object_name, size.component)
            if count is not None and count < size.replicas:
                name = scale_target_name(size.object_name, size.component)
                finding = Finding(
                    Answer.NO,
                    f"{name} is scaled to {count} of {size.replicas} replicas: its autoscaler has not acted",
                    inspect_command=f"kubectl get events -n {self.key.namespace}",
                )
                yield Fact(FactType.ROUTABLE, size.revision), finding
                yield Fact(FactType.UPDATED, size.revision), finding

    def _check_handover(self) -> Iterator[tuple[Fact, Finding]]:
        """Yield whether another field manager owns the counts that stable is about to stop publishing."""
        findings = [
            check_replicas_co_owned(self._live(self._scaled_object(component)), (component,))
            for component in counts_to_release(self.kind, self.state)
        ]
        if findings:
            yield OWNED, next((each for each in findings if each.answer is not Answer.YES), findings[0])

    def _scalers_of(self, component: str) -> Iterator[tuple[Object, Target]]:
        """Yield the user's autoscalers that name this component of any of the workload's objects."""
        object_names = {self.key.name, *(graph.name for graph in self.state.graphs)}
        names = {scale_target_name(name, component) for name in object_names}
        kind = self.key.kind if component == WHOLE else ADAPTER
        for autoscaler in self._user_autoscalers:
            for target in targets.find_targets(autoscaler):
                here = target.namespace in ("", self.key.namespace)
                if here and target.kind == kind and target.name in names and not target.scales_roles:
                    yield autoscaler, target

    @cached_property
    def _user_autoscalers(self) -> list[Object]:
        listed = or_empty(self.autoscalers)
        return [each for each in listed if not self._is_pin(each) and not targets.belongs_to_keda(each)]

    def _is_pin(self, autoscaler: Object) -> bool:
        labels = mapping(at(autoscaler, "metadata", "labels"))
        return autoscaler.get("kind") == HPA and owner_labels(self.key).items() <= labels.items()

    def _scaled_object(self, component: str) -> str:
        return (
            graphs.graph_name_of(self.state, autoscaling.scaled_revision(self.state), component)
            or self.key.name
        )

    @cached_property
    def _live_by_name(self) -> Mapping[str, Live]:
        return {
            text(at(published, "metadata", "name")): live
            for published, live in self.objects
            if is_workload_manifest(published, self.key.kind)
        }

    def _live(self, object_name: str) -> Live:
        return self._live_by_name.get(object_name)

    def _live_count(self, object_name: str, component: str) -> int | None:
        live = self._live(object_name)
        return graphs.read_replicas(self.kind, live).get(component) if isinstance(live, dict) else None
