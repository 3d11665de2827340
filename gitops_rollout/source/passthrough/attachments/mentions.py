"""Find the objects that have the name of a replaced route or backend in a field of unknown meaning.

A workload, its Service and its model often share one name, so a match may be chance. A person decides.
"""

import re
from collections.abc import Collection, Iterable, Iterator

from gitops_rollout.api.json_values import Json, mapping, sequence, text
from gitops_rollout.source.passthrough.attachments.successors import Successor
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Ref, Reference, Relation, read_references
from gitops_rollout.source.passthrough.ways_in import ROUTING_KINDS
from gitops_rollout.workloads.values import without

_KNOWN_GROUPS = re.compile(
    r"[^.]*|(.*\.)?(k8s\.io|x-k8s\.io|volcano\.sh|nvidia\.com|coreos\.com|victoriametrics\.com|keda\.sh"
    r"|fluxcd\.io|argoproj\.io|cert-manager\.io|external-secrets\.io)"
)
"""The API groups whose kinds configure a route or a backend only in fields that the service knows."""
_OTHER_NAMES = re.compile(r"selector|labels|secret|configmap|model|header|namespace", re.IGNORECASE)
"""The fields that name something else."""
_Path = tuple[str | int, ...]


def find_mentions(index: ReferenceIndex, successors: Iterable[Successor]) -> Iterator[Reference]:
    replaced = sorted({successor.old for successor in successors})
    for key, value in index.objects.items():
        if key.kind in ROUTING_KINDS or _KNOWN_GROUPS.fullmatch(key.group):
            continue
        understood = {
            reference.path
            for reference in read_references(key, value)
            if reference.relation is not Relation.OTHER
            or (reference.target.name and reference.target not in replaced)
        }
        body = without(value, ("apiVersion", "kind", "metadata", "status"))
        for path, namespace, word in _list_words(body, (), key.namespace, understood):
            if target := next((old for old in replaced if _is_name_of(old, word, namespace)), None):
                yield Reference(key, path, Relation.OTHER, target, word)


def _list_words(
    value: Json, path: _Path, namespace: str, skipped: Collection[_Path]
) -> Iterator[tuple[_Path, str, str]]:
    """Yield each string with its path, and the namespace that a name in it would mean."""
    if path in skipped:
        return
    if isinstance(value, str):
        yield path, namespace, value
    for position, element in enumerate(sequence(value)):
        yield from _list_words(element, (*path, position), namespace, skipped)
    namespace = text(mapping(value).get("namespace")) or namespace
    for field, member in mapping(value).items():
        if not _OTHER_NAMES.search(field):
            yield from _list_words(member, (*path, field), namespace, skipped)


def _is_name_of(target: Ref, word: str, namespace: str) -> bool:
    if word == target.name:
        return namespace in ("", target.namespace)
    host = word.partition(":")[0].partition(".svc")[0]
    return word == f"{target.namespace}/{target.name}" or host == f"{target.name}.{target.namespace}"
