"""Compare the workloads in two versions of the source.

This backs the `diff` command and the previews on source pull requests. Each side is read as a pass would read
it, so the result predicts which pods a merge restarts and which policy fields change. It also warns if a
workload is deleted while an identical one is added (LOOKS_MOVED), if configuration that pods use changes
without a gate (UNGATED_CONFIG), and if replica counts get a new owner (REPLICAS_KEPT, REPLICAS_UNSEEN).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.impact import FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.merge import MergedPolicy
from gitops_rollout.api.policy.parsing import RolloutPolicy
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.phases.source_spec import image_updates, replica_ownership, resizing
from gitops_rollout.planner.strategies.parallel.creation import note_routers_only, parallel_impact
from gitops_rollout.preview.diff.locations import display_name
from gitops_rollout.preview.diff.new_size import warn_of_new_size
from gitops_rollout.preview.diff.policies import compare_policies
from gitops_rollout.preview.diff.without_policy.pod_sets import Downtime
from gitops_rollout.reconcile.desired_state import MOVED_FROM
from gitops_rollout.reconcile.objects.ungated_config import ungated_config_warning
from gitops_rollout.source.config_maps import bind_spec_pair, find_config_map
from gitops_rollout.source.lint.graceful_stop import warn_of_abrupt_stop
from gitops_rollout.source.lint.pairing import warn_of_mixed_pairs
from gitops_rollout.source.lint.policy import field_of, find_field_origins, lint_document
from gitops_rollout.source.lint.readiness import warn_of_missing_probe
from gitops_rollout.source.lint.second_graph import warn_of_second_graph
from gitops_rollout.source.lint.unsafe_defaults import warn_of_unsafe_defaults
from gitops_rollout.source.opt_in import object_key_of
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.attachments.findings import forecast_attachments
from gitops_rollout.source.passthrough.attachments.objectives import forecast_objectives
from gitops_rollout.source.passthrough.bypasses import forecast_bypasses
from gitops_rollout.source.passthrough.deployment_names import find_targeting, warn_of_named_deployment
from gitops_rollout.source.passthrough.edits.forecast import EditForecast, will_hold
from gitops_rollout.source.passthrough.edits.messages import build_warning
from gitops_rollout.source.passthrough.pod_selectors import PodSelector, read_source_selectors
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, read_source_objects
from gitops_rollout.source.passthrough.selectors import (
    SELECTS_NEW_PODS_ONLY,
    SelectorForecast,
    sender_keys_by_namespace,
)
from gitops_rollout.source.passthrough.stale_selectors import forecast_stale, warn_of_early_edits
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.source.unversioned_config import warn_of_unversioned_config
from gitops_rollout.workloads.changes.references import find_config_maps, find_references
from gitops_rollout.workloads.config_map_diff import compare_specs
from gitops_rollout.workloads.protocol import Kind, RouterOnlyUpdate, TextWithContracts
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.replica_size import check_abort

_ROUTE_NEEDS_CLUSTER = Problem(
    code="ROUTE_NEEDS_CLUSTER",
    message="if this Deployment has had no rollout yet, its first one is held until the service can read its "
    "pods' labels. In that case add `cluster:` to the settings, or do that one rollout without a route",
)


@dataclass(frozen=True)
class Side:
    """One version of the source in a comparison or validation: a commit, a folder or a single file."""

    source: Source
    prefix: str
    """Prepended to file names in messages, so that users can open them or pass them to `git show`."""
    kinds: Mapping[str, Kind]
    """The workload kinds by name, configured for the controller versions in use."""
    is_complete: bool
    """Whether this is a folder or commit, which must contain every policy it names, not a single file."""
    shared_policies: Mapping[str, RolloutPolicy] = field(default_factory=dict)
    """RolloutPolicies from other paths that are checked together with this one, by name."""
    default_policy: str | None = None
    """The policy of workloads that name none."""
    shared_policy_sides: Mapping[str, Side] = field(default_factory=dict)
    """The side that holds each shared policy, by its name."""
    origin: str = ""
    """The folder of the repository that `prefix` stands for."""
    versions_config_maps: bool = False
    """Whether the pipeline has `configMaps: Versioned`."""
    is_whole_source: bool = True
    """Whether this is all that the pipeline reads. If not, its default policy may be elsewhere."""
    named_files: frozenset[str] = frozenset()
    """The files that were named one by one. The policies that they use may be elsewhere."""

    @property
    def problems(self) -> tuple[Problem, ...]:
        """Return the problems of the files and documents that were refused."""
        return self.with_prefix(dict.fromkeys((*self.source.problems, *self._config_map_problems)))

    @property
    def _config_map_problems(self) -> Iterator[Problem]:
        """Yield the problems of the versioned ConfigMaps, for which a pass refuses their workloads."""
        source = self.source
        used = {
            (key.namespace, name)
            for key in (source.specs if self.versions_config_maps else ())
            for name in find_config_maps(source.specs[key].text, key.namespace)
        }
        return filter(None, (find_config_map(source, *config_map).problem for config_map in sorted(used)))

    @property
    def policy_problems(self) -> tuple[Problem, ...]:
        """Return the problems in the effective policies of this side's workloads."""
        problems = []
        for key in sorted(self.source.specs):
            for problem in self.policy(key).problems:
                if problem.code != "POLICY_UNKNOWN" or (self.is_complete and self.source.find_suspects(key)):
                    problems.append(problem)
                elif self.is_complete and problem.file not in self.named_files:
                    message = f"{problem.message}. If it is in another folder, name that folder, too"
                    problems.append(replace(problem, message=message))
        return self.with_prefix(problems)

    @property
    def warnings(self) -> tuple[Problem, ...]:
        """Return the warnings about this side's specs and policies, without duplicates."""
        warnings = list(self.with_prefix(self.source.warnings))
        for key in sorted(self.source.specs):
            warnings += self._policy_warnings(key)
        for key in sorted(self.source.specs):
            warnings += self.with_prefix(self.stranded_warnings(key, self))
        for policy in self.source.policies.rollout_policies.values():
            warnings += self.with_prefix(lint_document(policy))
        return tuple(dict.fromkeys(warnings))

    @cached_property
    def selector_forecast(self) -> SelectorForecast:
        return SelectorForecast(
            self.source, sender_keys_by_namespace(self.source), [SenderIndex(self.references, self.source)]
        )

    @cached_property
    def references(self) -> ReferenceIndex:
        return ReferenceIndex(read_source_objects(self.source))

    @cached_property
    def pod_selectors(self) -> Sequence[PodSelector]:
        return tuple(read_source_selectors(self.source))

    def stranded_warnings(self, key: WorkloadKey, earlier: Side) -> Iterator[Problem]:
        """Warn of the objects that a rollout from `earlier` to this side would strand, or that bypass it."""
        policy = self.policy(key).policy
        fields = self._forecast_edits(earlier).find(key, policy) if earlier is not self else []
        deferred = [
            build_warning(self.source, key.namespace, kept, holds=will_hold(kept, policy))
            for kept in fields
            if kept.kind != "ConfigMap" or not self.versions_config_maps
        ]
        yield from deferred
        places = {(warning.file, warning.document) for warning in deferred}
        for warning in self._selector_warnings(key, policy, earlier):
            if warning.code != SELECTS_NEW_PODS_ONLY or (warning.file, warning.document) not in places:
                yield warning

    def _forecast_edits(self, earlier: Side) -> EditForecast:
        return self._edit_forecasts.setdefault(id(earlier.source), EditForecast(earlier.source, self.source))

    @cached_property
    def _edit_forecasts(self) -> dict[int, EditForecast]:
        return {}

    def _selector_warnings(self, key: WorkloadKey, policy: Policy, earlier: Side) -> Iterator[Problem]:
        renames = is_parallel(policy.strategy) and policy.strategy is not Strategy.RECREATE
        if renames:
            yield from find_targeting(self.source, key).values()
            yield from warn_of_named_deployment(self.source, key)
        yield from self.selector_forecast.warnings(
            key, earlier.source, renames=renames, gateway=policy.gateway
        )
        senders = self.selector_forecast.indexes
        yield from forecast_bypasses(self.source, key, policy, *senders)
        yield from forecast_objectives(self.source, key, policy.gateway, self.references, *senders)
        for stale in forecast_stale(self.pod_selectors, key, earlier.source, self.source, renames=renames):
            yield stale.problem
        if earlier is not self:
            yield from warn_of_early_edits(self.pod_selectors, key, earlier.source, self.source)

    @property
    def unversioned_config_warnings(self) -> tuple[Problem, ...]:
        """Return a warning for each workload whose ConfigMaps would be versioned with the setting."""
        specs = (
            () if self.versions_config_maps else (self.source.specs[key] for key in sorted(self.source.specs))
        )
        return self.with_prefix(
            replace(warning, message=f"{workload_ref(spec.key)}: {warning.message}").within(
                spec.file, spec.document
            )
            for spec in specs
            for warning in warn_of_unversioned_config(self.source, spec.key.namespace, spec.text)
        )

    def _policy_warnings(self, key: WorkloadKey) -> Iterator[Problem]:
        """Yield a workload's policy warnings, each under the prefix of the side that holds the policy."""
        merged_policy, local = self.policy(key), self.source.policies.rollout_policies
        documents_by_field = (
            find_field_origins(merged_policy, None, {**self.shared_policies, **local})
            if merged_policy.warnings
            else {}
        )
        for warning in merged_policy.warnings:
            document = documents_by_field.get(field_of(warning))
            name = document.name if document and document.name not in local else ""
            yield from self.shared_policy_sides.get(name, self).with_prefix([warning])
        if not merged_policy.problems:
            kind, spec = self.source.kinds[key.kind], self.source.specs[key]
            yield from self.with_prefix(warn_of_abrupt_stop(kind, merged_policy.policy, spec))
            yield from self.with_prefix(warn_of_second_graph(self.source, key, merged_policy.policy))
            yield from self.with_prefix(warn_of_mixed_pairs(self.source, key, merged_policy.policy))
            has_cluster = self.source.has_metrics is not None and self.source.allows_cluster_proof
            for warning in warn_of_unsafe_defaults(merged_policy.policy, has_cluster=has_cluster):
                yield replace(warning, message=f"{workload_ref(key)}: {warning.message}")
            if gateway := merged_policy.policy.gateway:
                unattached, _ = forecast_attachments(self.source, key, gateway, self.references)
                yield from self.with_prefix(unattached)
                # Only here, and not in a pass: that knows whether the first rollout is still to come.
                lacks_cluster = self.source.has_metrics is not None and not self.source.allows_cluster_proof
                if lacks_cluster and kind.needs_opt_in:
                    yield from self.with_prefix([_ROUTE_NEEDS_CLUSTER.within(spec.file, spec.document)])
        yield from self.with_prefix(warn_of_missing_probe(self.source.specs[key]))

    def policy(self, key: WorkloadKey) -> MergedPolicy:
        """Return a workload's effective policy and the origin of each field, including shared policies."""
        source = self.with_shared_policies
        is_elsewhere = (
            not self.is_whole_source and self.default_policy not in source.policies.rollout_policies
        )
        if is_elsewhere:
            return replace(source, default_policy=None).policy(key)
        return source.policy(key, self.default_policy)

    @property
    def with_shared_policies(self) -> Source:
        """Return the source with the RolloutPolicies of the other paths added."""
        if not self.shared_policies:
            return self.source
        policies = self.source.policies
        visible = {**self.shared_policies, **policies.rollout_policies}
        return replace(self.source, policies=replace(policies, rollout_policies=visible))

    def holder_of(self, file: str) -> Side:
        """Return the side that a file belongs to: another one if it holds a shared policy."""
        local = self.source.policies.rollout_policies
        names = (
            name for name, policy in self.shared_policies.items() if policy.file == file and name not in local
        )
        return self.shared_policy_sides.get(next(names, ""), self)

    def strategy(self, key: WorkloadKey) -> Strategy | None:
        """Return the rollout strategy of a workload's effective policy."""
        return self.policy(key).policy.strategy

    def may_contain(self, key: WorkloadKey) -> bool:
        """Return whether a workload may exist here although its spec was refused or unreadable."""
        return self.source.partly_unreadable or key in self.source.refused

    def with_file_locations(self, impact: Impact, spec: Spec | None) -> Impact:
        """Add file locations to the warnings and rejections of an impact."""
        rejections = impact.rejections
        if spec is not None:
            rejections = tuple(rejection.within(spec.file, spec.document) for rejection in rejections)
        return replace(
            impact, warnings=self.with_prefix(impact.warnings), rejections=self.with_prefix(rejections)
        )

    def with_prefix(self, problems: Iterable[Problem]) -> tuple[Problem, ...]:
        """Return the problems with file names that users can open."""
        return tuple(
            replace(problem, file=display_name(problem.file, self.prefix, self.origin))
            if problem.file
            else problem
            for problem in problems
        )


