"""Keep the gate `replicas` closed while the cluster shows that its merge would reset a count to 1.

Under `proof: Cluster` that is one of the gate's facts. Under `proof: Manual` only a reviewer would check it.
"""

from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.replica_ownership import check_replicas_co_owned
from gitops_rollout.output.gates.text.replicas_gate import describe_handover_command
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.gate import REPLICAS
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards.surroundings import ClusterReader


def guard_released_counts(key: WorkloadKey, planned: Plan, cluster: ClusterReader | None) -> Plan:
    state = planned.state
    gate = planned.gate_to_open
    is_manual = state.accepted.parsed_policy.proof is Proof.MANUAL
    if cluster is None or gate is None or gate.step != REPLICAS or not is_manual:
        return planned
    spec_text = planned.history[gate.revision].text
    name = routing.object_name(state, state.stable) or key.name
    metadata: Object = {"name": name, "namespace": key.namespace}
    live = cluster.live({"apiVersion": spec_text.get("apiVersion"), "kind": key.kind, "metadata": metadata})
    finding = check_replicas_co_owned(live, gate.counts)
    planned = replace(planned, watches_cluster=True)
    if finding.answer is not Answer.NO:
        return planned
    remedy = f"Run `{describe_handover_command(key, name, spec_text, gate)}`"
    hold = Hold(
        HoldKind.STABLE_NEEDED, f"another owner of its count: {finding.description}. {remedy}", remedy=remedy
    )
    return replace(planned, closed=hold.message, hold=hold)
