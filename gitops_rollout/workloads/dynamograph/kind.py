"""The `Kind` implementations for DynamoGraphDeployment (a "graph"), one per rollout strategy.

`DynamoGraphKind` implements the default strategy, Whole, and `under` switches to `NewGraphKind` or
`InPlaceKind`. The methods are documented on `Kind`; most delegate to the validation, revision, rendering and
observation packages.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.metrics.pod_selectors import Exporter
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract, Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_schema import Schema
from gitops_rollout.api.semantics.go_types import Table
from gitops_rollout.api.workload import Spec, Thresholds, WorkloadKey
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.dynamograph import manifest, planner, schema
from gitops_rollout.workloads.dynamograph.constants import WORKLOAD_PROVIDER
from gitops_rollout.workloads.dynamograph.observation import live_object, observer, pod_labels
from gitops_rollout.workloads.dynamograph.observation.metrics import list_graph_exporters
from gitops_rollout.workloads.dynamograph.rendering import in_place, workload
from gitops_rollout.workloads.dynamograph.rendering import parallel as _parallel
from gitops_rollout.workloads.dynamograph.rendering.strategies import (
    COMPONENT_PARTITIONS,
    PARALLEL,
    ParallelGraphs,
)
from gitops_rollout.workloads.dynamograph.replica_limits import keep_endpoint_pickers, min_replicas
from gitops_rollout.workloads.dynamograph.revision import (
    canonical_form,
    impact,
    mid_update,
    spelling,
    update_limits,
)
from gitops_rollout.workloads.dynamograph.revision import controls as _controls
from gitops_rollout.workloads.dynamograph.validation import check, immutable_fields, policy_rules
from gitops_rollout.workloads.dynamograph.validation.versions import with_assumed_version
from gitops_rollout.workloads.guarantees import ControllerGuarantees, ControllerSetting, MidUpdateEffects
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.observer import WorkloadObserver
from gitops_rollout.workloads.observation.pod_labels import Exposure
from gitops_rollout.workloads.protocol import CheckResult, ComponentPartitions, Kind, ParallelObjects
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES, UpstreamRules


@dataclass(frozen=True, slots=True)
class DynamoGraphKind(Kind):
    """Strategy Whole: one gate publishes the new spec, and the operator updates the entire graph."""

    operator_mode: Dynamo | None = None
    """How the operator runs graphs (the `dynamo` setting, such as `managed`), or None if it is not set."""
    known_fields: tuple[str, ...] = ()
    """Extra field paths that the settings declare for the cluster's CRD."""
    kind: str = schema.KIND
    short: str = "dgd"
    api_versions: Sequence[str] = (schema.BETA, schema.ALPHA)
    splits: bool = False
    """Whether a revision can roll out in several steps."""
    filename: str = "dgd.yaml"
    parallel: ParallelObjects | None = None
    component_partitions: ComponentPartitions | None = None
    observed: WorkloadObserver = observer.GRAPH_OBSERVER
    upstream: UpstreamRules = DEFAULT_RULES
    """The operator's version, the installed CRD and the relaxed rules."""

    def under(self, strategy: Strategy | None) -> Kind:
        kind_class = _KIND_BY_STRATEGY.get(strategy, DynamoGraphKind)
        parallel = ParallelGraphs(self.operator_mode) if kind_class is NewGraphKind else None
        return kind_class(self.operator_mode, self.known_fields, parallel=parallel, upstream=self.upstream)

    @property
    def profile(self) -> str | None:
        return self.operator_mode.value if self.operator_mode else None

    def check(self, value: Object, default_namespace: str) -> CheckResult:
        return check.check_graph(
            value, default_namespace, self.known_fields, self.operator_mode, self.upstream
        )

    def check_update(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:
        problems = immutable_fields.check_update(text, controls, new, self.operator_mode)
        return with_assumed_version(self.upstream).resolve(problems).errors

    def warning_applies(self, warning: Problem) -> bool:
        # Validation assumes strategy Whole. The other strategies can honour pauses, partitions and affinity.
        return not (self.splits and warning.code in ("HOLDS_WHOLE_GRAPH", "AFFINITY_NOT_KEPT"))

    def waives_errors(self, spec: Spec, contracts: Sequence[Contract]) -> bool:
        return policy_rules.contracts_excuse_groups(spec, contracts)

    def check_policy(self, spec: Spec, policy: Policy) -> Iterator[Problem]:
        return policy_rules.check_policy(spec, policy, self.operator_mode, self.upstream.version)

    def guarantees(self, controls: Object) -> ControllerGuarantees:
        """Report the pauses and partitions that block the graph, which they do only under strategy Whole."""
        return ControllerGuarantees(blocked_reason="" if self.splits else _controls.describe_holds(controls))

    def mid_update_effects(
        self, key: WorkloadKey, before: Object, after: Object, controls: Object
    ) -> MidUpdateEffects:
        """Describe a rollback in the middle of the operator's own update, which only strategy Whole uses."""
        return (
            MidUpdateEffects()
            if self.splits
            else mid_update.mid_update_effects(
                key, before, after, controls, self.operator_mode, version=self.upstream.version
            )
        )

    def count_stopped_first(self, before: Object, after: Object, controls: Object) -> Thresholds:
        return update_limits.count_stopped_first(
            before, after, controls, self.operator_mode, self.upstream.version
        )

    def count_unavailable(self, spec: Spec) -> Thresholds:
        return update_limits.count_unavailable(
            spec.text, spec.controls, self.operator_mode, self.upstream.version
        )

    def canonical(self, text: Object) -> Json:
        return canonical_form.revision_form(text)

    def keep_spelling(self, known: Sequence[Object], new: Object) -> Object:
        return spelling.keep_previous_spelling(known, new)

    def components(self, text: Object) -> Mapping[str, Json]:
        return canonical_form.projections(text)

    def roles(self, text: Object) -> Mapping[str, str]:
        return manifest.request_roles(text)

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:  # noqa: ARG002
        return None  # A graph that rolls as a whole has no traffic split; `check_policy` explains that.

    def entry_component(self, text: Object) -> str:
        return pod_labels.entry_component(text)

    def by_component(self, controls: Object) -> bool:
        return _controls.moves_by_component(controls)

    def labels_by_component(self, controls: Object) -> bool:  # noqa: ARG002
        return True

    def counts(self, controls: Object) -> Thresholds:
        return _controls.whole_graph_counts(controls)

    def floors(self, controls: Object) -> Thresholds:
        return _controls.whole_graph_floors(controls)

    def hold_loosening(self, old: Object, new: Object) -> Object:
        return _controls.defer_unsafe_changes(old, new)

    def without_replicas(self, controls: Object) -> Object:
        return _controls.without_replicas(controls)

    def written_counts(self, controls: Object) -> Thresholds:
        return _controls.explicit_counts(controls)

    def with_counts(self, controls: Object, counts: Thresholds) -> Object:
        return _parallel.with_replicas(controls, counts)

    def without_counts(self, controls: Object, components: Collection[str]) -> Object:
        return _controls.without_counts(controls, components)

    def adapter_components(self, controls: Object) -> frozenset[str]:
        return _controls.components_with_scaling_adapter(controls)

    def with_adapters(self, controls: Object, adapters: Mapping[str, bool]) -> Object:
        return _controls.with_scaling_adapters(controls, adapters)

    def planners(self, text: Object) -> frozenset[str]:
        return frozenset(found.name for found in planner.find_planners(text))

    def planned_components(self, text: Object, controls: Object) -> frozenset[str]:
        return planner.planned_components(text, controls)

    def planned_minimums(self, text: Object) -> Thresholds:
        return planner.planned_minimums(text)

    def retain(self, old: Object, new: Object, components: Collection[str]) -> Object:
        return _controls.retain_removed_components(old, new, components)

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        return workload.render_graph(text, controls, injection, partition)

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return _controls.read_whole_graph_partition(published, controls)

    def restore_text(self, data: Json, current: Object) -> Object | None:
        return live_object.restore_source_text(data, current)

    def exporters(self, text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
        return list_graph_exporters(text, name)

    def exposure(self, text: Object, key: WorkloadKey, injection: Injection) -> Exposure:
        return pod_labels.graph_exposure(text, key, injection)

    def component_labels(self) -> Sequence[str]:
        return (pod_labels.COMPONENT_LABEL,)

    def type_table(self) -> Table:
        return schema.type_table()

    def spec_schemas(self) -> Sequence[Schema]:
        return [*map(schema.crd_schema, (schema.BETA, schema.ALPHA)), *self.upstream.schemas.values()]

    def controller_setting(self) -> ControllerSetting:
        return ControllerSetting(
            "dynamo",
            "what the graph says",
            "Dynamo uses Grove only where a graph asks for it. If Grove is installed, use --dynamo grove.",
            observer.detect_dynamo,
            (observer.GROVE_CRD, observer.LEADER_WORKER_SET_CRD),
        )

    def footprint(self, spec: Spec, verdict: Verdict) -> tuple[ComponentImpact, ...]:
        return tuple(impact.footprint(spec, verdict))

    def impact(self, old: Spec, new: Spec) -> Impact:
        return impact.compute_impact(old, new, operator_mode=self.operator_mode, upstream=self.upstream)


@dataclass(frozen=True, slots=True)
class NewGraphKind(DynamoGraphKind):
    """Strategy Parallel: each revision is a separate graph, scaled up component by component."""

    splits: bool = True
    parallel: ParallelObjects | None = PARALLEL

    def check_update(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:
        # A new graph has no immutable fields, but the controls apply to the existing one too.
        return tuple(
            finding
            for finding in DynamoGraphKind.check_update(self, text, controls, new)
            if finding.code == "SCALING_ADAPTER"
            or finding.path.endswith(".minAvailable")
            or (WORKLOAD_PROVIDER in finding.path and _switches_provider(controls, new.controls))
        )

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:
        return pod_labels.component_endpoint(text, name, component)

    def labels_by_component(self, controls: Object) -> bool:  # noqa: ARG002
        """Return False: every pod of a new graph is new anyway."""
        return False

    def counts(self, controls: Object) -> Thresholds:
        return {**_parallel.component_counts(controls), **observed_counts(controls)}

    def floors(self, controls: Object) -> Thresholds:
        return _parallel.parallel_floors(self.with_counts(controls, observed_counts(controls)))

    def guarantees(self, controls: Object) -> ControllerGuarantees:
        return ControllerGuarantees(min_replicas=min_replicas(controls))

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        return keep_endpoint_pickers(DynamoGraphKind.render(self, text, controls, injection, partition))

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        """Return how many of each component's desired replicas the new graph does not have yet."""
        desired = _parallel.component_counts(controls)
        published_replicas = PARALLEL.replicas(published)
        return {name: max(0, count - published_replicas.get(name, 0)) for name, count in desired.items()}


@dataclass(frozen=True, slots=True)
class InPlaceKind(DynamoGraphKind):
    """Strategy InPlace: one graph runs both revisions, with a partition for each component."""

    splits: bool = True
    component_partitions: ComponentPartitions | None = COMPONENT_PARTITIONS

    def by_component(self, controls: Object) -> bool:  # noqa: ARG002
        return True

    def counts(self, controls: Object) -> Thresholds:
        return _parallel.component_counts(controls)

    def planned_components(self, text: Object, controls: Object) -> frozenset[str]:  # noqa: ARG002
        """Return none: the partitions are computed from the published counts."""
        return frozenset()

    def floors(self, controls: Object) -> Thresholds:
        return in_place.in_place_floors(controls)

    def hold_loosening(self, old: Object, new: Object) -> Object:
        return in_place.defer_unsafe_in_place_changes(old, new)

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        return in_place.render_in_place(text, controls, injection, partition)

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return in_place.read_in_place_partition(published, controls)

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:
        return in_place.in_place_endpoint(text, name, component)

    def impact(self, old: Spec, new: Spec) -> Impact:
        return impact.compute_impact(
            old, new, workers_share_hash=False, operator_mode=self.operator_mode, upstream=self.upstream
        )


def _switches_provider(old: Object, new: Object) -> bool:
    """Return whether both controls name a provider. Naming or omitting the one in use changes nothing."""
    return all(at(controls, "metadata", "annotations", WORKLOAD_PROVIDER) for controls in (old, new))


DYNAMO_GRAPH: Kind = DynamoGraphKind()
_KIND_BY_STRATEGY: Mapping[Strategy | None, type[DynamoGraphKind]] = {
    Strategy.NEW_GRAPH: NewGraphKind,
    Strategy.PARALLEL: NewGraphKind,  # for graphs, Parallel and NewGraph are two names of one strategy
    Strategy.IN_PLACE: InPlaceKind,
}
