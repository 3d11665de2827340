"""A kind-independent description of the pods that serve requests.

Routes and InferencePools take their selectors and ports from an `Endpoint`.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The pods of one component that serve requests."""

    labels: Mapping[str, str]
    """Labels that the controller puts on exactly these pods."""
    template_labels: Mapping[str, str]
    """Labels from the user's pod template."""
    ports: Mapping[int, bool]
    """Every declared port, mapped to True if the main container declares it and False for a sidecar."""
    label_prefix: str
    """The prefix of the controller's own labels."""
    revision_labels: frozenset[str]
    """The controller's labels whose value differs between revisions."""
    object_per_revision: bool = False
    """Whether each revision is a separate object, so that `labels` alone identify the revision."""
    pool: str = ""
    """The InferencePool that the controller creates for these pods, or empty if it creates none."""
    service: str = ""
    """The Service that the controller creates for clients of these pods, or empty if it creates none."""
    service_ports: tuple[Object, ...] = ()
    http_port: int | None = None
    """The port that takes requests, if the controller has a convention for it."""
    shares_object: bool = False
    """Whether the revisions take turns in this object after all, so that a revision's own label is needed."""

    @property
    def serving_ports(self) -> list[int]:
        """The ports of the main container that may take requests."""
        return [self.http_port] if self.http_port else [port for port, main in self.ports.items() if main]

    def why_label_unusable(self, label: str) -> str:
        """Explain why `label` can never distinguish revisions. Return "" if it can."""
        if label in self.revision_labels or not label.startswith(self.label_prefix):
            return ""
        if self.object_per_revision:
            return "each revision is an object of its own, whose labels already select its pods; remove adopt"
        known = " and ".join(sorted(self.revision_labels))
        return (
            f"the controller sets {label} to the same value in every revision; only its labels {known} differ"
        )
