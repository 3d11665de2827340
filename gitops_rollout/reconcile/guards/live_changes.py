"""Select the parts of an abort's next commit that may reach the cluster before it is recorded.

Traffic may leave the candidate, and stable may grow. No pod stops, and no object is created or deleted.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from enum import Enum, auto

import jsonpatch

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, sequence, with_at
from gitops_rollout.api.policy.gateway import ROUTE_GROUPS
from gitops_rollout.cluster.observe.fields.scaled_counts import changed_counts, with_counts
from gitops_rollout.cluster.observe.read_results import Live
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.planner.state.emergency_stop import MARK, EmergencyStop
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.reconcile.guards.outage import Watch, list_files_after
from gitops_rollout.reconcile.guards.stop_marks import is_pending
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload


class Effect(Enum):
    TRAFFIC = auto()
    GROWTH = auto()
    HOLD = auto()
    """The object keeps its pods, although the last commit would change them. Its sync must be paused."""
    MARK = auto()
    """The object only gets the mark."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveChange:
    effect: Effect
    path: str
    """The object's file, below the output's root."""
    live: Object
    mark: str
    manifest: Object | None
    """Its published manifest with the change and the mark, for an apply; None to set only the mark."""
    operations: tuple[Object, ...]
    """The same as a JSON patch, which repeats no value that stays."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveChanges:
    changes: tuple[LiveChange, ...] = ()
    weight: int | None = None
    """The candidate's percentage of the traffic afterwards; None without a route."""
    obstacle: str = ""
    """Why no traffic can move."""

    def having(self, *effects: Effect) -> list[LiveChange]:
        return [change for change in self.changes if change.effect in effects]


Versions = Mapping[str, tuple[Object, Object]]
"""By path below the root, an object as it is published and as the abort would publish it."""


def find_live_changes(watch: Watch, services: Versions, read_live: Callable[[Object], Live]) -> LiveChanges:
    """`services` are the user's Services that follow the rollout."""
    if watch.stop is None or watch.target is None:
        return LiveChanges()
    state = watch.target.state
    versions = {**_pair_versions(watch), **services}
    lives = {path: read_live(known) for path, (known, _) in versions.items()}
    objects = [
        _Object(path, *versions[path], live) for path, live in sorted(lives.items()) if isinstance(live, dict)
    ]
    if not objects:
        return LiveChanges(obstacle="its objects cannot be read in the cluster")
    if any(each.is_ahead(watch.published.file.state.seq) for each in objects):
        return LiveChanges(obstacle="the cluster has a newer commit than this cache")
    names = {graph.name for graph in graphs.graphs_of(state, state.stable)} or {watch.target.key.name}
    stable = [each for each in objects if each.is_workload and at(each.live, "metadata", "name") in names]
    stop = replace(watch.stop, weight=100)
    changes = [each.grow(stop) if state.graphs else each.mark(stop) for each in stable]

    live = watch.seen.live_traffic
    weight = live.weights.get(stop.revision, 0) if live else None
    obstacle = _why_traffic_stays(watch, state) or _why_pods_go(watch.kind, state, stable)
    planned = state.published.weight or 0
    if not obstacle and weight is not None and planned <= weight:
        routes = (each.reroute(replace(stop, weight=planned)) for each in objects if not each.is_workload)
        moves = [change for change in routes if change is not None]
        changes = [*moves, *changes]
        weight = planned if moves else weight
    is_marked = any(mark.rejects and is_pending(mark, watch.published.file.state) for mark in watch.marks)
    due = tuple(change for change in changes if change and not (is_marked and change.effect is Effect.MARK))
    if not (stable or due or is_marked or obstacle):  # nothing would record the stop
        obstacle = "the object of stable cannot be read in the cluster"
    return LiveChanges(changes=due, weight=weight, obstacle=obstacle)


def _why_traffic_stays(watch: Watch, state: State) -> str:
    if state.candidate is None:
        return ""
    if not state.has_route:
        return "it has no route, so traffic leaves the candidate only when its pods stop"
    ready = watch.seen.request_replicas(state.stable)
    if watch.seen.live_traffic is None or not ready:
        return "its route or the pods of stable cannot be read"
    if state.stable in watch.seen.unreachable:
        return "the gateway cannot reach stable"
    return "" if all(ready.values()) else "stable has no ready replica"


def _why_pods_go(kind: Kind, state: State, stable: Iterable[_Object]) -> str:
    """Return an obstacle if the live partition is 0: the controller will replace all pods of stable."""
    if state.graphs or state.candidate is None:
        return ""
    kind = kind.under(state.strategy)
    partitions = (kind.read_partition(each.live, state.accepted.controls) for each in stable)
    is_kept = all(partition and any(partition.values()) for partition in partitions)
    return "" if is_kept else "the last step replaces all pods of stable"


