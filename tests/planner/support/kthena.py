"""The simulator's Kthena controller, wrapped so that a test can drive it directly."""

from typing import Self

from gitops_rollout.api.json_values import Object
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.kthena_groups import Group, KthenaGroups
from gitops_rollout.preview.simulate.controllers.kthena_revisions import read_group_template
from gitops_rollout.preview.simulate.controllers.protocol import Death

__all__ = ["Death", "Group", "Kthena", "template"]


def template(published: Object) -> str:
    """Return a string that identifies a ModelServing's pod templates."""
    return read_group_template(published).identifier


class Kthena(KthenaGroups):
    """A controller for one ModelServing. A group becomes ready one tick after it is created."""

    def __init__(self, published: Object) -> None:
        super().__init__(startup_ticks=1)
        self.apply(published)

    @property
    def partition(self) -> int:
        return self._parse(self.published.value).partition

    def revisions(self) -> list[str]:
        """Return the template of each existing group, in ordinal order."""
        return [self.groups[ordinal].made_from for ordinal in sorted(self.groups)]

    def apply(self, published: Object) -> Self:
        self.published = Manifest(b"", published)
        return self

    def kill(self, ordinal: int) -> Self:
        if ordinal in self.groups:
            self.die(self.groups[ordinal].uid)
        return self

    def settle(self) -> Self:
        """Reconcile until nothing changes."""
        for _ in range(100):
            if not self.act():
                return self
        raise AssertionError("the controller comes to no end")

    def act(self) -> bool:
        """Reconcile once, and return whether anything changed."""
        return self.tick([self.published])
