"""Reconstruct the current or most recent attempt to roll out a revision: its steps, its checks and its end.

The rollout file forgets all of this when the candidate is rolled back or becomes stable, but earlier versions
of the file remain in the output branch. So a failed check can still be plotted after its rollback, and after
a restart of the service.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from gitops_rollout.analysis.check_series import CheckRun
from gitops_rollout.api.policy.checks import Check, why_unmeasurable
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.state.gate import current_step, rollout_steps
from gitops_rollout.rollout.state.inputs import PublishedState
from gitops_rollout.rollout.state.metric_subjects import subject_of
from gitops_rollout.rollout.state.metric_window import DEFAULT_SOAK_SECONDS, metric_checks
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.state.timestamps import parse_timestamp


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
    """The metric checks of the steps that it reached, as the latest of them defines each."""
    checks: tuple[CheckRun, ...]
    """Those of them that some pod has the metrics for."""
    failed_check: str = ""
    """The name and the measurement of the check that ended it, as `name: measurement`."""


def find_latest_attempt(kind: Kind, published: PublishedState, states: Iterable[State]) -> Attempt | None:
    """Return the attempt that explains the workload's current state, or None if there is none.

    `states` are the versions of its rollout file, newest first. They are read only as far as necessary.
    """
    current = published.file.state
    rejected = current.rejected.revision if current.rejected is not None else None
    revision = current.candidate or current.offered or rejected or current.stable
    during: list[State] = []
    after = None
    for state in states:
        is_rolling_out = state.phase is RolloutPhase.ROLLING_OUT and state.candidate == revision
        if is_rolling_out and (not during or state.attempt == during[0].attempt):
            during.insert(0, state)
        elif during:
            break
        elif revision not in (state.candidate, state.stable, state.rejected and state.rejected.revision):
            return None  # the revision has not taken a step since it was last proposed
        else:
            after = state
    if not during or published.history.get(revision) is None:
        return None
    ended = _changed_at(after) if after is not None else None
    kind = kind.under(during[-1].strategy)
    reached: dict[str, tuple[int, Step]] = {}
    for state in during:
        if (step := current_step(kind, state)) is not None:
            # The start is that of the step's first commit, and the definition is that of its last.
            reached[step.name] = reached.get(step.name, (_changed_at(state),))[0], step
    runs = _check_runs(kind, published, during[0], [*reached.values()], ended)
    return Attempt(
        revision,
        during[-1].stable,
        rollout_steps(kind, during[-1]),
        tuple((since, name) for name, (since, _) in reached.items()),
        ended,
        tuple(run.check for run in runs),
        tuple(run for run in runs if not why_unmeasurable(run.check, run.subject)),
        current.rejected.said if current.rejected is not None and rejected == revision else "",
    )


def _check_runs(
    kind: Kind,
    published: PublishedState,
    first: State,
    reached: Sequence[tuple[int, Step]],
    ended: int | None,
) -> tuple[CheckRun, ...]:
    # Only the first state is sure to name the objects of both revisions, from which the pods' names follow.
    subject = subject_of(published.file.key, published.history, first, kind=kind)
    runs: dict[str, CheckRun] = {}
    for since, step in reached:
        for check in metric_checks(step):
            earlier = runs[check.name].definitions if check.name in runs else ()
            comparable = tuple(pair for pair in earlier if _measures_same(pair[1], check))
            soak = step.soak or DEFAULT_SOAK_SECONDS
            runs[check.name] = CheckRun(
                subject, (*comparable, (since, check)), soak, _changed_at(first), ended
            )
    return tuple(runs.values())


def _measures_same(first: Check, second: Check) -> bool:
    return (first.preset, first.query, first.engine) == (second.preset, second.query, second.engine)


def _changed_at(state: State) -> int:
    return int(parse_timestamp(state.since.changed).timestamp())
