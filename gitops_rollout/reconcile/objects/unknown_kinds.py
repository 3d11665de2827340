"""Leave alone the workloads that a build with more kinds has published.

To this build, their specs look like pass-through objects. Publishing one would bypass its gates.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.listing import Output, read_workload_kind
from gitops_rollout.output.render.root import OTHERS, PassThroughObject
from gitops_rollout.output.render.traffic import ROUTE_PATHS
from gitops_rollout.reconcile.objects.passthrough import PassThrough

_WORD = re.compile(r"[-.\w]+")


def find_unknown_workloads(output: Output, known: Collection[WorkloadKey]) -> Iterator[WorkloadKey]:
    """Yield the published workloads that are not among the `known` ones."""
    folders = output.workload_trees.keys() - {(key.namespace, key.name) for key in known}
    for namespace, name in sorted(folders):
        if kind := read_workload_kind(output, namespace, name):
            yield WorkloadKey(namespace, kind, name)


def hold_unknown_workloads(
    passthrough: PassThrough, output: Output, unknown: Collection[WorkloadKey]
) -> PassThrough:
    """Keep as published, or unpublished, the objects that the other build would withhold or rewrite."""
    desired = dict(passthrough.desired)
    held = set(passthrough.refused_files)
    for key in unknown:
        folder = f"{key.namespace}/{OTHERS}"
        entries = output.repository.walk(output.head or "", output.path(key.namespace, key.name))
        words = {word for entry in entries for word in _words(output.repository.blob(entry.oid))}
        objects = desired.get(folder, ())
        related = {wanted.filename for wanted in objects if _is_related(wanted, key, words)}
        desired[folder] = tuple(wanted for wanted in objects if wanted.filename not in related)
        held |= {f"{folder}/{name}" for name in related}
    return replace(passthrough, desired=desired, refused_files=frozenset(held))


def _is_related(wanted: PassThroughObject, key: WorkloadKey, published_words: Collection[str]) -> bool:
    """Match the ConfigMaps and routes that the workload names, its own spec, and objects that target it."""
    if wanted.kind == "ConfigMap" or wanted.kind in ROUTE_PATHS:
        return wanted.name in published_words
    return (wanted.kind, wanted.name) == (key.kind, key.name) or {key.kind, key.name} <= _words(wanted.raw)


def _words(raw: bytes) -> set[str]:
    return set(_WORD.findall(raw.decode(errors="replace")))
