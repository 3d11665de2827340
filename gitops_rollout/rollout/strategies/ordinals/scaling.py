"""Scaling a workload of one object: thresholds follow, and shares fall before replicas are taken, or added.

Kthena deletes what is not protected first, so that a candidate loses replicas under its share (R8).
"""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.values import Object
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.routers import router_policy
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.capacity import Ground, rescaled, under_floor
from gitops_rollout.rollout.state.draft import Draft, Scene
from gitops_rollout.rollout.state.gate import everything_approved
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies.ground import ground
from gitops_rollout.rollout.strategies.in_place import partitions
from gitops_rollout.rollout.traffic import draining, routing
from gitops_rollout.rollout.traffic.routing import Split

Follow = Callable[[Kind, Draft, Ground, Ground], Draft]
"""Lets the thresholds of a draft follow from one ground to another."""


def scaled(scene: Scene, draft: Draft, coming: Object, follow: Follow) -> Draft:
    """Take over `coming` controls; where a rollout is on, its thresholds `follow`."""
    kind, state = scene.kind, draft.state
    serving = state.candidate or state.offered
    before = ground(kind, draft.history, state, serving)
    draft = draft.with_state(accepted=replace(state.accepted, controls=coming))
    if state.partition is None or draft.rolling_back:
        return draft
    return follow(kind, draft, before, ground(kind, draft.history, draft.state, serving))


def requests_first(scene: Scene, draft: Draft, coming: Object, *, by_counts: bool) -> tuple[Draft, bool]:
    """Lower the candidate's share to what it can carry under `coming` controls.

    `by_counts`: a partition counts replicas of a component, and follows them.

    True: the controls wait, for this commit moves requests, or for the requests that left to end.
    """
    before, counts = routing.splits(scene.kind, draft.history, draft.state), scene.kind.counts(coming)
    falls = any(counts.get(name, 0) < one.total for name, one in before.items())
    same = all(counts.get(name, 0) == one.total for name, one in before.items())
    if draft.state.since.drain is not None:
        return draft, falls
    have = draft.state.published
    if not have.traffic or same or router_policy.left_out(draft.state):
        return draft, False
    after, floors = _after(scene, draft, coming, by_counts=by_counts), scene.kind.floors(coming)
    most = min(_most(have.weight or 0, one, floors.get(name, 0)) for name, one in after.items())
    header, weight = bool(have.header) and most > 0, min(have.weight or 0, most)
    if (header, weight) == (bool(have.header), have.weight or 0):
        return draft, False
    draft = draft.with_published(header=header or None, weight=weight or None)
    return draining.waiting(scene, draft) if falls else draft, True


def _after(scene: Scene, draft: Draft, coming: Object, *, by_counts: bool) -> dict[str, Split]:
    """Give the split under `coming` controls."""
    kind, state, history = scene.kind, draft.state, draft.history
    before = routing.splits(kind, history, state)
    if by_counts and state.partition is not None and not draft.rolling_back:
        return routing.splits(kind, history, scaled(scene, draft, coming, partitions.moved).state)
    counts = kind.counts(coming)
    return {name: _split(kind, one, counts.get(name, 0), draft.state) for name, one in before.items()}


def _split(kind: Kind, before: Split, total: int, state: State) -> Split:
    """What is added goes to stable until everything is approved (DESIGN 5)."""
    born_on_stable = total >= before.total and not everything_approved(kind, state)
    candidate = before.candidate if born_on_stable else max(0, total - before.stable)
    return Split(total, total - candidate)


def _most(weight: int, after: Split, floor: int) -> int:
    """Where nothing is to run, only a share of everything may stay: both others would run nothing again."""
    if after.total == 0:
        return 100 if weight == 100 else 0
    return after.carries(floor)


def moved(kind: Kind, draft: Draft, before: Ground, after: Ground) -> Draft:
    """Let the thresholds follow other counts and a higher floor; neither ever lowers one (DESIGN 5)."""
    state, partition = draft.state, draft.state.partition or {}
    promises = kind.promises(state.accepted.controls)
    if not promises.holds:
        return _not_raised(draft, before, after)
    lost = f"on the candidate {promises.lost}"
    if not gates.everything_approved(kind, state):
        scaled = rescaled(partition, before.counts, after.counts)
        if scaled != partition:
            draft = draft.note(
                "CANDIDATE_UNPINNED",
                f"scaled up in mid-rollout: new replicas start on stable; updated replicas stay {lost}",
            )
        partition = scaled
    # A candidate that waits for its successor stays where it stands: what it holds, the successor takes.
    if state.offered == state.candidate:
        raised = under_floor(partition, before.floors, after.floors)
        if raised != partition:
            draft = draft.note(
                "PARTITION_RAISED",
                f"the partition was raised in the source: updated replicas stay {lost}; to roll back, run "
                "`gitops-rollout abort`",
            )
        partition = raised
    return draft.at_partition(partition, state.lowest or partition)


def _not_raised(draft: Draft, before: Ground, after: Ground) -> Draft:
    """Leave the partition where it is: raised, it would restart what is on stable, too."""
    partition = draft.state.partition or {}
    if under_floor(partition, before.floors, after.floors) == partition:
        return draft
    said = "the source's partition waits: this Kthena restarts groups of stable if it rises in mid-rollout"
    return draft.note("PARTITION_RAISED", f"{said}; to roll back, run `gitops-rollout abort`")
