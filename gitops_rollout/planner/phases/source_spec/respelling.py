"""Report the restarts that were avoided by publishing a revision's recorded text.

A respelling is a spec that equals a recorded revision but is written differently, such as `1000m` for `1`. A
controller that hashes the text would restart pods for it, so the recorded text is published instead.
"""

import hashlib
from dataclasses import dataclass

from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput


@dataclass(frozen=True, slots=True)
class Respelling:
    """A respelled revision, with the pods and GPUs that applying it as written would have restarted."""

    revision: str
    fingerprint: str
    """Distinguishes one respelling from another."""
    pods: int
    gpus: int


def detect_respelling(inputs: PlanInput, builder: PlanBuilder) -> Respelling | None:
    """Return the source's respelling, or None if there is none or it would restart no pod."""
    spec = inputs.desired.spec
    recorded = builder.find_recorded(inputs.kind, spec.text) if spec is not None else None
    if spec is None or recorded is None or recorded.text == spec.text:
        return None
    restarts = inputs.kind.respelling_impact(Spec(inputs.key, recorded.text, spec.controls), spec)
    pods = sum(component.pods for component in restarts)
    if not pods:
        return None
    fingerprint = hashlib.sha256(canonical_bytes(spec.text)).hexdigest()[:16]
    return Respelling(recorded.id, fingerprint, pods, sum(component.gpus for component in restarts))