@dataclass(frozen=True, slots=True)
class WorkloadComparison:
    """The comparison of one workload. `old` is None if it is new, and `new` is None if it is deleted.

    If it is on both sides and ConfigMaps are versioned, the specs refer to their copies.
    """

    key: WorkloadKey
    impact: Impact
    old: Spec | None
    new: Spec | None
    site: str = ""
    """The sync object or folder that deploys it, if no policy governs it."""
    pipeline: str = ""
    """Set if several pipelines were compared."""
    downtime: Downtime = Downtime.UNKNOWN
    is_certain: bool = True
    """False if a restart is only possible, as under an operator whose rules are not known."""
    is_cut_off: bool = False
    """Whether the change may break a link between the clients and its pods."""

    @property
    def has_nothing_to_report(self) -> bool:
        """Return whether there is nothing to report: no change and no new warning."""
        new_warnings = added_problems(self.old.warnings if self.old else (), self.impact.warnings)
        return self.impact.verdict is Verdict.NO_CHANGE and not (self.impact.changes or new_warnings)


def share_policies(sides: Iterable[Side]) -> list[Side]:
    """Return the sides with access to each other's RolloutPolicies, for paths that are checked together."""
    all_sides = list(sides)
    fleet = {
        name: policy for side in all_sides for name, policy in side.source.policies.rollout_policies.items()
    }
    holders = {name: side for side in all_sides for name in side.source.policies.rollout_policies}
    return [replace(side, shared_policies=fleet, shared_policy_sides=holders) for side in all_sides]


