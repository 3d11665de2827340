"""Reject changes that the API server or Dynamo's operator forbids on an existing DynamoGraphDeployment.

The new spec is compared with the last one that passed validation, so that the error appears before anything
reaches the output branch. A spec's text is the part that defines its revision; its controls are the rest.

Error codes:

    COMPONENT_SET    a component was added, removed or renamed
    IMMUTABLE        a change of framework, topology, transfer policy, minAvailable, single- or multi-node,
                     node count, type, the target of an override, inter-pod layout, provider, or a power limit
                     and the GPUs and nodes that it covers
    SCALING_ADAPTER  a change of replicas that a scaling adapter owns
"""

from collections.abc import Container, Iterator

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonicalize, forms_equal
from gitops_rollout.api.semantics.go_types import TypeRef
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.dynamograph.constants import (
    DEFAULT_GPU,
    INTER_POD,
    POWER_LIMIT,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.controllers import providers_at_creation
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision.canonical_form import transfer_policy
from gitops_rollout.workloads.dynamograph.revision.controls import allows_engine_change, component_replicas
from gitops_rollout.workloads.dynamograph.revision.defaults import with_defaults
from gitops_rollout.workloads.dynamograph.roles import list_roles
from gitops_rollout.workloads.dynamograph.schema import COMPONENT, GRAPH, type_table
from gitops_rollout.workloads.dynamograph.validation.versions import BEFORE_1_8, SINCE_1_5, SINCE_1_6
from gitops_rollout.workloads.validation.upstream import webhook_problem
from gitops_rollout.workloads.values import read_count

_CREATE_NEW_GRAPH = "create a new graph under another name to change it"
_LAYOUT_FIELDS = (("gpuMemoryService", "mode"), ("failover", "mode"))


def check_update(
    old_text: Object, old_controls: Object, new: Spec, operator_mode: Dynamo | None
) -> tuple[Problem, ...]:
    """Return the forbidden changes in `new`, compared with the last accepted text and controls."""
    before, after = GraphManifest(old_text), GraphManifest(new.text)
    problems = [
        *_check_engine(before, after, new.controls),
        *_check_graph_fields(before, after),
        *_check_workload_provider(old_controls, new.controls, operator_mode),
        *_check_component_set(before, after),
    ]
    old = before.by_name()
    for component in after.components():
        if component.name in old:
            problems += _check_component(old[component.name], component)
            problems += _check_counts(component, old_controls, new.controls)
    return tuple(problems)


def _immutable(path: str, why: str = "", versions: Container[str] | None = None) -> Problem:
    return webhook_problem(path, "IMMUTABLE", f"immutable: {why}{_CREATE_NEW_GRAPH}", versions)


def _check_engine(before: GraphManifest, after: GraphManifest, controls: Object) -> Iterator[Problem]:
    """Reject another `backendFramework`, unless an annotation allows it. That works from 1.8 on."""
    old, new = (text(side.spec.get("backendFramework")) for side in (before, after))
    if old == new:
        return
    change = f"{old or '(none)'} -> {new or '(none)'}"
    obstacles = [
        part.name for side in (before, after) for part in side.components() if _is_tied_to_engine(part)
    ]
    if not allows_engine_change(controls):
        yield _immutable("spec.backendFramework", f"{change}; ")
    elif obstacles:
        yield _immutable("spec.backendFramework", f"{change}, as {obstacles[0]} depends on the engine; ")
    else:
        yield _immutable("spec.backendFramework", f"{change} needs Dynamo v1.8; ", BEFORE_1_8)


def _is_tied_to_engine(component: Component) -> bool:
    shares_gpus = any(component.feature(name) is not None for name, _ in _LAYOUT_FIELDS)
    return component.type == "planner" or component.multinode or component.uses_checkpoint or shares_gpus


def _check_graph_fields(before: GraphManifest, after: GraphManifest) -> Iterator[Problem]:
    if not _field_equal(GRAPH, "topologyConstraint", before.topology(), after.topology()):
        yield _immutable("spec.topologyConstraint")
    policies: list[Json] = [{"kvTransferPolicy": transfer_policy(side) or None} for side in (before, after)]
    if not _field_equal(GRAPH, "experimental", *policies):
        yield _immutable("spec.experimental.kvTransferPolicy")
    overrides = (side.spec.get("providerOverride") for side in (before, after))
    yield from _check_provider_override("spec.providerOverride", *overrides)


def _field_equal(struct: TypeRef, field: str, old: Json, new: Json) -> bool:
    forms = (canonicalize({field: side}, struct, type_table()).form for side in (old, new))
    return forms_equal(*forms)


def _check_provider_override(path: str, old: Json, new: Json) -> Iterator[Problem]:
    for field in ("apiVersion", "target"):
        if old is not None and new is not None and text(at(old, field)) != text(at(new, field)):
            yield _immutable(f"{path}.{field}")


def _check_workload_provider(old: Object, new: Object, operator_mode: Dynamo | None) -> Iterator[Problem]:
    """Reject a change of the provider annotation, except to the value that the operator wrote over it."""
    before, after = (at(side, "metadata", "annotations", WORKLOAD_PROVIDER) for side in (old, new))
    chosen = providers_at_creation(operator_mode, mapping(at(old, "metadata", "annotations")))
    is_correction = before is not None and before not in chosen and after in chosen
    if before != after and not is_correction:
        path = f"metadata.annotations[{WORKLOAD_PROVIDER}]"
        yield webhook_problem(path, "IMMUTABLE", "immutable: only the operator writes it; leave it as it was")


def _check_component_set(before: GraphManifest, after: GraphManifest) -> Iterator[Problem]:
    old, new = set(before.by_name()), set(after.by_name())
    if old != new:
        message = (
            f"components {', '.join(sorted(old))} -> {', '.join(sorted(new))}: the operator refuses to add "
            "or remove any; create a new graph under another name"
        )
        yield webhook_problem(after.components_path, "COMPONENT_SET", message)


def _check_component(old: Component, new: Component) -> Iterator[Problem]:
    if old.multinode != new.multinode:
        yield _immutable(f"{new.path}.multinode", "a component cannot switch between one node and several; ")
    elif old.nodes != new.nodes:
        yield _immutable(f"{new.path}.multinode.nodeCount", f"{old.nodes} -> {new.nodes}; ", SINCE_1_6)
    if old.is_lpx != new.is_lpx:
        yield _immutable(new.path, "the type cannot change to or from lpx; ")
    else:
        yield from _check_type(old, new)
    yield from _check_roles(old, new)
    constraints = (side.as_v1beta1.get("topologyConstraint") for side in (old, new))
    if not _field_equal(COMPONENT, "topologyConstraint", *constraints):
        yield _immutable(f"{new.path}.topologyConstraint")
    for feature, field in _LAYOUT_FIELDS:
        old_mode, new_mode = (
            at(with_defaults(side.as_v1beta1), "experimental", feature, field) for side in (old, new)
        )
        # Only a switch to or from the inter-pod layout is forbidden. An intra-pod feature may come and go.
        if (old_mode == INTER_POD) != (new_mode == INTER_POD):
            yield _immutable(
                f"{new.feature_path(feature)}.{field}", "the inter-pod layout cannot be turned on or off; "
            )
    if _scales_as_group(old) != _scales_as_group(new):
        yield _immutable(f"{new.feature_path('grove')}.forceScalingGroup")
    before, after = (side.as_v1beta1.get("providerOverride") for side in (old, new))
    yield from _check_provider_override(f"{new.path}.providerOverride", before, after)
    if read_count(old.override_minimum, 1) != read_count(new.override_minimum, 1):
        yield _immutable(f"{new.path}.providerOverride.value", "its minAvailable; ", SINCE_1_6)
    yield from _check_power_limit(old, new)


def _check_type(old: Component, new: Component) -> Iterator[Problem]:
    """Reject a change of the type once it is set. Each API version guards only its own field."""
    is_service = "componentType" in old.as_written and "name" not in new.as_written
    field, before = ("componentType", old.as_written) if is_service else ("type", old.as_v1beta1)
    after = new.as_written if is_service else new.as_v1beta1
    if before.get(field) and before[field] != after.get(field):
        why = f"{before[field]} -> {after.get(field) or '(none)'}; "
        yield _immutable(f"{new.path}.{field}", why, SINCE_1_5)


def _check_roles(old: Component, new: Component) -> Iterator[Problem]:
    """Check the roles' provider overrides, which cannot come or go together with the list of roles."""
    before, after = (
        {text(role.get("name")): role.get("providerOverride") for role in list_roles(side.as_v1beta1)}
        for side in (old, new)
    )
    if bool(before) != bool(after) and any((before or after).values()):
        message = (
            "the operator refuses to add or remove roles that have a providerOverride. Take two rollouts, "
            "the first of which leaves the roles named but without overrides. Naming them alone is not "
            "published, so combine it with another change of this component"
        )
        yield webhook_problem(f"{new.path}.roles", "IMMUTABLE", message)
    for index, (name, override) in enumerate(after.items()):
        path = f"{new.path}.roles[{index}].providerOverride"
        yield from _check_provider_override(path, before.get(name), override)


def _scales_as_group(component: Component) -> bool:
    return mapping(component.feature("grove")).get("forceScalingGroup") is True


def _check_power_limit(old: Component, new: Component) -> Iterator[Problem]:
    """Reject changes to a power limit, or to the GPUs and nodes under it: Dynamo's planner relies on them."""
    before, after = (at(side.template, "metadata", "annotations", POWER_LIMIT) for side in (old, new))
    if before != after:
        yield _immutable(f"{new.path}.podTemplate.metadata.annotations[{POWER_LIMIT}]")
    elif before is not None and (_gpu_limit_and_request(old), old.nodes) != (
        _gpu_limit_and_request(new),
        new.nodes,
    ):
        yield _immutable(new.path, "GPUs and nodes cannot change under a power limit; ")


def _gpu_limit_and_request(component: Component) -> tuple[str, str]:
    resources = canonicalize(
        component.main_container.get("resources"), ["struct", "core.ResourceRequirements"], type_table()
    )
    limit, request = (text(at(resources.form, field, DEFAULT_GPU)) for field in ("limits", "requests"))
    return limit, request


def _check_counts(component: Component, old: Object, new: Object) -> Iterator[Problem]:
    """Reject a change of `minAvailable` once it is set, or of replicas that a scaling adapter owns.

    `old` and `new` are the controls of the whole graph.
    """
    name = component.name
    before, after = (mapping(at(side, "components", name)) for side in (old, new))
    min_available = before.get("minAvailable")
    if min_available is not None and read_count(min_available, 1) != read_count(after.get("minAvailable"), 1):
        # The operator would accept a move into the override, but only within one update.
        moved = "its removal would be published before the override that replaces it; "
        yield _immutable(f"{component.path}.minAvailable", moved if component.override_minimum else "")
    minimum = read_count(after.get("minAvailable"), 1)
    if min_available is None and minimum not in (1, at(old, "minimums", name)):
        yield _immutable(f"{component.path}.minAvailable", "the operator has set it to 1; ", SINCE_1_6)
    has_adapter = "scalingAdapter" in before or "scalingAdapter" in after
    # Removing `replicas` is allowed and hands the count to the adapter. A count that stays must not change.
    handed_over = "scalingAdapter" in after and "replicas" not in after
    if has_adapter and not handed_over and component_replicas(old, name) != component_replicas(new, name):
        message = (
            f"{component_replicas(old, name)} -> {component_replicas(new, name)}: "
            "a scaling adapter owns the replicas; "
            "scale the adapter, and leave the number here as it is"
        )
        yield webhook_problem(f"{component.path}.replicas", "SCALING_ADAPTER", message)
