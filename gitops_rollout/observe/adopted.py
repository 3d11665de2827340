"""Whether a workload can be taken over that runs already, and as what (R9)."""

from gitops_rollout.api.policy import BUILT_IN, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object, at, mapping, sequence, text
from gitops_rollout.api.workload import Spec
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.observe.unseen import Listed, Live, Unseen
from gitops_rollout.revision.legacy import Legacy, read_legacy
from gitops_rollout.revision.record import OURS
from gitops_rollout.rollout.state.draft import Desired, Running


def running(kind: Kind, live: Live, desired: Desired, kept: Listed = ()) -> Running | Problem:
    """Say what runs under the name of a workload; a Problem: nothing of it may be published now. `kept`: the
    ControllerRevisions that its controller has of it: what can be read of them can be gone back to.
    """
    if isinstance(live, Unseen):
        return _held(f"cannot check whether it already runs: {live.why}")
    if live is None:
        return Running()
    spec, moves = kind.observed.read(live), kind.observed.unsettled(live)
    ours = text(at(live, "metadata", "annotations", f"{OURS}/seq"))
    scaler = _scaler(live) if spec is not None and _scaled(kind, spec, desired) else ""
    rows = (
        (
            at(live, "metadata", "deletionTimestamp") is not None,
            "the live object of this name is being deleted",
        ),
        (bool(ours), _LOST.format(ours)),
        (
            bool(moves),
            f"the live object runs more than one revision: {moves}. Adoption waits until that ends",
        ),
        (spec is None, "the live object of this name is not a readable spec"),
        (bool(scaler), _SCALED.format(scaler)),
    )
    why = next((said for holds, said in rows if holds), "")
    if why or spec is None:
        return _held(why)
    uid = text(at(live, "metadata", "uid"))
    read = [
        read_legacy(kind, spec.key, one, spec.text, uid) for one in (kept if isinstance(kept, tuple) else ())
    ]
    return Running(spec, uid, tuple(one for one in read if isinstance(one, Legacy)))


_LOST = (
    "the live object came from an output branch (change {}), but its record is missing. Restore its folder "
    "from that branch's history, or remove the annotations gitops-rollout.io/… from the live object"
)
_SCALED = "{} scales it: write replicasFrom: Cluster into its policy, or remove the autoscaler"


def _scaled(kind: Kind, spec: Spec, desired: Desired) -> bool:
    """Say whether other replicas run than the source asks for, which owns them."""
    policy = desired.policy or BUILT_IN
    if desired.spec is None or policy.replicas_from is not ReplicasFrom.SOURCE:
        return False
    return kind.counts(spec.controls) != kind.counts(desired.spec.controls)


def _held(why: str) -> Problem:
    return Problem(code="ADOPT_BLOCKED", message=why)


def _scaler(live: Object) -> str:
    """Name who wrote the replicas through the scale subresource: an autoscaler, or a person in passing."""
    entries = (mapping(one) for one in sequence(at(live, "metadata", "managedFields")))
    return next((text(one.get("manager")) for one in entries if one.get("subresource") == "scale"), "")