def compare_workloads(before: Side, after: Side) -> Iterator[WorkloadComparison]:
    """Compare every workload that exists on either side.

    A workload that is missing on one side is not reported as new or deleted if that side refused its spec, or
    has an unreadable file that might contain it.
    """
    for key in sorted({*before.source.specs, *after.source.specs}):
        old, new = before.source.specs.get(key), after.source.specs.get(key)
        kind = after.kinds.get(key.kind)
        if old is not None and new is not None and kind is not None:
            if after.versions_config_maps:
                old, new = bind_spec_pair(before.source, after.source, key)
            impact = _update_impact(kind, (old, new), before, after)
            yield WorkloadComparison(key, after.with_file_locations(impact, new), old, new)
        elif kind is not None and (opting := _compare_opting(kind, key, before, after)):
            yield opting
        elif kind is not None and not (after if new is None else before).may_contain(key):
            impact = _added_or_deleted_impact(kind, key, before, after)
            yield WorkloadComparison(key, after.with_file_locations(impact, new), old, new)


def _compare_opting(kind: Kind, key: WorkloadKey, before: Side, after: Side) -> WorkloadComparison | None:
    """Compare an object that is a workload on only one side, and passes through on the other."""
    opts_in = key in after.source.specs
    other, found = (before if opts_in else after).source, object_key_of(key, kind)
    if found not in other.passthrough:
        return None
    plain = kind.check(other.passthrough[found].value, key.namespace).spec
    if opts_in:
        new = after.source.specs[key]
        old, message = plain or new, "a RevisionRollout now names it. Its running pods stay"
    else:
        old = before.source.specs[key]
        new = plain or old
        message = (
            "no RevisionRollout names it any more. It is held unless this manifest is the object that runs"
        )
    impact = compare_specs(kind, old, new)
    note = Problem(code="OPT_IN_CHANGED", message=message)
    warnings = (note, *impact.warnings, *(after.policy(key).warnings if opts_in else ()))
    verdict = Verdict.CONTROL_ONLY if impact.verdict is Verdict.NO_CHANGE else impact.verdict
    impact = replace(impact, verdict=verdict, warnings=warnings)
    return WorkloadComparison(key, after.with_file_locations(impact, new if opts_in else None), old, new)


