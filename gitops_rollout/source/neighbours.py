"""Workloads whose parts find each other, or are called alike: who stands beside whom in a namespace.

Code: DUPLICATE_NAME two workloads whose controller makes objects of one name. Warning: PREFIX_SHARED one
whose routers find the workers of another.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.graph_terms import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.protocol import ParallelObjects
from gitops_rollout.source.identify import Terms
from gitops_rollout.source.item import Item, Sort
from gitops_rollout.source.source import Content

_SHOWN = 3


def neighbours(
    workloads: Mapping[WorkloadKey, Sequence[Item]], terms: Terms, content: Content
) -> Mapping[WorkloadKey, Sequence[Item]]:
    """Tell and refuse what one accepted workload does to another."""
    found = dict(workloads)
    for kind in terms.kinds.values():
        parallel = kind.under(Strategy.PARALLEL).parallel
        if parallel is not None:
            keys = [key for key in found if key.kind == kind.kind and found[key][0].sort is Sort.SPEC]
            for first, others in _sharing(keys, parallel):
                found |= _Pair(parallel, content).problem(found, first, others)
    return found


def _sharing(
    keys: Sequence[WorkloadKey], parallel: ParallelObjects
) -> Iterator[tuple[WorkloadKey, Sequence[WorkloadKey]]]:
    """Give each workload with those whose scope begins with its own."""
    scopes = sorted((key.namespace, parallel.scope(key.namespace, key.name), str(key), key) for key in keys)
    for place, (namespace, scope, _, key) in enumerate(scopes):
        others = []
        for near, longer, _, other in scopes[place + 1 :]:
            if near != namespace or not longer.startswith(scope):
                break
            others.append(other)
        if others:
            yield key, others


@dataclass(frozen=True, slots=True)
class _Pair:
    parallel: ParallelObjects
    content: Content

    def problem(
        self,
        found: Mapping[WorkloadKey, Sequence[Item]],
        first: WorkloadKey,
        others: Sequence[WorkloadKey],
    ) -> dict[WorkloadKey, Sequence[Item]]:
        """Give the workload and its neighbours with what is wrong between them."""
        locations = {key: found[key][0] for key in (first, *others)}
        locations[first] = _warned(locations[first], others)
        made = self._made(found[first][0])
        for other in others:
            for name in sorted(made & self._made(found[other][0])):
                message = f'{first.name} and {other.name} both make an object "{name}"; rename one of them'
                problem = Problem(path="metadata.name", code="DUPLICATE_NAME", message=message)
                locations |= {key: locations[key].refused(problem) for key in (first, other)}
        return {key: [item] for key, item in locations.items()}

    def _made(self, item: Item) -> frozenset[str]:
        if item.sort is not Sort.SPEC:
            return frozenset()
        text, _ = json.loads(self.content(item))
        return self.parallel.made(text, item.name)


def _warned(item: Item, others: Sequence[WorkloadKey]) -> Item:
    more = ["…"] if len(others) > _SHOWN else []
    names = ", ".join([*(other.name for other in others[:_SHOWN]), *more])
    message = (
        f"routers find workers by name prefix, so those of {item.name} find the workers of {names}, too; "
        "rename one, so that neither name is a prefix of the other"
    )
    warning = Problem(item.file, item.document, "metadata.name", "PREFIX_SHARED", message)
    return replace(item, warnings=(*item.warnings, warning))
