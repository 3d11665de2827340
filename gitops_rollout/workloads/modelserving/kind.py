"""The `Kind` implementations for ModelServing, one per rollout strategy.

`ModelServingKind` rolls out within one object by lowering its partition, and `under` switches to
`ParallelServingKind` for one object per revision. Both adapt to the configured Kthena version, which `Kind`
calls the profile. The methods are documented on `Kind`; most delegate to the validation, revision, rendering
and observation packages.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.controllers import (
    LATEST_KTHENA,
    NEWEST_KTHENA,
    Kthena,
)
from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.metrics.pod_selectors import Exporter
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_schema import Schema
from gitops_rollout.api.semantics.go_types import Table
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.changes.in_place_images import ImageUpdate
from gitops_rollout.workloads.guarantees import ControllerGuarantees, ControllerSetting, OrdinalScope
from gitops_rollout.workloads.modelserving import guarantees, schema
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS, KthenaBehavior
from gitops_rollout.workloads.modelserving.guarantees import advise_on_role_updates
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.observation import pod_labels
from gitops_rollout.workloads.modelserving.observation.metrics import list_serving_exporters
from gitops_rollout.workloads.modelserving.observation.observer import SERVING_OBSERVER, detect_kthena
from gitops_rollout.workloads.modelserving.rendering import parallel, workload
from gitops_rollout.workloads.modelserving.rendering.limits import fit_limits
from gitops_rollout.workloads.modelserving.revision import (
    canonical_form,
    impact,
    kthena_history,
    restarts,
    update_method,
)
from gitops_rollout.workloads.modelserving.revision import controls as _controls
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_in, without_coordination
from gitops_rollout.workloads.modelserving.revision.spelling import keep_previous_chart_labels
from gitops_rollout.workloads.modelserving.validation import (
    check,
    immutable_fields,
    kthena_version,
    policy_rules,
)
from gitops_rollout.workloads.modelserving.validation.own_labels import check_replaceable, written_groups
from gitops_rollout.workloads.modelserving.validation.plugins import check_plugin_chain
from gitops_rollout.workloads.modelserving.validation.policy_rules import check_parallel_policy
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.observer import WorkloadObserver
from gitops_rollout.workloads.observation.pod_labels import Exposure
from gitops_rollout.workloads.protocol import CheckResult, Kind, ParallelObjects
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES, UpstreamRules
from gitops_rollout.workloads.values import without

_FORMER_DEFAULT = "semantic"
"""The profile of a rollout that our first release began without a configured version."""
_FORMER_PROFILES = ("main", "proposal", _FORMER_DEFAULT)
"""The builds before v1.1 that a rollout file may name. They had its steps, also for coordinated roles."""
_IN_DOUBT = (
    "No Kthena version is known, so this is not published. On an older one, name it under `kthena:` in the "
    "settings, or by --kthena"
)


@dataclass(frozen=True, slots=True)
class ModelServingKind(Kind):
    """The default strategy: one ModelServing, whose partition is lowered step by step."""

    controller: KthenaBehavior = CONTROLLERS[LATEST_KTHENA]
    """The behaviour of the Kthena version that runs in the cluster."""
    version_assumed: bool = True
    """Whether the version is a guess, because the settings name none."""
    known_fields: tuple[str, ...] = ()
    """Extra field paths that the settings declare for the cluster's CRD."""
    kind: str = schema.KIND
    short: str = "ms"
    api_versions: Sequence[str] = (schema.API_VERSION,)
    splits: bool = True
    """Whether a revision can roll out in several steps."""
    filename: str = "modelserving.yaml"
    parallel: ParallelObjects | None = None
    component_partitions: None = None
    observed: WorkloadObserver = SERVING_OBSERVER
    planned_version: str | None = None
    """The Kthena version that a running rollout's steps were planned for, if it is not `controller`."""
    upstream: UpstreamRules = DEFAULT_RULES
    """The installed CRD and the relaxed rules."""

    @property
    def _rules(self) -> UpstreamRules:
        return self.upstream.for_version(self.controller.version)

    @property
    def _rules_in_doubt(self) -> UpstreamRules:
        """Return the rules of the newest version if the version is a guess, since that one may be running."""
        return self.upstream.for_version(NEWEST_KTHENA) if self.version_assumed else self._rules

    @property
    def _has_bounded_limits(self) -> bool:
        """Return whether limits must stay within the replicas. Every version accepts such limits."""
        return self.controller.limits_bounded or self.version_assumed

    @property
    def _owns_entry_address(self) -> bool:
        return self.controller.entry_address_built_in and not self.version_assumed

    def _compared(self, text: Object) -> Object:
        return canonical_form.without_entry_address(text) if self._owns_entry_address else text

    def under(self, strategy: Strategy | None) -> Kind:
        kind_class = ParallelServingKind if is_parallel(strategy) else ModelServingKind
        return kind_class(
            self.controller,
            self.version_assumed,
            self.known_fields,
            planned_version=self.planned_version,
            upstream=self.upstream,
        )

    @property
    def profile(self) -> str:
        return self.planned_version or self.controller.version.value

    @property
    def _planned_for(self) -> KthenaBehavior:
        if self.planned_version in _FORMER_PROFILES:
            return replace(CONTROLLERS[Kthena.V1_1], coordinates_roles=False)
        return CONTROLLERS[Kthena(self.profile)]

    def possible_profiles(self, recorded: str | None) -> Sequence[Kind]:
        """Return this kind under each Kthena version that a running rollout may have begun with.

        `recorded` is the version in the rollout file; an unknown name is ignored. The defaults of the first
        and of the current release of gitops-rollout come last, for a rollout that began with no version
        configured.
        """
        recorded_names = [recorded] if recorded and recorded in (*Kthena, *_FORMER_PROFILES) else []
        # Precedence: the settings, then the version recorded in the rollout file, then the default.
        names = [*recorded_names, self.profile] if self.version_assumed else [self.profile, *recorded_names]
        return [
            self._with_profile(name) for name in dict.fromkeys([*names, _FORMER_DEFAULT, LATEST_KTHENA.value])
        ]

    def _with_profile(self, name: str) -> Kind:
        """Return this kind for a running rollout that began under the Kthena version `name`."""
        if name == self.profile:
            return self
        if not self.version_assumed:
            # The settings name the version that runs now. Only the steps follow the earlier one.
            return replace(self, planned_version=name)
        if name in _FORMER_PROFILES:
            # One that began with no version configured waits for the setting. An abort must work meanwhile,
            # so assume v1.1, the only Kthena that supports steps.
            newest, is_assumed = CONTROLLERS[Kthena.V1_1], name == _FORMER_DEFAULT
            return replace(self, controller=newest, version_assumed=is_assumed, planned_version=name)
        # No version is configured, so trust that the one the rollout began under still runs.
        return replace(self, controller=CONTROLLERS[Kthena(name)], version_assumed=False)

    def effective_controls(self, controls: Object) -> Object:
        return _controls.without_defaults(controls, self.controller)

    def check(self, value: Object, default_namespace: str) -> CheckResult:
        known_fields = (*self.known_fields, *kthena_version.find_dropped_fields(value, self.controller))
        checked = kthena_version.check_versioned_fields(
            check.check_model_serving(value, default_namespace, known_fields, self._rules),
            value,
            self.controller,
            self.known_fields,
            self._rules,
        )
        checked = kthena_version.check_partition_support(
            checked, value, self.controller, assumed=self.version_assumed
        )
        checked = self._rules_in_doubt.amend(checked, check_plugin_chain(ServingManifest(value)))
        return kthena_version.add_version_warnings(
            checked, value, self.controller, owns_entry_address=self._owns_entry_address
        )

    def check_update(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:
        problems = self._update_problems(text, controls, new)
        return (*self._rules.resolve(problems).errors, *self._find_errors_in_doubt(problems))

    def check_restored_counts(self, controls: Object, new: Spec) -> tuple[Problem, ...]:
        shares_object = self.parallel is None
        return self._rules.resolve(
            immutable_fields.check_abort(controls, new) if shares_object else ()
        ).errors

    def _find_errors_in_doubt(self, problems: Sequence[Problem]) -> list[Problem]:
        """Return the further errors of the newest version, if no version is known."""
        further = (problem for problem in problems if not self._rules.applies(problem))
        errors = self._rules_in_doubt.resolve(further).errors
        return [replace(error, message=f"{error.message}. {_IN_DOUBT}") for error in errors]

    def _update_problems(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:
        return (
            *immutable_fields.check_update(text, controls, new),
            *immutable_fields.check_v1_1_update(text, new),
            *check_replaceable(text, new),
        )

    def check_policy(self, spec: Spec, policy: Policy) -> Iterator[Problem]:
        yield from policy_rules.check_policy(policy)
        if policy.strategy is Strategy.PARALLEL:
            yield from check_parallel_policy(spec, policy)
        else:
            yield from kthena_version.check_route_support(
                policy, self.controller, assumed=self.version_assumed
            )
            if self.controller.coordinates_roles:
                yield from kthena_version.check_coordinated_route(spec, policy)

    def canonical(self, text: Object) -> Json:
        return canonical_form.revision_form(self._compared(text))

    def keep_spelling(self, known: Sequence[Object], new: Object) -> Object:
        return keep_previous_chart_labels(known, new)

    def components(self, text: Object) -> Mapping[str, Json]:
        return canonical_form.projections(self._compared(text))

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:
        return pod_labels.role_endpoint(text, name, component)

    def entry_component(self, text: Object) -> str:
        """Return the role that receives traffic by default: the only one, or "" if there are several."""
        names = list(self.components(text))
        return names[0] if len(names) == 1 else ""

    def by_component(self, controls: Object) -> bool:
        return _controls.rolls_by_role(controls)

    def labels_by_component(self, controls: Object) -> bool:
        return _controls.rolls_by_role(controls)

    def counts(self, controls: Object) -> Thresholds:
        return _controls.unit_counts(controls)

    def floors(self, controls: Object) -> Thresholds:
        return _controls.resolve_floors(self._supported_controls(controls))

    def count_unavailable(self, spec: Spec) -> Thresholds:
        limits = [scope.max_unavailable for scope in _controls.ordinal_scopes(spec.controls).values()]
        # Kthena updates the roles of one group at a time.
        return {WHOLE: min(1, *limits) if _controls.rolls_by_role(spec.controls) and limits else sum(limits)}

    def raise_unavailable(self, controls: Object, by: Thresholds) -> Object:
        return _controls.raise_unavailable(controls, by, self.controller)

    def hold_loosening(self, old: Object, new: Object) -> Object:
        """Return the controls `new`, with the changes that are unsafe during a rollout reverted to `old`."""
        deferred = _controls.defer_unsafe_changes(old, new, self.controller)
        if _controls.rolls_by_role(deferred):
            # A group created now would ignore the role partitions.
            deferred = _controls.defer_scale_up(old, deferred)
        # Kthena's webhook may reject other counts of coordinated roles in mid-rollout, and so the abort too.
        return deferred if coordination_in(deferred) is None else _controls.defer_role_scaling(old, deferred)

    def without_replicas(self, controls: Object) -> Object:
        return _controls.without_replicas(controls)

    def guarantees(self, controls: Object) -> ControllerGuarantees:
        if self.planned_version is not None:
            return guarantees.guarantees_for_running_rollout(
                controls, self.controller, self._planned_for, assumed=self.version_assumed
            )
        return guarantees.guarantees_for(controls, self.controller, assumed=self.version_assumed)

    def parked(self, controls: Object) -> Object:
        """Set the partition to 100% if that restarts nothing, so that a Kthena upgrade replaces no group."""
        if self.guarantees(controls).no_parking_reason:
            return controls
        return {**controls, "floor": guarantees.PARKED_PARTITION}

    def recreated_text(self, text: Object, published: Object) -> Object:
        """Return the text from which a lost group is re-created. Most versions use the published plugins."""
        return text if self.controller.plugins_return else guarantees.with_plugins_from(text, published)

    def ordinal_scopes(self, controls: Object) -> Mapping[str, OrdinalScope]:
        return _controls.ordinal_scopes(controls, self.controller)

    def reorder_components(self, text: Object, turns: int) -> Object:
        return guarantees.reorder_roles(text, turns)

    def written_counts(self, controls: Object) -> Thresholds:
        return _controls.explicit_counts(controls)

    def with_counts(self, controls: Object, counts: Thresholds) -> Object:
        return _controls.with_counts(controls, counts)

    def without_counts(self, controls: Object, components: Collection[str]) -> Object:
        return _controls.without_counts(controls, components)

    def git_owned_counts(self, controls: Object) -> Thresholds:
        return _controls.explicit_role_counts(controls)

    def with_git_owned_counts(self, controls: Object, counts: Thresholds) -> Object:
        return _controls.with_role_counts(controls, counts)

    def retain(self, old: Object, new: Object, components: Collection[str]) -> Object:
        return _controls.retain_removed_roles(old, new, components)

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        supported = self._supported_controls(controls)
        # `supported` is a copy exactly if role partitions are needed and the CRD has none. Then never write
        # one, whatever `partition` asks for.
        written_partition = partition if supported is controls or partition is None else {}
        manifest = workload.render_model_serving(
            text, supported, injection, written_partition, caps_partition=self._has_bounded_limits
        )
        return self._fit_limits(manifest)

    def _fit_limits(self, manifest: Object) -> Object:
        return fit_limits(manifest, caps_unavailable=self._has_bounded_limits)

    def _supported_controls(self, controls: Object) -> Object:
        """Drop the role partitions from the controls if the CRD has no field for them."""
        # The version that a running rollout was planned for counts too: dropping the partitions that it
        # began with would update every instance at once.
        has_field = self.controller.role_partitions or self._planned_for.role_partitions
        if has_field or not _controls.rolls_by_role(controls):
            return controls
        return without(controls, ("floor",))

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return _controls.read_partition(published, controls)

    def restore_text(self, data: Json, current: Object) -> Object | None:
        return kthena_history.restore_source_text(data, current)

    def exporters(self, text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
        return list_serving_exporters(text, name)

    def exposure(self, text: Object, key: WorkloadKey, injection: Injection) -> Exposure:
        return pod_labels.serving_exposure(text, key, injection)

    def component_labels(self) -> Sequence[str]:
        return f"{pod_labels.LABEL_DOMAIN}/role", f"{pod_labels.LABEL_DOMAIN}/entry"

    def deletion_labels(self, text: Object) -> frozenset[tuple[str, str]]:
        return written_groups(text)

    def type_table(self) -> Table:
        return schema.type_table()

    def spec_schemas(self) -> Sequence[Schema]:
        return [schema.crd_schema(), *self.upstream.schemas.values()]

    def controller_setting(self) -> ControllerSetting:
        return ControllerSetting(
            "kthena",
            f"{LATEST_KTHENA} (assumed)",
            f"Kthena {LATEST_KTHENA}. For another, such as {NEWEST_KTHENA}, use --kthena.",
            detect_kthena,
        )

    def footprint(self, spec: Spec, verdict: Verdict) -> tuple[ComponentImpact, ...]:
        return tuple(restarts.footprint(spec, verdict))

    def impact(self, old: Spec, new: Spec) -> Impact:
        problems = self._update_problems(old.text, old.controls, new)
        new, rejections = self._rules.resolve_update(new, problems)
        # Only a warning here, since the service may learn the version from its cluster.
        new = replace(new, warnings=(*new.warnings, *self._find_errors_in_doubt(problems)))
        old, new = (replace(side, text=self._compared(side.text)) for side in (old, new))
        return impact.compute_impact(old, new, self.controller, rejections)

    def asks_for_image_updates(self, controls: Object) -> bool:
        return update_method.asks_for_in_place(controls)

    def plan_image_update(self, old_text: Object, new: Spec) -> ImageUpdate | None:
        if self.parallel is not None or not self.controller.updates_in_place:
            return None
        return update_method.plan_image_update(old_text, new, self.controller)

    def respelling_impact(self, old: Spec, new: Spec) -> tuple[ComponentImpact, ...]:
        return tuple(restarts.restarts_from_respelling(old, new)) if self.controller.spelling_hashed else ()


_ROLL_TOGETHER = "GROUPS_ROLL_TOGETHER"


@dataclass(frozen=True, slots=True)
class ParallelServingKind(ModelServingKind):
    """Strategy Parallel: each revision is a separate ModelServing, scaled up group by group."""

    parallel: ParallelObjects | None = parallel.PARALLEL

    def _update_problems(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:  # noqa: ARG002
        return immutable_fields.check_controls_update(controls, new)

    def possible_profiles(self, recorded: str | None) -> Sequence[Kind]:  # noqa: ARG002
        return ()

    def effective_controls(self, controls: Object) -> Object:
        # No object is updated in place, so the Kthena version makes no difference.
        return _controls.without_defaults(controls)

    def warning_applies(self, warning: Problem) -> bool:
        """Drop the warnings about partitions and surge, since no object updates its pods."""
        return warning.code not in ("PARTITION_RESTARTS", "SURGE")

    def impact(self, old: Spec, new: Spec) -> Impact:
        found = ModelServingKind.impact(self, old, new)
        warnings = [warning for warning in found.warnings if warning.code != _ROLL_TOGETHER]
        changed = restarts.changed_roles(self._compared(old.text), self._compared(new.text))
        reloaded = [
            f"{role.name} ({plural(role.pods, 'pod')}, {plural(role.gpus, 'GPU')})"
            for role in self.footprint(new, Verdict.RESTART)
            if changed and role.pods and role.name not in changed
        ]
        if reloaded:
            message = (
                f"{' and '.join(reloaded)}: unchanged, but Parallel starts whole groups, so it loads its "
                f"model again. {advise_on_role_updates(self.controller)}"
            )
            warnings.append(Problem(code=_ROLL_TOGETHER, message=message))
        return replace(found, warnings=tuple(filter(self.warning_applies, warnings)))

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:
        pods = pod_labels.role_endpoint(text, name, component)
        return (
            replace(pods, revision_labels=frozenset(), object_per_revision=True) if pods is not None else None
        )

    def by_component(self, controls: Object) -> bool:  # noqa: ARG002
        """Return False: capacity moves between the objects in whole groups."""
        return False

    def labels_by_component(self, controls: Object) -> bool:  # noqa: ARG002
        """Return False: every pod of a new object is new anyway."""
        return False

    def counts(self, controls: Object) -> Thresholds:
        return parallel.parallel_counts(self._counted(controls))

    def floors(self, controls: Object) -> Thresholds:
        counted = self._counted(controls)
        return parallel.parallel_floors(counted, _controls.resolve_floors(counted))

    def ordinal_scopes(self, controls: Object) -> Mapping[str, OrdinalScope]:
        return _controls.ordinal_scopes(self._counted(controls), self.controller)

    def _counted(self, controls: Object) -> Object:
        """Return the controls with autoscaled groups as their observed number, not as 100 percent."""
        return self.with_counts(without(controls, ("replicasFrom",)), observed_counts(controls))

    def hold_loosening(self, old: Object, new: Object) -> Object:
        return _controls.defer_unsafe_changes(old, new, self.controller)

    def guarantees(self, controls: Object) -> ControllerGuarantees:
        """Return the guarantees for objects that run one revision each, and only have to scale."""
        return ControllerGuarantees(
            no_parking_reason=ModelServingKind.guarantees(self, controls).no_parking_reason
        )

    def parked(self, controls: Object) -> Object:
        """Mark the controls for `render`, which writes no other partition."""
        return controls if self.guarantees(controls).no_parking_reason else {**controls, "parked": True}

    def render(
        self,
        text: Object,
        controls: Object,
        injection: Injection,
        partition: Thresholds | None,  # noqa: ARG002
    ) -> Object:
        controls = without_coordination(parallel.without_partition(controls))
        if controls.get("parked"):
            controls = ModelServingKind.parked(self, controls)
        return self._fit_limits(workload.render_model_serving(text, controls, injection, None))

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return parallel.read_parallel_partition(published, controls)


MODEL_SERVING: Kind = ModelServingKind()
