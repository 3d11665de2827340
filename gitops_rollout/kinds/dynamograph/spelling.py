"""What did not change keeps its spelling: the operator hashes what is written, not what it means.

`sharedMemorySize: 8Gi` written out, an empty list for none: the pods are equal, and the hash of the workers
is another one. So a revision is recorded with each equal component as it was written before.
"""

from collections.abc import Iterator, Mapping, Sequence

from gitops_rollout.api.values import Json, Object, mapping, sequence, text
from gitops_rollout.kinds.dynamograph.graph import Graph
from gitops_rollout.kinds.dynamograph.project import projections, revision_form
from gitops_rollout.semantics.canonical import same


def carried(known: Sequence[Object], new: Object) -> Object:
    """Give `new` with each component as the first of the `known` texts writes it that has it equal.

    A text of the other API version spells everything otherwise and gives none; nor is anything taken
    where the graph as a whole would become another one by it.
    """
    graph, forms = Graph(new), projections(new)
    found: dict[str, Object] = {}
    for name, written in _written(known, graph.alpha, forms):
        found.setdefault(name, written)
    if not found:
        return new
    spec = dict(graph.spec)
    if graph.alpha:
        spec["services"] = {name: found.get(name, one) for name, one in mapping(spec["services"]).items()}
    else:
        spec["components"] = [
            found.get(text(mapping(one).get("name")), one) for one in sequence(spec.get("components"))
        ]
    result: Object = {**new, "spec": spec}
    return result if same(revision_form(result), revision_form(new)) else new


def _written(known: Sequence[Object], alpha: bool, forms: Mapping[str, Json]) -> Iterator[tuple[str, Object]]:
    for before in known:
        graph = Graph(before)
        if graph.alpha != alpha:
            continue
        for name, form in projections(before).items():
            if name in forms and same(form, forms[name]):
                yield name, graph.by_name()[name].written