def new_policy_problems(before: Side, after: Side) -> tuple[Problem, ...]:
    """Return the policy problems that `after` has and `before` did not."""
    return added_problems(before.policy_problems, after.policy_problems)


def added_problems(before: Iterable[Problem], after: Iterable[Problem]) -> tuple[Problem, ...]:
    """Return the problems of `after` that `before` did not have, in any file."""
    known = set(map(_problem_identity, before))
    return tuple(problem for problem in after if _problem_identity(problem) not in known)


def source_warnings(before: Side, after: Side, has_changed: Callable[[str], bool]) -> tuple[Problem, ...]:
    """Return the warnings that belong to no workload, and are new or about something that changed."""
    old, new = before.source.passthrough, after.source.passthrough
    # A patch changes an object, but not the file that the object comes from.
    patched = {new.file(key) for key in new if key not in old or old.digest(key) != new.digest(key)}
    known = set(map(_problem_identity, before.source.warnings))
    of_specs = {warning for _, warnings in after.source.specs.iter_warnings() for warning in warnings}
    return after.with_prefix(
        warning
        for warning in after.source.warnings
        if warning not in of_specs
        and (
            _problem_identity(warning) not in known
            or warning.file in patched
            or (warning.file and has_changed(warning.file))
        )
    )


def _problem_identity(problem: Problem) -> tuple[str, str, str]:
    """Return a key that identifies a problem regardless of its file."""
    return problem.code, problem.path, problem.message


