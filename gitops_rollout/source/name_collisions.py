"""Detect workloads in one namespace whose names interfere with each other.

Dynamo derives object names from the name of a graph (a DynamoGraphDeployment), and its routers find workers
by name prefix. Two graphs can therefore collide when one name is a prefix of the other.

Problem codes:

- DUPLICATE_NAME: the controller would create objects of the same name for both workloads.
- PREFIX_SHARED (warning): the routers of one workload would also find the workers of another.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.parsed_source import LoadContent
from gitops_rollout.workloads.protocol import ParallelObjects

_MAX_NAMES_SHOWN = 3


def check_name_collisions(
    workloads: Mapping[WorkloadKey, Sequence[SourceItem]], options: ParseOptions, load_content: LoadContent
) -> Mapping[WorkloadKey, Sequence[SourceItem]]:
    """Return the workloads with problems and warnings added for name collisions among the accepted ones."""
    checked = dict(workloads)
    for kind in options.kinds.values():
        # The kind's naming rules belong to its variant with one object per revision. They are checked for
        # every workload, whichever strategy it uses.
        parallel = kind.under(Strategy.PARALLEL).parallel
        if parallel is not None:
            keys = [
                key
                for key, copies in checked.items()
                if key.kind == kind.kind and copies[0].category is ItemCategory.SPEC
            ]
            for first, others in _find_shared_prefixes(keys, parallel):
                checked |= _CollisionCheck(parallel, load_content).with_problems(checked, first, others)
    return checked


def _find_shared_prefixes(
    keys: Sequence[WorkloadKey], parallel: ParallelObjects
) -> Iterator[tuple[WorkloadKey, Sequence[WorkloadKey]]]:
    """Yield each workload with those whose discovery scope starts with its own."""
    # The discovery scope is the prefix by which routers find workers. In sorted order, all scopes that start
    # with a given one follow it directly: `chat`, `chat-large`, `embed`.
    scopes = sorted((key.namespace, parallel.scope(key.namespace, key.name), key.name, key) for key in keys)
    for index, (namespace, scope, _, key) in enumerate(scopes):
        others = []
        for following in range(index + 1, len(scopes)):  # a slice would copy the rest for each workload
            other_namespace, other_scope, _, other = scopes[following]
            if other_namespace != namespace or not other_scope.startswith(scope):
                break
            others.append(other)
        if others:
            yield key, others


@dataclass(frozen=True, slots=True)
class _CollisionCheck:
    parallel: ParallelObjects
    content: LoadContent

    def with_problems(
        self,
        workloads: Mapping[WorkloadKey, Sequence[SourceItem]],
        first: WorkloadKey,
        others: Sequence[WorkloadKey],
    ) -> dict[WorkloadKey, Sequence[SourceItem]]:
        """Return the items of `first` and `others`, with the problems between them added."""
        items = {key: workloads[key][0] for key in (first, *others)}
        items[first] = _with_prefix_warning(items[first], others)
        names = self._created_object_names(workloads[first][0])
        for other in others:
            for name in sorted(names & self._created_object_names(workloads[other][0])):
                message = (
                    f'{first.name} and {other.name} both generate an object named "{name}"; rename one of '
                    "them"
                )
                problem = Problem(path="metadata.name", code="DUPLICATE_NAME", message=message)
                items |= {key: items[key].with_problem(problem) for key in (first, other)}
        return {key: [item] for key, item in items.items()}

    def _created_object_names(self, item: SourceItem) -> frozenset[str]:
        """Return the names of the objects that the controller would create for a workload."""
        if item.category is not ItemCategory.SPEC:
            return frozenset()
        text, _ = json.loads(self.content(item))
        return self.parallel.child_names(text, item.name)


def _with_prefix_warning(item: SourceItem, others: Sequence[WorkloadKey]) -> SourceItem:
    more = ["…"] if len(others) > _MAX_NAMES_SHOWN else []
    names = ", ".join([*(other.name for other in others[:_MAX_NAMES_SHOWN]), *more])
    message = (
        f"routers find workers by name prefix, so those of {item.name} find the workers of {names}, too; "
        "rename one, so that neither name is a prefix of the other"
    )
    warning = Problem(item.file, item.document, "metadata.name", "PREFIX_SHARED", message)
    return replace(item, warnings=(*item.warnings, warning))
