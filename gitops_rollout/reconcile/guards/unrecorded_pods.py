"""Hold an update in place whose running pods the controller would not replace."""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.modelserving.observation import unrecorded_pods
from gitops_rollout.workloads.registry import workload_ref


def guard_unrecorded_pods(
    inputs: PlanInput, planned: Plan, cluster: ClusterReader | None, replan: Callable[[PlanInput], Plan]
) -> Plan:
    """Name the pods and their repair. A cluster that cannot be read holds the gates by itself."""
    state = planned.state
    kind = inputs.kind.under(state.strategy)
    if cluster is None or not state.offered or not kind.guarantees(state.accepted.controls).needs_pod_history:
        return planned
    name, namespace = routing.object_name(state, state.stable) or inputs.key.name, inputs.key.namespace
    try:
        pods = cluster.pods(namespace, kind.observed.pods(name))
    except ClusterUnavailable:
        return planned
    metadata: Object = {"name": name, "namespace": namespace}
    live = cluster.live({"apiVersion": kind.api_versions[0], "kind": kind.kind, "metadata": metadata})
    if not isinstance(live, dict) or kind.observed.revision_label(live, pods):
        return planned  # all pods have the object's own revision, which the controller always records
    live, revisions = cluster.read_with_controller_revisions(kind, namespace, name)
    if not isinstance(live, dict) or isinstance(revisions, Unreadable):
        return planned
    if not (names := unrecorded_pods.list_unrecorded(live, pods, revisions)):
        return planned
    if state.candidate is None:
        remedy = unrecorded_pods.advise_on_unrecorded(live, names)
    else:  # the object has other templates than these pods
        remedy = f"delete them one at a time, or run `gitops-rollout abort {workload_ref(inputs.key)}`"
    cause = unrecorded_pods.describe_unrecorded(names)
    held = replan(
        inputs.with_holds(Hold(HoldKind.CONTROLLER, f"a repair: {cause}", (kind.kind,), remedy=remedy))
    )
    note = Problem(code="REVISION_UNRECORDED", message=f"{cause}: {remedy}")
    return replace(held, notes=(*held.notes, note), watches_cluster=True)
