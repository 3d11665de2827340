"""What becomes of a graph that moves as a whole in the middle of its update, by who makes its pods.

Only workers have generations: where none of them differs, a component goes on, or back, as any Deployment.
"""

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.dynamograph.controllers import possible
from gitops_rollout.kinds.dynamograph.graph import Graph
from gitops_rollout.kinds.dynamograph.impact import changed_components
from gitops_rollout.kinds.promises import Midway

GRAPH_LABEL, HASH_LABEL = "nvidia.com/dynamo-graph-deployment-name", "nvidia.com/dynamo-worker-hash"


def midway(
    key: WorkloadKey, before: Object, after: Object, controls: Object, configured: Dynamo | None
) -> Midway:
    """Say it of an update from `before` to `after`; the worst of who may run the graph counts."""
    changed = changed_components(before, after)
    workers = {name: one for side in (before, after) for name, one in Graph(side).by_name().items()}
    if not any(one.is_worker and name in changed for name, one in workers.items()):
        return Midway()
    ways = possible(configured, after, controls)
    back = "" if ways[0].surges_back else _AT_ONCE
    if ways[0].retires:
        return Midway(back)
    unsure = "" if len(ways) == 1 else f"{_UNSURE}, "
    left = (f"{unsure}{_STAYS}", *_commands(key))
    return Midway(f"{unsure}{_STAYS}", left)


def _commands(key: WorkloadKey) -> tuple[str, ...]:
    graph = f"{GRAPH_LABEL}={key.name}"
    return (
        f"kubectl get dcd -n {key.namespace} -l {graph} -L {HASH_LABEL} "
        "--sort-by=.metadata.creationTimestamp",
        f"kubectl delete dcd -n {key.namespace} -l {graph},{HASH_LABEL}=HASH",
    )


_AT_ONCE = (
    "the operator deletes the new workers at once and starts the old ones without surge. Only the remaining "
    "old workers serve until the model loads. If the new pods serve, merge `complete` first and then roll "
    "back. If they do not, roll back now"
)
_STAYS = (
    "the operator starts another generation of workers and deletes neither. Both hold their GPUs and serve "
    "requests until you delete one"
)
_UNSURE = "unless Grove runs it (unknown; set `dynamo:` in the settings or --dynamo)"
