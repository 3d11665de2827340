"""Result types for cluster reads, which distinguish "does not exist" from "could not be read"."""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.planner.state.facts import Answer, Finding


@dataclass(frozen=True, slots=True)
class Unreadable:
    """A failed read, with the reason in `why`. A fact that depends on it is unknown, never yes or no."""

    why: str
    is_forbidden: bool = False

    @property
    def finding(self) -> Finding:
        return Finding(Answer.UNKNOWN, self.why, is_forbidden=self.is_forbidden)


type Live = Object | Unreadable | None
"""The result of a get: the object, None if it does not exist, or `Unreadable`."""
type Listed = tuple[Object, ...] | Unreadable
"""The result of a list: the objects, or `Unreadable`."""
