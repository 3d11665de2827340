"""Validation of one ModelServing: the list of rules and the entry point.

All rules run, so that users see every problem at once.

Error codes:

    TYPE             a value of the wrong type; add or remove quotes
    REQUIRED         a missing name, roles, workerReplicas, template or container
    NAME             not a DNS label (unusual characters are shown as code points)
    NAME_TOO_LONG    a role name over 12 characters, or a generated pod name over 63
    LABEL            a label that the API server rejects
    DUPLICATE_ENTRY  two list entries with the same key: variable, port or mount path
    UNKNOWN_FIELD    a field that the CRD does not have
    FORMAT           a string that does not match the CRD's format
    DUPLICATE_NAME   two roles, containers, ports of a container or volumes with the same name
    RESERVED_KEY     a gitops-rollout.io/ label in a pod template
    RANGE            a number or length out of range
    ENUM             a value that is not among the allowed ones
    INT_OR_PERCENT   neither a non-negative integer nor a percentage from 0% to 100%
    STRATEGY         a setting that does not fit the chosen rollout strategy
    UNKNOWN_ROLE     a plugin or the gang policy names a role that does not exist
    VOLUME           a mount without a volume, or a volume with two sources
    RESOURCES        requests or limits with which the API server creates no pod
    IMAGE            an image name with a space or a non-ASCII character
    PORT             an invalid port number or name
    KIND             an unsupported apiVersion

Warning codes:

    UNKNOWN_FIELD        an unknown field outside the spec
    DUPLICATE_ENV        a variable set twice in a list that the CRD does not key by name
    ALIAS_CONFLICT       serviceAccount differs from serviceAccountName
    NO_EFFECT            Kthena overwrites the value
    CONTROLLER_LABEL     a pod template overwrites one of Kthena's labels
    UNKNOWN_PLUGIN       a plugin that no Kthena release registers
    UNKNOWN_STRATEGY     a rollout strategy that only the installed CRD has
    PAUSED_BY_PARTITION  the user's partition covers every replica
    NOT_PUBLISHED        metadata that is not copied to the output branch
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonicalize
from gitops_rollout.api.semantics.crd_validation import validate_against_schema
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.revision.canonical_form import source_text
from gitops_rollout.workloads.modelserving.revision.controls import controls_of
from gitops_rollout.workloads.modelserving.schema import API_VERSION, KIND, OBJECT, crd_schema, type_table
from gitops_rollout.workloads.modelserving.validation import names, own_labels, pods, spec_settings
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.validation.upstream import DEFAULT_RULES, UpstreamRules
from gitops_rollout.workloads.validation.validator import Validator
from gitops_rollout.workloads.values import without


def check_crd_schema(manifest: ServingManifest) -> Iterator[Problem]:
    """Validate the spec against the CRD."""
    yield from validate_against_schema(manifest.spec, crd_schema(), "spec")


VALIDATOR: Validator[ServingManifest] = Validator(
    kind=KIND,
    noun="a ModelServing",
    api_versions=(API_VERSION,),
    error_rules=(
        names.check_serving_identity,
        names.check_roles,
        names.check_generated_name_length,
        spec_settings.check_enums_and_ranges,
        spec_settings.check_role_counts,
        spec_settings.check_rolling_limits,
        spec_settings.check_settings_match_strategy,
        spec_settings.check_gang_policy,
        spec_settings.check_plugins,
        pods.check_containers,
        pods.check_volume_names,
        pods.check_images,
        pods.check_ports,
        pods.check_labels,
        pods.check_pods_can_be_created,
    ),
    warning_rules=(
        spec_settings.warn_paused_by_partition,
        spec_settings.warn_unknown_strategy,
        spec_settings.warn_unknown_plugins,
        pods.warn_duplicate_env,
        pods.warn_overwritten_scheduler,
        pods.warn_overwritten_env,
        own_labels.warn_overwritten_labels,
        pods.warn_service_account_conflict,
    ),
    source_text=source_text,
    controls_of=controls_of,
    schema_rule=check_crd_schema,
)


def check_model_serving(
    manifest: Object,
    default_namespace: str,
    known_fields: Collection[str] = (),
    upstream: UpstreamRules = DEFAULT_RULES,
) -> CheckResult:
    """Validate a ModelServing, without mutating it, and split it into source text and controls.

    The source text is the part that defines a revision; the controls are the rest, such as replicas.
    `known_fields` lists extra fields of the cluster's CRD.
    """
    typed = canonicalize(without(manifest, ("status",)), OBJECT, type_table())
    return replace(VALIDATOR, known_fields=known_fields, upstream=upstream).check(
        ServingManifest(manifest), manifest, typed, default_namespace
    )
