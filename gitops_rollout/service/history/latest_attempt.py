"""Reconstruct the current or most recent attempt to roll out a revision: its steps, its checks and its end.

The rollout file forgets all of this when the candidate is rolled back or becomes stable, but earlier versions
of the file remain in the output branch. So a failed check can still be plotted after its rollback, and after
a restart of the service.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from gitops_rollout.api.policy.checks import Check, why_unmeasurable
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.checks.metrics.check_series import CheckRun
from gitops_rollout.planner.state.gate import current_step, rollout_steps
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.metric_subjects import subject_of
from gitops_rollout.planner.state.metric_window import DEFAULT_SOAK_SECONDS, metric_checks
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True, slots=True)
class Attempt:
    """One attempt to roll out `candidate` in place of `stable`. Times are seconds since 1970."""

    candidate: str
    stable: str
    steps: tuple[Step, ...]
    step_starts: tuple[tuple[int, str], ...]
    """The start and the name of each step that it reached."""
    ended: int | None
    """When the candidate became stable or its rollback began; None while it is rolling out."""
    definitions: tuple[Check, ...]
    """The metric checks of the steps that it reached, each in its latest definition."""
    checks: tuple[CheckRun, ...]
    """The checks that can be plotted, because some pod exports their metrics."""
    failed_check: str = ""
    """The name and the measurement of the check that ended it, as `name: measurement`."""
    is_completed: bool = False
    """Whether the candidate has become stable."""


@dataclass(frozen=True, slots=True)
class _ReachedStep:
    step: Step
    started: int


def find_latest_attempt(kind: Kind, published: PublishedState, states: Iterable[State]) -> Attempt | None:
    """Return the attempt that explains the workload's current state, or None if there is none.

    `states` are the versions of its rollout file, newest first. They are read only as far as necessary.
    """
    current = published.file.state
    pending = current.candidate or current.offered or _rejected_revision(current)
    attempt_states, end_state = _find_attempt_states(states, pending)
    revision = attempt_states[-1].candidate if attempt_states else None
    if revision is None or published.history.get(revision) is None:
        return None

    last_state = attempt_states[-1]
    kind = kind.under(last_state.strategy)
    ended = _changed_at(end_state) if end_state is not None else None
    reached_steps = _list_reached_steps(kind, attempt_states)
    runs = _list_check_runs(kind, published, attempt_states[0], reached_steps, ended)
    rejection = current.rejected or (end_state.rejected if end_state is not None else None)
    return Attempt(
        candidate=revision,
        stable=last_state.stable,
        steps=rollout_steps(kind, last_state),
        step_starts=tuple((reached.started, reached.step.name) for reached in reached_steps),
        ended=ended,
        definitions=tuple(run.check for run in runs),
        checks=tuple(run for run in runs if not why_unmeasurable(run.check, run.subject)),
        failed_check=rejection.said if rejection is not None and rejection.revision == revision else "",
        is_completed=revision == current.stable,
    )


def _find_attempt_states(
    newest_first: Iterable[State], revision: str | None
) -> tuple[list[State], State | None]:
    """Return the states of the latest attempt, oldest first, and the state that ended it.

    With a `revision`, only an attempt of that revision counts.
    """
    states = iter(newest_first)
    end_state = None
    for state in states:
        if state.candidate and _is_rolling_out(state, revision or state.candidate):
            return _read_back_to_start(state, states, state.candidate), end_state
        if revision and revision not in (state.candidate, state.stable, _rejected_revision(state)):
            break  # the revision has not taken a step since it was last proposed
        end_state = state
    return [], None


def _read_back_to_start(last_state: State, earlier_states: Iterable[State], revision: str) -> list[State]:
    """Return `last_state` and the earlier states of the same attempt, oldest first."""
    attempt_states = [last_state]
    for state in earlier_states:
        if not _is_rolling_out(state, revision) or state.attempt != last_state.attempt:
            break
        attempt_states.insert(0, state)
    return attempt_states


def _list_reached_steps(kind: Kind, attempt_states: Sequence[State]) -> list[_ReachedStep]:
    """Return each step with the time of its first commit, and as its last commit defines it."""
    reached: dict[str, _ReachedStep] = {}
    for state in attempt_states:
        step = current_step(kind, state)
        if step is not None:
            started = reached[step.name].started if step.name in reached else _changed_at(state)
            reached[step.name] = _ReachedStep(step, started)
    return list(reached.values())


def _list_check_runs(
    kind: Kind,
    published: PublishedState,
    first_state: State,
    reached_steps: Sequence[_ReachedStep],
    ended: int | None,
) -> tuple[CheckRun, ...]:
    """Join the checks that have the same name in several steps into one run."""
    # Only the first state is sure to name the objects of both revisions, from which the pods' names follow.
    subject = subject_of(published.file.key, published.history, first_state, kind=kind)
    runs: dict[str, CheckRun] = {}
    for reached in reached_steps:
        for check in metric_checks(reached.step):
            earlier = runs[check.name].definitions if check.name in runs else ()
            # A plot shows one measure, so the limits of a definition that measured another do not fit it.
            comparable = [(since, old) for since, old in earlier if _measures_same(old, check)]
            runs[check.name] = CheckRun(
                subject=subject,
                definitions=(*comparable, (reached.started, check)),
                soak=reached.step.soak or DEFAULT_SOAK_SECONDS,
                started=_changed_at(first_state),
                ended=ended,
            )
    return tuple(runs.values())


def _is_rolling_out(state: State, revision: str) -> bool:
    return state.phase is RolloutPhase.ROLLING_OUT and state.candidate == revision


def _rejected_revision(state: State) -> str | None:
    return state.rejected.revision if state.rejected is not None else None


def _measures_same(first: Check, second: Check) -> bool:
    return (first.preset, first.query, first.engine) == (second.preset, second.query, second.engine)


def _changed_at(state: State) -> int:
    return int(parse_timestamp(state.since.changed).timestamp())
