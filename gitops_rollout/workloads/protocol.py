"""The `Kind` protocol: everything that the rest of the program needs from a workload kind.

A kind subclasses `Kind` and implements `KindCore`. The other base classes are optional capabilities, and
`capabilities` refuses a policy that needs a missing one. In every class here, a member whose body is `...` is
required, and any other body is the default.

`check` splits a manifest into two parts, and `render` joins them again:

- The source text (`text`) defines a revision, such as the pod templates, exactly as the user wrote it.
- The controls (`controls`) are the remaining published fields, such as replicas and partition. Changing them
  creates no revision. Their layout is up to the kind, but shared code reads `metadata`, `replicas`,
  `components.NAME.replicas` and `restart` if they exist.

`Thresholds` maps each unit that rolls on its own (a component, or "*" for the whole workload) to a number.
"""

# ruff: noqa: ARG002 (most defaults ignore their arguments)

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from gitops_rollout.api.impact import ComponentImpact, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.metrics.pod_selectors import Exporter
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract, Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_schema import Schema
from gitops_rollout.api.semantics.go_types import Table, core_types
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.workloads.guarantees import (
    ControllerGuarantees,
    ControllerSetting,
    MidUpdateEffects,
    OrdinalScope,
)
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.observer import WorkloadObserver
from gitops_rollout.workloads.observation.pod_labels import Exposure, template_labels
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.validation.names import REVISION_OBJECT
from gitops_rollout.workloads.validation.policy_rules import check_basic_policy
from gitops_rollout.workloads.values import read_count, without


class ImpactAnalysis(Protocol):
    """The methods of `Kind` that predict what a spec change does to running pods."""

    def footprint(self, spec: Spec, verdict: Verdict) -> tuple[ComponentImpact, ...]:
        """Return the pods and GPUs that a spec requests, per component, each labelled with `verdict`."""
        ...

    def impact(self, old: Spec, new: Spec) -> Impact:
        """Describe a change: its verdict, the affected components and pods, changed paths and warnings."""
        ...

    def respelling_impact(self, old: Spec, new: Spec) -> tuple[ComponentImpact, ...]:
        """Return the pods that the controller would restart if `new` were applied exactly as written.

        `old` and `new` mean the same but are spelled differently, for example `1000m` and `1`.
        """
        return ()


@dataclass(frozen=True, slots=True)
class CheckResult:
    """The result of validating one document: a spec, or the problems that reject it."""

    spec: Spec | None
    problems: tuple[Problem, ...] = ()
    """All validation errors of the document. Not empty when `spec` is None."""
    warnings: tuple[Problem, ...] = ()
    excusable: Spec | None = None
    """The spec of a document whose only errors are ones that its policy may waive (`Kind.waives_errors`)."""


class KindCore(ImpactAnalysis, Protocol):
    """The members that every kind must implement, together with `footprint` and `impact`."""

    @property
    def kind(self) -> str:
        """The Kubernetes kind, such as "ModelServing"."""
        ...

    @property
    def short(self) -> str:
        """The abbreviation used in branch names and on the command line, such as "ms"."""
        ...

    @property
    def api_versions(self) -> Sequence[str]:
        """The supported API versions, such as "workload.serving.volcano.sh/v1alpha1"."""
        ...

    @property
    def observed(self) -> WorkloadObserver:
        """The observer that finds and counts this kind's pods in a live cluster."""
        ...

    def check(self, value: Object, default_namespace: str) -> CheckResult:
        """Validate one document and split it into source text and controls. `value` is not mutated."""
        ...

    def canonical(self, text: Object) -> Json:
        """Return the canonical form of a source text. Two texts are one revision if their forms are equal."""
        ...

    def is_revision_name(self, name: str) -> bool:
        """Return whether a name has the form that a rollout gives to a new object of this kind."""
        return REVISION_OBJECT.fullmatch(name) is not None

    def components(self, text: Object) -> Mapping[str, Json]:
        """Return the canonical form of each component, by name."""
        ...

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        """Build the object to publish, without the gitops-rollout annotations.

        If `partition` is None, the user's partition from `controls` is written; otherwise these numbers are.
        A strategy or controller without partitions writes none, and an InPlace graph caps them at the
        replicas and adds some to protect unchanged workers. The revisioned fields of the result equal `text`
        plus `injection`, value for value.
        """
        ...


