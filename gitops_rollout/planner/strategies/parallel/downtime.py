"""Decide whether stable must stop before the candidate starts (`capacity.downtime`).

Without surge, stable gives up replicas while its others serve. A worker with a single replica has none to
give, and a request needs every worker. So all of stable stops, and the whole candidate starts in one step.
"""

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Graph
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import Kind


def find_workers(kind: Kind, spec: Spec) -> tuple[str, ...]:
    """Return the components with GPUs, or else those that run the model, as keys of `kind.counts`."""
    counts = kind.counts(spec.controls)
    if WHOLE in counts:
        return (WHOLE,)
    with_gpus = {part.name for part in kind.footprint(spec, Verdict.NEW) if part.gpus}
    engines = {name for name, role in kind.roles(spec.text).items() if role != "router"}
    return tuple(sorted(counts.keys() & (with_gpus or engines or counts.keys())))


def undividable_workers(kind: Kind, spec: Spec, policy: Policy | None = None) -> tuple[str, ...]:
    """Return the workers that two revisions cannot share: too few, or of a number that is never observed."""
    if kind.parallel is not None and kind.parallel.keeps_name():
        return find_workers(kind, spec)
    counts = kind.counts(spec.controls)
    smallest = kind.guarantees(spec.controls).min_replicas
    planned = kind.planned_components(spec.text, spec.controls) - kind.adapter_components(spec.controls)
    if observed_counts(spec.controls) or (policy is not None and policy.proof is Proof.CLUSTER):
        planned = frozenset()
    return tuple(
        name
        for name in find_workers(kind, spec)
        if name in planned or 0 < counts[name] < 2 * max(1, smallest.get(name, 1))
    )


def may_stop_stable(kind: Kind, policy: Policy, spec: Spec) -> bool:
    """Return whether accepted downtime would apply. It does not if an autoscaler would start stable again."""
    if kind.parallel is not None and kind.parallel.keeps_name():
        return True
    is_autoscaled = WHOLE in kind.counts(spec.controls) and policy.replicas_from is ReplicasFrom.CLUSTER
    adapted = kind.adapter_components(spec.controls)
    if policy.proof is Proof.CLUSTER:  # a planner stops with its graph, and its adapters can be removed
        adapted -= kind.planned_components(spec.text, spec.controls)
    return not is_autoscaled and not adapted and bool(undividable_workers(kind, spec, policy))


def must_stop_stable(inputs: PlanInput, builder: PlanBuilder, graph: Graph) -> bool:
    """Return whether the policy accepts downtime, and the offered revision's graph cannot start otherwise."""
    state = builder.state
    stable = builder.history.get(state.stable)
    if not builder.policy.capacity.accepts_downtime or graph.workers or stable is None:
        return False
    controls = (controls_of(inputs.kind, state, revision) for revision in (state.stable, graph.revision))
    specs = (builder.history.spec(inputs.key, stable.text, each) for each in controls)
    return any(may_stop_stable(inputs.kind, builder.policy, spec) for spec in specs)
