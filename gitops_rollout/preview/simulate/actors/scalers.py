"""The controllers that set replica counts: Dynamo planners, and the autoscalers of a parallel rollout.

The load is measured in the replicas that all traffic needs. Both size an object for its share of it, at once.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from fractions import Fraction
from math import ceil

from gitops_rollout.api.json_values import at
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.phases.source_spec.replica_ownership import counts_to_release, is_count_derived
from gitops_rollout.preview.simulate.cluster import controller_counts
from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest
from gitops_rollout.preview.simulate.source import BEFORE
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.replica_size import compare_gpus
from gitops_rollout.workloads.values import read_count


@dataclass
class Scalers:
    world: World

    def act(self) -> str:
        """Make the changes that the autoscalers and planners want now."""
        world = self.world
        changes = []
        for manifest in world.cluster.of_kind(world.controller.kind).values():
            self._hand_over(manifest)
            for component, count in self._choose(manifest).items():
                if count != self._count(manifest, component):
                    world.cluster.scale(manifest, component, count)
                    changes.append(f"{targets.scale_target_name(manifest.object_name, component)} to {count}")
        return f"scales {', '.join(changes)}" if changes else ""

    def _hand_over(self, manifest: Manifest) -> None:
        """Add a second field manager to `replicas`, as the command in the gate `replicas` does."""
        snapshot = self.world.snapshot
        state = snapshot.state
        stable = state.graph(state.stable) if state is not None else None
        if state is None or (stable is not None and stable.name != manifest.object_name):
            return
        if is_count_derived(snapshot.kind, state):
            return  # there is no gate, so nobody runs its command
        for component in counts_to_release(snapshot.kind, state):
            self.world.cluster.scale(manifest, component, self._count(manifest, component))

    def _choose(self, manifest: Manifest) -> dict[str, int]:
        counts = self._plan(manifest)
        scalable = {WHOLE} & controller_counts.list_scalable(
            manifest.value
        ).keys() or controller_counts.list_adapted(manifest.value)
        autoscalers = self.world.cluster.of_kind(targets.HPA)
        for component in sorted(scalable):
            name = targets.scale_target_name(manifest.object_name, component)
            limits = _find_limits(autoscalers, name)
            if limits is not None and self._count(manifest, component):  # zero switches an autoscaler off
                minimum, maximum = limits
                counts[component] = min(maximum, max(minimum, self._needed(manifest, component)))
        return counts

    def _plan(self, manifest: Manifest) -> dict[str, int]:
        """Return a running planner's counts. Until its graph is ready, it only cancels starting workers."""
        kind = self.world.snapshot.kind
        pods = [pod for pod in self.world.snapshot.pods if pod.graph == manifest.object_name]
        spec = (
            kind.observed.read(manifest.value) if any(pod.is_planner and pod.ready for pod in pods) else None
        )
        if spec is None:
            return {}
        wanted = self.world.controller.wanted(self.world.cluster.stored(manifest))
        ready = Counter(pod.component for pod in pods if pod.ready)
        is_ready = len(pods) == ready.total() == sum(wanted.values())
        first = self.world.source.state(BEFORE).desired.spec
        counts = {}
        for name in sorted(kind.planned_components(spec.text, spec.controls)):
            size = min(compare_gpus(first or spec, spec, name), Fraction(1))  # more GPUs need not be faster
            needed = max(self._needed(manifest, name, size), kind.planned_minimums(spec.text).get(name, 1))
            if is_ready or needed <= ready[name] < wanted[name]:
                counts[name] = needed
        return counts

    def _count(self, manifest: Manifest, component: str) -> int:
        return controller_counts.read_applied(self.world.cluster.stored(manifest).value).get(component, 1)

    def _needed(self, manifest: Manifest, component: str, size: Fraction = Fraction(1)) -> int:
        """Return the replicas that an object needs, if each does the work of `size` of the first spec's."""
        world = self.world
        spec = world.source.state(BEFORE).desired.spec
        written = world.source.kind.written_counts(spec.controls) if spec is not None else {}
        load = world.load or written.get(component, 1)
        needed = max(1, ceil(load * self._share(manifest) / size))
        return max(needed, self._count(manifest, component)) if self._is_unsettled(manifest) else needed

    def _is_unsettled(self, manifest: Manifest) -> bool:
        """Return whether requests still drain, or a route is on its way. No scaler shrinks that fast."""
        snapshot = self.world.snapshot
        route = snapshot.head.route if snapshot.head is not None else None
        is_moving = route is not None and route is not snapshot.programmed_route
        return is_moving or self.world.revision_of(manifest) in snapshot.draining

    def _share(self, manifest: Manifest) -> Fraction:
        world = self.world
        snapshot = world.snapshot
        if snapshot.kind.parallel is None:
            return Fraction(1)
        if snapshot.programmed_route is not None:
            return snapshot.traffic_split.plain.get(world.revision_of(manifest), Fraction())
        ready = [pod.graph for pod in snapshot.pods if pod.ready]
        return Fraction(ready.count(manifest.object_name), len(ready)) if ready else Fraction(1)


def _find_limits(autoscalers: Mapping[KindAndName, Manifest], target: str) -> tuple[int, int] | None:
    for autoscaler in autoscalers.values():
        spec = autoscaler.value.get("spec")
        if at(spec, "scaleTargetRef", "name") == target:
            return read_count(at(spec, "minReplicas"), 1), read_count(at(spec, "maxReplicas"), 1)
    return None
