"""Keep new pods unready while they load their model, which takes time instead of controller ticks."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.preview.simulate.controllers.protocol import SimulatedController


@dataclass(frozen=True, slots=True)
class ModelLoading:
    duration: timedelta = timedelta()
    ready_at: Mapping[int, datetime] = field(default_factory=dict)
    """When each loading pod will be ready, by UID."""

    def advance(self, controller: SimulatedController, known: Collection[int], now: datetime) -> ModelLoading:
        """Begin to load in the pods that are not `known` yet, and make those ready that have finished."""
        if not self.duration:
            return self
        loading = {}
        for uid in {pod.uid for pod in controller.pods}:
            ready_at = self.ready_at.get(uid) if uid in known else now + self.duration
            if ready_at is None:
                continue
            controller.set_ready(uid, ready=ready_at <= now)
            if ready_at > now:
                loading[uid] = ready_at
        return replace(self, ready_at=loading)
