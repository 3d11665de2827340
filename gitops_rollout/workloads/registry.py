"""The registry of supported workload kinds.

Look up a kind by a document's API group and kind (`kind_of`) or by a name that users type, such as `ms`
(`kind_named`). These return kinds with default settings; `kinds_of` returns them configured for a pipeline's
controller versions. The module also converts workload references such as `ms/chat -n serving`, and collects
the schema facts that are needed across all kinds.
"""

import copy
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cache

from gitops_rollout.api.controllers import LATEST_KTHENA, RELEASED_BEFORE_V1_1, Dynamo, Kthena
from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.metrics.pod_selectors import Exporter
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.semantics import go_types
from gitops_rollout.api.semantics.crd_schema import Schema
from gitops_rollout.api.semantics.paths import strip_indices
from gitops_rollout.api.settings.relaxed_rules import RelaxedRule
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.deployment.kind import DEPLOYMENT, DeploymentKind
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH, DynamoGraphKind
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING, ModelServingKind
from gitops_rollout.workloads.observation.pod_labels import Exposure, template_labels
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.metadata import without_pod_labels
from gitops_rollout.workloads.validation.upstream import UpstreamRules

InstalledSchemas = Mapping[str, Mapping[str, Schema]]
"""The schemas of the installed CRDs, by kind and API version."""

KINDS: dict[tuple[str, str], Kind] = {}
"""The kinds whose every object is a workload, keyed by (API group, kind)."""
_OPT_IN_KINDS: dict[tuple[str, str], Kind] = {}
"""The kinds whose objects are workloads only if a RevisionRollout names them."""
KINDS_BY_ALIAS: dict[str, Kind] = {}


def register_kind(kind: Kind) -> None:
    """Make every command support a kind. Call it before the first pipeline is opened."""
    table = _OPT_IN_KINDS if kind.needs_opt_in else KINDS
    table[kind.api_versions[0].partition("/")[0], kind.kind] = kind
    KINDS_BY_ALIAS.update(index_kinds_by_alias([kind]))


def list_exporters(kind: Kind, spec: Object, name: str) -> list[tuple[str, Exporter]]:
    """Describe each component of the object `name` as a metrics source."""
    return list(kind.exporters(spec, name))


def exposure_of(spec: Object, key: WorkloadKey, injection: Injection) -> Exposure:
    """Describe how other objects can select a workload. For an unknown kind, use its pod templates alone."""
    kind = kind_named(key.kind)
    return kind.exposure(spec, key, injection) if kind else Exposure(template_labels(spec))


def deletion_labels(spec: Object) -> frozenset[tuple[str, str]]:
    """Return the `Kind.deletion_labels` of a spec of any kind."""
    kind = kind_named(text(spec.get("kind")))
    return kind.deletion_labels(spec) if kind else frozenset()


def renamed_exposure(spec: Object, key: WorkloadKey, name: str) -> Exposure:
    """Describe the object `name` that strategy Parallel would create for a spec."""
    published = without_pod_labels(spec, [label for label, _ in deletion_labels(spec)])
    return exposure_of(published, replace(key, name=name), Injection({}))


@dataclass(frozen=True, slots=True)
class UpstreamSettings:
    """The settings that decide which schemas and copied rules the kinds validate with."""

    relaxed_rules: tuple[RelaxedRule, ...] = ()
    schemas: InstalledSchemas = field(default_factory=dict)
    """A kind that is missing here uses its bundled schema."""
    dynamo_version: str | None = None


_NO_UPSTREAM_SETTINGS = UpstreamSettings()


def known_kinds(
    kthena: Kthena | None = None,
    dynamo: Dynamo | None = None,
    known_fields: Iterable[str] = (),
    upstream: UpstreamSettings = _NO_UPSTREAM_SETTINGS,
) -> Mapping[tuple[str, str], Kind]:
    """Return the kinds configured for the controllers that run in the cluster.

    Without `kthena`, Kthena v1.0 is assumed. Without `dynamo`, each graph's own annotations
    decide. `known_fields` lists extra field paths that the cluster's CRDs have. Any other registered kind is
    returned unchanged.
    """
    extra_fields = tuple(sorted({strip_indices(path) for path in known_fields}))
    relaxed, installed = upstream.relaxed_rules, upstream.schemas
    serving_rules = UpstreamRules(relaxed, installed.get(MODEL_SERVING.kind, {}))
    graph_rules = UpstreamRules(relaxed, installed.get(DYNAMO_GRAPH.kind, {}), upstream.dynamo_version)
    serving = ModelServingKind(
        CONTROLLERS[kthena or LATEST_KTHENA], kthena is None, extra_fields, upstream=serving_rules
    )
    configured: Mapping[str, Kind] = {
        serving.kind: serving,
        DYNAMO_GRAPH.kind: DynamoGraphKind(dynamo, extra_fields, upstream=graph_rules),
    }
    kinds = {name: configured.get(kind.kind, kind) for name, kind in KINDS.items()}
    for name, kind in _OPT_IN_KINDS.items():
        is_ours = kind is DEPLOYMENT
        kinds.setdefault(name, DeploymentKind(extra_fields, UpstreamRules(relaxed)) if is_ours else kind)
    return kinds


