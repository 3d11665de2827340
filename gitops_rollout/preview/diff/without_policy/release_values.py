"""Read the values and the other inputs of a release whose chart `diff` cannot render."""

import posixpath
import re
from collections.abc import Iterable
from dataclasses import replace

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.preview.diff.without_policy.chart_values import RELEASE_KIND
from gitops_rollout.source.helm.origins.inputs import merge_values
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.source.survey.chart_lookup import find_local_chart, list_charts
from gitops_rollout.source.survey.chart_renderer import Release
from gitops_rollout.source.survey.site import Site
from gitops_rollout.workloads.values import without

_HARMLESS = (
    *("interval", "timeout", "dependsOn", "maxHistory", "driftDetection"),
    *("install", "upgrade", "rollback", "uninstall"),
)
"""The fields of a HelmRelease or its source that say when and how Flux applies a chart."""


def summarize_release(builder: Builder, release: Release, cause: Problem) -> Site:
    """Return a site whose only object stands for the release."""
    origin = key_of(release.documents[0].value)
    key = ObjectKey(origin.namespace, "", RELEASE_KIND, origin.name)
    return replace(release.site, objects={key: read_release(builder, release)}, unrendered=cause)


def read_release(builder: Builder, release: Release) -> Object:
    """Return the merged `values`, and under `chart` every other input."""
    origin, *others = (document.value for document in release.documents)
    spec = without(mapping(origin.get("spec")), _HARMLESS)
    source, *references = map(mapping, sequence(spec.pop("sources", None)) or [{}])
    folder = resolve_path("", text(source["path"])) if "path" in source else find_local_chart(origin) or None
    layers = _Layers(builder, {key_of(other).name: other for other in others if other["kind"] == "ConfigMap"})
    if folder is not None:
        layers.add_file(posixpath.join(folder, "values.yaml"))
    spec["valuesFrom"] = [entry for entry in sequence(spec.get("valuesFrom")) if not layers.add_config(entry)]
    helm = mapping(source.get("helm"))
    unread = []
    for name in sequence(helm.get("valueFiles")):
        if not layers.add_file(resolve_path(folder or "", re.sub(r"^\$[^/]*", "", text(name))) or ""):
            unread.append(name)
    # Argo CD ignores `values` if there is a `valuesObject`.
    layers.add(spec.pop("values", None) or helm.get("valuesObject") or helm.get("values"))
    uses = list_charts(origin, others)
    chart: Object = {
        "name": next((use.name for use in uses), posixpath.basename(folder or "")),
        **spec,
        **source,
        "helm": without(helm, ("values", "valuesObject")) | {"valueFiles": unread},
        "references": [*references],
        "sources": {
            key_of(other).name: without(mapping(other.get("spec")), _HARMLESS)
            or without(other, ("metadata",))
            for other in others
            if other not in layers.configs_read
        },
        "files": {
            path: oid
            for path, oid in list_files(builder, release.inputs).items()
            if path not in layers.files_read and not path.endswith(".md")
        },
    }
    return {"values": layers.values, "chart": chart}


class _Layers:
    """Merges values as Helm does. Each method returns whether it could read its input."""

    def __init__(self, builder: Builder, configs: dict[str, Object]) -> None:
        self._builder = builder
        self._configs = configs
        self.values: Object = {}
        self.files_read: list[str] = []
        self.configs_read: list[Object] = []

    def add(self, layer: Json) -> bool:
        values = (
            load_single_or_none(layer.encode(), Limits(last_key_wins=True))
            if isinstance(layer, str)
            else layer
        )
        self.values = merge_values(self.values, mapping(values))
        return isinstance(values, dict)

    def add_file(self, path: str) -> bool:
        is_read = bool(path) and self.add(self._builder.read_text(path))
        self.files_read += [path] if is_read else []
        return is_read

    def add_config(self, reference: Json) -> bool:
        config = self._configs.get(text(at(reference, "name")))
        if config is None or at(reference, "kind") != "ConfigMap" or at(reference, "targetPath"):
            return False
        is_read = self.add(at(config, "data", text(at(reference, "valuesKey")) or "values.yaml"))
        self.configs_read += [config] if is_read else []
        return is_read


def list_files(builder: Builder, paths: Iterable[str]) -> dict[str, str]:
    """Return the object ID of each of these files that exists, and of all files below these folders."""
    tree, commit = builder.files.base, builder.files.commit
    files: dict[str, str] = {}
    for path in sorted(paths):
        if tree.folder(commit, path):
            files |= {entry.path: entry.oid for entry in tree.walk(commit, path)}
        elif oid := tree.tree(commit, path):
            files[path] = oid
    return files
