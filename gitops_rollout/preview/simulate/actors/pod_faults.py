"""Faults that make pods unready without deleting them.

- `crash-loop`: the pods of a new revision crash every few minutes.
- `readiness-blip`: one pod of a new revision is unready for a moment.
- `broken-stable`: the pods of the initial revision that the change replaces are down.
"""

from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import cached_property
from random import Random

from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.preview.simulate.source import AFTER, BEFORE
from gitops_rollout.preview.simulate.world import World

_UPTIME, _BACKOFF = timedelta(minutes=4), timedelta(minutes=5)
"""A crash-looping pod serves for a while, so a single observation can find it healthy."""
_BLIP, _BETWEEN_BLIPS = timedelta(seconds=30), timedelta(hours=3)
"""Blips are rare enough not to be flapping."""


@dataclass
class PodFaults:
    """Takes pods down and brings them back. Its random draws do not affect which actor is next."""

    world: World
    _first_stable: str = ""
    """The revision that was stable when the faults began."""
    _crashing: dict[str, bool] = field(default_factory=dict)
    """Whether the pods of each template crash, decided when the first of them is seen."""
    _blip: tuple[int, datetime] | None = None
    """The UID of the pod in the last readiness blip, and when that began."""

    def act(self) -> str:
        """Apply the faults that are on, heal the others, and describe what changed."""
        world, faults = self.world, self.world.faults
        if not (faults.pod_fault_rates or world.pods_down):
            return ""
        if not self._first_stable and world.snapshot.state is not None:
            self._first_stable = world.snapshot.state.stable
        self._draw_blip()
        broken = self._draw("stable") < faults.broken_stable
        starting = {*world.loading.ready_at, *world.scheduler.pending}
        pods = {pod.uid: pod for pod in world.snapshot.pods if pod.uid not in starting}
        events = [self._update(pod, stable_broken=broken) for pod in pods.values()]
        return ", ".join(dict.fromkeys(filter(None, events)))

    def _update(self, pod: Pod, *, stable_broken: bool) -> str:
        """Move one pod to the state that the faults demand, and describe the change, if any."""
        world, status = self.world, self.world.pod_statuses[pod.uid]
        crashes, was_down = self._is_crash_looping(pod), pod.uid in world.pods_down
        # A crashed pod restarts after its backoff, or at once if the fault was turned off.
        if status.backing_off:
            if crashes and self._is_within(status.crashed, _BACKOFF):
                return ""
            world.pod_statuses = {**world.pod_statuses, pod.uid: status.restart(world.now)}
            return self._set_down(pod, "restarts", down=False)
        # A crash-looping pod crashes again once its uptime is over.
        if crashes and not self._is_within(status.restarted or status.placed or status.created, _UPTIME):
            world.pod_statuses = {**world.pod_statuses, pod.uid: status.crash(world.now)}
            return self._set_down(pod, "crashes", down=True)
        # The other two faults only change readiness, without a restart.
        blip_uid, blip_start = self._blip or (None, None)
        in_blip = blip_uid == pod.uid and self._is_within(blip_start, _BLIP)
        down = in_blip or (stable_broken and self._is_replaced_stable(pod))
        if down == was_down:
            return ""
        return self._set_down(pod, "turns unready" if down else "is ready again", down=down)

    def _set_down(self, pod: Pod, event: str, *, down: bool) -> str:
        world = self.world
        world.controller.set_ready(pod.uid, ready=not down)
        world.pods_down = world.pods_down | {pod.uid} if down else world.pods_down - {pod.uid}
        return f"a pod of {world.snapshot.revision_of(pod)} {event}"

    def _is_replaced_stable(self, pod: Pod) -> bool:
        """Return whether a pod is of the first stable revision, in a component that the change repairs."""
        return (
            pod.component not in self._unchanged_components
            and self._first_stable in self.world.snapshot.revisions_of(pod)
        )

    @cached_property
    def _unchanged_components(self) -> frozenset[str]:
        """Return the components whose pod template is the same before and after the change."""
        specs = (self.world.source.state(name).desired.spec for name in (BEFORE, AFTER))
        before, after = (self.world.controller.made_from(spec.text) if spec else {} for spec in specs)
        return frozenset(name for name, template in before.items() if after.get(name) == template)

    def _is_crash_looping(self, pod: Pod) -> bool:
        rate, revisions = self.world.faults.crash_loop, self.world.snapshot.revisions_of(pod)
        if not rate or not revisions or self._first_stable in revisions:
            return False
        if pod.made_from not in self._crashing:
            self._crashing[pod.made_from] = self._draw(min(revisions)) < rate
        return self._crashing[pod.made_from]

    def _draw_blip(self) -> None:
        """Maybe start a blip in a ready pod of a new revision, at most once per `_BETWEEN_BLIPS`."""
        world = self.world
        _, blip_start = self._blip or (None, None)
        if not world.faults.readiness_blip:
            self._blip = None
        elif not self._is_within(blip_start, _BETWEEN_BLIPS):
            snapshot = world.snapshot
            ready = [
                pod.uid
                for pod in snapshot.pods
                if pod.ready and snapshot.revision_of(pod) != self._first_stable
            ]
            if ready and self._draw(f"blip {world.now}") < world.faults.readiness_blip:
                self._blip = ready[int(self._draw(f"pod {world.now}") * len(ready))], world.now

    def _is_within(self, start: datetime | None, duration: timedelta) -> bool:
        return start is not None and start <= self.world.now < start + duration

    def _draw(self, subject: str) -> float:
        """Return a random number in [0, 1) that depends only on the seed and `subject`."""
        return Random(f"pods {self.world.seed} {subject}").random()  # noqa: S311  # runs are reproducible
