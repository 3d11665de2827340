"""`Source`: the workload specs, policies and pass-through objects of one source commit.

Specs and objects are loaded from the cache on access, so a large source does not have to fit in memory.
`Source.policy` derives, merges and validates a workload's policy on demand. If the repository cannot be read,
`unreachable_source` provides an empty substitute, so that rollbacks and merged gates still proceed.
"""

import copy
import hashlib
import json
import re
from collections import ChainMap
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import Any

from gitops_rollout.api.documents.load import Limits, iter_strings, load
from gitops_rollout.api.gateway_profiles import KTHENA_ROUTER
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.gateway import (
    HTTP_ROUTE,
    MODEL_ROUTE,
    MODEL_ROUTE_GROUP,
    ROUTE_GROUPS,
    Gateway,
)
from gitops_rollout.api.policy.gateway_schema import GatewayModel
from gitops_rollout.api.policy.merge import (
    DERIVED,
    LAST_POLICY_STAYS,
    MergedPolicy,
    PolicyDocument,
    PolicySelection,
    merge_policy,
    merge_written,
    select_documents,
)
from gitops_rollout.api.policy.parsing import (
    POLICY_ANNOTATION,
    RevisionRollout,
    RolloutPolicy,
    read_route_fields,
)
from gitops_rollout.api.policy.probe_requests import RequestSet
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import describe_absence
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.traffic.service_share import why_share_cannot_follow
from gitops_rollout.source.broken.suspects import (
    ANY_KIND,
    NO_POLICY,
    Suspect,
    add_causes,
    is_suspended,
    select_suspects,
)
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.kustomize.references import Rename
from gitops_rollout.source.lint.policy import find_field_origins, lint_workload
from gitops_rollout.source.lint.steps import StepForecast, refuse_unkept_steps
from gitops_rollout.source.lint.timeouts import warn_of_cut_streams
from gitops_rollout.source.policy_requirements import unmet_policy_requirements
from gitops_rollout.source.restriction import Restriction
from gitops_rollout.workloads.capabilities import check_capabilities
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels, template_labels
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import drop_default_strategy, exposure_of, is_kthena_before_v1_1
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.gateway_api.ownership import backends_of, list_rules
from gitops_rollout.workloads.routes.gateway_api.render import render_reference_grants
from gitops_rollout.workloads.routes.kthena.objects import MODEL_SERVER, RouterObjects
from gitops_rollout.workloads.routes.kthena.resolve import shared_server_warnings
from gitops_rollout.workloads.routes.neighbours import Neighbours, PodOwners
from gitops_rollout.workloads.routes.pickers.template import COMPANION_KINDS
from gitops_rollout.workloads.routes.resolve import resolve_route
from gitops_rollout.workloads.routes.route_input import RouteInput, further_route_name, route_name
from gitops_rollout.workloads.routes.shared_backends import check_shared_backends

type LoadContent = Callable[[SourceItem], bytes]
"""Loads the content of a document."""
type DerivePolicy = Callable[[Source, WorkloadKey, str | None], MergedPolicy]
"""Returns a workload's policy for its next revision, given the name of the default policy."""


@dataclass(frozen=True, slots=True, order=True)
class ObjectKey:
    """The identity of a pass-through object. `namespace` is empty if it is cluster-scoped."""

    namespace: str
    group: str
    kind: str
    name: str


def route_key(namespace: str, kind: str, name: str) -> ObjectKey:
    """Return the key of an HTTPRoute, a ModelRoute or a Service."""
    return ObjectKey(namespace, ROUTE_GROUPS.get(kind, ""), kind, name)


@dataclass(frozen=True, slots=True)
class SourceObject:
    """A pass-through object: any object other than a workload or a policy, published without a gate."""

    namespace: str | None
    """None if it is cluster-scoped; the pipeline's default namespace if its manifest names none."""
    group: str
    kind: str
    name: str
    raw: bytes
    """The bytes to publish, normally exactly as written."""
    file: str
    document: int

    @property
    def value(self) -> Object:
        """The parsed object. Parsing cannot fail, because the object was already accepted."""
        (document,) = load(self.raw, Limits.for_accepted(self.raw))
        return mapping(document.value)


@dataclass(frozen=True, slots=True)
class DryCommit:
    """The commit that a rendered branch was generated from, according to its `hydrator.metadata`."""

    commit: str
    author: str = ""
    """Empty if the file names none."""


@dataclass(frozen=True, slots=True)
class RenderedOrigin:
    """A HelmRelease or Application that the pipeline renders, instead of passing it on."""

    manifest: Object = field(default_factory=dict)
    objects: frozenset[ObjectKey] = frozenset()
    """Empty if the release is refused."""


