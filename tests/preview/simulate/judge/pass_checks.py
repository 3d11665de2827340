"""Invariants of a whole pass of the service: which gates it opens, and when it may be idle.

Under Cluster proof the service observes a gate's preconditions (its facts) itself, instead of leaving them to
the reviewer.

Each check inspects the last plan of a `SimulatedService` and returns a description of the violation, an
`Excuse`, or an empty string. The tables at the end group the checks by when they run.
"""

from collections.abc import Callable, Mapping
from datetime import timedelta

from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import is_lower
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.preview.simulate.actors.review import facts_required_for_repair
from gitops_rollout.preview.simulate.actors.service import SimulatedService
from gitops_rollout.preview.simulate.repository import MAIN
from gitops_rollout.workloads.protocol import Kind
from tests.preview.simulate.judge.catalog import (
    CHECKED,
    KEEPS_TO_STEP,
    PROVEN,
    ROLLBACK_ENDS,
    SOAKS,
)
from tests.preview.simulate.judge.commit_checks import count_step_replicas, uses_cluster_proof
from tests.preview.simulate.judge.definition import Invariant
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.ledger import Ledger


def gate_opens_when_proven(service: SimulatedService, _ledger: Ledger) -> str:
    """Check that, under Cluster proof, a gate opens only on observed facts about an earlier commit."""
    plan = service.last_rendered.plan if service.last_rendered is not None else None
    if plan is None or plan.gate_to_open is None or not uses_cluster_proof(plan.state):
        return ""
    required = facts_required_for_repair(plan.state, plan.gate_to_open, service.observation)
    if required and _publishes_objects(service):
        return f"{plan.gate_to_open.step} opens in the pass that publishes its precondition"
    missing = service.observation.missing(required)
    return f"{plan.gate_to_open.step} is open without proof of: {missing[0]}" if missing else ""


def _publishes_objects(service: SimulatedService) -> bool:
    """Return whether the pass is about to change any file besides the rollout file."""
    head = service.branch.files
    commits = (update.new for update in service.push_queue.waiting if update.ref == MAIN and update.new)
    return any(
        head.get(path) != files.get(path) and not path.endswith(f"/{NAME}")
        for files in map(service.branch.files_at, commits)
        for path in {*head, *files}
    )


def checks_have_passed(service: SimulatedService, ledger: Ledger) -> str:
    """Check that, under Cluster proof, no step is offered or taken until the current step's checks pass."""
    rendered = service.last_rendered
    if rendered is None or rendered.previous_state is None or not uses_cluster_proof(rendered.plan.state):
        return ""
    taken = rendered.plan.takes_proven_gate
    # The checks that count are those of the step being left, which is in the previous state if the pass has
    # already moved on.
    state = rendered.previous_state if taken else rendered.plan.state
    step = gates.current_step(_kind(service, state), state)
    gate = rendered.plan.gate_to_open
    gate_step = gate.base_step if gate is not None else None
    next_step = rendered.plan.state.published.step if taken else gate_step
    steps = {known.name for known in gates.rollout_steps(_kind(service, state), state)}
    # Only a move to another policy step waits for checks: a rollback or a gate of this step does not.
    if step is None or state.phase is not RolloutPhase.ROLLING_OUT:
        return ""
    if rendered.plan.state.lostStable and ledger.lost_stable == state.stable:
        return Excuse.STABLE_LOST
    # Under `maxSurge`, a step's first round can start before that step counts as published. The checks must
    # hold that round. Its traffic then follows as that of any step does.
    has_grown = is_lower(rendered.plan.state.partition or {}, state.partition or {})
    is_round = has_grown if taken else gate and gate.partition is not None
    if is_round and _exceeds_step(service, state, step, state.lowest_partition):
        # That first round is past, even if it was postponed. Further ones wait only for a check that fails.
        failed = (
            check.name
            for check in step.checks
            if service.observation.answer_to(Fact(FactType.PASSED, check.name)) is Answer.NO
        )
        return next((f"a round follows although check {name} fails" for name in failed), "")
    if taken and has_grown and _exceeds_step(service, rendered.plan.state, step):
        next_step = "a round of the next step"
    elif next_step not in steps - {step.name} or (taken and _exceeds_step(service, state, step)):
        return ""
    attempt = state.candidate, state.attempt
    passed = {
        verdict.check
        for verdict in state.verdicts
        if verdict.passed and (verdict.revision, verdict.attempt) == attempt
    }
    # A person may go on without a verdict, but not despite a failure.
    passed |= {
        record.check
        for record in state.inconclusive
        if record.revision == state.candidate and (record.accepted or not taken)
        if service.observation.answer_to(Fact(FactType.PASSED, record.check)) is not Answer.NO
    }
    missing = service.observation.missing(
        tuple(Fact(FactType.PASSED, check.name) for check in step.checks if check.name not in passed)
    )
    return f"{next_step} follows {step.name} without proof of: {missing[0]}" if missing else ""


