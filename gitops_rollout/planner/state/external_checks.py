"""Determine which external checks are due, and which gates they block.

An external check is an evaluation that a team runs itself and reports with a command or a commit status. It
needs one passing verdict per attempt, that is, each time a revision is offered for rollout. It applies from
the first step that lists it to the end of the rollout, so it is not lost when equal steps collapse into one,
or when a new revision takes over halfway. All of this follows from the rollout file, so it works whether or
not the cluster is observed, and without Prometheus.

The probe is an external check that the service reports itself. It calls the pods, and so needs no header.
If stable stops before the candidate starts, it also blocks the first gate until stable's answers are stored.
The candidate then gets its traffic after the first sound answers, and only later gates need the verdict.

Without a route, ready pods serve at once. The probe then blocks every gate after the candidate's first pods.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.gateway import Header
from gitops_rollout.api.policy.policy import STEP_ALL, Step
from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.facts import ACCEPTED, LIVE, Fact, FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inconclusive import InconclusiveCheck
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.stable_answers import StableAnswers, probe_fingerprint


class CheckState(StrEnum):
    """The status of an external check in the current attempt."""

    EARLY = "early"
    """Its step or the canary header is not published yet, so an evaluation would reach stable."""
    STARTING = "starting"
    """Both are published, and the cluster does not show them yet."""
    READY = "ready"
    UNKNOWN = "unknown"
    """A probe has run without reaching a verdict. It is repeated until a person goes on without one."""
    PASSED = "passed"
    FAILED = "failed"
    SKIPPED = "skipped"


@dataclass(frozen=True, slots=True)
class ExternalCheck:
    """An external check of one attempt, with everything that an evaluation needs to know."""

    name: str
    revision: str
    attempt: int
    state: CheckState
    header: Header | None = None
    """The canary header, while it leads to the candidate."""
    verdict: CheckVerdict | None = None
    is_probe: bool = False
    obstacle: str = ""
    """Why a probe's result is unknown, with the remedy."""
    records_stable: bool = False
    """Whether a probe still has to take stable's answers, before stable stops."""
    undecided_samples: tuple[str, ...] = ()

    @property
    def samples(self) -> tuple[str, ...]:
        return self.verdict.samples if self.verdict else self.undecided_samples

    @property
    def is_running(self) -> bool:
        """Return whether this is a probe that needs nothing from anybody so far."""
        return self.is_probe and self.verdict is None and not self.obstacle

    @property
    def reason(self) -> str:
        return self.verdict.reason if self.verdict else self.obstacle


def external_checks(
    state: State, gate: Gate | None, unproven: Sequence[Fact] = ()
) -> tuple[ExternalCheck, ...]:
    """List the external checks of the offered revision, or else the verdicts that an ended rollout left.

    `gate` is the gate that is due, and `unproven` lists the conditions that the cluster does not show yet.
    """
    if state.offered is None:
        rejected = [
            found for found in state.verdicts if state.rejected and found.attempt == state.rejected.attempt
        ]
        return tuple(
            ExternalCheck(
                recorded.check,
                recorded.revision,
                recorded.attempt,
                CheckState(recorded.result),
                verdict=recorded,
                is_probe=recorded.check in _probe_names(state.accepted.parsed_policy.steps),
            )
            for recorded in rejected
        )
    route = state.routed.route if state.routed is not None else None
    header = route.header if route is not None and state.published.header and _is_rolling_out(state) else None
    due = {*_list_unpassed(state, gate), *_reachable_checks(state), *reached_probes(state)}
    starting = any(_concerns_candidate(state, fact) for fact in unproven)
    checks = []
    for name in _external_check_names(_steps(state)):
        verdict = verdict_of(state, name)
        if_due = CheckState.STARTING if starting else CheckState.READY
        waiting = if_due if name in due else CheckState.EARLY
        current = waiting if verdict is None else CheckState(verdict.result)
        check = ExternalCheck(name, state.offered, state.attempt, current, header, verdict)
        checks.append(_as_probe(state, check) if name in _probe_names(_steps(state)) else check)
    return tuple(checks)


def _as_probe(state: State, check: ExternalCheck) -> ExternalCheck:
    is_ready = check.state is CheckState.READY
    check = replace(check, header=None, is_probe=True, records_stable=is_ready and not state.candidate)
    found = undecided_result(state, check.name)
    if found is None or not is_ready:
        return check
    return replace(check, state=CheckState.UNKNOWN, obstacle=found.reason, undecided_samples=found.samples)


def undecided_result(state: State, name: str) -> CheckVerdict | None:
    """Return a probe's latest unknown result in this attempt: for stable, until there is a candidate."""
    key = (name, state.attempt, state.candidate or state.stable)
    return next(
        (found for found in state.undecided if (found.check, found.attempt, found.revision) == key), None
    )


def find_inconclusive(state: State, name: str) -> InconclusiveCheck | None:
    """Return the record of a probe that has no verdict, and is left to a person."""
    found = undecided_result(state, name) if verdict_of(state, name) is None else None
    subject = (name, state.offered, found and found.inconclusive, "")
    return next((record for record in state.inconclusive if record.subject == subject), None)


