"""The `Kind` implementation for Deployment. The methods are documented on `Kind`."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.metrics.engines import infer_engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, name_pattern
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.changes import find_changes
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, Table
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.changes.diff import diff_by_path, flatten
from gitops_rollout.workloads.chart_labels import VERSION_LABELS
from gitops_rollout.workloads.deployment import manifest
from gitops_rollout.workloads.deployment.check import check_deployment, check_policy
from gitops_rollout.workloads.deployment.manifest import COMPONENT, template_of
from gitops_rollout.workloads.deployment.restarts import without_restart_marks
from gitops_rollout.workloads.guarantees import ControllerGuarantees, OrdinalScope
from gitops_rollout.workloads.modelserving.observation.pod_labels import declared_ports, find_server_container
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.observer import DesiredReplicas, PodMembership, WorkloadObserver
from gitops_rollout.workloads.observation.owner_label import HASH_LABEL, OWNER_LABEL
from gitops_rollout.workloads.observation.pod_labels import ANY_VALUE, Exposure, PodLabels
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, CheckResult, Kind, ParallelObjects
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.metadata import OUR_PREFIX, clean_live_template
from gitops_rollout.workloads.single_count import SingleCountObjects
from gitops_rollout.workloads.validation.names import SUFFIXED_OBJECT, suffixed_object_name
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES, LIVE_RULES, UpstreamRules
from gitops_rollout.workloads.values import count_pod_gpus, problem, read_count, without


class _DeploymentObserver(WorkloadObserver):
    """The `WorkloadObserver` for Deployment."""

    definition = ""

    def pods(self, name: str) -> Mapping[str, str]:
        return {OWNER_LABEL: name}

    def selector_of(self, pods: Sequence[Object]) -> Mapping[str, str]:
        hashes = {text(at(pod, "metadata", "labels", HASH_LABEL)) for pod in pods}
        return {HASH_LABEL: hashes.pop()} if len(hashes) == 1 else {}

    def member(self, pod: Object, published: Object) -> PodMembership | None:  # noqa: ARG002
        return PodMembership(COMPONENT, text(at(pod, "metadata", "name")))

    def desired_replicas(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        written = at(published, "spec", "replicas")
        count = read_count(at(live, "spec", "replicas") if written is None else written, DEFAULT_REPLICAS)
        return {COMPONENT: DesiredReplicas(count)}

    def pods_per_replica(self, text: Object, published: Object) -> Mapping[str, int]:  # noqa: ARG002
        return {COMPONENT: 1}

    def replica_spans_components(self, published: Object) -> bool:  # noqa: ARG002
        return True

    def read(self, live: Object) -> Spec | None:
        if any(name.startswith(OUR_PREFIX) for name in mapping(at(template_of(live), "metadata", "labels"))):
            live = _without_key(live, ("spec", "selector", "matchLabels"), OWNER_LABEL)
            live = _without_key(live, ("spec", "template", "metadata", "labels"), OWNER_LABEL)
        live = with_at(live, ("spec", "template"), clean_live_template(without_restart_marks(live)))
        return check_deployment(live, "", (), LIVE_RULES).spec

    def describe_update(self, live: Object) -> str:
        total, updated = (read_count(at(live, "status", name), 0) for name in ("replicas", "updatedReplicas"))
        return f"only {updated} of its {total} pods run its template" if updated < total else ""

    def template(self, text: Object, pod: Object) -> Object:  # noqa: ARG002
        return template_of(text)


def _without_key(value: Object, path: tuple[str, ...], key: str) -> Object:
    entries = mapping(at(value, *path))
    return with_at(value, path, without(entries, (key,))) if key in entries else value


_POD_NAME_PREFIX = 58
"""The API server cuts `NAME-HASH-` to this length, and appends five random characters."""
_MAX_HASH = 10
_RANDOM = "[bcdfghjklmnpqrstvwxz2456789]"
_MAX_NEW_NAME = _POD_NAME_PREFIX - _MAX_HASH - 2


@dataclass(frozen=True, slots=True)
class _ParallelDeployments(SingleCountObjects):
    def name(self, key: WorkloadKey, digest: str, others: Collection[str], text: Object | None = None) -> str:  # noqa: ARG002
        def is_free(name: str) -> bool:
            return self.scope(key.namespace, name) not in others

        return suffixed_object_name(key, digest, is_free, _MAX_NEW_NAME)

    def with_name(self, value: Object, name: str) -> Object:
        return manifest.with_owner_label(value, name)


@dataclass(frozen=True, slots=True)
class _OneDeployment(_ParallelDeployments):
    def name(self, key: WorkloadKey, digest: str, others: Collection[str], text: Object | None = None) -> str:  # noqa: ARG002
        return key.name

    def keeps_name(self) -> bool:
        return True


_PARALLEL = _ParallelDeployments()
_ONE = _OneDeployment()
_OBSERVER = _DeploymentObserver()


@dataclass(frozen=True, slots=True)
class DeploymentKind(Kind):
    """Each revision is a Deployment of its own, and a step moves replicas from one to the other."""

    known_fields: tuple[str, ...] = ()
    upstream: UpstreamRules = DEFAULT_RULES
    kind: str = manifest.KIND
    short: str = "deploy"
    api_versions: Sequence[str] = (manifest.API_VERSION,)
    splits: bool = True
    unit_noun: str = "replicas"
    needs_opt_in: bool = True
    parallel: ParallelObjects | None = _PARALLEL
    observed: WorkloadObserver = _OBSERVER

    def count_unavailable(self, spec: Spec) -> Thresholds:
        count = self.counts(spec.controls)[WHOLE]
        return {WHOLE: manifest.read_limits(spec.controls, count)[1]}

    def declines_surge(self, spec: Spec) -> bool:
        return not manifest.read_limits(spec.controls, max(1, self.counts(spec.controls)[WHOLE]))[0]

    def under(self, strategy: Strategy | None) -> Kind:
        variant = _RecreatedKind if strategy is Strategy.RECREATE else DeploymentKind
        return self if type(self) is variant else variant(self.known_fields, self.upstream)

    def check(self, value: Object, default_namespace: str) -> CheckResult:
        return check_deployment(value, default_namespace, self.known_fields, self.upstream)

    def check_policy(self, spec: Spec, policy: Policy) -> Iterator[Problem]:
        return check_policy(spec, policy)

    def canonical(self, text: Object) -> Json:
        return manifest.revision_form(text)

    def is_revision_name(self, name: str) -> bool:
        return SUFFIXED_OBJECT.fullmatch(name) is not None

    def components(self, text: Object) -> Mapping[str, Json]:
        return {COMPONENT: self.canonical(text)}

    def render(
        self,
        text: Object,
        controls: Object,
        injection: Injection,
        partition: Thresholds | None,  # noqa: ARG002
    ) -> Object:
        return manifest.render(text, controls, injection.labels_for(COMPONENT))

    def fit_to_published(self, value: Object, read_published: Callable[[], Object]) -> Object:
        return manifest.fit_strategy(value, read_published)

    def type_table(self) -> Table:
        return manifest.type_table()

    def counts(self, controls: Object) -> Thresholds:
        return observed_counts(controls) or {WHOLE: read_count(controls.get("replicas"), DEFAULT_REPLICAS)}

    def ordinal_scopes(self, controls: Object) -> Mapping[str, OrdinalScope]:  # noqa: ARG002
        return {WHOLE: OrdinalScope()}

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return {WHOLE: max(0, self.counts(controls)[WHOLE] - _PARALLEL.replicas(published)[WHOLE])}

    def without_replicas(self, controls: Object) -> Object:
        return {**without(controls, ("replicas",)), "replicasFrom": "Cluster"}

    def guarantees(self, controls: Object) -> ControllerGuarantees:
        paused = "spec.paused is true, so a new Deployment would start no pod; remove it"
        return ControllerGuarantees(blocked_reason=paused if controls.get("paused") else "")

    def entry_component(self, text: Object) -> str:  # noqa: ARG002
        return COMPONENT

    def pod_templates(self, text: Object) -> Mapping[str, Object]:
        return {COMPONENT: template_of(text)}

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:
        if component != COMPONENT:
            return None
        template = template_of(text)
        written = mapping(at(template, "metadata", "labels"))
        labels = {label: value for label, value in written.items() if isinstance(value, str)}
        labels.pop(OWNER_LABEL, None)
        selector = mapping(at(text, "spec", "selector"))
        selecting = set(mapping(selector.get("matchLabels")))
        if selector.get("matchExpressions"):  # Services and pools select by equality alone
            selecting |= labels.keys() - VERSION_LABELS
        own = {label: value for label, value in labels.items() if label in selecting}
        return Endpoint(
            {**own, OWNER_LABEL: name},
            labels,
            declared_ports(template),
            OWNER_LABEL,
            frozenset(),
            object_per_revision=True,
            shares_object=isinstance(self, _RecreatedKind) and not self.is_revision_name(name),
        )

    def exposure(self, text: Object, key: WorkloadKey, injection: Injection) -> Exposure:
        written = mapping(at(template_of(text), "metadata", "labels"))
        labels = {**written, **injection.labels_for(COMPONENT), OWNER_LABEL: key.name}
        return Exposure((PodLabels(labels, {HASH_LABEL: ANY_VALUE}, frozenset({HASH_LABEL})),))

    def exporters(self, text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
        template = template_of(text)
        engine = infer_engine(find_server_container(template)) or infer_engine(template)
        yield COMPONENT, Exporter(_pod_name_pattern(name), engine)

    def footprint(self, spec: Spec, verdict: Verdict) -> tuple[ComponentImpact, ...]:
        return (_count_pods(spec, verdict, self.counts(spec.controls)[WHOLE]),)

    def impact(self, old: Spec, new: Spec) -> Impact:
        before, after = (manifest.effective_spec(side.text) for side in (old, new))
        types = manifest.type_table()
        old_rest, new_rest = (without(side, ("template",)) for side in (before, after))
        revision = (
            *find_changes(before["template"], after["template"], POD_TEMPLATE, types, COMPONENT),
            *find_changes(old_rest, new_rest, manifest.SPEC, types, ""),
        )
        controls = diff_by_path(*(dict(flatten("", side.controls)) for side in (old, new)))
        changes = (*revision, *(change for change in controls if change.old != change.new))
        added = self.counts(new.controls)[WHOLE] - self.counts(old.controls)[WHOLE]
        impact = Impact(Verdict.CONTROL_ONLY if changes else Verdict.NO_CHANGE, (), changes, new.warnings)
        if revision:
            return replace(impact, verdict=Verdict.RESTART, components=self.footprint(new, Verdict.RESTART))
        if added and "replicasFrom" not in new.controls:
            scaled = _count_pods(new, Verdict.SCALE_ONLY, added)
            return replace(impact, verdict=Verdict.SCALE_ONLY, components=(scaled,))
        return replace(impact, components=(ComponentImpact(COMPONENT, Verdict.NO_CHANGE),))


@dataclass(frozen=True, slots=True)
class _RecreatedKind(DeploymentKind):
    """Each revision replaces the pod template of the workload's own Deployment."""

    parallel: ParallelObjects | None = _ONE

    def check_update(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:  # noqa: ARG002
        before, after = (_immutable_fields(mapping(self.canonical(each))) for each in (text, new.text))
        remedy = "Restore it, or roll out this revision with strategy: Parallel"
        return tuple(
            problem(f"spec.{name}", "IMMUTABLE", f"Kubernetes cannot change a Deployment's {name}. {remedy}")
            for name in before
            if before[name] != after[name]
        )

    def fit_to_published(self, value: Object, read_published: Callable[[], Object]) -> Object:
        return manifest.without_surge(value, read_published)


def _immutable_fields(spec: Object) -> Object:
    gang = manifest.GANG_MINIMUM[:-1]
    spec = spec if at(spec, *gang) is None else with_at(spec, gang, {})  # Its size may change.
    return {name: spec.get(name) for name in ("selector", "scheduling")}


def _count_pods(spec: Spec, verdict: Verdict, pods: int) -> ComponentImpact:
    gpus = count_pod_gpus(template_of(spec.text), spec.claims)
    return ComponentImpact(COMPONENT, verdict, pods, pods * gpus)


def _pod_name_pattern(name: str) -> str:
    """Match `NAME-HASH-RANDOM`. A long name loses the second dash, and then a part of the hash or itself."""
    if len(name) <= _MAX_NEW_NAME:
        return f"{name_pattern(name)}-{_RANDOM}+-{_RANDOM}{{5}}"
    return f"{name_pattern(f'{name}-'[:_POD_NAME_PREFIX])}{_RANDOM}*-?{_RANDOM}{{5}}"


DEPLOYMENT: Kind = DeploymentKind()
