"""What we add to pod templates."""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.workload import WHOLE


@dataclass(frozen=True, slots=True)
class Injection:
    """Labels that a revision carries in its pod templates, fixed at its first publication (R23).

    `labels` maps a component (role) to the labels added to all its pod templates; the component
    "*" stands for every component. Empty: nothing is added.
    """

    labels: Mapping[str, Mapping[str, str]]

    def of(self, component: str) -> dict[str, str]:
        """Give all labels that the pods of a component carry."""
        return {**self.labels.get(WHOLE, {}), **self.labels.get(component, {})}
