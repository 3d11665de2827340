"""Describe what happens when a DynamoGraphDeployment is rolled back in the middle of the operator's update.

This applies to strategy Whole, and the text appears in gates and command output. The operator runs old and
new workers as separate generations. Depending on its mode and release, a rollback may delete the new
generation at once, or leave both running. If no worker changed, components roll back like any Deployment.

Grove is the optional orchestrator that the operator can hand pods to, and `dcd` is short for
DynamoComponentDeployment, the child object that holds one generation of a component.
"""

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.dynamograph.controllers import (
    DRAINS_WORKERS_SINCE,
    in_releases,
    possible_controllers,
)
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.revision.restarts import find_restarts
from gitops_rollout.workloads.guarantees import MidUpdateEffects

GRAPH_LABEL, HASH_LABEL = "nvidia.com/dynamo-graph-deployment-name", "nvidia.com/dynamo-worker-hash"


def mid_update_effects(  # noqa: PLR0913
    key: WorkloadKey,
    before: Object,
    after: Object,
    controls: Object,
    configured: Dynamo | None,
    *,
    version: str | None = None,
) -> MidUpdateEffects:
    """Describe the effects for an update from `before` to `after`, in the worst mode and release."""
    components = GraphManifest(after).by_name()
    if not any(components[name].is_worker for name in find_restarts(before, after, version)):
        return MidUpdateEffects()
    modes = possible_controllers(configured, after, controls)
    behaviors = in_releases(modes[0], version)  # Of two possible modes, the one without Grove.
    oldest = behaviors[-1]
    if oldest.rolls_back_gradually:
        return MidUpdateEffects()
    if oldest.deletes_old_workers:
        return MidUpdateEffects(_ABRUPT_ROLLBACK + (_UNLESS_FIXED if len(behaviors) > 1 else ""))
    remain = _GENERATIONS_REMAIN if len(modes) == 1 else f"{_UNLESS_GROVE}, {_GENERATIONS_REMAIN}"
    if len(behaviors) > 1:  # Under a newer operator, the commands would delete serving workers in mid-update.
        return MidUpdateEffects(f"{_IF_OLD}, {remain}. {_OTHERWISE_GRADUAL}")
    return MidUpdateEffects(remain, (remain, *_cleanup_commands(key)))


def _cleanup_commands(key: WorkloadKey) -> tuple[str, ...]:
    graph = f"{GRAPH_LABEL}={key.name}"
    return (
        f"kubectl get dcd -n {key.namespace} -l {graph} -L {HASH_LABEL} "
        "--sort-by=.metadata.creationTimestamp",
        f"kubectl delete dcd -n {key.namespace} -l {graph},{HASH_LABEL}=HASH",
    )


_ABRUPT_ROLLBACK = (
    "the operator deletes the new workers at once and starts the old ones without surge. Only the remaining "
    "old workers serve until the model loads. If the new pods serve, merge `complete` first and then roll "
    "back. If they do not, roll back now"
)
_UNLESS_FIXED = (
    f". From Dynamo {DRAINS_WORKERS_SINCE} on, a rollback is gradual and need not wait; set `dynamoVersion`"
)
_OTHERWISE_GRADUAL = "Newer releases roll back gradually"
_IF_OLD = f"under a Dynamo older than {DRAINS_WORKERS_SINCE} (unknown; set `dynamoVersion`)"
_GENERATIONS_REMAIN = (
    "the operator starts another generation of workers and deletes neither. Both hold their GPUs and serve "
    "requests until you delete one"
)
_UNLESS_GROVE = "unless Grove runs it (unknown; set `dynamo:` in the settings or --dynamo)"
