"""A controller for several ModelServings that run side by side (the Parallel strategy).

The simulated Kthena controllers handle a single object. This wrapper keeps one of them per object, each with
its own ordinals, revisions and status, and renumbers their pods so that UIDs are unique across objects.

The objects are independent, except that Kthena deletes a group's pods by their group label alone. If pod
templates overwrite that label, the pods of another object can have the same value.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json, Object, text
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.protocol import (
    Death,
    Pod,
    PodMember,
    ReachableWorkers,
    SimulatedController,
)
from gitops_rollout.workloads.modelserving.observation.pod_labels import GROUP_LABEL
from gitops_rollout.workloads.validation.names import workload_stem

_UIDS_PER_OBJECT = 1_000_000
"""The size of the range of pod UIDs that is reserved for each object."""


@dataclass
class PerObjectController:
    """Implements `SimulatedController`, which documents the methods, by delegating to one per object."""

    make_controller: Callable[[], SimulatedController]
    """Creates the controller for a new object."""
    prunes: bool = False
    strays: frozenset[int] = frozenset()
    _each: dict[str, SimulatedController] = field(default_factory=dict)
    """The controllers by object name."""
    _uid_ranges: dict[str, int] = field(default_factory=dict)
    """The index of each object's UID range."""
    _deaths: list[Death] = field(default_factory=list)
    """The deaths collected from all controllers, with renumbered pods."""
    _deaths_collected: dict[str, int] = field(default_factory=dict)
    """How many deaths of each controller are already in `_deaths`."""
    _prototype: SimulatedController = field(init=False)
    """A controller without an object, for the methods that need no pods."""

    def __post_init__(self) -> None:
        self._prototype = self.make_controller()

    @property
    def kind(self) -> str:
        return self._prototype.kind

    def tick(self, objects: Sequence[Manifest]) -> bool:
        by_name = {manifest.object_name: manifest for manifest in objects}
        for name in by_name:
            self._uid_ranges.setdefault(name, len(self._uid_ranges))
            if name not in self._each:
                self._each[name] = self.make_controller()
                if workload_stem(name) is not None:
                    self._each[name].scale(1)  # the API server's default, whatever size stable has
        earlier = len(self.deaths)
        changed = [
            controller.tick([by_name[name]] if name in by_name else [])
            for name, controller in self._each.items()
        ]
        for death in self.deaths[earlier:]:
            self._delete_by_label(death.pod)
        self.strays = frozenset(
            self._uid_ranges[name] * _UIDS_PER_OBJECT + uid
            for name, controller in self._each.items()
            for uid in controller.strays
        )
        return any(changed)

    def _delete_by_label(self, deleted: Pod) -> None:
        """Delete the pods of other objects whose template has the same group label as that of `deleted`."""
        group = self.labels(deleted).get(GROUP_LABEL)
        for pod in self.pods if group is not None else ():
            if pod.graph != deleted.graph and self.labels(pod).get(GROUP_LABEL) == group:
                self.die(pod.uid)

    @property
    def pods(self) -> tuple[Pod, ...]:
        return tuple(
            self._renumbered(name, pod) for name, controller in self._each.items() for pod in controller.pods
        )

    @property
    def deaths(self) -> Sequence[Death]:
        for name, controller in self._each.items():
            new = controller.deaths[self._deaths_collected.get(name, 0) :]
            self._deaths_collected[name] = len(controller.deaths)
            self._deaths += [replace(death, pod=self._renumbered(name, death.pod)) for death in new]
        return self._deaths

    @property
    def hurt(self) -> frozenset[str]:
        return frozenset(template for controller in self._each.values() for template in controller.hurt)

    @property
    def reach(self) -> tuple[ReachableWorkers, ...]:
        return ()

    def refusal(self, before: Manifest | None, new: Manifest) -> str:
        return self._prototype.refusal(before, new)

    def upgrade(self) -> bool:
        rehashed = [controller.upgrade() for controller in (self._prototype, *self._each.values())]
        return any(rehashed)

    def tidy(self) -> bool:
        deleted = [controller.tidy() for controller in self._each.values()]
        return any(deleted)

    def die(self, uid: int) -> None:
        self._controller_of(uid).die(uid % _UIDS_PER_OBJECT)

    def set_ready(self, uid: int, *, ready: bool) -> None:
        self._controller_of(uid).set_ready(uid % _UIDS_PER_OBJECT, ready=ready)

    def members(self, pod: Pod) -> Sequence[PodMember]:
        return self._each[pod.graph].members(replace(pod, uid=pod.uid % _UIDS_PER_OBJECT))

    def live_object(self, manifest: Manifest) -> Object:
        return self._each.get(manifest.object_name, self._prototype).live_object(manifest)

    def controller_revisions(self, owner: Object) -> Sequence[Object]:
        return self._each.get(text(owner["name"]), self._prototype).controller_revisions(owner)

    def scale(self, replicas: int) -> None:
        for controller in (self._prototype, *self._each.values()):
            controller.scale(replicas)

    def made_from(self, published: Object) -> Mapping[str, str]:
        return self._prototype.made_from(published)

    def labels(self, pod: Pod) -> Mapping[str, Json]:
        return self._each[pod.graph].labels(replace(pod, uid=pod.uid % _UIDS_PER_OBJECT))

    def wanted(self, manifest: Manifest) -> Mapping[str, int]:
        return self._each.get(manifest.object_name, self._prototype).wanted(manifest)

    def kept(self, manifest: Manifest) -> Mapping[str, int]:
        return self._prototype.kept(manifest)

    def least(self, manifest: Manifest) -> Mapping[str, int]:
        return self._prototype.least(manifest)

    def _controller_of(self, uid: int) -> SimulatedController:
        return next(
            self._each[name] for name, number in self._uid_ranges.items() if number == uid // _UIDS_PER_OBJECT
        )

    def _renumbered(self, name: str, pod: Pod) -> Pod:
        return replace(pod, uid=self._uid_ranges[name] * _UIDS_PER_OBJECT + pod.uid, graph=name)
