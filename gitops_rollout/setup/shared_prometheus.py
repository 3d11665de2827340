"""Find each pipeline's `metrics.matchLabels` for `init`, if several clusters share a Prometheus."""

from collections.abc import Callable, Mapping, Sequence, Set

from gitops_rollout.api.json_values import Object, with_at
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.live_metrics import list_series
from gitops_rollout.setup.proposal.cluster_labels import (
    USUAL_LABELS,
    Labels,
    Member,
    find_cluster_label,
    list_external_labels,
)
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import NO_NAMESPACE


def find_labels(
    pipelines: Sequence[Pipeline],
    workloads: Mapping[str, Set[WorkloadKey]],
    read_cluster: Callable[[Pipeline], ClusterFacts],
    notes: Notes,
) -> dict[str, Object]:
    """Return `matchLabels` for each pipeline that needs and lacks them; empty where they are unknown."""
    found: dict[str, Object] = {}
    by_server: dict[tuple[object, ...], list[Pipeline]] = {}
    for pipeline in pipelines:
        if pipeline.metrics:
            by_server.setdefault((pipeline.metrics.url, pipeline.metrics.headers), []).append(pipeline)
    for sharing in by_server.values():
        lacking = {
            each.name: each.metrics for each in sharing if each.metrics and not each.metrics.match_labels
        }
        keys = [key for pipeline in sharing for key in workloads.get(pipeline.name, ())]
        contexts = {pipeline.cluster.context for pipeline in sharing if pipeline.cluster}
        has_several_clusters = len(contexts) > 1 or len(set(keys)) < len(keys)
        if not lacking or not has_several_clusters:
            continue
        namespaces = {key.namespace for key in keys} | {pipeline.default_namespace for pipeline in sharing}
        series = list_series(lacking[min(lacking)], namespaces - {NO_NAMESPACE}, USUAL_LABELS)
        labels = _match_clusters(sharing, series, read_cluster)
        found |= {name: labels[name] for name in lacking}
        if unknown := [name for name in lacking if not labels[name]]:
            notes.to_do.append(_ask_for_labels(unknown, series))
    return found


def _match_clusters(
    pipelines: Sequence[Pipeline],
    series: Sequence[Labels] | None,
    read_cluster: Callable[[Pipeline], ClusterFacts],
) -> dict[str, Object]:
    clusters: dict[str, list[Pipeline]] = {}
    for pipeline in pipelines:
        context = pipeline.cluster.context if pipeline.cluster else None
        clusters.setdefault(context or pipeline.name, []).append(pipeline)
    members = [
        Member((context, *(pipeline.name for pipeline in own)), read_cluster(own[0]))
        for context, own in clusters.items()
    ]
    label, values = find_cluster_label(list_external_labels(members) if series is None else series, members)
    return {
        pipeline.name: {label: value} if value else {}
        for own, value in zip(clusters.values(), values, strict=True)
        for pipeline in own
    }


def add_labels(draft: Object, labels: Object, notes: Notes, *, may_edit: bool) -> Object:
    """Return a pipeline's settings with the labels that were found, or else tell the user to add them."""
    for label, value in labels.items():
        name = draft["name"]
        if may_edit:
            notes.assumed.append(f"In the shared Prometheus, the series of {name} have {label}={value}.")
            return with_at(draft, ("metrics", "matchLabels"), labels)
        notes.to_do.append(
            f"Pipeline {name} shares a Prometheus. Add --prometheus-label {name}={label}={value}, or set its "
            "metrics.matchLabels."
        )
    return draft


def _ask_for_labels(names: Sequence[str], series: Sequence[Labels] | None) -> str:
    label = next((name for name in USUAL_LABELS if any(name in labels for labels in series or ())), "")
    if values := sorted({labels[label] for labels in series or () if label in labels}):
        cause = f"Its label {label} has the values {first_few(values, 10)}"
    else:
        cause = "It could not be asked" if series is None else "No label of its series names a cluster"
    options = " ".join(f"--prometheus-label {name}={label or 'cluster'}=VALUE" for name in names)
    return (
        f"Several clusters share a Prometheus, so checks cannot tell their pods apart. {cause}. Run init "
        f"again with {options}, or give each its own with --prometheus PIPELINE=URL."
    )