def _pair_versions(watch: Watch) -> Versions:
    assert watch.target is not None  # noqa: S101  # the caller has checked
    key = watch.target.key
    after = list_files_after(watch.published, watch.target)
    versions = {}
    for path, raw in watch.published.file.files.items():
        if path.count("/") == 1 and path.endswith(".yaml") and path in after:
            known = read_object(raw)
            if is_published_workload(known) or known.get("kind") in (*ROUTE_GROUPS, "Service"):
                versions[f"{key.namespace}/{key.name}/{path}"] = known, read_object(after[path])
    return versions


@dataclass(frozen=True, slots=True)
class _Object:
    path: str
    known: Object
    planned: Object
    live: Object

    @property
    def is_workload(self) -> bool:
        return is_published_workload(self.known)

    def is_ahead(self, seq: int) -> bool:
        """Return whether the live object is from a later commit. One unseen merge may resize a workload."""
        return (change_number_of(self.live) or 0) > seq + self.is_workload

    def reroute(self, stop: EmergencyStop) -> LiveChange | None:
        planned = self.planned.get("spec")
        live = _without_defaults(self.live.get("spec"), [planned, self.known.get("spec")])
        if self.known.get("kind") == "Service":  # a selector is replaced as a whole
            live = with_at({"spec": live}, ("spec", "selector"), at(self.live, "spec", "selector"))["spec"]
        # A sync of the last commit may still come, and give the candidate more traffic.
        if live == planned and (planned == self.known.get("spec") or self._has_mark(stop)):
            return None
        operations = jsonpatch.make_patch({"spec": live}, {"spec": planned}).patch
        # A command that is run late, or twice, must fail.
        has_generation = at(self.live, "metadata", "generation") is not None
        guarded = ("metadata", "generation") if has_generation else ("spec", "selector")
        guard: Object = {"op": "test", "path": _pointer(guarded), "value": at(self.live, *guarded)}
        return self._change(Effect.TRAFFIC, {**self.known, "spec": planned}, (guard, *operations), stop)

    def grow(self, stop: EmergencyStop) -> LiveChange | None:
        """Raise the counts that the output sets. Others belong to an autoscaler."""
        manifest = with_counts(self.known, _find_higher_counts(self.known, self.planned))
        raised = _find_higher_counts(self.live, manifest)
        operations: list[Object] = [
            {"op": "replace", "path": _pointer(path), "value": count} for path, count in raised.items()
        ]
        if self.is_behind:  # its pods count as stable's only once it has the last commit's number
            manifest = with_counts(manifest, _find_higher_counts(manifest, self.live))
            for name in ("seq", "digest"):
                path = ("metadata", "annotations", f"{LABEL_DOMAIN}/{name}")
                operations.append({"op": "add", "path": _pointer(path), "value": at(self.known, *path)})
        if operations:
            return self._change(Effect.GROWTH if raised else Effect.HOLD, manifest, operations, stop)
        is_due = stop.rejects and not self._has_mark(stop)
        return self._change(Effect.MARK, manifest, (), stop) if is_due else None

    def mark(self, stop: EmergencyStop) -> LiveChange | None:
        """Mark an object that both revisions share. An apply of its last commit could replace pods."""
        if not stop.rejects or self._has_mark(stop):
            return None
        return self._change(Effect.HOLD if self.is_behind else Effect.MARK, None, (), stop)

    @property
    def is_behind(self) -> bool:
        live, known = change_number_of(self.live), change_number_of(self.known)
        return live is not None and known is not None and live < known

    def _has_mark(self, stop: EmergencyStop) -> bool:
        return at(self.live, "metadata", "annotations", MARK) == stop.mark

    def _change(
        self, effect: Effect, manifest: Object | None, operations: Iterable[Object], stop: EmergencyStop
    ) -> LiveChange:
        path = ("metadata", "annotations")
        marking: Object = {"op": "add", "path": _pointer((*path, MARK)), "value": stop.mark}
        if at(self.live, *path) is None:
            marking = {"op": "add", "path": _pointer(path), "value": {MARK: stop.mark}}
        return LiveChange(
            effect=effect,
            path=self.path,
            live=self.live,
            mark=stop.mark,
            manifest=manifest and with_at(manifest, (*path, MARK), stop.mark),
            operations=(*operations, marking),
        )


def _find_higher_counts(value: Object, other: Object) -> dict[tuple[str | int, ...], int]:
    counts = changed_counts(value, other)
    return {path: count.other for path, count in counts.items() if count.other > count.published}


def _without_defaults(live: Json, ours: list[Json]) -> Json:
    """Drop the keys that none of our versions has at their place, in any item of a list."""
    if isinstance(live, list):
        items = [item for version in ours for item in sequence(version)]
        return [_without_defaults(item, items) for item in live]
    if isinstance(live, dict):
        return dict(_keep_known_keys(live, ours))
    return live


def _keep_known_keys(live: Object, ours: list[Json]) -> Iterator[tuple[str, Json]]:
    for name, value in live.items():
        if found := [version[name] for version in ours if isinstance(version, dict) and name in version]:
            yield name, _without_defaults(value, found)


def _pointer(path: Iterable[str | int]) -> str:
    return "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in path)
