"""The objects that one sync object applies, or that one release renders."""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.source.parsed_source import ObjectKey


@dataclass(frozen=True, slots=True)
class Site:
    """The objects of one folder or release."""

    identity: tuple[str, ...]
    """Equal on both sides of a comparison, unless it was moved or renamed."""
    title: str
    objects: Mapping[ObjectKey, Object]
    environment: str = ""
    destination: str = ""
    """The cluster, if its sync object names one."""
    is_assumed: bool = False
    """Whether the repository has sync objects, but none that leads here."""
    unapplied: str = ""
    """The file of its outermost sync object, if the kustomization above that file leaves it out."""
    unrendered: Problem | None = None
    """Why its chart was not rendered. Its only object is then of the `RELEASE_KIND`."""