class _LazyDocuments[Key: Hashable, Value](Mapping[Key, Value]):
    """A mapping of documents by identity that loads the content anew on each access.

    Keep a value while you need it, but no longer.
    """

    def __init__(self, items: Mapping[Key, SourceItem], content: LoadContent) -> None:
        self._items = items
        self._content = content

    def __iter__(self) -> Iterator[Key]:
        return iter(self._items)

    def __len__(self) -> int:
        return len(self._items)

    def __contains__(self, key: object) -> bool:
        return key in self._items

    def digest(self, key: Key) -> str:
        """Return the digest of a document's content without loading it."""
        return self._items[key].content_digest

    def raw(self, key: Key) -> bytes:
        """Return a document's content without parsing it."""
        return self._content(self._items[key])

    def file(self, key: Key) -> str:
        """Return the path of a document's file without loading it."""
        return self._items[key].file


class Specs(_LazyDocuments[WorkloadKey, Spec]):
    """The accepted workload specs."""

    def __getitem__(self, key: WorkloadKey) -> Spec:
        item = self._items[key]
        text, controls = json.loads(self._content(item))
        return Spec(key, text, controls, item.warnings, item.file, item.document, claims=item.claims or {})

    def config_maps(self, key: WorkloadKey) -> tuple[str, ...]:
        """Return the names of the ConfigMaps that a spec's pods use, without loading it."""
        return self._items[key].config_maps

    @cached_property
    def pod_labels(self) -> Mapping[WorkloadKey, tuple[PodLabels, ...]]:
        """The labels of every workload's pods. This loads each spec once."""
        return {key: exposure_of(self[key].text, key, NO_INJECTION).pods for key in self}

    def iter_warnings(self) -> Iterator[tuple[WorkloadKey, tuple[Problem, ...]]]:
        """Yield the key and the warnings of each spec that has any, without loading it."""
        return ((key, item.warnings) for key, item in self._items.items() if item.warnings)

    def with_warnings(self, warnings: Mapping[WorkloadKey, tuple[Problem, ...]]) -> Specs:
        """Return a copy with the warnings of the given specs replaced."""
        updated = {
            key: replace(self._items[key], warnings=replacement) for key, replacement in warnings.items()
        }
        return Specs({**self._items, **updated}, self._content)


class SourceObjects(_LazyDocuments[ObjectKey, SourceObject]):
    """The accepted pass-through objects."""

    def __getitem__(self, key: ObjectKey) -> SourceObject:
        item = self._items[key]
        raw = self._content(item)
        return SourceObject(
            key.namespace or None, key.group, key.kind, key.name, raw, item.file, item.document
        )

    @cached_property
    def mentioning_deployments(self) -> list[ObjectKey]:
        """The objects that may refer to a Deployment, or to any workload as their target."""
        return [key for key in sorted(self) if re.search(rb"(?i)deploy|target(?!port)", self.raw(key))]

    def neighbours(self, namespace: str) -> Neighbours:
        return self._neighbours.get(namespace) or Neighbours()

    def pod_owners(self, namespace: str, specs: Specs) -> PodOwners:
        """Return everything that runs pods in a namespace. `specs` are those of the same source."""
        return self._pod_owners.setdefault(
            namespace, PodOwners(partial(self._list_pod_owners, namespace, specs))
        )

    @cached_property
    def _pod_owners(self) -> dict[str, PodOwners]:
        return {}

    def _list_pod_owners(self, namespace: str, specs: Specs) -> Iterator[tuple[str, Exposure]]:
        for key in (key for key in specs if key.namespace == namespace):
            yield f"{key.kind} {key.name}", exposure_of(specs[key].text, key, NO_INJECTION)
        for kind in ("Deployment", "StatefulSet", "LeaderWorkerSet"):
            for name, value in self.neighbours(namespace).of_kind(kind):
                if at(value, "spec", "replicas") != 0:
                    yield f"{kind} {name}", Exposure(template_labels(value))

    @cached_property
    def _neighbours(self) -> Mapping[str, Neighbours]:
        def parse(key: ObjectKey) -> Object:
            return self[key].value

        loaders: dict[str, dict[str, dict[str, Callable[[], Object]]]] = {}
        # Of two objects with one kind and name, the first API group wins: a core Service, a v1 pool.
        for key in sorted(self, reverse=True):
            loaders.setdefault(key.namespace, {}).setdefault(key.kind, {})[key.name] = partial(parse, key)
        return {namespace: Neighbours(by_kind) for namespace, by_kind in loaders.items()}

    @cached_property
    def picker_companion_digests(self) -> Mapping[str, str]:
        """By namespace, one digest of all objects that may belong to an endpoint picker's Deployment."""
        digests: dict[str, str] = {}
        for key in sorted(key for key in self if key.kind in COMPANION_KINDS):
            chained = digests.get(key.namespace, "") + self.digest(key)
            digests[key.namespace] = hashlib.sha256(chained.encode()).hexdigest()
        return digests

    @cached_property
    def router_keys(self) -> tuple[ObjectKey, ...]:
        """The keys of the objects that configure Kthena's router."""
        return tuple(sorted(key for key in self if key.group == MODEL_ROUTE_GROUP))

    @cached_property
    def router_objects(self) -> RouterObjects:
        """The parsed ModelRoutes and ModelServers."""
        return RouterObjects.index(
            (key.kind, (key.namespace, key.name), self[key].value) for key in self.router_keys
        )