def _update_impact(kind: Kind, specs: tuple[Spec, Spec], before: Side, after: Side) -> Impact:
    """Compute the impact for a workload that exists on both sides."""
    old, new = specs
    key = old.key
    was = before.policy(key)
    now = after.policy(key)
    # A pass keeps the last accepted policy in place of an unknown one.
    if now.problems and not was.problems:
        now = replace(now, policy=was.policy)
    elif was.problems:
        was = replace(was, policy=now.policy)
    kind = kind.under(now.policy.strategy)
    routers = _router_only_change(kind, old, new, was.policy, now.policy)
    # Compare the replica counts that a pass would publish, given who owns them.
    old_controls = replica_ownership.controls_as_published(kind, was.policy, old.controls, old.controls)
    controls = replica_ownership.controls_as_published(kind, now.policy, new.controls, old_controls)
    old, new = replace(old, controls=old_controls), replace(new, controls=controls)
    impact = compare_specs(kind, old, replace(new, text=kind.keep_spelling([old.text], new.text)))
    if unabortable := check_abort(kind, old, new):
        rejections = (*impact.rejections, *unabortable)
        impact = replace(impact, verdict=Verdict.REJECT, components=(), rejections=rejections)
    impact = replica_ownership.warn_of_unknown_count(kind, now.policy, controls, impact)
    impact = resizing.warn_of_waiting_counts(kind, old, new, impact)
    impact = image_updates.describe_planned_update(kind, now.policy, old, new, impact)
    impact = parallel_impact(kind, old, new, impact, routers.components, now.policy)
    # These warnings matter when they are new, and whenever a rollout is about to begin.
    earlier = () if impact.restarts else (*was.warnings, *before.stranded_warnings(key, before))
    warnings = (
        *impact.warnings,
        *warn_of_new_size(kind, now.policy, old, new),
        *note_routers_only(routers, "a rollout of it", "stable"),
        *_config_warnings(new, before, after),
        # A new problem is an error of the comparison. An old one still makes this forecast uncertain.
        *(now.problems if was.problems and impact.restarts and after.is_whole_source else ()),
        *_replica_owner_warnings(kind, specs, controls, was.policy, now.policy),
        *added_problems(earlier, (*now.warnings, *after.stranded_warnings(key, before))),
    )
    return replace(impact, warnings=warnings, changes=(*impact.changes, *_policy_changes(key, before, after)))


