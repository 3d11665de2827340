"""Define what a revision of a DynamoGraphDeployment is: its source text and its canonical form.

The source text is the manifest without replicas and other controls. It keeps the user's API version, order,
spelling and omissions, and is what gets recorded. Parameters named `source` hold such a text.

The canonical form decides whether two texts are the same revision. It has one "projection" per component,
sorted by name: the component in v1beta1 form with defaults filled in, plus everything that the graph adds to
it, such as variables, annotations and labels. Fields that belong to the revision but affect no pod
(contracts, claims to create, ingresses) are listed separately. Pod API defaults are not filled in.
"""

from collections.abc import Iterator, Mapping
from functools import partial

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.api.semantics.canonical import canonicalize
from gitops_rollout.api.semantics.crd_schema import strip_defaults
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.workloads.chart_labels import without_version_labels
from gitops_rollout.workloads.dynamograph.constants import (
    COMPONENT_CONTROLS,
    DEFAULT_ENFORCEMENT,
    IGNORED_ALPHA_FIELDS,
    SPEC_CONTROLS,
    WORKER_TYPES,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.revision.budgets import without_budget
from gitops_rollout.workloads.dynamograph.revision.defaults import with_defaults
from gitops_rollout.workloads.dynamograph.revision.variables import reference_order, with_graph_variables
from gitops_rollout.workloads.dynamograph.roles import map_role_templates
from gitops_rollout.workloads.dynamograph.runtime_version import hashed_override
from gitops_rollout.workloads.dynamograph.schema import (
    GRAPH,
    PROJECTED,
    RETUNE,
    UNKNOWN,
    crd_schema,
    type_table,
)
from gitops_rollout.workloads.values import without, without_nulls

_INHERITED_FIELDS = ("backendFramework", "priorityClassName", "providerOverride")
"""Graph fields that apply unchanged to every component."""

_IGNORED_TEMPLATE_METADATA = ("name", "namespace", "finalizers")
"""Pod template metadata that the operator does not copy to pods."""

_INHERITED_METADATA = ("annotations", "labels")


def source_text(manifest: Object) -> Object:
    """Return the revisioned fields of a graph exactly as written. The result shares structure with it.

    Unknown top-level keys are left out, because the API server drops them.
    """
    top = {key: part for key, part in manifest.items() if key in ("apiVersion", "kind", "spec")}
    annotations = without_nulls(GraphManifest(manifest).revisioned_annotations())
    spec = without(mapping(manifest.get("spec")), SPEC_CONTROLS)
    if contracts := at(manifest, "spec", "rollout", "compatibility"):
        spec["rollout"] = {"compatibility": contracts}
    spec = map_components(spec, _without_controls)
    metadata: Object = {"metadata": {"annotations": annotations}} if annotations else {}
    return {**top, **metadata, "spec": spec}


def without_crd_defaults(source: Object) -> Object:
    """Remove the CRD's defaults, a chart's version labels, unused pod metadata and Grove's budgets."""
    spec = strip_defaults(
        without_version_labels(source).get("spec"), crd_schema(text(source.get("apiVersion")))
    )
    is_v1alpha1 = GraphManifest(source).is_v1alpha1

    def clean(_name: str, component: Json) -> Json:
        if not isinstance(component, dict):
            return component
        component = without_budget(component)  # earlier releases recorded it
        if not is_v1alpha1 and isinstance(template := component.get("podTemplate"), dict):
            return {**component, "podTemplate": _with_pod_metadata_only(template)}
        return map_role_templates(component, _with_pod_metadata_only)

    return {**source, "spec": spec and map_components(spec, clean)}


def _with_pod_metadata_only(template: Object) -> Object:
    metadata = mapping(template.get("metadata"))
    if not any(name in metadata for name in _IGNORED_TEMPLATE_METADATA):
        return template
    return {**template, "metadata": without(metadata, _IGNORED_TEMPLATE_METADATA)}


def _without_controls(_name: str, component: Json) -> Json:
    return (
        without_budget(without(component, COMPONENT_CONTROLS)) if isinstance(component, dict) else component
    )


def revision_form(source: Object) -> Object:
    """Return the canonical form of a text: its component projections and its fields that affect no pod."""
    form: Object = {"components": list(projections(source).values())}
    non_pod = non_pod_fields(source)
    return {**form, "beside": non_pod} if non_pod else form


@memoize_by_value
def projections(source: Object) -> Mapping[str, Json]:
    """Return the canonical form of each component, keyed and sorted by name."""
    graph = GraphManifest(without_crd_defaults(source))
    forms: dict[str, Json] = {}
    for component in sorted(graph.components(), key=lambda component: component.name):
        typed = canonicalize(effective_component(graph, component), PROJECTED, type_table()).form
        inherited = graph_wide_settings(graph, component)
        forms[component.name] = {"component": typed, **({"graph": inherited} if inherited else {})}
    return forms


def effective_component(graph: GraphManifest, component: Component) -> Object:
    """Return a component with its defaults and the graph's variables, labels and annotations applied."""
    value = with_defaults(without(component.as_v1beta1, COMPONENT_CONTROLS))
    value["runtimeVersionOverride"] = hashed_override(component)
    if component.uses_role_templates:
        return map_role_templates(value, partial(_effective_template, graph))
    return {**value, "podTemplate": _effective_template(graph, mapping(value["podTemplate"]))}


def _effective_template(graph: GraphManifest, template: Object) -> Object:
    metadata = dict(mapping(template.get("metadata")))
    for field in _INHERITED_METADATA:
        # The pod template's own entries win over the graph's.
        if added := mapping(graph.spec.get(field)):
            metadata[field] = {**added, **mapping(metadata.get(field))}
    containers = sequence(at(template, "spec", "containers"))
    spec: Object = {**mapping(template.get("spec")), "containers": [*containers]}
    return {**template, "metadata": metadata, "spec": with_graph_variables(graph, spec)}


def graph_wide_settings(graph: GraphManifest, component: Component) -> Object:
    """Return the other settings outside a component that affect it, including unknown fields."""
    spec: Object = {field: graph.spec.get(field) for field in _INHERITED_FIELDS}
    spec["topologyConstraint"] = graph.topology()
    if component.type in WORKER_TYPES and (policy := transfer_policy(graph)):
        spec["experimental"] = {"kvTransferPolicy": dict(policy)}
    form = {
        "spec": canonicalize(spec, GRAPH, type_table()).form,
        "annotations": graph.revisioned_annotations(),
        "unknown": unknown_graph_fields(graph),
        "references": reference_order(graph, component),
        "retune": _retune_settings(graph) if component.type == "frontend" else None,
    }
    return {key: part for key, part in form.items() if part}


def _retune_settings(graph: GraphManifest) -> Json:
    """Return the planner's `retune`, from which the operator gives the frontend variables and a volume."""
    written = (component.as_v1beta1.get("retune") for component in graph.components())
    enabled = next((settings for settings in written if at(settings, "enabled") is True), None)
    return enabled and canonicalize(enabled, RETUNE, type_table()).form


def transfer_policy(graph: GraphManifest) -> Object:
    """Return the KV transfer policy with its default enforcement, or an empty mapping if there is none."""
    policy = at(graph.spec, "experimental", "kvTransferPolicy")
    if not isinstance(policy, dict):
        return {}
    return {**policy, "enforcement": text(policy.get("enforcement")) or DEFAULT_ENFORCEMENT}


def unknown_graph_fields(graph: GraphManifest) -> Object:
    """Return the canonical form of the unknown fields outside the components."""
    known = (*type_table()["dynamo.AlphaSpec" if graph.is_v1alpha1 else "dynamo.BetaSpec"],)
    experimental = without(mapping(graph.spec.get("experimental")), ("kvTransferPolicy",))
    parts: Object = {
        "spec": dict(without(graph.spec, known)),
        "experimental": dict(experimental),
    }
    forms = {key: canonicalize(part, UNKNOWN, type_table()).form for key, part in parts.items() if part}
    return {key: form for key, form in forms.items() if form}


def non_pod_fields(source: Object) -> Object:
    """Return the revisioned fields that affect no pod: contracts, claims to create and ingresses."""
    graph = GraphManifest(source)
    claims = sequence(graph.spec.get("pvcs")) if graph.is_v1alpha1 else []
    ingresses = {
        component.name: component.as_written.get("ingress")
        for component in graph.components()
        if graph.is_v1alpha1
    }
    parts: Object = {
        "contracts": list(canonical_contracts(graph)),
        "pvcs": [claim for claim in claims if mapping(claim).get("create") is True],
        "ingresses": {name: part for name, part in sorted(ingresses.items()) if part is not None},
    }
    types = {"pvcs": ["[]", ["struct", "dynamo.PVC"]], "ingresses": ["map", ["struct", "dynamo.Ingress"]]}
    return {
        key: canonicalize(part, types[key], type_table()).form if key in types else part
        for key, part in parts.items()
        if part
    }


def canonical_contracts(graph: GraphManifest) -> Iterator[Json]:
    """Yield the graph's compatibility contracts, sorted, deduplicated and with each edge's ends sorted."""
    declared = sequence(at(graph.spec, "rollout", "compatibility"))
    pairs = {
        (tuple(sorted(map(text, sequence(at(entry, "edge"))))), text(at(entry, "contract")))
        for entry in declared
    }
    for edge, contract in sorted(pairs):
        yield {"edge": list(edge), "contract": contract}


def declared_contracts(graph: GraphManifest) -> Iterator[Contract]:
    """Yield the graph's own compatibility contracts as `Contract` objects, skipping invalid ones."""
    for entry in canonical_contracts(graph):
        match sequence(at(entry, "edge")), text(at(entry, "contract")):
            case [str(first), str(second)], contract if first and second and contract:
                yield Contract.between(first, second, contract)


def ignored_fields(component: Component) -> Object:
    """Return the deprecated fields of a v1alpha1 service, which the operator ignores."""
    return {
        field: component.as_written[field] for field in IGNORED_ALPHA_FIELDS if field in component.as_written
    }
