"""What another operator may do to a graph. Nobody here has seen one upgraded, so that it is never a no.

Its maintainers mean the worker hash to outlast upgrades (Dynamo #11529, #12633). That hash is of what the
operator renders, and frontends roll by their Deployments: another default may still roll everything.
"""

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.values import Object
from gitops_rollout.kinds.dynamograph.controllers import possible
from gitops_rollout.kinds.dynamograph.controls import controls_of
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.upgrade import UNREADABLE, Upgrade, sizes


def dynamo_upgrade(way: Dynamo | None, version: str, kind: Kind, value: Object) -> Upgrade:
    """Say what restarts at most, and how, by the `way` in which graphs are run."""
    footprint = sizes(kind, value)
    if footprint is None:
        return UNREADABLE
    whole, ways = footprint[0], possible(way, value, controls_of(value))
    if not whole.pods:
        return Upgrade("no", whole, "it has no pods")
    rows = (
        (not all(one.retires for one in ways), "old workers keep their GPUs until you delete them"),
        (not all(one.surges for one in ways), "they stop one at a time, before their replacements start"),
        (True, "new ones start first and need spare GPUs"),
    )
    how = next(words for holds, words in rows if holds)
    return Upgrade(
        "maybe", whole, f"if {version} renders other pods, {how}. Graphs do not park: try it in staging"
    )
