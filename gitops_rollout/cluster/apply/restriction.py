"""Enforce `allowedNamespaces` and `allowedClusterKinds` when applying and pruning.

The source is checked against the same restriction, but files can also be committed directly to the output
branch.
"""

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.policy.gateway import MODEL_ROUTE_GROUP
from gitops_rollout.cluster.apply.inventory import InventoryItem, InventoryRecord
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.output.render.root import CLUSTER, OTHERS
from gitops_rollout.source.restriction import Restriction
from gitops_rollout.workloads.registry import KINDS
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.pools import INFERENCE_GROUP

UNRESTRICTED = Restriction()
_GENERATED_KINDS = {
    ("", "ConfigMap"),
    ("", "Service"),
    ("apps", "ControllerRevision"),
    (GATEWAY_GROUP, "HTTPRoute"),
    (INFERENCE_GROUP, "InferencePool"),
    (MODEL_ROUTE_GROUP, "ModelRoute"),
    (MODEL_ROUTE_GROUP, "ModelServer"),
}
"""The API groups and kinds that the service itself writes beside a workload, in its namespace."""


def restriction_violation(
    restriction: Restriction, item: InventoryItem, record: InventoryRecord, cluster: Applier
) -> str:
    """Explain why an object of the folder `record` may not be written or deleted; empty if it may.

    A workload that was applied before the restriction stays managed, so that it can still be aborted. Once
    any object of a workload's folder has been applied, two groups are exempt: the objects applied from that
    folder, and new objects in the workload's namespace, of the kinds that a rollback may have to create.
    """
    if not restriction.active:
        return ""
    name = item.name
    try:
        namespace = name.namespace if cluster.is_namespaced(item.api_version, name.kind) else ""
    except NotReadable:
        namespace = name.namespace  # the server does not know the kind, and refuses the object anyway
    # A record lists an object before it is applied. The fingerprint (UID and hash) is only added afterwards.
    applied = {entry.name for entry in record.items if entry.fingerprint is not None}
    # A workload's folder is `<namespace>/<name>`, such as `serving/chat`. All other objects are in
    # `<namespace>/_others` or, if cluster-scoped, in `_cluster`, and are never exempt.
    is_workload = record.folder != CLUSTER and not record.folder.endswith(f"/{OTHERS}")
    own_kinds = {*KINDS, *_GENERATED_KINDS}
    is_generated = (name.group, name.kind) in own_kinds and namespace == record.folder.partition("/")[0]
    if is_workload and applied and (name in applied or is_generated):
        return ""
    return restriction.violation(name.group, name.kind, namespace, name.name)
