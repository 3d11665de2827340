"""Validation of one DynamoGraphDeployment (a "graph"): the list of rules and the entry point.

All rules run, and each problem is reported at the path where the user wrote the value. Grove is the optional
orchestrator that Dynamo's operator can hand a graph's pods to.

A rule that only some releases have is a warning unless the settings name the release; see `versions`.

Error codes:

    TYPE               a value of the wrong type; add or remove quotes
    REQUIRED           a missing name, component or image, or neither of two alternatives
    NAME               a name that Kubernetes rejects (unusual characters are shown as code points)
    NAME_TOO_LONG      a generated name over 63 characters, or over Grove's limit for multi-node components
    LABEL              a label that the API server rejects
    DUPLICATE_ENTRY    two list entries with the same key: variable, port or mount path
    UNKNOWN_FIELD      a field that the CRD does not have
    FORMAT             a string that does not match the CRD's format
    DUPLICATE_NAME     two components (ignoring case), containers, ports, volumes or groups with one name
    DUPLICATE_TYPE     a second endpoint picker
    RESERVED_KEY       a gitops-rollout.io/ label that would reach pods
    RANGE              a number or length out of range, or a partition above the replicas
    ENUM               a value that is not among the allowed ones
    STRATEGY           a setting that conflicts with another one or with the component's type
    UNKNOWN_COMPONENT  rollout, restart or a contract names a component that does not exist
    OVERLAP            a component in two release groups
    PARTED             a release group separates prefill from decode without a compatibility contract
    VOLUME             a mount without a volume, or a volume with two sources
    RESOURCES          requests or limits with which the API server creates no pod
    IMAGE              an image name with a space or a non-ASCII character
    PORT               an invalid port number or name
    GROVE_ONLY         a Grove-only field in a graph that Grove does not run
    RUNTIME_VERSION    a runtime version that is unknown, or does not fit a setting
    KIND               an unsupported apiVersion

Warning codes:

    UNKNOWN_FIELD      an unknown field outside the spec
    DUPLICATE_ENV      a variable set twice in a list that the CRD does not key by name
    ALIAS_CONFLICT     serviceAccount differs from serviceAccountName
    NO_EFFECT          a null field, or a value that the operator ignores or overwrites
    HOLDS_WHOLE_GRAPH  a partition or pause, which blocks the whole graph under strategy Whole
    AFFINITY_NOT_KEPT  revisionAffinity, which strategy Whole cannot enforce
    NAME_SHORTENED     the operator shortens the graph's name for Grove
    GROVE_ONLY         valid only if Grove runs the graph, which is not known
    RESTART_ON_CREATE  a restart request, which is rejected when the object is first created
    NOT_PUBLISHED      metadata that is not copied to the output branch
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonicalize
from gitops_rollout.api.semantics.crd_schema import ANY, Schema
from gitops_rollout.api.semantics.crd_validation import validate_against_schema
from gitops_rollout.api.semantics.paths import Path, format_path
from gitops_rollout.workloads.dynamograph.constants import COMPONENT_PROVIDER, GROVE, WORKLOAD_PROVIDER
from gitops_rollout.workloads.dynamograph.controllers import providers_at_creation
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.revision.canonical_form import source_text
from gitops_rollout.workloads.dynamograph.revision.controls import controls_of
from gitops_rollout.workloads.dynamograph.schema import ALPHA, BETA, KIND, OBJECTS, crd_schema, type_table
from gitops_rollout.workloads.dynamograph.validation import (
    components,
    engine_rules,
    experimental_features,
    graph_settings,
    lpx_rules,
    names,
    operator_support,
    pods,
    provider_overrides,
    role_rules,
    rollout_block,
    runtime_rules,
    versions,
)
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES, UpstreamRules
from gitops_rollout.workloads.validation.validator import Validator
from gitops_rollout.workloads.values import problem, without


def check_crd_schema(graph: GraphManifest) -> Iterator[Problem]:
    """Validate the spec against the CRD. `spec.rollout` is skipped because no released CRD has it."""
    spec = without(graph.spec, ("rollout",))
    yield from validate_against_schema(spec, crd_schema(text(graph.value.get("apiVersion"))), "spec")


VALIDATOR: Validator[GraphManifest] = Validator(
    kind=KIND,
    noun="a graph",
    api_versions=(BETA, ALPHA),
    error_rules=(
        names.check_graph_identity,
        names.check_components,
        names.check_generated_name_length,
        versions.check_release_has_fields,
        components.check_replica_counts,
        components.check_endpoint_picker,
        runtime_rules.check_version_is_known,
        runtime_rules.check_picker_config,
        runtime_rules.check_planner_version,
        components.check_references,
        components.check_retune,
        components.check_storage_and_ingress,
        role_rules.check_roles,
        role_rules.check_role_templates,
        role_rules.check_multinode_type,
        role_rules.check_sidecar_mode,
        role_rules.check_sidecar_features,
        lpx_rules.check_lpx,
        lpx_rules.check_graph_with_lpx,
        lpx_rules.check_speculative_pair,
        engine_rules.check_one_engine,
        engine_rules.check_cache_path,
        engine_rules.check_elastic_command,
        engine_rules.check_checkpoint_failover,
        provider_overrides.check_overrides,
        provider_overrides.check_override_topology,
        provider_overrides.check_one_kind_of_minimum,
        provider_overrides.check_budgets,
        experimental_features.check_gpu_memory_service,
        experimental_features.check_failover,
        experimental_features.check_checkpoint,
        experimental_features.check_checkpoint_owner,
        graph_settings.check_backend_framework,
        graph_settings.check_variables,
        graph_settings.check_group_restart,
        graph_settings.check_restart,
        graph_settings.check_topology,
        graph_settings.check_kv_transfer_policy,
        graph_settings.check_annotations,
        graph_settings.check_volume_claims,
        operator_support.check_grove_only_fields,
        rollout_block.check_unknown_fields,
        rollout_block.check_component_entries,
        rollout_block.check_release_groups,
        rollout_block.check_contracts,
        pods.check_container_names,
        pods.check_volume_names,
        pods.check_images,
        pods.check_ports,
        pods.check_probe_handlers,
        pods.check_labels,
        pods.check_alpha_quantities,
        pods.check_pods_can_be_created,
    ),
    warning_rules=(
        rollout_block.warn_holds_whole_graph,
        rollout_block.warn_affinity_not_kept,
        names.warn_name_shortened,
        names.warn_provider_name_length,
        operator_support.warn_restart_on_create,
        operator_support.warn_grove_only_fields,
        operator_support.warn_ignored_fields,
        pods.warn_duplicate_env,
        pods.warn_overwritten_labels,
        pods.warn_service_account_conflict,
    ),
    source_text=source_text,
    controls_of=controls_of,
    schema_rule=check_crd_schema,
    excusable_rules=(rollout_block.check_prefill_decode_together,),
    own_fields=("rollout",),
)


def check_graph(
    manifest: Object,
    default_namespace: str,
    known_fields: Collection[str] = (),
    operator_mode: Dynamo | None = None,
    upstream: UpstreamRules = DEFAULT_RULES,
) -> CheckResult:
    """Validate a graph, without mutating it, and split it into source text and controls.

    The source text is the part that defines a revision; the controls are the rest, such as replicas.
    `known_fields` lists extra fields of the cluster's CRD, and `operator_mode` comes from the settings.
    """
    manifest, null_warnings = _drop_null_fields(manifest)
    type_ = OBJECTS.get(text(manifest.get("apiVersion")), OBJECTS[BETA])
    typed = canonicalize(without(manifest, ("status",)), type_, type_table())
    graph = GraphManifest(_with_provider_annotation(manifest, operator_mode))
    written = GraphManifest(manifest).annotations()
    validator = replace(
        VALIDATOR,
        error_rules=(
            *VALIDATOR.error_rules,
            lambda _: operator_support.check_written_provider(written, operator_mode),
        ),
        known_fields=known_fields,
        upstream=versions.with_assumed_version(upstream),
        warning_rules=(
            *VALIDATOR.warning_rules,
            lambda _: iter(null_warnings),
            lambda _: operator_support.warn_written_provider(written, operator_mode),
        ),
    )
    return validator.check(graph, manifest, typed, default_namespace)


def _with_provider_annotation(manifest: Object, operator_mode: Dynamo | None) -> Object:
    """Annotate the graph with the provider that the operator will choose, if that is known."""
    existing = GraphManifest(manifest).annotations()
    provider, *others = providers_at_creation(operator_mode, existing)
    if others or WORKLOAD_PROVIDER in existing:
        return manifest
    # The rules ask only whether it is Grove, and older releases know just these two.
    annotations = {**existing, WORKLOAD_PROVIDER: GROVE if provider == GROVE else COMPONENT_PROVIDER}
    return {**manifest, "metadata": {**mapping(manifest.get("metadata")), "annotations": annotations}}


# Drop the fields of a v1alpha1 DynamoGraphDeployment that are written as null. Dynamo's own recipes contain
# some. Server-side apply refuses null, but a v1alpha1 graph loses its nulls before that, when the operator
# converts it to v1beta1. They are left out of the published graph, too.


def _drop_null_fields(manifest: Object) -> tuple[Object, tuple[Problem, ...]]:
    """Return the graph without the null fields that its CRD would refuse, and a warning for each."""
    if manifest.get("apiVersion") != ALPHA:
        return manifest, ()
    dropped: list[Path] = []
    spec = _prune(manifest.get("spec"), crd_schema(ALPHA), (None, "spec"), dropped)
    message = "null counts as absent and is not published; write a value or remove the field"
    warnings = tuple(problem(format_path(path), "NO_EFFECT", message) for path in dropped)
    return {**manifest, "spec": spec} if dropped else manifest, warnings


def _prune(value: Json, schema: Schema, path: Path, dropped: list[Path]) -> Json:
    """Copy `value` without its null fields. Nulls in lists and maps are entries, and stay to be refused."""
    if isinstance(value, list) and schema.items is not None:
        return [_prune(item, schema.items, (path, index), dropped) for index, item in enumerate(value)]
    if not isinstance(value, dict):
        return value
    pruned: Object = {}
    for name, member in value.items():
        child = schema.fields.get(name, schema.values)
        if child is None:
            pruned[name] = member
        elif member is None and name in schema.fields and child.default is None and child.type != ANY:
            dropped.append((path, name))
        else:
            pruned[name] = _prune(member, child, (path, name), dropped)
    return pruned