DEFAULT_REPLICAS = 1
"""The replica count that the API server fills in when none is written, for every kind."""


class ReplicaOwnership(Protocol):
    """Optional: hand replica counts from Git to an autoscaler. It needs `without_replicas`.

    Counts are keyed by component, or by "*" for the whole workload. By default the only one is `replicas`.
    """

    def fit_to_published(self, value: Object, read_published: Callable[[], Object]) -> Object:
        """Adjust a rendered object so that it can be applied over the published one, which may be empty."""
        return value

    def without_replicas(self, controls: Object) -> Object:
        """Return controls that leave the replicas to an autoscaler, so that they are never published.

        For a ModelServing that rolls by groups within one object, `counts` then returns 100 and partitions
        are percentages.
        """
        return controls

    def written_counts(self, controls: Object) -> Thresholds:
        """Return the explicit counts of the units that an autoscaler could scale. Defaults are omitted."""
        return {WHOLE: read_count(controls["replicas"], DEFAULT_REPLICAS)} if "replicas" in controls else {}

    def with_counts(self, controls: Object, counts: Thresholds) -> Object:
        """Return the controls with these counts set and all other counts unchanged."""
        return {**controls, "replicas": counts[WHOLE]} if WHOLE in counts else controls

    def without_counts(self, controls: Object, components: Collection[str]) -> Object:
        """Return the controls with the counts of these components removed."""
        return without(controls, ("replicas",)) if WHOLE in components else controls

    def adapter_components(self, controls: Object) -> frozenset[str]:
        """Return the components whose count is owned by a scaling adapter from their creation on."""
        return frozenset()

    def with_adapters(self, controls: Object, adapters: Mapping[str, bool]) -> Object:
        """Return the controls with the scaling adapters of these components added or removed."""
        return controls

    def planners(self, text: Object) -> frozenset[str]:
        """Return the components that set the replica counts of others in the same object."""
        return frozenset()

    def planned_components(self, text: Object, controls: Object) -> frozenset[str]:
        """Return the components whose replica counts the `planners` set."""
        return frozenset()

    def planned_minimums(self, text: Object) -> Thresholds:
        """Return the counts below which the `planners` do not go, where they are known."""
        return {}

    def git_owned_counts(self, controls: Object) -> Thresholds:
        """Return the counts that Git owns even when an autoscaler scales the rest: the roles in a group."""
        return {}

    def with_git_owned_counts(self, controls: Object, counts: Thresholds) -> Object:
        """Return the controls with these counts set, as far as they are those of roles."""
        return controls


@dataclass(frozen=True, slots=True)
class TextWithContracts:
    """A source text and its router-worker contracts (see `ParallelObjects.router_contracts`).

    A contract is the user's declaration that two components are compatible across revisions.
    """

    text: Object
    contracts: Sequence[Contract]


@dataclass(frozen=True, slots=True)
class RouterOnlyUpdate:
    """Whether a revision can deploy only its routers and share the workers of another revision."""

    components: frozenset[str] = frozenset()
    """The routers to deploy. Empty if the revision needs a complete object of its own."""
    why_not: str = ""
    """Why a complete object is needed although the user declared a contract; otherwise empty."""


ROUTER, WORKER = "router", "worker"
"""Roles of a component in serving a request, in addition to prefill and decode (see `Kind.roles`)."""


class GroupedComponents(Protocol):
    """Per-component rollout settings that users write in the workload itself."""

    def groups(self, controls: Object) -> Mapping[str, frozenset[str]]:
        """Return the members of each release group: a set of components that must roll out together."""
        return {}

    def paused(self, controls: Object) -> frozenset[str]:
        """Return the components that the user has paused."""
        return frozenset()