def _is_given_up(state: State, name: str) -> bool:
    """Return whether a person has agreed to go on without a probe's verdict, so that it is not repeated."""
    record = find_inconclusive(state, name)
    return record is not None and record.accepted


def due_probes(state: State, find_gate: Callable[[], Gate | None]) -> dict[str, Probe]:
    """Return the probes that are due and have no verdict, by name. `find_gate` returns the due gate."""
    names = _not_passed(state, _probe_names(_steps(state)))
    if names and _is_rolling_out(state):
        names = (*reached_probes(state), *blocking_checks(state, find_gate()))
    elif names and state.candidate is None and _stops_stable(state, find_gate()):
        # A stable that was down may recover while the gate is open.
        recorded = [answers.check for answers in current_stable_answers(state) if answers.replies]
        names = tuple(name for name in names if name not in recorded)
    else:
        return {}
    due = (name for name in names if verdict_of(state, name) is None and not _is_given_up(state, name))
    checks = (definition_of(state, name) for name in due)
    return {check.name: check.probe for check in checks if check is not None and check.probe is not None}


def passed_probes(state: State) -> list[CheckVerdict]:
    """Return the verdicts of the probes that have passed in this attempt, on a model's answers."""
    verdicts = (verdict_of(state, name) for name in dict.fromkeys(reached_probes(state)))
    return [verdict for verdict in verdicts if verdict and verdict.answered]


def has_probe(state: State) -> bool:
    """Return whether a probe applies to the current step, and gets answers or has yet to run."""
    verdicts = (
        verdict_of(state, name) for name in reached_probes(state) if not find_inconclusive(state, name)
    )
    return any(verdict is None or verdict.answered for verdict in verdicts)


def current_stable_answers(state: State) -> list[StableAnswers]:
    """Return the records that were taken in this attempt, with the probes' present settings."""
    current = []
    for answers in state.stableAnswers:
        check = definition_of(state, answers.check)
        if (
            check
            and check.probe
            and answers.attempt == state.attempt
            and answers.probe == probe_fingerprint(check.probe)
        ):
            current.append(answers)
    return current


def verdict_of(state: State, name: str) -> CheckVerdict | None:
    """Return a check's verdict for the offered revision in this attempt."""
    key = (name, state.offered, state.attempt)
    return next(
        (verdict for verdict in state.verdicts if (verdict.check, verdict.revision, verdict.attempt) == key),
        None,
    )


def definition_of(state: State, name: str) -> Check | None:
    """Return a check as the latest step reached defines it, or else as the first step ahead does."""
    steps = (*reversed(_steps_up_to(state, state.published.step)), *_steps(state))
    return next(
        (check for step in steps for check in step.checks if check.external and check.name == name), None
    )


def blocking_checks(state: State, gate: Gate | None) -> tuple[str, ...]:
    """Return the external checks that must pass before a gate may be opened or taken."""
    names = tuple(name for name in _list_unpassed(state, gate) if not find_inconclusive(state, name))
    if gate is None or gate.weight is None:
        return names
    return tuple(name for name in names if not _allows_early_traffic(state, name))


def _allows_early_traffic(state: State, name: str) -> bool:
    has_result = verdict_of(state, name) or undecided_result(state, name)
    return state.earlyTraffic.get(name) == state.attempt and not has_result


def _list_unpassed(state: State, gate: Gate | None) -> tuple[str, ...]:
    if _stops_stable(state, gate):
        recorded = [answers.check for answers in current_stable_answers(state)]
        return _not_passed(state, (name for name in _probe_names(_steps(state)) if name not in recorded))
    if gate is None or not _is_rolling_out(state) or not _advances(gate):
        return ()
    # A gate to a later step needs the checks of every step so far.
    leaves_step = gate.base_step != state.published.step
    required = _external_check_names(_steps_up_to(state, state.published.step)) if leaves_step else []
    if _serves_without_route(state):
        required += reached_probes(state)
    if gate.header and not state.published.header:
        # An evaluation needs this gate to reach the candidate. A probe does not.
        return _not_passed(state, [*required, *_probe_names(_steps_up_to(state, gate.base_step))])
    if gate.weight is not None:
        required += checks_blocking_weight(state, gate.base_step)
    # A reported failure blocks the gate even if its check is not required yet.
    reported = [name for name in _external_check_names(_steps(state)) if verdict_of(state, name) is not None]
    return _not_passed(state, [*required, *reported])


def checks_blocking_weight(state: State, step_name: str) -> tuple[str, ...]:
    """Return the checks that must still pass before the candidate gets a step's weight.

    These are the `beforeTraffic` checks so far, and the checks of earlier steps with other traffic. For
    example, the check of a header-only step blocks the 10% of the next step.
    """
    steps = _steps_up_to(state, step_name)
    before_traffic = [check.name for step in steps for check in step.checks if check.before_traffic]
    earlier = _external_check_names(step for step in steps if step.traffic != steps[-1].traffic)
    return _not_passed(
        state, (name for name in (*before_traffic, *earlier) if not find_inconclusive(state, name))
    )