def _replica_owner_warnings(
    kind: Kind, specs: tuple[Spec, Spec], published_controls: Object, was: Policy, now: Policy
) -> Iterator[Problem]:
    """Warn if the source drops replica counts or hands them to the cluster.

    The published counts then stay in place until a gate approves their new owner.
    """
    old, new = specs
    if message := replica_ownership.describe_planned_edit(kind, new.text, old.controls, new.controls):
        yield Problem(code="REPLICAS_PLANNED", message=message)
    if message := replica_ownership.describe_retained_counts(kind, now, new.controls, old.controls):
        yield Problem(new.file, new.document, "", "REPLICAS_KEPT", message)
    counts = kind.written_counts(published_controls)
    if was.replicas_from is not now.replicas_from and now.replicas_from is ReplicasFrom.CLUSTER and counts:
        message = f"the cluster will own the replicas; {replica_ownership.describe_handover(counts)}"
        yield Problem(new.file, new.document, "replicas", "REPLICAS_UNSEEN", message)


def _policy_changes(key: WorkloadKey, before: Side, after: Side) -> Iterator[FieldChange]:
    """Yield the changed fields of a workload's effective policy. A file is not compared with a folder."""
    if before.is_complete != after.is_complete:
        return
    yield from compare_policies(before.policy(key), after.policy(key))


def _config_warnings(spec: Spec, before: Side, after: Side) -> Iterator[Problem]:
    """Warn about changed objects that the workload's pods reference, since these change without a gate."""
    old, new, key = before.source.passthrough, after.source.passthrough, spec.key
    for kind, name in sorted(set(find_references(spec.text))):
        used = ObjectKey(key.namespace, "", kind, name)
        is_changed = used in old and used in new and old.digest(used) != new.digest(used)
        # With the setting, a ConfigMap is either rolled out or has opted out on purpose.
        if is_changed and not (kind == "ConfigMap" and after.versions_config_maps):
            yield replace(ungated_config_warning(kind, name, [workload_ref(key)]), file=new.file(used))


def _added_or_deleted_impact(kind: Kind, key: WorkloadKey, before: Side, after: Side) -> Impact:
    """Compute the impact of a new or deleted workload: the pods and GPUs that it adds or frees."""
    new = after.source.specs.get(key)
    if new is None:
        gone = before.source.specs[key]
        return Impact(Verdict.DELETED, kind.footprint(gone, Verdict.DELETED))
    move_warnings = tuple(_move_warnings(kind, new, before, after))
    return Impact(
        Verdict.NEW,
        kind.footprint(new, Verdict.NEW),
        warnings=(*new.warnings, *move_warnings, *after.policy(key).warnings),
    )


def _move_warnings(kind: Kind, new: Spec, before: Side, after: Side) -> Iterator[Problem]:
    if MOVED_FROM in after.source.annotations.get(new.key, {}):
        return
    canonical_text = kind.canonical(new.text)
    for key in sorted(before.source.specs.keys() - after.source.specs.keys()):
        gone = key.kind == new.key.kind and not after.may_contain(key)
        if gone and kind.canonical(before.source.specs[key].text) == canonical_text:
            message = (
                f"{workload_ref(key)} is gone, and this workload is identical. All its pods start, "
                "while the old "
                f"one waits for two gates. If you moved it, add the annotation {MOVED_FROM}: "
                f'"{workload_ref(key)}". The gates of the old one then name the new one'
            )
            yield Problem(new.file, new.document, "metadata", "LOOKS_MOVED", message)


def _router_only_change(kind: Kind, old: Spec, new: Spec, was: Policy, now: Policy) -> RouterOnlyUpdate:
    """Determine whether the rollout would replace only the routers and keep the workers."""
    if (parallel := kind.under(now.strategy).parallel) is None or now.gateway is None:
        return RouterOnlyUpdate()
    before = TextWithContracts(old.text, parallel.router_contracts(old.text, was.contracts))
    after = TextWithContracts(new.text, parallel.router_contracts(new.text, now.contracts))
    return parallel.plan_router_only_update(before, after, new.controls, now.gateway.component)