def kinds_of(pipeline: Pipeline, schemas: InstalledSchemas | None = None) -> Mapping[tuple[str, str], Kind]:
    """Return the kinds configured with a pipeline's controller settings."""
    upstream = UpstreamSettings(pipeline.relaxed_rules, schemas or {}, pipeline.dynamo_version)
    return known_kinds(pipeline.kthena, pipeline.dynamo, pipeline.known_fields, upstream)


def list_spec_schemas(kinds: Iterable[Kind]) -> list[Schema]:
    """Return the bundled schemas of `spec`, and the installed ones that these kinds are configured with."""
    return [schema for kind in list(kinds) or known_kinds().values() for schema in kind.spec_schemas()]


def index_kinds_by_alias(kinds: Iterable[Kind]) -> dict[str, Kind]:
    """Map each lower-case name that users may type, such as `ms` or `modelservings`, to its kind."""
    return {alias.lower(): kind for kind in kinds for alias in (kind.short, kind.kind, f"{kind.kind}s")}


@cache
def quantity_fields() -> frozenset[str]:
    """Return the names of the fields that hold Kubernetes quantities, across all kinds."""
    tables = (kind.type_table() for kind in known_kinds().values())
    return frozenset(name for table in tables for name in go_types.quantity_fields(table))


def kind_of(document: Object) -> Kind | None:
    """Return a document's kind, whatever its API version; None unless every such object is a workload."""
    group, _, _ = text(document.get("apiVersion")).partition("/")
    return KINDS.get((group, text(document.get("kind"))))


def kind_named(name: str) -> Kind | None:
    """Return the kind for a name or abbreviation, ignoring case."""
    return KINDS_BY_ALIAS.get(name.lower())


def parse_workload_reference(reference: str, namespace: str = "default") -> WorkloadKey | None:
    """Parse `ms/chat -n serving` or `ModelServing/chat`. Return None if it is not a workload reference."""
    parts = reference.split()
    if len(parts) == 3 and parts[1] in ("-n", "--namespace"):
        namespace = parts[2]
    elif len(parts) != 1:
        return None
    kind_name, slash, name = parts[0].partition("/")
    kind = kind_named(kind_name) if slash else None
    return WorkloadKey(namespace, kind.kind, name) if kind is not None and name else None


def workload_ref(key: WorkloadKey) -> str:
    """Format a workload key as users type it: `ms/chat -n serving`."""
    kind = kind_named(key.kind)
    return f"{kind.short if kind else key.kind}/{key.name} -n {key.namespace}"


def drop_default_strategy(policy: Policy, kind: Kind | None) -> Policy:
    """Remove `strategy: InPlace` from a policy if that is how the kind rolls out anyway.

    A ModelServing always updates in place through its partition. Unlike an in-place graph, it does not depend
    on a field that the cluster might prune, so the extra checks of that strategy must not apply.
    """
    redundant = (
        policy.strategy is Strategy.IN_PLACE and kind is not None and kind.under(policy.strategy) == kind
    )
    return copy.replace(policy, strategy=None) if redundant else policy


@cache
def optional_scalar_fields() -> frozenset[str]:
    """Return the names of the fields in which `0` or `false` differs from an absent value."""
    structs = (struct for kind in known_kinds().values() for struct in kind.type_table().values())
    fields = (entry for struct in structs for entry in struct.items())
    # A type such as ["*", "i32"] is a Go pointer to a scalar.
    pointers = {name for name, type_ in fields if type_[0] == "*" and isinstance(type_[1], str)}
    return frozenset({*pointers, "weight"})  # the weight of a route's backend defaults to 1


register_kind(MODEL_SERVING)
register_kind(DYNAMO_GRAPH)
register_kind(DEPLOYMENT)


def is_kthena_before_v1_1(kinds: Iterable[Kind]) -> bool:
    """Return whether these kinds are configured for such a release, as opposed to assuming it."""
    return any(
        isinstance(kind, ModelServingKind)
        and not kind.version_assumed
        and kind.controller.version in RELEASED_BEFORE_V1_1
        for kind in kinds
    )
