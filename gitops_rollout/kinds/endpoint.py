"""The pods that answer requests, whatever kind they are of."""

from collections.abc import Mapping
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The pods of one component that answer requests.

    `labels` are what the controller puts on exactly these pods, `written` those of their template;
    `ports` maps every declared port to whether the main container declares it, and not a sidecar.
    `prefix` is what the controller's own labels begin with, `telling` those of them that each revision
    has another value of. `apart`: `labels` alone tell the revision, for it is an object of its own.
    `pool` names the InferencePool that the controller itself makes of them, empty where it makes none.
    """

    labels: Mapping[str, str]
    written: Mapping[str, str]
    ports: Mapping[int, bool]
    prefix: str
    revision_labels: frozenset[str]
    apart: bool = False
    pool: str = ""

    def unfit(self, label: str) -> str:
        """Say why a label tells no revision from another, whatever its value; empty when it may."""
        if label in self.revision_labels or not label.startswith(self.prefix):
            return ""
        known = " and ".join(sorted(self.revision_labels))
        return (
            f"the controller sets {label} to the same value in every revision; only its labels {known} differ"
        )
