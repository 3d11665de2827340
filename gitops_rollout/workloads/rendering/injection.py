"""The labels that gitops-rollout adds to a revision's pod templates."""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.workload import WHOLE


@dataclass(frozen=True, slots=True)
class Injection:
    """Labels added to a revision's pod templates, so that selectors can tell revisions apart.

    They are fixed when the revision is first published, because changing them would restart its pods.
    `labels` maps a component to the labels for all its pod templates; the key "*" applies to every component.
    An empty mapping adds nothing.
    """

    labels: Mapping[str, Mapping[str, str]]

    def labels_for(self, component: str) -> dict[str, str]:
        """Return all injected labels for a component's pods."""
        return {**self.labels.get(WHOLE, {}), **self.labels.get(component, {})}
