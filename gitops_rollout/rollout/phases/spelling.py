"""What the source's own spelling would have restarted: the recorded text is published in its place."""

import hashlib
from dataclasses import dataclass

from gitops_rollout.api.workload import Spec
from gitops_rollout.rollout.state.draft import Draft, Scene
from gitops_rollout.semantics.canonical import canonical_bytes


@dataclass(frozen=True, slots=True)
class Spelling:
    """A spec that means a recorded revision, in other words than it was recorded in.

    `pods` and `gpus` are those that the controller that runs would restart if it were applied as written.
    """

    revision: str
    text: str
    """Tells one spelling from another."""
    pods: int
    gpus: int


def spelling(scene: Scene, draft: Draft) -> Spelling | None:
    """Say how the source spells what it wants; None: as it was recorded, or in a way that nobody minds."""
    spec = scene.desired.spec
    recorded = draft.recorded(scene.kind, spec.text) if spec is not None else None
    if spec is None or recorded is None or recorded.text == spec.text:
        return None
    found = scene.kind.respelled(Spec(scene.key, recorded.text, spec.controls), spec)
    pods = sum(one.pods for one in found)
    if not pods:
        return None
    fingerprint = hashlib.sha256(canonical_bytes(spec.text)).hexdigest()[:16]
    return Spelling(recorded.id, fingerprint, pods, sum(one.gpus for one in found))
