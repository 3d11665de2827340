"""Group the entries that one workload has in the pipelines that `after` connects. No I/O.

Entries belong together if a pass has matched them as counterparts, or if their names are equal apart from the
pipelines' names.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from gitops_rollout.api.pipeline_graph import After, list_connected
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.counterparts import name_stem

Place = tuple[str, WorkloadKey]
"""A pipeline, and one of its workloads."""


def group_places(after: After, places: Mapping[Place, Iterable[Place]]) -> dict[Place, list[Place]]:
    """Return the group of each place, in rollout order. `places` has the known counterparts of each."""
    connected = {name: list_connected(after, name) for name in {pipeline for pipeline, _ in places}}
    stems = {
        (pipeline, key): (key.kind, name_stem(key.name, connected[pipeline])) for pipeline, key in places
    }
    namesakes = Counter((pipeline, stem) for (pipeline, _), stem in stems.items())
    by_identity: dict[object, list[Place]] = defaultdict(list)
    for (pipeline, key), stem in stems.items():
        names = connected[pipeline]
        is_unique = all(namesakes[name, stem] <= 1 for name in names)
        identity = (stem, () if is_unique else name_stem(key.namespace, names)) if names[1:] else key
        by_identity[names[0], identity].append((pipeline, key))
    groups = {place: group for group in by_identity.values() for place in group}
    for place, counterparts in places.items():
        for other in counterparts:
            if other in groups and groups[other] is not groups[place]:
                merged = [*groups[place], *groups[other]]
                groups |= dict.fromkeys(merged, merged)
    for group in groups.values():
        group.sort(key=lambda place: (connected[place[0]].index(place[0]), place[1]))
    return groups
