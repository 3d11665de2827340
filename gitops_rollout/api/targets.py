"""The addresses of each revision for a route that the user keeps, and that route's use of them."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.hold import Hold
from gitops_rollout.api.json_values import Object


@dataclass(frozen=True, slots=True)
class Target:
    """The backends that reach one revision and no other."""

    revision: str
    role: str
    """`stable` or `candidate`."""
    backend_refs: tuple[Object, ...]
    selector: Mapping[str, str]
    """The labels that such a backend selects."""

    def to_json(self) -> Object:
        return {
            "revision": self.revision,
            "role": self.role,
            "backendRefs": [*self.backend_refs],
            "selector": {**self.selector},
        }

    def __str__(self) -> str:
        if not self.backend_refs:
            return f"a new Service with the selector {json.dumps(self.selector)}"
        entries = (
            ", ".join(f"{name}: {value}" for name, value in ref.items() if value) for ref in self.backend_refs
        )
        return " or ".join(f"{{{entry}}}" for entry in entries)


def describe_targets(targets: Sequence[Target]) -> list[str]:
    """Return a line for each target, or none if no backend tells the revisions apart."""
    has_backend = any(target.backend_refs for target in targets)
    return [f"{target.role}: {target}" for target in targets if has_backend]


@dataclass(frozen=True, slots=True)
class TargetUse:
    """The share of its requests that a user's route sends to one revision."""

    revision: str
    percent: int
    hold: Hold
    """The wait, if the revision would lose pods that this share needs."""