class ParallelObjects(GroupedComponents, Protocol):
    """Extra methods for strategies that deploy each revision as a separate object (blue/green)."""

    def name(self, key: WorkloadKey, digest: str, others: Collection[str], text: Object | None = None) -> str:
        """Choose a name for a revision's object whose `scope` conflicts with none of the scopes in `others`.

        Given the revision's `text`, a kind may shorten the name to fit those that its controller derives.
        Return an empty string if there is no such name.
        """
        ...

    def scope(self, namespace: str, name: str) -> str:
        """Return the discovery scope of an object.

        If one object's scope is a prefix of another's, the components of the two objects can discover each
        other.
        """
        ...

    def child_names(self, text: Object, name: str) -> frozenset[str]:
        """Return the names of the child objects that the controller derives from the object `name`.

        They matter only if the scopes of two objects can overlap.
        """
        return frozenset()

    def keeps_name(self) -> bool:
        """Return whether all revisions have the workload's name, so that only one can run at a time."""
        return False

    def with_name(self, value: Object, name: str) -> Object:
        """Adapt a rendered object that a rollout creates to its name, if its controller does not do that."""
        return value

    def with_replicas(self, controls: Object, replicas: Thresholds) -> Object:
        """Return the controls with the replicas of the given components set to these values."""
        ...

    def replicas(self, published: Object) -> Thresholds:
        """Read the desired replicas from a published object. Malformed values count as the default."""
        ...

    def scale_to_zero(self, published: Object) -> Object:
        """Return the object scaled to zero, except for components that an autoscaler owns."""
        ...

    def autoscaled_components(self, text: Object, controls: Object) -> frozenset[str]:
        """Return the components that an autoscaler owns. Their replicas are not changed after creation."""
        return frozenset()

    def components_stopped_last(self, text: Object) -> frozenset[str]:
        """Return the components to scale down last, because the others depend on them to the end."""
        return frozenset()

    def plan_router_only_update(
        self, old: TextWithContracts, new: TextWithContracts, controls: Object, answers: str
    ) -> RouterOnlyUpdate:
        """Check whether only routers changed, and they keep the same contracts with the workers of `old`.

        `answers` is the component that receives the traffic.
        """
        return RouterOnlyUpdate()

    def router_contracts(self, text: Object, declared: Sequence[Contract]) -> tuple[Contract, ...]:
        """Return the contracts between routers and workers, from the text itself and from `declared`."""
        return ()

    def bind_routers(self, value: Object, components: Collection[str], scope: str) -> Object:
        """Reduce a rendered object to the given routers, and point them at the workers in `scope`."""
        return value

    def restart(self, controls: Object) -> Json:
        """Return the restart request in the controls, if any. A new object must be created without it."""
        return None

    def without_restart(self, controls: Object) -> Object:
        """Return the controls without a restart request."""
        return controls


class ComponentPartitions(GroupedComponents, Protocol):
    """Extra methods for the strategy that runs both revisions in one object, split per component.

    Here a partition is the number of a component's replicas that stay on the previous revision, not an
    ordinal.
    """

    def with_groups(self, controls: Object, groups: Mapping[str, Collection[str]]) -> Object:
        """Return the controls with their release groups replaced by `groups`."""
        ...

    def without_pauses(self, controls: Object) -> Object:
        """Return the controls with no component paused."""
        ...

    def check_mixed_revisions(
        self, stable: Spec, before: Policy, new: Spec, after: Policy
    ) -> Iterator[Problem]:
        """Yield a problem where changed components of `new` would serve a request with ones of `stable`.

        `before` is the policy of stable and `after` the policy of `new`.
        """
        ...