@dataclass(frozen=True, slots=True)
class Policies:
    """The policy documents of a source, including refused ones."""

    rollout_policies: Mapping[str, RolloutPolicy] = field(default_factory=dict)
    """RolloutPolicies, by name."""
    revision_rollouts: Mapping[WorkloadKey, RevisionRollout] = field(default_factory=dict)
    """RevisionRollouts, by the workload that they configure."""
    freezes: tuple[Freeze, ...] = ()
    """All of them apply together. A broken one has no end."""
    sharing_route: Mapping[WorkloadKey, tuple[RevisionRollout, ...]] = field(default_factory=dict)
    """For each workload whose route matches the same requests as others: the RevisionRollouts of those."""
    probe_requests: Mapping[str, RequestSet] = field(default_factory=dict)
    """ProbeRequests, by name. The policies that name one already contain its requests."""


@dataclass(frozen=True, slots=True)
class Source:
    """The parsed contents of one source commit.

    A document that passed validation is accepted. Entries of `refused` and `refused_objects` exist but are
    invalid: their last accepted version stays on the output branch, and they are never deleted.
    """

    commit: str
    specs: Specs
    refused: Mapping[WorkloadKey, tuple[Problem, ...]]
    """The problems of each workload whose spec is refused."""
    passthrough: SourceObjects
    publishes_passthrough: bool
    """Whether this pipeline publishes the pass-through objects. False with `others: Ignore`."""
    refused_objects: frozenset[ObjectKey]
    """Refused pass-through objects, such as one that is defined in two files."""
    policies: Policies
    annotations: Mapping[WorkloadKey, Mapping[str, str]]
    """The `gitops-rollout.io/` annotations of the specs that have any."""
    problems: tuple[Problem, ...]
    warnings: tuple[Problem, ...]
    partly_unreadable: bool
    """Some content could not be read.

    Nothing may then count as deleted. `suspects` decides which policies are in doubt.
    """
    dry_commit: DryCommit | None
    kinds: Mapping[str, Kind]
    """The workload kinds by name, configured for the controller versions in use."""
    repository_error: str = ""
    """Why the repository could not be read; empty if it was read."""
    allows_cluster_proof: bool = False
    """Whether policies may use `proof: Cluster`."""
    defaults_to_cluster_proof: bool = False
    """Whether `proof: Cluster` is the default."""
    has_router_credentials: bool = False
    """Whether the pipeline has credentials for sending router policies."""
    has_metrics: bool | None = None
    """Whether the pipeline names a Prometheus; None where files are read without settings."""
    restriction: Restriction = field(default_factory=Restriction)
    withheld_secrets: frozenset[ObjectKey] = frozenset()
    """The Secrets that are in the source but are not published, such as plain ones."""
    followed_renames: Mapping[str, Sequence[Rename]] = field(default_factory=dict)
    """The renames by kustomize that each spec's references follow, by the workload's `namespace/name`."""
    find_unlisted_objects: Callable[[], frozenset[ObjectKey] | None] = field(default=frozenset, compare=False)
    """Builds the unlisted folders, which earlier releases published, and returns the keys of their objects.

    None if one of them cannot be built.
    """
    charts: Mapping[WorkloadKey, str] = field(default_factory=dict)
    """The path of the chart of each spec that a chart in the repository renders."""
    unreadable_files: tuple[str, ...] = ()
    """The files that make the source `partly_unreadable`, for messages."""
    suspects: tuple[Suspect, ...] = ()
    """The objects that broken files, failed builds and refused policy documents may define."""
    refused_specs: Mapping[WorkloadKey, Sequence[SourceItem]] = field(default_factory=dict)
    """The documents of the `refused` workloads."""
    default_policy: str | None = None
    """The pipeline's default policy."""
    chart_digests: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    """The digests of the archive and the OCI manifest of each remote chart, by its URL and version."""
    rendered_origins: Mapping[ObjectKey, RenderedOrigin] = field(default_factory=dict)
    """The key of an Application has no namespace if only its parent sets one."""
    overlays: Mapping[str, Object] = field(default_factory=dict)
    """The root kustomizations, by folder."""
    derive_policy: DerivePolicy | None = field(default=None, compare=False)
    memo: dict[Hashable, Any] = field(default_factory=dict, init=False, compare=False, repr=False)
    """The indexes and results that the derivation of one workload's policy leaves for later ones."""

    def without_irrelevant_warnings(self) -> Source:
        """Return a copy without the spec warnings that do not apply under each workload's strategy."""
        irrelevant = {
            key: {warning for warning in warnings if not self._is_warning_relevant(key, warning)}
            for key, warnings in self.specs.iter_warnings()
        }
        remaining = {
            key: tuple(warning for warning in warnings if warning not in irrelevant[key])
            for key, warnings in self.specs.iter_warnings()
            if irrelevant[key]
        }
        if not remaining:
            return self
        removed = {warning for dropped in irrelevant.values() for warning in dropped}
        warnings = tuple(warning for warning in self.warnings if warning not in removed)
        return replace(self, specs=self.specs.with_warnings(remaining), warnings=warnings)

    def _is_warning_relevant(self, key: WorkloadKey, warning: Problem) -> bool:
        kind = self.kinds.get(key.kind)
        # The policy is merged only if the answer depends on the strategy.
        if kind is None or all(kind.under(strategy).warning_applies(warning) for strategy in Strategy):
            return True
        return kind.under(self.policy(key).policy.strategy).warning_applies(warning)

    def policy(self, key: WorkloadKey, default: str | None = None) -> MergedPolicy:
        """Return the policy for the next revision of an accepted spec, as far as Git and the settings tell.

        Every command gets the effective policy here. If the result has problems, the policy is unknown, and
        its values must not be shown or followed. `default` overrides `default_policy`.
        """
        if self.derive_policy is None:
            return self.policy_with(key, None, default)
        return self.derive_policy(self, key, default)

    def remember[Value](self, name: Hashable, build: Callable[[], Value]) -> Value:
        """Build an index of the whole source once, for all workloads."""
        if name not in self.memo:
            self.memo[name] = build()
        value: Value = self.memo[name]
        return value

    def written_fields(self, key: WorkloadKey, default: str | None = None) -> dict[str, Any]:
        """Return the fields that the policy documents of an accepted spec write, by attribute."""
        return merge_written(self.list_documents(key, default))

    def list_documents(self, key: WorkloadKey, default: str | None = None) -> list[PolicyDocument]:
        """Return the policy documents of an accepted spec, by precedence."""
        (selection,) = self._list_selections(key, default)
        return select_documents(selection, self.policies.rollout_policies)

    def policy_with(
        self, key: WorkloadKey, derivation: Derivation | None, default: str | None = None
    ) -> MergedPolicy:
        """Merge the documents with these derived fields, and validate the result."""
        return self.with_derived_route(key, derivation)._merge(key, derivation, default)

    def with_derived_route(self, key: WorkloadKey, derivation: Derivation | None) -> Source:
        """Return the source as if the workload's RevisionRollout also had the derived route settings."""
        if derivation is None or not {"route", "gateway"} & derivation.fields.keys():
            return self
        derived = derivation.spec
        rollout = self.policies.revision_rollouts.get(key)
        if rollout is None:
            # It writes no field, so that each keeps its origin.
            empty = Derivation({}).spec
            rollout = RevisionRollout(key.name, key, None, empty, self.specs.file(key), is_derived=True)
        if (written := rollout.fields) is None:
            return self
        settings = {
            name: getattr(gateway, name)
            for gateway in filter(None, (derived.gateway, written.gateway))
            for name in gateway.model_fields_set
        }
        route = written.route if written.is_written("route") else derived.route
        combined = copy.replace(written, route=route, gateway=GatewayModel.model_construct(**settings))
        own = {key: replace(rollout, routing=read_route_fields(combined))}
        rollouts = ChainMap(own, self.policies.revision_rollouts)  # type: ignore[arg-type]  # only read
        return replace(self, policies=replace(self.policies, revision_rollouts=rollouts))

    def _merge(self, key: WorkloadKey, derivation: Derivation | None, default: str | None) -> MergedPolicy:
        revision_rollout = self.policies.revision_rollouts.get(key)
        (selection,) = self._list_selections(key, default)
        merged = merge_policy(selection, self.policies.rollout_policies, derivation)
        if missing := self._find_missing_capabilities(merged, key, revision_rollout):
            merged = replace(merged, problems=(*merged.problems, *missing))
        else:
            merged = self._resolve_route(merged, key, revision_rollout)
        problems = (
            *merged.problems,
            *self._find_unsupported(merged, key),
            *self._find_missing_requests(merged, key),
            *self._find_shared_backends(key),
            *self._find_unkept_steps(merged, key),
        )
        problems = add_causes(problems, self.find_suspects(key, default), selection.file)
        if revision_rollout is not None and revision_rollout.is_derived:
            revision_rollout = None
        file = revision_rollout.file if revision_rollout is not None else self.specs.file(key)
        route_warnings = (_locate_problem(warning, revision_rollout, file) for warning in merged.warnings)
        return replace(
            merged,
            policy=drop_default_strategy(merged.policy, self.kinds.get(key.kind)),
            problems=tuple(_locate_problem(problem, revision_rollout, file) for problem in problems),
            warnings=() if problems else (*route_warnings, *self._lint(merged, key, selection)),
        )

    def find_suspects(self, key: WorkloadKey, default: str | None = None) -> list[Suspect]:
        """Return the suspects that the policy of an accepted spec may depend on."""
        if not self.suspects:
            return []
        (selection,) = self._list_selections(key, default)
        documents = select_suspects(self.suspects, key, selection, self.policies.rollout_policies)
        return [*documents, *self._find_route_suspects(key)]

    def is_suspended(self, key: WorkloadKey, default: str | None = None) -> bool:
        """Return whether a legible `suspend: true` applies, even if the spec or the policy is broken."""
        return any(
            is_suspended(self.suspects, key, selection, self.policies.rollout_policies)
            for selection in self._list_selections(key, default)
        )

    def find_rendered_origin(self, key: ObjectKey) -> RenderedOrigin | None:
        return self.rendered_origins.get(key) or self.rendered_origins.get(replace(key, namespace=""))

    def may_hide(self, kind: str) -> bool:
        """Return whether an object of this kind may be in a part of the source that cannot be read."""
        kinds = (kind, ANY_KIND, NO_POLICY, "ChartRelease")
        return bool(self.repository_error) or any(suspect.outline.kind in kinds for suspect in self.suspects)

    def find_unread_specs(self, key: WorkloadKey) -> list[Suspect]:
        """Return the suspects that may be the spec of a workload."""
        return [suspect for suspect in self.suspects if suspect.may_be([key.kind], key.namespace, [key.name])]

    def _list_selections(self, key: WorkloadKey, default: str | None) -> list[PolicySelection]:
        """Return a selection for each place where the spec may be. An accepted spec has exactly one."""
        places = [
            (item.file, item.annotations.get(POLICY_ANNOTATION)) for item in self.refused_specs.get(key, ())
        ]
        if key in self.specs:
            places = [(self.specs.file(key), self.annotations.get(key, {}).get(POLICY_ANNOTATION))]
        elif not places:
            for suspect in self.find_unread_specs(key):
                places += [(suspect.file, name) for name in suspect.outline.references] or [
                    (suspect.file, None)
                ]
        rollout = self.policies.revision_rollouts.get(key)
        default = default or self.default_policy
        return [
            PolicySelection(
                file, rollout, name, default, self.defaults_to_cluster_proof, self.unreadable_files
            )
            for file, name in places or [(file, None) for file in self.unreadable_files or ("",)]
        ]

    def _find_route_suspects(self, key: WorkloadKey) -> Iterator[Suspect]:
        """Yield the suspects that may be objects from which the workload's route is derived."""
        rollout = self.policies.revision_rollouts.get(key)
        if rollout is None or rollout.routing is None:
            return
        needed: list[tuple[Sequence[str], Sequence[str]]] = [
            (["Service"], [name]) for name in rollout.routing.services
        ]
        for route in self.replaced_route_keys(key):
            if route in self.passthrough:
                named = list(iter_strings(self.passthrough[route].value.get("spec")))
                needed += [([route.kind], [route.name]), ([MODEL_SERVER, "Service", "InferencePool"], named)]
            else:
                needed.append(([*ROUTE_GROUPS], [route.name]))
        for suspect in self.suspects:
            is_named = any(suspect.may_be(kinds, key.namespace, names) for kinds, names in needed)
            # A picker's companions are found by their selectors, so their names prove nothing.
            is_companion = suspect.may_be(COMPANION_KINDS, key.namespace) and self.picker_inputs(key)
            if (is_named and suspect.outline.names) or (is_companion and suspect.outline.namespaces):
                yield suspect

    def replaced_route_key(self, key: WorkloadKey) -> ObjectKey | None:
        """Return the key of the source route that this workload's generated route replaces, if any."""
        revision_rollout = self.policies.revision_rollouts.get(key)
        if revision_rollout is None or revision_rollout.routing is None or not revision_rollout.routing.route:
            return None
        routing = revision_rollout.routing
        candidates = [
            route_key(key.namespace, kind, routing.route)
            for kind in ROUTE_GROUPS
            if routing.route_kind in ("", kind)
        ]
        present = (
            found for found in candidates if found in self.passthrough or found in self.refused_objects
        )
        return next(present, candidates[0])

    def replaced_route_keys(self, key: WorkloadKey) -> list[ObjectKey]:
        """Return the keys of all source routes that the workload names."""
        first = self.replaced_route_key(key)
        return [first, *(replace(first, name=name) for name in self._more_routes(key))] if first else []

    def generated_route_keys(self, key: WorkloadKey) -> list[ObjectKey]:
        """Return the keys of all routes that are generated for the workload."""
        first = self.generated_route_key(key)
        names = (further_route_name(key, name) for name in self._more_routes(key))
        return [first, *(replace(first, name=name) for name in names)] if first else []

    def _more_routes(self, key: WorkloadKey) -> tuple[str, ...]:
        rollout = self.policies.revision_rollouts.get(key)
        return rollout.routing.more_routes if rollout and rollout.routing else ()

    def picker_inputs(self, key: WorkloadKey) -> list[str]:
        """Return the digests of the objects that may go into the workload's endpoint picker template."""
        rollout = self.policies.revision_rollouts.get(key)
        picker = rollout.routing.gateway.endpoint_picker if rollout and rollout.routing else None
        if picker is None or picker.template is None:
            return []
        objects = self.passthrough
        deployment = ObjectKey(key.namespace, "apps", "Deployment", picker.template)
        own = objects.digest(deployment) if deployment in objects else ""
        return [own, objects.picker_companion_digests.get(key.namespace, "")]

    def template_server_key(self, key: WorkloadKey) -> ObjectKey | None:
        """Return the ModelServer whose only use is as the template of this workload's own, if any."""
        replaced = self.replaced_route_key(key)
        if replaced is None or replaced.kind != MODEL_ROUTE or key not in self.specs:
            return None
        return self.unshared_server_key(key, self.policy_with(key, None).policy.gateway)

    def unshared_server_key(self, key: WorkloadKey, gateway: Gateway | None) -> ObjectKey | None:
        """Return the ModelServer that a route configuration copies, unless other routes use it too."""
        if gateway is None or gateway.model_routing is None:
            return None
        name = gateway.model_routing.server_name
        is_shared = len(self.passthrough.router_objects.routes_to((key.namespace, name))) > 1
        return None if is_shared else ObjectKey(key.namespace, MODEL_ROUTE_GROUP, MODEL_SERVER, name)

    def generated_route_key(self, key: WorkloadKey) -> ObjectKey | None:
        """Return the key of the route that is generated for this workload, if any."""
        revision_rollout = self.policies.revision_rollouts.get(key)
        if revision_rollout is None or revision_rollout.routing is None or revision_rollout.routing.services:
            return None
        replaced = self.replaced_route_key(key)
        kind = replaced.kind if replaced is not None else HTTP_ROUTE
        return route_key(key.namespace, kind, route_name(key, revision_rollout.routing))

    def _find_missing_capabilities(
        self, merged: MergedPolicy, key: WorkloadKey, revision_rollout: RevisionRollout | None
    ) -> list[Problem]:
        kind, route_field = self.kinds.get(key.kind), ""
        if revision_rollout is not None and revision_rollout.routing is not None:
            routing = revision_rollout.routing
            route_field = "route" if routing.route or routing.services else "gateway"
        return list(check_capabilities(kind, merged.policy, route_field)) if kind is not None else []

    def _find_unsupported(self, merged: MergedPolicy, key: WorkloadKey) -> Iterator[Problem]:
        """Yield a problem for each part of a policy that the workload or the pipeline cannot support."""
        policy, kind = merged.policy, self.kinds.get(key.kind)
        yield from unmet_policy_requirements(
            policy,
            allows_cluster_proof=self.allows_cluster_proof,
            observes_cluster=self.defaults_to_cluster_proof,
            has_router_credentials=self.has_router_credentials,
        )
        # Parking keeps the partition at 100% between rollouts, which not every controller can honour.
        strategy_kind = kind.under(policy.strategy) if kind is not None and policy.parking else None
        if strategy_kind is not None and (
            why := strategy_kind.guarantees(self.specs[key].controls).no_parking_reason
        ):
            yield Problem(path="parking", code="POLICY_INVALID", message=why)
        # A policy with problems has no resolved route, so its strategy cannot be checked.
        if kind is not None and (policy.uses_optional_features or kind.needs_opt_in) and not merged.problems:
            yield from kind.check_policy(self.specs[key], policy)
            if why := why_share_cannot_follow(kind.under(policy.strategy), policy, self.specs[key]):
                yield Problem(path="capacity", code="POLICY_INVALID", message=why)

    def _find_unkept_steps(self, merged: MergedPolicy, key: WorkloadKey) -> Iterator[Problem]:
        kind = self.kinds.get(key.kind)
        if kind is not None and merged.derivation and merged.derivation.complete and not merged.problems:
            yield from refuse_unkept_steps(
                StepForecast(merged.policy, kind.under(merged.policy.strategy), self.specs[key])
            )

    def _find_shared_backends(self, key: WorkloadKey) -> Iterator[Problem]:
        kind = self.kinds.get(key.kind)
        if kind is not None and kind.needs_opt_in:
            owners = self.passthrough.pod_owners(key.namespace, self.specs)
            pods = exposure_of(self.specs[key].text, key, NO_INJECTION).pods
            yield from check_shared_backends(key, pods, self.passthrough.neighbours(key.namespace), owners)

    def _find_missing_requests(self, merged: MergedPolicy, key: WorkloadKey) -> Iterator[Problem]:
        probes = (check.probe for step in merged.policy.steps for check in step.checks if check.probe)
        for name in sorted({probe.requests_name for probe in probes if not probe.requests} - {""}):
            is_refused = name in self.policies.probe_requests
            reason = "is refused" if is_refused else describe_absence(self.unreadable_files)
            message = f"ProbeRequests {name}, which its probe names, {reason}; {LAST_POLICY_STAYS}"
            yield Problem(file=self.specs.file(key), code="POLICY_UNKNOWN", message=message)

    def _lint(
        self, merged: MergedPolicy, key: WorkloadKey, selection: PolicySelection
    ) -> tuple[Problem, ...]:
        policy, kind = merged.policy, self.kinds.get(key.kind)
        documents_by_field = find_field_origins(
            merged, self.policies.revision_rollouts.get(key), self.policies.rollout_policies
        )
        if kind is None or not documents_by_field:
            return ()
        forecast = StepForecast(policy, kind.under(policy.strategy), self.specs[key])
        warnings = lint_workload(
            forecast,
            documents_by_field,
            has_metrics=self.has_metrics,
            observes=self.allows_cluster_proof,
            documents=select_documents(selection, self.policies.rollout_policies),
        )
        return tuple(dict.fromkeys(warnings))

    @property
    def _router_objects(self) -> RouterObjects:
        needs_parents = is_kthena_before_v1_1(self.kinds.values())
        return replace(self.passthrough.router_objects, needs_parents=needs_parents)

    def _resolve_route(
        self, merged: MergedPolicy, key: WorkloadKey, revision_rollout: RevisionRollout | None
    ) -> MergedPolicy:
        """Resolve the workload's `route` or `gateway` setting into its policy, or add the problems that
        prevent it.
        """
        kind = self.kinds.get(key.kind)
        if revision_rollout is None or revision_rollout.routing is None or kind is None:
            return resolve_route(merged, None)
        conflict = self._find_route_conflict(key, revision_rollout)
        if conflict is not None:
            return replace(merged, problems=(*merged.problems, conflict))
        routing, replaced, spec = revision_rollout.routing, self.replaced_route_key(key), self.specs[key]
        route_kind, kind = replaced.kind if replaced else HTTP_ROUTE, kind.under(merged.policy.strategy)
        is_written = not revision_rollout.written.keys().isdisjoint(("route", "gateway"))
        uses_router = route_kind == MODEL_ROUTE or routing.gateway.implementation == KTHENA_ROUTER
        route_input = RouteInput(
            key,
            kind,
            spec.text,
            routing,
            None,
            f"RevisionRollout {revision_rollout.name}" if is_written else DERIVED,
            route_kind,
            self._router_objects if uses_router else RouterObjects(),
            kind.by_component(spec.controls),
            unreadable_files=self.unreadable_files,
            neighbours=self.passthrough.neighbours(key.namespace),
            pod_owners=self.passthrough.pod_owners(key.namespace, self.specs),
            refused_backends=frozenset(
                (found.kind, found.name) for found in self.refused_objects if found.namespace == key.namespace
            ),
        )
        if named := [self._with_route(route_input, route) for route in self.replaced_route_keys(key)]:
            route_input = replace(named[0], more_routes=tuple(named[1:]))
        result = resolve_route(merged, route_input)
        if (gateway := result.policy.gateway) is not None and gateway.model_routing is not None:
            shared = shared_server_warnings(route_input, gateway, self.specs.pod_labels)
            result = replace(result, warnings=(*result.warnings, *shared))
        elif gateway is not None and not gateway.services:
            cut = warn_of_cut_streams(route_input, gateway, self.passthrough.neighbours)
            result = replace(result, warnings=(*result.warnings, *cut))
        forbidden = tuple(self._forbidden_grants(key, revision_rollout, result))
        return replace(merged, problems=(*merged.problems, *forbidden)) if forbidden else result

    def _with_route(self, route_input: RouteInput, route: ObjectKey) -> RouteInput:
        sharers = (other.routing for other in self.policies.sharing_route.get(route_input.key, ()))
        return replace(
            route_input,
            routing=replace(route_input.routing, route=route.name),
            route=self.passthrough[route].value if route in self.passthrough else None,
            route_is_refused=route in self.refused_objects,
            sharers=tuple(other for other in sharers if other and route.name in other.routes),
        )

    def _is_divisible(self, route: ObjectKey) -> bool:
        """Return whether a route may have rules for several workloads. A missing one is reported later."""
        return route.kind == HTTP_ROUTE and (
            route not in self.passthrough
            or len(backends_of(list_rules(self.passthrough[route].value), route.namespace)) > 1
        )

    def _forbidden_grants(
        self, key: WorkloadKey, revision_rollout: RevisionRollout, result: MergedPolicy
    ) -> Iterator[Problem]:
        """Refuse a route whose generated ReferenceGrant would be outside the allowed namespaces."""
        gateway = result.policy.gateway
        for namespace in render_reference_grants(key, gateway) if gateway is not None else ():
            if violation := self.restriction.violation(GATEWAY_GROUP, "ReferenceGrant", namespace, key.name):
                message = (
                    f"the route's mirror needs a ReferenceGrant, but {violation}. Remove the mirror, or "
                    "extend that setting of the pipeline"
                )
                yield Problem(
                    revision_rollout.file, revision_rollout.document, "spec", "NOT_ALLOWED", message
                )

    def _find_route_conflict(self, key: WorkloadKey, revision_rollout: RevisionRollout) -> Problem | None:
        """Return a problem if the workload cannot be the only owner of its route."""
        # `route` names a route of the source to take over; with `gateway`, a new route is generated.
        named = revision_rollout.routing is not None and bool(revision_rollout.routing.route)
        path, sharing = "spec.route" if named else "spec.gateway", self.policies.sharing_route.get(key, ())
        if sharing and not any(map(self._is_divisible, self.replaced_route_keys(key))):
            names = ", ".join(f"{rollout.workload.name} ({rollout.file})" for rollout in sharing)
            message = f"{names} matches the same requests; only one of the two routes would get them"
            return Problem(revision_rollout.file, revision_rollout.document, path, "ROUTE_NOT_OWNED", message)
        services = revision_rollout.routing.services if revision_rollout.routing else ()
        written = [
            name for name in services if self.passthrough.neighbours(key.namespace).get("Service", name)
        ]
        if written and not self.publishes_passthrough:
            message = (
                f"with others: Ignore, this pipeline does not publish Service {written[0]} and cannot change "
                "its selector; write others: Publish"
            )
            return Problem(
                revision_rollout.file, revision_rollout.document, "spec.route", "POLICY_INVALID", message
            )
        if named and not self.publishes_passthrough:
            message = (
                "with others: Ignore, this pipeline does not publish that route and cannot replace it; "
                "describe the route under `gateway` instead"
            )
            if (replaced := self.replaced_route_key(key)) and replaced.kind == MODEL_ROUTE:
                message = (
                    "with others: Ignore, this pipeline does not publish that ModelRoute and cannot replace "
                    "it; write others: Publish"
                )
            return Problem(revision_rollout.file, revision_rollout.document, path, "POLICY_INVALID", message)
        return None


