"""Hold a rollout that would take away pods of stable which nothing can replace.

That is so if an object selects only those pods, or if stable could not grow again in an abort. Both depend on
the revision that is offered and on the name of its object, so the workload is planned first, and planned
again with the hold if there is a reason for one.
"""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.passthrough.selectors import Stranded
from gitops_rollout.passthrough.stale_selectors import StaleSelector
from gitops_rollout.reconcile.rules.growth import find_stalled_objects, growth_record_of
from gitops_rollout.reconcile.rules.stranded_senders import check_senders, warn_of_abandoned_senders
from gitops_rollout.reconcile.rules.surroundings import ClusterReader, GitView
from gitops_rollout.rollout.plan import Plan
from gitops_rollout.rollout.state.gate import targets_former_stable
from gitops_rollout.rollout.state.inputs import PlanInput

SELECTORS_UNCHECKED = "SELECTORS_UNCHECKED"


def guard_stable(
    snapshot: GitView,
    inputs: PlanInput,
    planned: Plan,
    observer: ClusterReader | None,
    replan: Callable[[PlanInput], Plan],
) -> Plan:
    """Return `planned`, or the plan under a hold, with a note for each obstacle."""
    state = planned.state
    if planned.blocked or not (state.offered or state.candidate):
        return planned
    kind = inputs.kind.under(state.strategy)
    location = WorkloadLocation(snapshot.output.repository, snapshot.output.root, inputs.key, kind)
    senders = check_senders(snapshot, kind, location.key, planned, observer)
    stalled = tuple(find_stalled_objects(location, snapshot.output.head, planned, observer))
    notes = [obstacle.problem for obstacle in senders.stranded] + [obstacle.problem for obstacle in stalled]
    notes += [stale.problem for stale in senders.stale]
    notes += warn_of_abandoned_senders(snapshot, kind, location.key, planned)
    reads_cluster = senders.read_cluster or (
        observer is not None and growth_record_of(kind, planned) is not None
    )

    holds = [_await_change(str(stranded.sender), stranded) for stranded in senders.stranded]
    holds += [_await_change(str(stale.selector), stale) for stale in senders.stale if stale.cuts_off]
    for obstacle in stalled:
        if obstacle.is_stable and obstacle.is_observed and not targets_former_stable(state):
            remedy = f"Run `{obstacle.fix_command}`"
            message = f"{obstacle.name} to be able to grow again. {remedy}"
            holds.append(Hold(HoldKind.STABLE_NEEDED, message, (obstacle.name,), remedy=remedy))
    if observer is not None and reads_cluster and observer.is_unreachable:
        # An outage must not lift a hold. Under Cluster proof, the gate waits for its facts anyway.
        if state.accepted.parsed_policy.proof is Proof.MANUAL:
            message = "the cluster, to check that the old pods can be removed"
            holds.append(Hold(HoldKind.CLUSTER_UNREACHABLE, message))
    elif senders.unreadable:
        message = (
            f"this account may not list {', '.join(senders.unreadable)} in {location.key.namespace}. Check "
            "yourself that none of them selects only the old pods, or grant the permission"
        )
        notes.append(Problem(code=SELECTORS_UNCHECKED, message=message))
    if holds:
        planned = replan(inputs.with_holds(*holds))
    if not notes and not reads_cluster:
        return planned
    return replace(
        planned, notes=(*planned.notes, *notes), watches_cluster=planned.watches_cluster or reads_cluster
    )


def _await_change(name: str, obstacle: Stranded | StaleSelector) -> Hold:
    message = f"a change of {name}, which {obstacle.cause}. {obstacle.remedy}"
    return Hold(HoldKind.STABLE_NEEDED, message, (name,), remedy=obstacle.remedy)