class Steps(Protocol):
    """Optional: roll out in steps. It needs `splits`, `counts` and `read_partition`.

    By default the workload is a single unit, which one gate updates.
    """

    @property
    def splits(self) -> bool:
        """Whether a new revision can roll out in steps, rather than only all at once."""
        return False

    @property
    def unit_noun(self) -> str:
        """The plural by which messages count the replicas of a workload that rolls as a whole."""
        return "groups"

    def counts(self, controls: Object) -> Thresholds:
        """Return the desired replicas of each unit that rolls: {"*": groups}, or replicas by component."""
        return {WHOLE: 1}

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        """Read from a published object how many replicas of each unit stay on stable.

        That is its partition, or 0 if it has none. With one object per revision, it is the number of desired
        replicas that the new revision's object does not have yet.
        """
        return {WHOLE: 0}

    def floors(self, controls: Object) -> Thresholds:
        """Return the user's own partition for each unit, as a number. A rollout never goes below it."""
        return dict.fromkeys(self.counts(controls), 0)

    def ordinal_scopes(self, controls: Object) -> Mapping[str, OrdinalScope]:
        """Describe how many replicas one ordinal covers, for each unit that has ordinals."""
        return {}

    def raise_unavailable(self, controls: Object, by: Thresholds) -> Object:
        """Return the controls with a higher maxUnavailable for these units."""
        return controls

    def hold_loosening(self, old: Object, new: Object) -> Object:
        """Return the controls `new`, with any change that would weaken protection reverted to `old`.

        Used during a rollout, when such a change (a higher maxUnavailable, for example) could replace more
        pods than a gate approved.
        """
        return new

    def by_component(self, controls: Object) -> bool:
        """Return whether components roll independently (as with RoleRollingUpdate) or all together."""
        return False

    def labels_by_component(self, controls: Object) -> bool:
        """Return whether only changed components get a new revision label, so the rest keep running."""
        return False

    def retain(self, old: Object, new: Object, components: Collection[str]) -> Object:
        """Return the controls `new` plus the entries for those `components` that only `old` still has."""
        return new


class Routing(Protocol):
    """Optional: split traffic between revisions with a route. It needs `endpoint`."""

    def endpoint(self, text: Object, name: str, component: str) -> Endpoint | None:
        """Describe the serving pods of `component` in the object `name`, or return None."""
        return None

    def entry_component(self, text: Object) -> str:
        """Return the only component that could receive the traffic; empty if there are none or several."""
        return ""

    def roles(self, text: Object) -> Mapping[str, str]:
        """Return each component's role in serving a request: router, worker, prefill or decode.

        Components that handle no requests are omitted. The result is empty for a kind without routers.
        """
        return {}


