"""Read a DynamoGraphDeployment from the cluster so that it can be compared with the spec in Git."""

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.semantics.canonical import fold_aliases_unless_conflicting
from gitops_rollout.workloads.dynamograph.constants import WORKLOAD_PROVIDER, is_operator_annotation
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.roles import map_role_templates
from gitops_rollout.workloads.dynamograph.validation.check import check_graph
from gitops_rollout.workloads.protocol import CheckResult
from gitops_rollout.workloads.rendering.metadata import clean_live_template, without_injected_labels
from gitops_rollout.workloads.validation.upstream import LIVE_RULES
from gitops_rollout.workloads.values import with_field


def read_live(live: Object) -> CheckResult:
    """Validate and split a live graph, ignoring everything that the user did not write.

    That is the status, server-owned metadata, the operator's bookkeeping annotations, and the labels that
    gitops-rollout injected into pod templates. The workload provider annotation, which the operator sets, is
    dropped even if the user wrote it too. The `serviceAccount` alias is folded into `serviceAccountName`.
    """
    metadata = mapping(live.get("metadata"))
    annotations: Object = {
        key: part
        for key, part in mapping(metadata.get("annotations")).items()
        if not is_operator_annotation(key) and not key.startswith(WORKLOAD_PROVIDER)
    }
    cleaned: Object = {**metadata, "annotations": annotations}
    clean = _clean_service if GraphManifest(live).is_v1alpha1 else _clean_component
    spec = map_components(live.get("spec"), lambda _, part: clean(part) if isinstance(part, dict) else part)
    return check_graph({**live, "metadata": cleaned, "spec": spec}, "", upstream=LIVE_RULES)


def _clean_component(component: Object) -> Object:
    if isinstance(template := component.get("podTemplate"), dict):
        return {**component, "podTemplate": clean_live_template(template)}
    return map_role_templates(component, clean_live_template)


def _clean_service(service: Object) -> Object:
    cleaned = with_field(
        service, "extraPodMetadata", without_injected_labels(service.get("extraPodMetadata"))
    )
    if isinstance(cleaned.get("extraPodSpec"), dict):
        cleaned["extraPodSpec"] = fold_aliases_unless_conflicting({"spec": cleaned["extraPodSpec"]})["spec"]
    return map_role_templates(cleaned, clean_live_template)


def restore_source_text(_data: Json, _current: Object) -> Object | None:
    """Return None: the operator keeps no revision history, only a hash of the workers."""
    return None
