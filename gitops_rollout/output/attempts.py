"""Read from a workload's earlier states how its attempts to roll out a revision went."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import groupby, takewhile

from gitops_rollout.output.commit_message import read_trailers
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.planner.state.model import Rejected, State


@dataclass(frozen=True, slots=True)
class AttemptRecord:
    """The states in which one attempt was heading for `revision`, and the state that ended it."""

    revision: str
    first: State
    last: State
    after: State | None = None
    """None while the attempt is running."""
    is_rolling_back: bool = False
    """Whether it is the newest attempt, and its abandoned candidate is still published."""
    ordered_by: str = ""
    """The user whose command ended it."""
    reason: str = ""

    @property
    def is_postponed(self) -> bool:
        """Return whether it was withdrawn for lack of room, so that a later attempt continues it."""
        return self.after is not None and self.after.is_postponed

    @property
    def rejection(self) -> Rejected | None:
        """Return the failure or the abort that ended it."""
        ended = self.last if self.last._has_recorded_abort else self.after
        rejected = ended.rejected if ended is not None else None
        if rejected is None or rejected.revision != self.revision or rejected.why == "declined":
            return None
        return rejected


def read_attempts(lineage: Lineage, stable: str | None = None) -> Iterator[AttemptRecord]:
    """Yield the attempts, newest first. With `stable`, only those since that revision became stable."""
    entries = takewhile(lambda entry: stable in (None, entry[1].stable), lineage.states())
    return _group_attempts(lineage, entries)


def _group_attempts(lineage: Lineage, entries: Iterable[tuple[str, State]]) -> Iterator[AttemptRecord]:
    newest = following = None
    for (_, revision), group in groupby(entries, lambda entry: (entry[1].attempt, entry[1].offered)):
        streak = list(group)
        last, first = streak[0][1], streak[-1][1]
        newest = newest or last
        if revision is not None:
            record = AttemptRecord(revision, first, last)
            if following is not None:
                commit, after = following
                # The command's trailers are on the commit that recorded the abort.
                commit = next((each for each, state in reversed(streak) if state._has_recorded_abort), commit)
                message = lineage.location.repository.info(commit).message
                trailers = read_trailers(message, lineage.location.key)
                record = replace(
                    record,
                    after=after,
                    is_rolling_back=newest.attempt == after.attempt and newest.candidate == revision,
                    ordered_by=trailers.get("Ordered-By", ""),
                    reason=trailers.get("Order-Reason", ""),
                )
            yield record
        later = [*reversed(streak), *filter(None, [following])]
        following = streak[-1]
        if revision is None and first.is_postponed:
            # A postponed attempt may be aborted or replaced before it is offered again.
            following = next((entry for entry in later if entry[1].postponed is None), following)


def follow_attempt(lineage: Lineage, number: int) -> list[AttemptRecord]:
    """Return an attempt, followed by those that continued it; empty if it is unknown."""
    # A later offer does not end the attempt of a candidate that keeps loading.
    entries = (
        (
            commit,
            replace(state, offered=state.candidate)
            if state.is_replacing_load and state.attempt > number
            else state,
        )
        for commit, state in lineage.states()
    )
    chain: list[AttemptRecord] = []
    for attempt in _group_attempts(lineage, entries):
        after = attempt.after
        keeps_loading = after is not None and after.is_in_downtime and after.offered == attempt.revision
        chain = [attempt, *chain] if attempt.is_postponed or keeps_loading else [attempt]
        if attempt.last.attempt <= number:
            return chain if attempt.last.attempt == number else []
    return []
