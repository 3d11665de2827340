"""An applier that crashes between two writes."""

from dataclasses import dataclass
from typing import Any

from gitops_rollout.cluster.apply.port import Applier

EFFECTS = ("apply", "delete", "keep", "forget")


class Killed(BaseException):
    """Simulates the death of the process."""


@dataclass
class CrashingApplier:
    """An applier that raises `Killed` after `left` writes."""

    cluster: Applier
    left: int

    def __getattr__(self, name: str) -> Any:
        method = getattr(self.cluster, name)
        return self._last(method) if name in EFFECTS else method

    def _last(self, method: Any) -> Any:
        def effect(*arguments: Any) -> Any:
            if not self.left:
                raise Killed
            self.left -= 1
            return method(*arguments)

        return effect
