"""Decide how a ChartRelease names an Application: by its file, by its parent chart, or by a copy."""

import posixpath
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.documents.emit import emit
from gitops_rollout.documents.load import iter_strings
from gitops_rollout.onboarding.synced.charts import NotReleased
from gitops_rollout.onboarding.synced.targets import SyncGraph, Target, has_inline_values
from gitops_rollout.passthrough.reference_index import key_of
from gitops_rollout.source.helm.origins.parent_charts import CHART_FILE
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.retired_owners import SKIP_RECONCILE
from gitops_rollout.source.sync_overlays import title_of

_PUBLIC_GENERATORS = {"list", "git", "clusters", "matrix", "merge", "selector"}
"""Their parameters come from Git, or from the name, address and metadata of a cluster."""
_BY_HAND = "or write a ChartRelease with its values. Neither restarts a pod"


@dataclass(frozen=True, slots=True)
class Origin:
    reference: Object = field(default_factory=dict)
    """The fields of `from`, besides the kind and the name."""
    files: dict[str, str] = field(default_factory=dict)
    tasks: tuple[str, ...] = ()


def describe_origin(graph: SyncGraph, target: Target, copy: str) -> Origin:
    """`copy` is a free path beside the ChartRelease. Raises NotReleased."""
    if not target.file:
        return _copy_generated(graph, target, copy)
    # The made-up parent of a chart that deploys itself says less than that chart's own Application.
    chain = [target, *target.chart_parents]
    if len(chain) > 2 and chain[-1].is_assumed and chain[-1].folder == chain[-2].folder:
        return Origin(_name_chart(chain[-2]))
    top = chain[-1]
    if top.is_assumed or not top.file:
        return Origin(_name_chart(top))
    written = [other for other in graph.written if (other.file, other.title) == (top.file, top.title)]
    if all((other.source, other.namespace) != (top.source, top.namespace) for other in written):
        changed = "its source" if top is target else f"the source of {top.title}"
        raise NotReleased(f"its parent's kustomization changes {changed}. Move that change into its file")
    return Origin({"file": f"/{top.file}"})


def _name_chart(parent: Target) -> Object:
    """Name a chart whose own Application has no file."""
    helm = mapping(parent.source.get("helm"))
    paths = [resolve_path(parent.folder, text(file)) for file in sequence(helm.get("valueFiles"))]
    if has_inline_values(parent.source) or any(path is None or "$" in path for path in paths):
        raise NotReleased(
            f"the chart {parent.folder or '.'} renders it with values of {parent.title}, which has no file. "
            f"Commit {parent.title} as it is, or move its values into a file that it names in `valueFiles`. "
            "Neither restarts a pod"
        )
    files: list[Json] = [f"/{path}" for path in paths if path in parent.builder.contents]
    reference: Object = {"file": f"/{posixpath.join(parent.folder, CHART_FILE)}"}
    return reference | {"valuesFiles": files} if files else reference


def _copy_generated(graph: SyncGraph, target: Target, path: str) -> Origin:
    """A pass cannot generate the members of a set that reads Argo CD's list of clusters."""
    generator = graph.find_generator(target.syncer)
    if generator is None:
        for template in sorted(graph.gaps.keys() & graph.templates):
            raise NotReleased(f"{template} may generate it, but {graph.gaps[template]}. Fix that, {_BY_HAND}")
        for chart in sorted(parent.folder for parent in graph.rendered if parent.is_assumed):
            raise NotReleased(
                f"the chart {chart or '.'} may render it, but with values that Git does not state. Commit an "
                f"Application that names that chart and its values, {_BY_HAND}"
            )
        raise NotReleased(
            "no file, local chart or ApplicationSet of this branch yields this Application. Commit it under "
            f"the same name, in place of any template that generates it, {_BY_HAND}"
        )
    title = f"{title_of(generator.value)} in {generator.file}"
    spec = generator.value.get("spec")
    if not _is_public(at(spec, "generators")) or any("${" in string for string in iter_strings(spec)):
        raise NotReleased(
            f"{title} fills it with values from outside Git, which may be secret. Write a ChartRelease with "
            "its values, which restarts no pod"
        )
    key = key_of(target.syncer)
    application: Object = {
        "apiVersion": target.syncer["apiVersion"],
        "kind": "Application",
        "metadata": {"name": key.name, "namespace": key.namespace, "annotations": {SKIP_RECONCILE: "true"}},
        "spec": target.syncer["spec"],
    }
    header = f"# A copy of a member of {title}. Its ChartRelease renders it. Delete both together.\n"
    task = f"After the hand-over, change {key.name}'s Helm options in {path}, and no longer in {title}."
    return Origin({}, {path: header + emit(application, sort=False)}, (task,))


def _is_public(generators: Json) -> bool:
    return all(
        name in _PUBLIC_GENERATORS and _is_public(at(fields, "generators"))
        for generator in sequence(generators)
        for name, fields in mapping(generator).items()
    )
