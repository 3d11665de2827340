"""The rollout that is on, or the last one, as it was published commit by commit."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from fractions import Fraction

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.picture.rows import Count, Row, Timeline
from gitops_rollout.records.past import Past
from gitops_rollout.rollout.state.record import RolloutFile, State
from gitops_rollout.rollout.strategies.extent import parts
from gitops_rollout.rollout.traffic import routing

Replicas = Mapping[str, Mapping[str, int]]
"""Replicas by revision and component."""


def happened(past: Past, key: WorkloadKey) -> Timeline:
    """Give what was published for each revision, one row a commit, the oldest first.

    Nobody has counted pods for it: every replica that is published counts as one that answers.
    """
    place = past.place(key)
    if place is None:
        return Timeline((), ())
    versions = ((one.commit, one.file) for one in place.versions(past.head))
    records = _last((commit, file) for commit, file in versions if file is not None)
    rows = []
    for tick, (commit, file) in enumerate(reversed(records)):
        now = datetime.fromtimestamp(past.output.info(commit).committed, UTC)
        rows.append(_row(place.kind, tick, now, file))
    # What stands now is drawn up to a moment after it, else nobody would see it.
    ends = [replace(rows[-1], tick=len(rows), actor="", did="")] if rows else []
    return Timeline(tuple(rows), (*rows, *ends))


def _last(versions: Iterable[tuple[str, RolloutFile]]) -> list[tuple[str, RolloutFile]]:
    """Take the newest versions down to the one at rest from which the last rollout began."""
    found: list[tuple[str, RolloutFile]] = []
    on = False
    for one in versions:
        state = one[1].state
        rests = state.offered is None and state.candidate is None
        if rests and not on:
            found = [one]  # of what came after its end only the first version is of it
            continue
        found.append(one)
        if rests:
            break
        on = True
    return found


def _row(kind: Kind, tick: int, now: datetime, file: RolloutFile) -> Row:
    state = file.state
    merged = file.approved is not None and file.fence.seq != state.seq
    did = f"merges {file.approved.step}" if merged and file.approved is not None else ""
    replicas = published(kind.under(state.strategy), state)
    total = {name: sum(found.values()) for name, found in replicas.items()}
    plain, marked = _requests(state)
    return Row(
        tick,
        now,
        "people" if merged else "service",
        did,
        {name: Count(count, count) for name, count in total.items()},
        {name: {one: Count(count, count) for one, count in of.items()} for name, of in replicas.items()},
        plain,
        marked,
    )


def published(kind: Kind, state: State) -> Replicas:
    """Give the replicas that are published for stable and for a candidate."""
    if state.candidate is None:
        return {state.stable: dict(kind.counts(state.accepted.controls))}
    found = parts(kind, state)
    return {
        state.stable: {name: one.stable for name, one in found.items()},
        state.candidate: {name: one.candidate for name, one in found.items()},
    }


def _requests(state: State) -> tuple[Mapping[str, Fraction], Mapping[str, Fraction]]:
    """Give who answers plain requests and those with the canary header; nothing without a route of ours."""
    if routing.terms(state) is None:
        return {}, {}
    weight = Fraction(state.published.weight or 0, 100)
    shares = ((state.stable, 1 - weight), (state.candidate, weight))
    plain = {name: share for name, share in shares if name is not None and share}
    canary = state.candidate if state.published.header else None
    return plain, {canary: Fraction(1)} if canary is not None else plain
