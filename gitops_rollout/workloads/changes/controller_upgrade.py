"""Types for predicting which pods restart when a workload's controller is upgraded.

A new controller version may hash an unchanged spec differently and restart pods that no gate approved. Each
kind makes its own prediction; this module holds the result type and the pod counting.
"""

from dataclasses import dataclass
from typing import Literal

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True, slots=True)
class PodFootprint:
    """A number of pods and their total GPUs."""

    pods: int = 0
    gpus: int = 0


@dataclass(frozen=True, slots=True)
class UpgradeImpact:
    """Whether pods restart, how many at most, and what to do about it."""

    restarts: Literal["yes", "no", "maybe"]
    footprint: PodFootprint
    advice: str
    breakage: tuple[str, ...] = ()
    """The features that the upgrade breaks, whether or not pods restart, each with its remedy."""
    notes: tuple[str, ...] = ()
    """Changes of behaviour that break nothing."""

    @property
    def is_safe(self) -> bool:
        return self.restarts == "no" and not self.breakage


def count_pods_at_risk(kind: Kind, manifest: Object) -> tuple[PodFootprint, PodFootprint] | None:
    """Return the footprint of a whole object, and of the part that no partition protects.

    Return None if the object is not a valid spec.
    """
    spec = kind.observed.read(manifest)
    if spec is None:
        return None
    desired = kind.observed.desired_replicas(manifest, manifest)
    pods = gpus = unprotected_pods = unprotected_gpus = 0
    for component in kind.footprint(spec, Verdict.RESTART):
        if component.pods:
            counts = desired[component.name]
            pods += component.pods
            gpus += component.gpus
            unprotected_pods += component.pods * (counts.replicas - counts.protected) // counts.replicas
            unprotected_gpus += component.gpus * (counts.replicas - counts.protected) // counts.replicas
    return PodFootprint(pods, gpus), PodFootprint(unprotected_pods, unprotected_gpus)


UNREADABLE_WORKLOAD = UpgradeImpact(
    "maybe", PodFootprint(), "it cannot be read as a spec, so its pods are not counted"
)