class ControllerBehavior(Protocol):
    """Optional: the limits and versions of the kind's controller. The defaults describe an ideal one."""

    def guarantees(self, controls: Object) -> ControllerGuarantees:
        """Return what the cluster's controller guarantees for a rollout with these controls."""
        return ControllerGuarantees()

    def check_update(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:
        """Return the forbidden changes in `new`, compared with the last accepted text and controls."""
        return ()

    def check_restored_counts(self, controls: Object, new: Spec) -> tuple[Problem, ...]:
        """Return why the controller would refuse the counts of `controls` during an update to `new`."""
        return ()

    def keep_spelling(self, known: Sequence[Object], new: Object) -> Object:
        """Return `new` with its unchanged parts spelled as in the `known` texts, which come newest first.

        This keeps a controller that hashes the spelling from restarting unchanged components.
        """
        return new

    def mid_update_effects(
        self, key: WorkloadKey, before: Object, after: Object, controls: Object
    ) -> MidUpdateEffects:
        """Describe the effects of rolling back in the middle of an update from `before` to `after`."""
        return MidUpdateEffects()

    def count_stopped_first(self, before: Object, after: Object, controls: Object) -> Thresholds:
        """Count the replicas that an update without steps stops before their successors have a node.

        `before` and `after` are source texts. The default is that of a Deployment: a quarter.
        """
        return {WHOLE: read_count(controls.get("replicas"), DEFAULT_REPLICAS) // 4}

    def count_unavailable(self, spec: Spec) -> Thresholds:
        """Count the replicas that the manifest's own strategy may stop first, with the keys of `counts`."""
        return {}

    def declines_surge(self, spec: Spec) -> bool:
        """Return whether the manifest itself says that an update adds no replica."""
        return False

    def parked(self, controls: Object) -> Object:
        """Return the controls with a partition that protects every replica, if setting it restarts nothing.

        This "parking" keeps an upgrade of the controller from restarting an idle workload.
        """
        return controls

    def recreated_text(self, text: Object, published: Object) -> Object:
        """Return the text from which a replica of `text` is re-created while `published` is applied."""
        return text

    def reorder_components(self, text: Object, turns: int) -> Object:
        """Return the text with its components in their `turns`-th order, which is still the same revision."""
        return text

    def restore_text(self, data: Json, current: Object) -> Object | None:
        """Rebuild a source text from the data of a ControllerRevision that the kind's own controller wrote.

        Fields missing from `data` are taken from `current`. Return None if the data is unreadable or the
        controller keeps no such history.
        """
        return None

    def controller_setting(self) -> ControllerSetting | None:
        """Describe the pipeline setting that selects the `profile`, if there is one."""
        return None

    @property
    def profile(self) -> str | None:
        """The controller version or mode that rollouts are planned for, or None if there is none."""
        return None

    def possible_profiles(self, recorded: str | None) -> Sequence[Kind]:
        """Return this kind under each profile that a running rollout may have begun with, preferred first.

        A profile is a controller version, and `recorded` is the one named in the rollout file. The result is
        empty if the steps do not depend on the profile.
        """
        return ()

    def effective_controls(self, controls: Object) -> Object:
        """Drop the values that are published only because another controller version needs them."""
        return controls


class PodDetails(Protocol):
    """Optional: the names and labels that the controller gives to pods, for checks and selectors."""

    def exporters(self, text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
        """Describe each component of the object `name` as a metrics source.

        Without any, `init` proposes no checks, and checks select pods by revision label alone.
        """
        return iter(())

    def exposure(self, text: Object, key: WorkloadKey, injection: Injection) -> Exposure:
        """Describe how other objects can select a workload."""
        return Exposure(template_labels(text))

    def pod_templates(self, text: Object) -> Mapping[str, Object]:
        """Return the template of each component, if a replica of the workload is one pod of each."""
        return {}

    def component_labels(self) -> Sequence[str]:
        """Return the pod labels that tell the templates of one workload apart."""
        return ()

    def deletion_labels(self, text: Object) -> frozenset[tuple[str, str]]:
        """Return the labels in the pod templates by which the controller deletes the pods of any object."""
        return frozenset()


class Schemas(Protocol):
    """Optional: the types of the kind's own fields."""

    def type_table(self) -> Table:
        """Return the Go types, from which drift detection learns the quantities and optional scalars."""
        return core_types()

    def spec_schemas(self) -> Sequence[Schema]:
        """Return the bundled and installed schemas of `spec`, whose rules the settings may relax."""
        return ()


class Kind(KindCore, Steps, Routing, ReplicaOwnership, ControllerBehavior, PodDetails, Schemas, Protocol):
    """One workload kind. The members here are optional, and most serve a kind with several strategies."""

    @property
    def filename(self) -> str:
        """The workload's file name under capacity/ on the output branch, such as "modelserving.yaml"."""
        return f"{self.kind.lower()}.yaml"

    @property
    def needs_opt_in(self) -> bool:
        """Whether an object of this kind is a workload only if a RevisionRollout names it."""
        return False

    def under(self, strategy: Strategy | None) -> Kind:
        """Return the variant of this kind that implements `strategy`. None selects the kind's default."""
        return self

    @property
    def parallel(self) -> ParallelObjects | None:
        """The methods for one object per revision, or None if all revisions share one object."""
        return None

    @property
    def component_partitions(self) -> ComponentPartitions | None:
        """The methods for partitions that count replicas; None if they are ordinals or do not exist."""
        return None

    def check_policy(self, spec: Spec, policy: Policy) -> Iterator[Problem]:
        """Yield the policy settings that this workload cannot follow.

        Paths are relative to the RevisionRollout's `spec`. Settings common to all kinds are validated
        elsewhere, and this is only called when the policy uses a feature that not every kind supports.
        """
        return check_basic_policy(policy, splits=self.under(policy.strategy).splits)

    def warning_applies(self, warning: Problem) -> bool:
        """Return whether a warning from `check` applies under this strategy; `check` sees no policy."""
        return True

    def waives_errors(self, spec: Spec, contracts: Sequence[Contract]) -> bool:
        """Return whether the policy's contracts waive all errors of a `CheckResult.excusable` spec."""
        return False
