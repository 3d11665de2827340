"""The "By merging you confirm" checklist of a step gate, when both revisions run in one object.

Each item is a Fact: a condition in the cluster that must hold before the step. With `proof: Cluster` the
service checks these itself; otherwise the reviewer's merge vouches for them.
"""

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.context import (
    DetailHeading,
    GateContext,
    confirmation_lines,
    describe_acceptance,
)
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.gate import Gate, targets_former_stable
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.transitions import required_facts

_FACT_TEXT = {
    FactType.LIVE: "the output branch is synced to the cluster",
    FactType.ROUTABLE: "every current replica of {} is ready and serving",
    FactType.ACCEPTED: "the current route is applied, and {accepted}",
    FactType.ACKNOWLEDGED: "every router has accepted version {} of its policy",
    FactType.KEPT: "the live object has kept `spec.rollout`",
}
"""The facts that a step's checklist lists."""
_ANY_FACT_TEXT = {
    **_FACT_TEXT,
    FactType.UNCONTESTED: "no other route serves the same requests",
    FactType.DRAINED: "the pods of {} that stop have no request in flight",
    FactType.UPDATED: "all replicas run {} and are available",
    FactType.REGISTERED: "every worker of {} is known to its routers",
    FactType.GONE: "no pod of {} is left",
    FactType.OWNED: "an autoscaler owns the replica counts",
    FactType.PASSED: "check {} has passed",
    FactType.VERDICT: "check {} has passed",
}


def draft_checklist(context: GateContext, gate: Gate) -> list[str]:
    """Spell out the facts that the service waits for, which a draft's "Waiting" line names only briefly."""
    if context.state.accepted.parsed_policy.proof is not Proof.CLUSTER:
        return []
    points = [f"- {point}" for point in _describe_preconditions(context.state, gate)]
    return ["", "This gate stays a draft at least until the cluster shows that:", *points] if points else []


def _describe_preconditions(state: State, gate: Gate) -> list[str]:
    facts = [fact for fact in required_facts(state, gate) if fact.type in _FACT_TEXT]
    if targets_former_stable(state):
        # In a rollback the current stable revision may be broken, which must not delay its replacement.
        facts = [fact for fact in facts if fact != Fact(FactType.ROUTABLE, state.stable)]
    return [_FACT_TEXT[fact.type].format(fact.subject, accepted=describe_acceptance(state)) for fact in facts]


def step_checklist(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """List the facts that a step depends on, and the judgement that only a reviewer can make."""
    state = context.state
    points = _describe_preconditions(state, gate)
    already_runs = state.candidate == gate.revision
    points.append(f"{gate.revision} has behaved well so far" if already_runs else "the changes are intended")
    resource = f"{context.kind.kind.lower()}/{key.name}"
    inspect = DetailHeading(f"Inspect the workload with `kubectl describe -n {key.namespace} {resource}`.")
    return [*confirmation_lines(*points), "", inspect]


def describe_waived_facts(context: GateContext, gate: Gate) -> list[str]:
    """Describe the facts that are false although the gate is open. An unknown fact is never waived."""
    accepted = describe_acceptance(context.state)
    return [
        _ANY_FACT_TEXT[fact.type].format(fact.subject, accepted=accepted)
        for fact in required_facts(context.state, gate)
        if context.observation.answer_to(fact) is Answer.NO
    ]
