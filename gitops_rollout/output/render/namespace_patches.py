"""Render kustomize patches that add the folder's namespace to pass-through objects without one.

The manifests stay as they were written, which also keeps the checksum of a SOPS file valid. The folder's
kustomization gets a patch for each kind that needs one. Its field `namespace` would do too much: it also
moves the subjects of RoleBindings, and sets a namespace on cluster-scoped custom kinds.

Earlier releases wrote no patches, so the sync tool chose the namespace of such an object. A patch could move
it, and a pruning sync would then delete the original. Each patch therefore names its objects, and an object
that is published without one stays so until its manifest names a namespace.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import NamedTuple

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import iter_scalars

_WRITTEN_NAMESPACE = re.compile(rb"^metadata:\n(?:  .*\n)*?  namespace: (?!null\b)[a-z0-9]", re.MULTILINE)
"""Matches the usual spelling of a namespace, which saves parsing most manifests."""
_CLUSTER_KIND = re.compile(r"Cluster[A-Z]")
_REGEXP_SYNTAX = re.compile(r"[\\.+*?()|\[\]{}^$]")
_ALTERNATIVE = re.compile(r"(?:\\.|[^\\|])+")
"""Matches one escaped name in the target of a patch, which is a regular expression."""
_LONG_NUMBER = re.compile(rb"\d{16}")
_MAX_EXACT_INTEGER = 2**53
"""A JSON patch converts all numbers of its target to floating point, which rounds larger integers."""


class PatchTarget(NamedTuple):
    """The identity of an object within its folder."""

    group: str
    kind: str
    name: str


@dataclass
class FolderNamespacer:
    """Decides how each object of one folder gets its namespace, and collects the patches and warnings."""

    folder: str
    namespace: str
    """Empty for the folder of cluster-scoped objects."""
    crds: Mapping[str, bytes]
    """The CustomResourceDefinitions of the source, by name."""
    published: Mapping[str, bytes]
    """The published files that a patch could move, by name."""
    patched_before: frozenset[PatchTarget]
    targets: list[PatchTarget] = field(default_factory=list)
    warnings: list[Problem] = field(default_factory=list)

    def add(self, filename: str, target: PatchTarget, raw: bytes) -> bytes:
        """Add an object, and return the file to publish for it."""
        if not (self.namespace and target.kind and _lacks_namespace(raw)) or _is_cluster_scoped(
            target, self.crds
        ):
            return raw
        before = self.published.get(filename)
        if before is not None and target not in self.patched_before and _lacks_namespace(before):
            self.warnings.append(_not_added_problem(f"{self.folder}/{filename}", target, self.namespace))
            return raw
        value = mapping(load_single_or_none(raw)) if _LONG_NUMBER.search(raw) else {}
        if any(isinstance(item, int) and abs(item) > _MAX_EXACT_INTEGER for _, item in iter_scalars(value)):
            metadata: Object = {**mapping(value.get("metadata")), "namespace": self.namespace}
            return emit({**value, "metadata": metadata}).encode()
        self.targets.append(target)
        return raw

    def render_patches(self) -> list[Json]:
        """Return the patches for the folder's kustomization."""
        names: dict[tuple[str, str], list[str]] = {}
        for group, kind, name in sorted(self.targets):
            names.setdefault((group, kind), []).append(_REGEXP_SYNTAX.sub(r"\\\g<0>", name))
        patch = json.dumps([{"op": "add", "path": "/metadata/namespace", "value": self.namespace}])
        return [
            {
                "target": {**({"group": group} if group else {}), "kind": kind, "name": "|".join(patterns)},
                "patch": patch,
            }
            for (group, kind), patterns in names.items()
        ]


def identify(raw: bytes) -> PatchTarget:
    """Return the identity of a manifest. Its kind is empty if it is unreadable."""
    value = load_single_or_none(raw)
    group = text(at(value, "apiVersion")).rpartition("/")[0]
    return PatchTarget(group, text(at(value, "kind")), text(at(value, "metadata", "name")))


def read_patch_targets(kustomization: bytes | None) -> frozenset[PatchTarget]:
    """Return the objects that a published kustomization patches."""
    if kustomization is None or b"patches" not in kustomization:
        return frozenset()
    selectors = [at(patch, "target") for patch in sequence(at(load_single_or_none(kustomization), "patches"))]
    return frozenset(
        PatchTarget(text(at(selector, "group")), text(at(selector, "kind")), re.sub(r"\\(.)", r"\1", name))
        for selector in selectors
        for name in _ALTERNATIVE.findall(text(at(selector, "name")))
    )


def _lacks_namespace(raw: bytes) -> bool:
    if b"namespace" not in raw:
        return True
    return not _WRITTEN_NAMESPACE.search(raw) and not at(load_single_or_none(raw), "metadata", "namespace")


def _not_added_problem(path: str, target: PatchTarget, namespace: str) -> Problem:
    message = (
        f"{target.kind} {target.name} is published without a namespace, so the sync tool chooses one. "
        f"Adding {namespace} could move it and prune the original. Write `namespace: {namespace}`, or the "
        "namespace that it is in, into its manifest or kustomization in the source"
    )
    return Problem(file=path, code="NAMESPACE_NOT_ADDED", message=message)


def _is_cluster_scoped(target: PatchTarget, crds: Mapping[str, bytes]) -> bool:
    """Judge a custom kind by its CRD in the source, or else by its name.

    A wrong "no" does little harm: the API server ignores the namespace of a cluster-scoped object.
    """
    for name, raw in crds.items():
        if name.partition(".")[2] == target.group and target.kind.encode() in raw:
            kind, scope = _read_scope(raw)
            if kind == target.kind:
                return scope == "Cluster"
    return _CLUSTER_KIND.match(target.kind) is not None


@lru_cache(16)
def _read_scope(crd: bytes) -> tuple[str, str]:
    spec = at(load_single_or_none(crd), "spec")
    return text(at(spec, "names", "kind")), text(at(spec, "scope"))
