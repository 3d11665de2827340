"""Select the parts of an abort's or a rollback's next commit that may reach the cluster without Git.

In an abort, traffic may leave the candidate, and stable may grow. In a rollback, traffic may leave stable. No
pod stops, and no object is created or deleted.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

import jsonpatch

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, sequence, text, with_at
from gitops_rollout.api.policy.gateway import ROUTE_GROUPS
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.scaled_counts import changed_counts, with_counts
from gitops_rollout.cluster.observe.read_results import Live
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.planner.state.emergency_stop import MARK, EmergencyStop
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.reconcile.guards.outage import Watch, list_files_after
from gitops_rollout.reconcile.guards.stop_marks import is_pending
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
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


class Limit(Enum):
    """Why the safe revision cannot carry more traffic."""

    LOADING = auto()
    NO_ROOM = auto()
    """Its pods are pending, and the leaving revision keeps its GPUs until Git is back."""
    NEXT_COMMIT = auto()
    """Only a commit can give it more replicas."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveObject:
    path: str
    """The object's file, below the output's root."""
    live: Object


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveChange(LiveObject):
    effect: Effect
    mark: str
    manifest: Object | None
    """Its published manifest with the change and the mark, for an apply; None to set only the mark."""
    operations: tuple[Object, ...]
    """The same as a JSON patch, which repeats no value that stays."""

    @property
    def changes_spec(self) -> bool:
        return any(
            step["op"] != "test" and text(step["path"]).startswith("/spec") for step in self.operations
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveChanges:
    changes: tuple[LiveChange, ...] = ()
    weight: int | None = None
    """The leaving revision's percentage of the traffic afterwards; None if unknown, as without a route."""
    obstacle: str = ""
    """Why no traffic can move."""
    limit: Limit = Limit.LOADING
    workloads: tuple[LiveObject, ...] = ()
    """The objects of stable."""

    def having(self, *effects: Effect) -> list[LiveChange]:
        return [change for change in self.changes if change.effect in effects]


Versions = Mapping[str, tuple[Object, Object]]
"""By path below the root, an object as it is published and as the next commit would publish it."""


def find_live_changes(watch: Watch, services: Versions, read_live: Callable[[Object], Live]) -> LiveChanges:
    """`services` are the user's Services that follow the rollout."""
    if watch.stop is None or watch.target is None:
        return LiveChanges()
    state = watch.target.state
    objects = _read_objects({**_pair_versions(watch.published, watch.target), **services}, read_live)
    if not objects:
        return LiveChanges(obstacle="its objects cannot be read in the cluster")
    if any(each.is_ahead(watch.published.file.state.seq) for each in objects):
        return LiveChanges(obstacle="the cluster has a newer commit than this cache")
    stop = replace(watch.stop, weight=100)
    stable = _select_objects(objects, state, state.stable, watch.target.key)
    if not stop.is_rollback:
        found = _continue_abort(watch, state, stop, objects, stable)
    elif _select_objects(objects, state, stop.revision, watch.target.key):
        found = _continue_rollback(watch, state, stop, objects)
    else:
        found = LiveChanges(obstacle="the cluster has not applied the rollback's commit")
    return replace(found, workloads=tuple(stable))


def _continue_abort(
    watch: Watch, state: State, stop: EmergencyStop, objects: list[_Object], stable: list[_Object]
) -> LiveChanges:
    live = watch.seen.live_traffic
    weight = live.weights.get(stop.revision, 0) if live else None
    obstacle = _why_traffic_stays(watch, state) or _why_pods_go(watch.kind, state, stable)
    moves, weight = ([], weight) if obstacle else _reroute(objects, stop, weight, state.published.weight or 0)
    changes = [*moves, *(each.grow(stop) if state.graphs else each.mark(stop) for each in stable)]
    is_marked = any(mark.rejects and is_pending(mark, watch.published.file.state) for mark in watch.marks)
    due = tuple(change for change in changes if change and not (is_marked and change.effect is Effect.MARK))
    if not (stable or due or is_marked or obstacle):  # nothing would record the stop
        obstacle = "the object of stable cannot be read in the cluster"
    limit = _find_room_limit(watch, state.stable) if state.graphs else Limit.NEXT_COMMIT
    return LiveChanges(changes=due, weight=weight, obstacle=obstacle, limit=limit)


def _continue_rollback(
    watch: Watch, state: State, stop: EmergencyStop, objects: list[_Object]
) -> LiveChanges:
    """Only its traffic moves. Its pods are those that Git has recorded."""
    if not state.has_route:
        kept = graphs.replicas_of(state, state.stable) if state.graphs else state.partition or {}
        obstacle = f"it has no route, so traffic leaves {state.stable} only when its pods stop"
        return LiveChanges(obstacle=obstacle) if any(kept.values()) else LiveChanges(weight=0)
    live, ready = watch.seen.live_traffic, watch.seen.request_replicas(stop.revision)
    if live is None:
        return LiveChanges(obstacle="its route cannot be read")
    weight: int | None = live.weights.get(state.stable, 0)
    if stop.revision in watch.seen.unreachable:
        return LiveChanges(weight=weight, obstacle="the gateway cannot reach the rollback's pods")
    is_ready = watch.seen.answer_to(Fact(FactType.ROUTABLE, stop.revision)) is not Answer.NO
    moves: list[LiveChange] = []
    if is_ready and ready and all(ready.values()):
        moves, weight = _reroute(objects, stop, weight, 100 - state.published.traffic_percent)
    is_waiting = not is_ready or not ready or not state.published.traffic_percent
    limit = _find_room_limit(watch, stop.revision) if is_waiting else Limit.NEXT_COMMIT
    return LiveChanges(changes=tuple(moves), weight=weight, limit=limit)


def _reroute(
    objects: Iterable[_Object], stop: EmergencyStop, live: int | None, planned: int
) -> tuple[list[LiveChange], int | None]:
    """Return the routes' changes, and the leaving revision's percentage afterwards, which never rises."""
    if live is None or planned > live:
        return [], live
    routes = (each.reroute(replace(stop, weight=planned)) for each in objects if not each.is_workload)
    moves = [change for change in routes if change is not None]
    return moves, planned if moves else live


def _find_room_limit(watch: Watch, safe: str) -> Limit:
    wait = watch.seen.capacity_waits.get(safe)
    is_blocked = wait is not None and not wait.stopping_pods and wait.shortage is not Shortage.NODE_COMING
    return Limit.NO_ROOM if is_blocked else Limit.LOADING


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


def list_live_workloads(
    published: PublishedState, key: WorkloadKey, read_live: Callable[[Object], Live]
) -> Sequence[LiveObject]:
    """Return the live objects that have the pods of stable."""
    state = published.file.state
    versions = {path: (known, known) for _, path, known in _list_known(published, key)}
    return _select_objects(_read_objects(versions, read_live), state, state.stable, key)


def _read_objects(versions: Versions, read_live: Callable[[Object], Live]) -> list[_Object]:
    return [
        _Object(path=path, live=live, known=known, planned=planned)
        for path, (known, planned) in sorted(versions.items())
        if isinstance(live := read_live(known), dict)
    ]


def _select_objects(objects: list[_Object], state: State, revision: str, key: WorkloadKey) -> list[_Object]:
    names = {graph.name for graph in graphs.graphs_of(state, revision)} or {key.name}
    return [each for each in objects if each.is_workload and each.name in names]


def _pair_versions(published: PublishedState, target: RenderedPlan) -> Versions:
    after = list_files_after(published, target)
    return {
        path: (known, read_object(after[file]))
        for file, path, known in _list_known(published, target.key)
        if file in after
    }


def _list_known(published: PublishedState, key: WorkloadKey) -> Iterator[tuple[str, str, Object]]:
    """Yield the workload's objects and routes, with their paths below its folder and below the root."""
    for file, raw in published.file.files.items():
        if file.count("/") == 1 and file.endswith(".yaml"):
            known = read_object(raw)
            if is_published_workload(known) or known.get("kind") in (*ROUTE_GROUPS, "Service"):
                yield file, f"{key.namespace}/{key.name}/{file}", known


@dataclass(frozen=True, slots=True, kw_only=True)
class _Object(LiveObject):
    known: Object
    planned: Object

    @property
    def name(self) -> Json:
        return at(self.live, "metadata", "name")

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
        # A sync of the last commit may still come, and send traffic back.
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
