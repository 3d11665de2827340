"""What a rollout moves: the components that differ, their replicas, and what stable keeps of them."""

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.state.capacity import Ground, reaches, stages
from gitops_rollout.rollout.state.gate import Gate, steps_of
from gitops_rollout.rollout.state.record import State
from gitops_rollout.rollout.strategies.in_place import partitions
from gitops_rollout.rollout.strategies.parallel import sizing
from gitops_rollout.rollout.traffic import routing
from gitops_rollout.semantics.canonical import canonical_bytes


def ground(kind: Kind, history: History, state: State, revision: str | None = None) -> Ground:
    """Say what moves between stable and `revision` (by default what is offered or serving)."""
    controls = state.accepted.controls
    if kind.parallel is not None:
        return sizing.ground(kind, history, state, revision or state.offered or state.candidate)
    counts, floors = kind.counts(controls), kind.floors(controls)
    kept = _kept_for_requests(kind, history, state, counts)
    other = history.get(revision or state.offered or state.candidate)
    stable = history.get(state.stable)
    if not kind.by_component(controls) or other is None or stable is None:
        return Ground(counts, floors, kept)
    before, after = _pods(kind, stable), _pods(kind, other)
    moving = {name for name, made_from in after.items() if before.get(name) != made_from}
    counts = {name: count for name, count in counts.items() if name in moving}
    kept = {name: number for name, number in kept.items() if name in moving}
    floors = {name: floor for name, floor in floors.items() if name in moving}
    floors, held = partitions.together(kind, state, counts, floors), partitions.held(kind, state, counts)
    return Ground(counts, floors, kept, held, together=kind.component_partitions is not None)


def _kept_for_requests(kind: Kind, history: History, state: State, counts: Thresholds) -> Thresholds:
    """Keep one of what answers requests on stable until it gets none any more (DESIGN 5), even the only one:
    whoever scales down so far goes on from there.
    """
    if routing.terms(state) is None:
        return {}
    return dict.fromkeys(routing.passed(kind, history, state, counts), 1)


def _pods(kind: Kind, revision: Revision) -> dict[str, bytes]:
    """Give what the pods of each component are made from. Labels count: a component that only differs
    by them rolls, too, and so must be held (R10).
    """
    return {
        name: canonical_bytes([form, {**revision.injection.of(name)}])
        for name, form in kind.components(revision.text).items()
    }


def step_reached(kind: Kind, state: State, land: Ground, gate: Gate) -> str | None:
    """Name the step that a merged gate puts in force: the last one, up to its own, that it reaches.

    A gate that takes over a candidate may show less than its step allows, even than the first one (None).
    Nothing moves beyond what it showed: the rest is asked for anew (R15).
    """
    steps, partition = steps_of(kind, state), gate.partition or {}
    names = [step.name for step in steps]
    reached = [
        stage.step.name
        for stage in stages(steps, land.counts)
        if names.index(stage.step.name) <= names.index(gate.step)
        and reaches(partition, land.floored(stage.partition))
    ]
    return reached[-1] if reached else None
