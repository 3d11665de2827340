"""The inputs from which one workload's policy is derived."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from gitops_rollout.api.json_values import Object, name_of, namespace_of, text
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import Deletion, GateMode, Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.autoscalers.counts import with_observed_counts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.replica_size import keeps_own_counts

NO_CLUSTER = ClusterFacts()


@dataclass(frozen=True, slots=True)
class Wishes:
    """The options of `init`, and what it has learnt from Prometheus. A pass has none."""

    spare_gpus: int | None = None
    accepts_downtime: bool = False
    refuses_downtime: bool = False
    avoids_conflicts: bool = False
    """Whether stable may stop first if its pods are in the way, although its manifest does not allow that."""
    exported: Sequence[Engine] | None = None
    """The engines whose metrics Prometheus has for the pods; None if it was not asked."""


@dataclass(frozen=True, slots=True)
class Autoscaler:
    kind: str
    name: str
    minimum: int
    is_written: bool


@dataclass(frozen=True)
class Subject:
    """A workload with an accepted spec, and its surroundings."""

    source: Source
    key: WorkloadKey
    default_policy: str | None = None
    cluster: ClusterFacts = NO_CLUSTER
    wishes: Wishes = field(default_factory=Wishes)
    earlier: Derivation | None = None
    """The result that is stored with the accepted policy."""
    accepted_route: Gateway | None = None
    has_rolled_out: bool = False
    """Whether another revision than the adopted one has become stable."""
    starts_rollout: bool = True
    """If not, no further route is taken over, and the capacity stays as it is."""

    @cached_property
    def spec(self) -> Spec:
        return self.source.specs[self.key]

    @property
    def kind(self) -> Kind:
        return self.source.kinds[self.key.kind]

    @property
    def parallel_kind(self) -> Kind:
        return self.kind.under(Strategy.PARALLEL)

    @cached_property
    def written(self) -> dict[str, Any]:
        """The fields that its policy documents write, by attribute."""
        return self.source.written_fields(self.key, self.default_policy)

    @property
    def earlier_fields(self) -> Object:
        return self.earlier.fields if self.earlier is not None else {}

    @cached_property
    def has_cluster_proof(self) -> bool:
        """Whether steps are confirmed by observation. Without settings, a need for that counts as such."""
        source, written = self.source, self.written
        if "proof" in written:
            return written["proof"] is Proof.CLUSTER
        if source.defaults_to_cluster_proof or not source.allows_cluster_proof:
            return source.defaults_to_cluster_proof
        gates = {written.get("default_gate"), *(step.gate for step in written.get("steps", ()))}
        is_unattended = gates & {GateMode.ONCE, GateMode.AUTOMATIC}
        is_scaled = self.autoscalers or written.get("replicas_from") is ReplicasFrom.CLUSTER
        return bool(is_unattended or is_scaled or written.get("deletion") is Deletion.AUTOMATIC)

    @property
    def has_settings(self) -> bool:
        """Whether the pipeline's settings are known. `validate` and `diff` may run without them."""
        return self.source.has_metrics is not None

    @property
    def observes(self) -> bool:
        return self.source.defaults_to_cluster_proof or self.has_cluster_proof

    @cached_property
    def autoscalers(self) -> list[Autoscaler]:
        """Those in the source and in the cluster that set its replicas."""
        written = list_written_autoscalers(self.source, self.key)
        # KEDA's objects act through others that they generate.
        live = (
            (namespace_of(value), value)
            for value in self.cluster.of_kind(*targets.API_VERSIONS)
            if not targets.belongs_to_keda(value)
        )
        names = {(found.kind, found.name) for found in written}
        others = _index_autoscalers(live, is_written=False).get(self.key, [])
        return [*written, *(found for found in others if (found.kind, found.name) not in names)]

    @cached_property
    def is_autoscaled(self) -> bool:
        """Whether the cluster owns its count. If the source has none, only a cluster can show otherwise."""
        if "replicas_from" in self.written:
            return self.written["replicas_from"] is ReplicasFrom.CLUSTER
        if self.autoscalers:
            return True
        if not self.lacks_count:
            return False
        is_blind = not self.has_cluster_proof and self.has_settings
        was_scaled = self.earlier_fields.get("replicasFrom") == ReplicasFrom.CLUSTER
        return (is_blind and self.starts_rollout) or was_scaled or self.key in self.cluster.scaled

    @property
    def lacks_count(self) -> bool:
        controls = self.spec.controls
        has_one = WHOLE in self.kind.counts(controls) and WHOLE in self.parallel_kind.counts(controls)
        return has_one and WHOLE not in self.kind.written_counts(controls)

    @cached_property
    def planned(self) -> frozenset[str]:
        """The workers that a Dynamo planner scales."""
        return frozenset(self.kind.planned_components(self.spec.text, self.spec.controls))

    @cached_property
    def live_spec(self) -> Spec | None:
        live = self.cluster.workloads.get(self.key)
        return self.parallel_kind.observed.read(live) if live is not None else None

    @cached_property
    def resized_stable(self) -> Spec | None:
        """The spec that runs, if it keeps counts of its own because the new one has other replicas."""
        live = self.live_spec
        return live if live and keeps_own_counts(self.parallel_kind, live, self.running_spec) else None

    @cached_property
    def running_counts(self) -> Thresholds:
        """The replicas of each component in the cluster, or else in the spec."""
        kind, live = self.parallel_kind, self.live_spec
        return {**kind.counts(self.spec.controls), **(kind.counts(live.controls) if live else {})}

    @cached_property
    def running_spec(self) -> Spec:
        """The spec with the replicas that its planner or autoscaler runs now, if the steps divide those."""
        kind, spec = self.parallel_kind, self.spec
        if self.is_autoscaled and WHOLE in self.running_counts and self.key in self.cluster.workloads:
            count = max(1, self.running_counts[WHOLE], *(each.minimum for each in self.autoscalers))
            return replace(spec, controls=kind.with_counts(spec.controls, {WHOLE: count}))
        if not self.planned or not self.has_cluster_proof:
            return spec
        totals = {name: max(1, self.running_counts[name]) for name in self.planned}
        return replace(spec, controls=with_observed_counts(kind.with_counts(spec.controls, totals), totals))


def list_written_autoscalers(source: Source, key: WorkloadKey) -> Sequence[Autoscaler]:
    objects = source.passthrough
    values = (
        (found.namespace, objects[found].value) for found in objects if found.kind in targets.API_VERSIONS
    )
    return source.remember("autoscalers", lambda: _index_autoscalers(values, is_written=True)).get(key, ())


def _index_autoscalers(
    autoscalers: Iterator[tuple[str, Object]], *, is_written: bool
) -> dict[WorkloadKey, list[Autoscaler]]:
    index: dict[WorkloadKey, list[Autoscaler]] = {}
    for namespace, value in autoscalers:
        for target in targets.find_targets(value):
            if not target.scales_roles:
                key = WorkloadKey(target.namespace or namespace, target.kind, target.name)
                found = Autoscaler(text(value["kind"]), name_of(value), target.minimum, is_written)
                index.setdefault(key, []).append(found)
    return index