def bypassed_checks(state: State, gate: Gate | None, target: str) -> tuple[str, ...]:
    """Return the external checks that a promotion from the due gate to step `target` would skip.

    For example, promoting from step 1 to step 4 skips the checks of steps 1 to 3 that have not passed.
    """
    jumped = _steps_up_to(state, target)[:-1] if gate is not None and gate.step != target else ()
    jumped = _steps(state) if target == gates.COMPLETE else jumped
    return _not_passed(state, [*blocking_checks(state, gate), *_external_check_names(jumped)])


def needs_header(state: State, step: str | None) -> bool:
    """Return whether a check of this step or an earlier one still needs the canary header."""
    header_steps = (
        earlier for earlier in _steps_up_to(state, step) if earlier.traffic and earlier.traffic.header
    )
    names = (check.name for step in header_steps for check in step.checks if check.needs_route)
    return any(verdict_of(state, name) is None for name in names)


def reached_probes(state: State) -> list[str]:
    if not _is_rolling_out(state):
        return []
    # The first round of a step may be too small to count as that step.
    first = _steps(state)[:1] if _serves_without_route(state) else ()
    return _probe_names(_steps_up_to(state, state.published.step) or first)


def _serves_without_route(state: State) -> bool:
    """Return whether the candidate has pods of every component, and nothing keeps clients from them."""
    graph = state.graph(state.candidate)
    if graph is None:
        return not state.has_route and state.published.step is not None
    return not state.has_route and all((graph.replicas or {}).values())


def _reachable_checks(state: State) -> list[str]:
    """Return the checks of the steps reached, once the route lets requests through to the candidate."""
    published = state.published
    steps = _steps_up_to(state, published.step) if _is_rolling_out(state) else ()
    if not steps or (needs_header(state, published.step) and not published.header):
        return []
    # A step with a weight is unreachable until its traffic is published. A weight of None follows replicas.
    weighted = steps[-1].traffic is not None and steps[-1].traffic.weight != 0
    return [] if weighted and not published.has_traffic else _external_check_names(steps)


def _concerns_candidate(state: State, fact: Fact) -> bool:
    """Return whether a missing fact means that requests may not reach the candidate yet."""
    pods = fact.type in (FactType.ROUTABLE, FactType.UPDATED) and fact.subject == state.candidate
    return pods or fact in (LIVE, ACCEPTED) or fact.type is FactType.ACKNOWLEDGED


def _advances(gate: Gate) -> bool:
    """Return whether a gate gives the candidate more, or takes something from stable."""
    # `drained` removes idle replicas. It advances only if they are stable's, not an aborted candidate's.
    if gate.step == gates.DRAINED:
        return gate.partition is not None or gate.stable_replicas is not None
    # Of the router policy changes, only PROMOTE advances: it stops stable's routers from serving.
    return gate.step not in {gates.TRAFFIC_TO_STABLE, *gates.POLICY_CHANGES} - {gates.PROMOTE}


def _stops_stable(state: State, gate: Gate | None) -> bool:
    """Return whether the first gate may leave stable no pod to compare the candidate with."""
    if gate is None or gate.partition is None or state.candidate is not None or state.withdraw is not None:
        return False
    is_in_place = state.graph(state.offered) is None and not state.has_route
    return state.stops_stable_first or (is_in_place and not all(gate.partition.values()))


def _is_rolling_out(state: State) -> bool:
    """Return whether the candidate is still offered, and the workload is not being deleted (`withdraw`)."""
    return state.phase is RolloutPhase.ROLLING_OUT and state.withdraw is None


def _steps(state: State) -> tuple[Step, ...]:
    """Return the steps whose checks apply: none for a rollback to a former stable revision."""
    return () if gates.targets_former_stable(state) else state.accepted.parsed_policy.steps


def _steps_up_to(state: State, step_name: str | None) -> tuple[Step, ...]:
    """Return the steps up to and including the named one."""
    steps = _steps(state)
    names = [step.name for step in steps]
    if step_name in names and not state.runs_without_stable:
        return steps[: names.index(step_name) + 1]
    # A controller that cannot roll out in parts takes all steps as one, under the built-in name.
    return steps if step_name in (STEP_ALL.name, *names) else ()


def _external_check_names(steps: Iterable[Step]) -> list[str]:
    return list(dict.fromkeys(check.name for step in steps for check in step.checks if check.external))


def _probe_names(steps: Iterable[Step]) -> list[str]:
    return [check.name for step in steps for check in step.checks if check.probe is not None]


def _not_passed(state: State, names: Iterable[str]) -> tuple[str, ...]:
    verdicts = {name: verdict_of(state, name) for name in names}
    return tuple(name for name, verdict in verdicts.items() if verdict is None or not verdict.passed)
