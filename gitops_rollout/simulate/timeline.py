"""What is told of a run: who did what, and how the simulated world stood then."""

from collections.abc import Iterable

from gitops_rollout.picture.rows import Row, Timeline
from gitops_rollout.simulate.moments import Moment

_MINOR = {"decides", "closes a gate", "is applied", "answers"}
"""What somebody does on the way to what is told."""


def recorded(moments: Iterable[Moment]) -> Timeline:
    """Take down a run while it is played."""
    rows: list[Row] = []
    samples: list[Row] = []
    for moment in moments:
        row = _row(moment)
        if not samples or _state_of(row) != _state_of(samples[-1]):
            samples.append(row)
        if _is_notable(moment, row, rows):
            rows.append(row)
    if samples and rows and rows[-1].tick > samples[-1].tick:
        samples.append(rows[-1])
    return Timeline(tuple(rows), tuple(samples))


def _row(moment: Moment) -> Row:
    return Row(
        moment.tick,
        moment.now,
        moment.actor,
        moment.did,
        moment.counts,
        moment.parts,
        moment.answers.plain,
        moment.answers.marked,
    )


def _state_of(row: Row) -> tuple[object, ...]:
    return row.replicas, row.plain, row.marked


def _is_notable(moment: Moment, row: Row, rows: list[Row]) -> bool:
    if not row.did or row.did in _MINOR:
        return False
    if moment.actor != "controller":
        return True
    # Pods are told when they have come to rest, and not one by one.
    last = next((one for one in reversed(rows) if one.replicas), None)
    return _rests(moment) and (last is None or last.replicas != row.replicas)


def _rests(moment: Moment) -> bool:
    """Say whether there are as many pods of each component as are asked for, and all of them answer."""
    found = dict.fromkeys(moment.wanted, 0)
    for pod in moment.pods:
        found[pod.component] = found.get(pod.component, 0) + 1
    return found == moment.wanted and all(pod.ready for pod in moment.pods)
