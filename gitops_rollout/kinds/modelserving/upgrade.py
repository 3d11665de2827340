"""What another Kthena does to a ModelServing: seen from v1.0.0 to main (K6 of docs/fidelity.md)."""

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.values import Object
from gitops_rollout.kinds.modelserving.controllers import CONTROLLERS
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.upgrade import UNREADABLE, Size, Upgrade, sizes

_QUIET = "upgrade in a quiet hour"
_PARK = "park it first: `parking: true` in its policy"
_BY_HAND = "park it first: `partition: 100%` in its spec, if its groups are numbered from 0 without a gap"


def kthena_upgrade(old: Kthena, new: Kthena, kind: Kind, value: Object) -> Upgrade:
    """Say what restarts. From main to main is from one commit to another, whose hash nobody here knows."""
    footprint = sizes(kind, value)
    if footprint is None:
        return UNREADABLE
    (whole, exposed), before, after = footprint, CONTROLLERS[old], CONTROLLERS[new]
    stays = (
        (not whole.pods, "it has no pods"),
        (old is new and new is not Kthena.MAIN, f"Kthena {new} runs already"),
        (not after.upgrade_restarts, f"Kthena {new} compares specs by meaning, as Kthena #1799 describes it"),
    )
    if why := next((why for holds, why in stays if holds), ""):
        return Upgrade("no", Size(), why)
    rows = (
        (
            not kind.observed.serves_whole(value),
            whole,
            f"parking is untested under RoleRollingUpdate: {_QUIET}",
        ),
        (not after.ordinals_stay, whole, f"no partition is known to hold under Kthena {new}: {_QUIET}"),
        (not exposed.pods, exposed, "it is parked: its partition protects every group"),
        (kind.parallel is not None, exposed, f"strategy Parallel does not park: {_QUIET}"),
        (True, exposed, _PARK if before.ordinals_stay else _BY_HAND),
    )
    size, advice = next((size, advice) for holds, size, advice in rows if holds)
    seen = (old, new) == (Kthena.V1_0, Kthena.MAIN) and size == exposed
    return Upgrade("no" if not size.pods else "yes" if seen else "maybe", size, advice)
