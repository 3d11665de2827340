"""Updates in which a controller changes the images of running pods instead of replacing the pods.

A controller does that only if nothing but images changes, so such a revision must keep the labels that
stable's pods have. This is unrelated to the policy's `strategy: InPlace`, which means one object for both
revisions.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from gitops_rollout.api.impact import ComponentImpact
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Spec


@dataclass(frozen=True, slots=True)
class ImageUpdate:
    """The part of an update that the controller can make in place, provided that no label changes."""

    text: Object
    """The new revision's text. Components that keep their pods are spelled as before, but for the images."""
    components: Mapping[str, ComponentImpact]
    """The components that keep their pods, each with the pods in which containers restart."""
    obstacles: tuple[str, ...] = ()
    """Why other pods are re-created although the spec asks for updates in place."""


@runtime_checkable
class UpdatesImages(Protocol):
    """A kind whose controller may update images in place."""

    def asks_for_image_updates(self, controls: Object) -> bool:
        """Return whether the spec asks for images to be updated in place."""
        ...

    def plan_image_update(self, old_text: Object, new: Spec) -> ImageUpdate | None:
        """Plan the update from `old_text`. Return None if the controller has no such method."""
        ...