def _exceeds_step(
    service: SimulatedService, state: State, step: Step, partition: Thresholds | None = None
) -> bool:
    """Return whether a candidate under `maxSurge` exceeds a step, at this partition or else its own."""
    if state.accepted.parsed_policy.capacity.max_surge is None:
        return False
    kind = _kind(service, state)
    minimums = kind.guarantees(state.accepted.controls).min_replicas
    partition = partition or state.partition or {}
    return any(
        count - partition.get(name, count)
        > max(count_step_replicas(kind, state, step, name, count), minimums.get(name, 1))
        for name, count in kind.counts(state.accepted.controls).items()
    )


def _kind(service: SimulatedService, state: State) -> Kind:
    """Return the workload kind under the rollout's strategy."""
    return service.location.kind.under(state.strategy)


def gate_opens_after_soak(service: SimulatedService, _ledger: Ledger) -> str:
    """Check that the next gate does not open before the current step has soaked."""
    plan = service.last_rendered.plan if service.last_rendered is not None else None
    step = gates.current_step(_kind(service, plan.state), plan.state) if plan is not None else None
    if plan is None or step is None or plan.gate is None or plan.state.offered is None:
        return ""
    # These gates move or drain traffic within the current step, so they do not wait for its soak.
    merged = plan.approved.step if plan.approved is not None else step.name  # it may be only partly reached
    belongs_to_step = plan.gate.step in (
        f"{step.name}{TRAFFIC_SUFFIX}",
        f"{merged}{TRAFFIC_SUFFIX}",
        gates.TRAFFIC_TO_STABLE,
        gates.DRAINED,
    )
    # The time at which the soak began. Time spent paused is added to it below.
    proven = plan.state.since.proven
    if belongs_to_step or proven is None or plan.state.phase is not RolloutPhase.ROLLING_OUT:
        return ""
    if plan.gate.step in (step.name, merged) and plan.state.since.began:
        return ""  # a further round under `maxSurge`, before the step's soak
    if plan.gate.step == step.name and plan.state.published.vacated:
        return ""  # it replaces the replica that scaling removed, and the soak then starts again
    soak = step.shortest_soak if plan.state.since.clearSeconds else step.soak
    early = (
        parse_timestamp(proven) + timedelta(seconds=soak + plan.state.since.pausedSeconds)
        > service.last_pass_at
    )
    return f"{plan.gate.step} is open, but {step.name} has only been soaking since {proven}" if early else ""


def gate_stays_within_step(service: SimulatedService, _ledger: Ledger) -> str:
    """Check that a gate moves no more replicas than its step allows.

    A candidate that supersedes another one may also take over the replicas that were already moved.
    """
    plan = service.last_rendered.plan if service.last_rendered is not None else None
    gate = plan.gate if plan is not None else None
    if plan is None or gate is None or gate.partition is None:
        return ""
    step = next(
        (
            known
            for known in gates.rollout_steps(_kind(service, plan.state), plan.state)
            if known.name == gate.step
        ),
        None,
    )
    lowest_so_far = plan.state.lowest_partition or {}
    for name, partition in gate.partition.items():
        moved, count = gate.counts.get(name, partition) - partition, gate.counts.get(name, partition)
        if (
            step is not None
            and moved > count_step_replicas(_kind(service, plan.state), plan.state, step, name, count)
            and partition < lowest_so_far.get(name, count)
        ):
            return f"{gate.step} moves {moved} of {count} replicas"
    return ""


def rollback_has_deadline(service: SimulatedService, _ledger: Ledger) -> str:
    """Check that an idle pass does not leave traffic on a rolled-back candidate with no deadline running."""
    state = service.last_rendered.state if service.last_rendered is not None else None
    if state is None or service.read_problem or state.phase is not RolloutPhase.ROLLING_BACK:
        return ""
    has_no_deadline = state.published.has_traffic and service.wake_at is None
    return f"{state.candidate} still has traffic, and no deadline is set" if has_no_deadline else ""


PassCheck = Callable[[SimulatedService, Ledger], str]
AFTER_PLANNING: Mapping[PassCheck, Invariant] = {gate_opens_when_proven: PROVEN, checks_have_passed: CHECKED}
"""The checks that run after every pass is planned."""
AFTER_GATE_PUSH: Mapping[PassCheck, Invariant] = {
    gate_opens_after_soak: SOAKS,
    gate_stays_within_step: KEEPS_TO_STEP,
}
"""The checks that run when a gate is pushed."""
WHEN_IDLE: Mapping[PassCheck, Invariant] = {rollback_has_deadline: ROLLBACK_ENDS}
"""The checks that run after a pass that has nothing to push."""
