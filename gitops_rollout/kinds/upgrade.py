"""What an upgrade of its controller does to one object that nobody has changed (R22)."""

from dataclasses import dataclass
from typing import Literal

from gitops_rollout.api.values import Object
from gitops_rollout.api.verdict import Verdict
from gitops_rollout.kinds.protocol import Kind


@dataclass(frozen=True, slots=True)
class Size:
    """So many pods, with so many GPUs together."""

    pods: int = 0
    gpus: int = 0


@dataclass(frozen=True, slots=True)
class Upgrade:
    """Whether pods restart, how many at most, and what to do about it."""

    restarts: Literal["yes", "no", "maybe"]
    size: Size
    advice: str


def sizes(kind: Kind, value: Object) -> tuple[Size, Size] | None:
    """Count all that an object asks for, and what of it no partition protects; None: it cannot be read."""
    spec = kind.observed.read(value)
    if spec is None:
        return None
    asked = kind.observed.asked(value, value)
    parts = [(one, asked[one.name]) for one in kind.footprint(spec, Verdict.RESTART) if one.pods]
    pods = sum(one.pods * (of.replicas - of.kept) // of.replicas for one, of in parts)
    gpus = sum(one.gpus * (of.replicas - of.kept) // of.replicas for one, of in parts)
    return Size(sum(one.pods for one, _ in parts), sum(one.gpus for one, _ in parts)), Size(pods, gpus)


UNREADABLE = Upgrade("maybe", Size(), "it cannot be read as a spec, so its pods are not counted")