def _locate_problem(problem: Problem, revision_rollout: RevisionRollout | None, file: str) -> Problem:
    """Locate a problem of a merged policy in a file. The field may be inherited from a RolloutPolicy."""
    if problem.file:
        return problem
    fields = revision_rollout.fields if revision_rollout is not None else None
    name = _INHERITABLE_FIELDS.get(re.split(r"[.\[]", problem.path)[0])
    # The RevisionRollout does not set this field, so `file` has no such path: name it in the message.
    if name is not None and (fields is None or not fields.is_written(name)):
        message = f"{problem.path} of its policy: {problem.message}"
        return replace(problem, file=file, path="", message=message)
    return problem.within(file, revision_rollout.document if revision_rollout is not None else 0).under(
        "spec"
    )


_INHERITABLE_FIELDS = {
    "steps": "steps",
    "proof": "proof",
    "strategy": "strategy",
    "route": "route",
    "gateway": "gateway",
    "capacity": "capacity",
    "retireDelay": "retire_delay",
    "parking": "parking",
    "replicasFrom": "replicas_from",
    "deletion": "deletion",
}
"""The fields that a workload may inherit or derive, mapped to their attribute names."""


def unreachable_source(why: str, kinds: Mapping[str, Kind]) -> Source:
    """Build an empty source for a repository that cannot be read; `why` is the error.

    Nothing counts as changed or deleted, and rollbacks continue. New freezes and policies are unknown, so no
    gate that advances a rollout may be opened.
    """
    message = f"{why}. No new gate opens. Merged gates, commands and rollbacks still work"
    return Source(
        commit="",
        specs=Specs({}, _no_content),
        refused={},
        passthrough=SourceObjects({}, _no_content),
        publishes_passthrough=False,
        refused_objects=frozenset(),
        policies=Policies(),
        annotations={},
        problems=(),
        warnings=(Problem(code="SOURCE_UNREACHABLE", message=message),),
        partly_unreadable=True,
        dry_commit=None,
        kinds=kinds,
        repository_error=why,
    )


def _no_content(_item: object) -> bytes:
    return b""
