"""Parsed Kubernetes objects of the output branch, cached by content.

Equal bytes yield the same `Manifest` instance, so the simulator can compare objects by identity.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, parse_natural, sequence, text
from gitops_rollout.workloads.rendering.prune_protection import PRUNE_PROTECTION
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.routes.kthena.objects import MODEL_SERVER, match_labels, rules_of
from gitops_rollout.workloads.routes.objects import route_backends

type KindAndName = tuple[str, str]
"""The kind and name of an object. Apart from ReferenceGrants, a workload's objects share a namespace."""
_POOL_NAME = re.compile(r".*-r[0-9a-f]{10}(-[0-9a-f]{6})?")


@dataclass(frozen=True, eq=False)
class Manifest:
    """One Kubernetes object, with the bytes that it was parsed from."""

    raw: bytes
    value: Object

    @cached_property
    def key(self) -> KindAndName:
        return text(self.value.get("kind")), text(at(self.value, "metadata", "name"))

    @cached_property
    def kind(self) -> str:
        kind, _ = self.key
        return kind

    @cached_property
    def object_name(self) -> str:
        _, name = self.key
        return name

    @cached_property
    def annotations(self) -> Object:
        return mapping(at(self.value, "metadata", "annotations"))

    @cached_property
    def labels(self) -> Object:
        return mapping(at(self.value, "metadata", "labels"))

    @cached_property
    def seq(self) -> int | None:
        """Return the `seq` annotation, the sequence number of the commit that last changed the object."""
        return parse_natural(text(self.annotations.get(f"{LABEL_DOMAIN}/seq")))

    @cached_property
    def revision(self) -> str:
        """Return the revision label of a pool."""
        return text(self.labels.get(f"{LABEL_DOMAIN}/revision"))

    @cached_property
    def follows_rollout(self) -> bool:
        """Return whether this is a Service for the clients, and not that of a revision or a picker."""
        return self.kind == "Service" and not self.revision and f"{LABEL_DOMAIN}/pool" not in self.selector

    @cached_property
    def selector(self) -> Mapping[str, Json]:
        """Return the pod selector of a pool."""
        if self.kind == MODEL_SERVER:
            return match_labels(self.value.get("spec"))
        selector = at(self.value, "spec", "selector")
        return mapping(at(selector, "matchLabels")) or mapping(selector)

    @cached_property
    def backends(self) -> frozenset[KindAndName]:
        """Return the backends of a route, without a ModelRoute's targets that belong to other workloads."""
        return frozenset(
            (kind, name)
            for kind, name in route_backends(self.value)
            if kind != MODEL_SERVER or _POOL_NAME.fullmatch(name)
        )

    @cached_property
    def serving_spec(self) -> Object:
        """Return a route's spec without the backends of weight 0, which get no request."""
        rules: list[Json] = []
        for rule in rules_of(self.value):
            refs = sequence(rule.get("backendRefs"))
            rules.append({**rule, "backendRefs": [ref for ref in refs if at(ref, "weight") != 0]})
        return {**mapping(self.value.get("spec")), "rules": rules}

    @cached_property
    def serving_backends(self) -> frozenset[KindAndName]:
        """Return the backends of a route, without those that have weight 0 in every rule."""
        return self.backends & route_backends({**self.value, "spec": self.serving_spec})

    def is_protected(self, annotation: str) -> bool:
        """Return whether the given annotation forbids pruning the object."""
        value = text(self.annotations.get(annotation))
        return "Prune=false" in value or value == "disabled"


ARGO_PROTECTION, FLUX_PROTECTION = PRUNE_PROTECTION
"""The prune protection annotations of Argo CD and Flux."""


@dataclass
class ManifestCache:
    """Parses each distinct file content once."""

    parsed: dict[bytes, Manifest | None] = field(default_factory=dict)

    def read(self, raw: bytes | None) -> Manifest | None:
        """Return the object in a file, or None if the file is missing or cannot be parsed."""
        if raw is None:
            return None
        if raw not in self.parsed:
            self.parsed[raw] = _parse(raw)
        return self.parsed[raw]

    def read_folder(self, files: Mapping[str, bytes], folder: str) -> dict[KindAndName, Manifest]:
        """Return the objects that a folder's kustomization lists, or all YAML files if it has none."""
        manifests: dict[KindAndName, Manifest] = {}
        kustomization = self.read(files.get(f"{folder}/kustomization.yaml"))
        if kustomization is None:
            paths = sorted(file for file in files if file.startswith(f"{folder}/") and file.endswith(".yaml"))
        else:
            paths = [
                f"{folder}/{text(resource)}" for resource in sequence(kustomization.value.get("resources"))
            ]
        for path in paths:
            manifest = self.read(files.get(path))
            if manifest is not None:
                manifests[manifest.key] = manifest
        return manifests


def _parse(raw: bytes) -> Manifest | None:
    value = load_single_or_none(raw)
    return Manifest(raw, mapping(value)) if value is not None else None
