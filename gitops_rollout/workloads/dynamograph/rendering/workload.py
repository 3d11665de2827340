"""Build the DynamoGraphDeployment to publish.

The object combines a revision's recorded spec with the current controls (replicas, budgets, restart request
and metadata) and the injected revision labels. It keeps the API version in which the revision was written.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.workloads.dynamograph.constants import SPEC_CONTROLS
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.revision.budgets import with_budgets
from gitops_rollout.workloads.dynamograph.roles import map_role_templates
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.metadata import label_template, with_labels
from gitops_rollout.workloads.values import without


def render_graph(
    source_text: Object, controls: Object, injection: Injection, _partition: Thresholds | None
) -> Object:
    """Build the graph without name, namespace or gitops-rollout annotations. Inputs are not mutated.

    `spec.rollout` is left out, because no released CRD has it; `render_in_place` adds it for strategy
    InPlace. A component that is missing from `controls` gets no replicas or other controls.
    """
    graph = GraphManifest(with_budgets(source_text, controls))
    # Their pods come from the templates of their roles, so they must not get one of their own.
    by_role = {component.name for component in graph.components() if component.uses_role_templates}

    def render_component(name: str, written: Json) -> Object:
        overlay = mapping(at(controls, "components", name))
        rendered = {**mapping(written), **overlay}
        if graph.is_v1alpha1 and "scalingAdapter" in overlay:
            rendered["scalingAdapter"] = {"enabled": True}
        if not (labels := injection.labels_for(name)):
            return rendered
        if name in by_role:
            return map_role_templates(rendered, lambda template: label_template(template, labels))
        if graph.is_v1alpha1:
            return {**rendered, "extraPodMetadata": with_labels(rendered.get("extraPodMetadata"), labels)}
        return {**rendered, "podTemplate": label_template(mapping(rendered.get("podTemplate")), labels)}

    spec = map_components(without(graph.spec, SPEC_CONTROLS), render_component)
    if "restart" in controls:
        spec["restart"] = controls["restart"]
    metadata = mapping(controls.get("metadata"))
    if annotations := {**mapping(metadata.get("annotations")), **graph.annotations()}:
        metadata = {**metadata, "annotations": annotations}
    return {**source_text, **({"metadata": metadata} if metadata else {}), "spec": spec}
