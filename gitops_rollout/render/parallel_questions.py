"""Questions about revisions that stand beside each other, each an object of its own."""

from collections.abc import Sequence

from gitops_rollout.api.policy import Proof
from gitops_rollout.api.verdict import Verdict
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.render.question import ACCEPTED, Question, seen
from gitops_rollout.render.text import called
from gitops_rollout.rollout.state.gate import REPLICAS, Gate
from gitops_rollout.rollout.strategies import sides
from gitops_rollout.rollout.strategies.ground import ground, step_reached
from gitops_rollout.rollout.strategies.parallel import sizing


def stable_shrinks(question: Question, keeps: Thresholds) -> list[str]:
    """Ask whether stable may keep only what its requests need, or leave when it gets none."""
    state, retires = question.state, not any(keeps.values())
    had = sides.replicas_of(state, state.stable)
    fewer = [(one, count) for one, count in sorted(keeps.items()) if count != had.get(one)]
    kept = ", ".join(f"{called(one)} {had.get(one, count)} → {count}" for one, count in fewer)
    facts = (
        f"the current route is applied, and {ACCEPTED}",
        "the pods to be removed have drained",
    )
    if sizing.unrouted(question.kind, state):
        facts = (
            f"every replica of {state.candidate} is ready and serving",
            "your Services or routers select its pods",
        )
    if not retires:
        losing = sorted({sides.holder(state, state.stable, one) or state.stable for one in keeps})
        names = _joined(losing, "keeps", "keep")
        return seen(*facts, then=f"Then {names} only the replicas that its traffic needs: {kept}.")
    both = sides.shared(state, state.stable)
    going = [one.name for one in sides.side(state, state.stable) if one.name not in both]
    if going:
        names = _joined(going, "is", "are")
        last = "; components that others depend on stop last" if WHOLE not in keeps else ""
        return seen(*facts, then=f"Then {names} scaled to zero{last}.")
    name = next((one.name for one in sides.side(state, state.stable)), state.stable)
    return seen(*facts, then=f"Then {name} keeps its workers, which serve both: {kept}.")


def _joined(names: Sequence[str], one: str, more: str) -> str:
    return f"{' and '.join(names)} {one if len(names) < 2 else more}"


def completes(question: Question) -> list[str]:
    """Ask whether what leaves has left."""
    state = question.state
    going = [one.name for one in state.graphs if one.stage == "leaving"]
    if going:
        names, many = " and ".join(going), len(going) > 1
        facts = (
            f"{names} without prune protection {'have' if many else 'has'} been applied",
            f"none of {'their' if many else 'its'} pods is left",
            f"every replica of {_remains(question)} is updated, ready and serving",
        )
        file = "their files are" if many else "its file is"
        return seen(*facts, then=f"Then {file} removed, and the next sync deletes it.")
    left, stays = (state.candidate, state.stable) if state.offered is None else (state.stable, state.offered)
    graph = state.graph(left)
    name = graph.name if graph is not None else left
    parts = sorted(sides.moving(state, question.kind.counts(state.accepted.controls)))
    fact = f"none of the pods of {', '.join(map(called, parts))} is left in {name}"
    whole = f"every replica of {_remains(question)} is updated, ready and serving"
    return seen(fact, whole, then=f"Then {stays} serves alone. It keeps using the workers of {name}.")


def _remains(question: Question) -> str:
    """Name what serves alone when a rollout is over."""
    state = question.state
    stays = state.stable if state.offered is None else state.offered
    graph = state.graph(stays)
    return graph.name if graph is not None else stays


def parallel_lines(question: Question, gate: Gate) -> list[str]:
    """Say what of a candidate beside stable a merge adds; it takes nothing from stable."""
    state, after = question.state, gate.partition or {}
    graph = state.graph(gate.revision)
    name, had = (graph.name, graph.replicas or {}) if graph is not None else (gate.revision, {})
    new = graph is None or graph.stage == "named"
    whole = {one: gate.counts[one] - number for one, number in sorted(after.items())}
    grown = [
        f"- {called(one)}: {had.get(one, 0)} → {count} of {gate.counts[one]} replicas"
        for one, count in whole.items()
        if new or count != had.get(one, 0)
    ]
    first = f"- {name} starts in parallel to {question.state.stable}, which keeps all of its replicas"
    shrinks = _shrinks(question, gate) if sizing.unrouted(question.kind, state) else []
    first = first.partition(", which")[0] if shrinks else first
    alone = [
        f"- it has routers only: the workers of {one} serve both"
        for one in sorted(sides.shared(state, gate.revision))
    ]
    if new:
        grown += _undivided(question, gate)
    lines = [*([first] if new else [f"{name} grows:"]), *alone, *grown, *shrinks]
    return [*seen(*_ready(question), then=""), *lines, *_in_part(question, gate)]


def _in_part(question: Question, gate: Gate) -> list[str]:
    """Say that a step goes on by itself, where `capacity` has no room for all of it at once."""
    kind, state = question.kind, question.state
    whole = step_reached(kind, state, ground(kind, question.history, state), gate) == gate.step
    if whole or state.accepted.terms.proof is not Proof.CLUSTER:
        return []
    return ["- the rest of this step follows automatically, as `capacity` allows"]


def _shrinks(question: Question, gate: Gate) -> list[str]:
    """Say what stable loses by a step, where requests follow replicas."""
    kind, history, state = question.kind, question.history, question.state
    known = sizing.proven(kind, history, state) if state.candidate == state.offered else state
    keeps = sizing.makes_room(kind, history, known, gate.partition or {})
    had = {**kind.counts(state.accepted.controls), **sides.replicas_of(state, state.stable)}
    return [
        f"- {sides.holder(state, state.stable, one) or state.stable} then keeps {count} of its {had[one]} "
        f"{'replicas' if one == WHOLE else one}"
        for one, count in sorted(keeps.items())
        if count < had[one]
    ]


def _undivided(question: Question, gate: Gate) -> list[str]:
    """Name the components that no step divides: somebody in the cluster owns their replicas (R8)."""
    kind, state = question.kind, question.state
    text, controls = question.history[gate.revision].text, state.accepted.controls
    foreign = sizing.undivided(kind, text, controls)
    graph = state.graph(gate.revision)
    whole = kind.footprint(Spec(WorkloadKey(kind.kind, "", ""), text, controls), Verdict.NEW)
    names = [
        one
        for one in whole
        if one.name in foreign and (graph is None or not graph.workers or one.name in graph.holds)
    ]
    adapted = sorted(one.name for one in names if one.name in kind.adapted(controls))
    lines = [
        f"- {one.name}: 0 → {one.pods} pods at once, {one.gpus} GPUs: its replicas are scaled in "
        "the cluster, and no step divides them"
        for one in names
    ]
    if adapted:
        counts = ", ".join(f"{one} at {kind.counts(controls)[one]}" for one in adapted)
        said = f"leave the scaling adapter of {counts} until the gate `{REPLICAS}`, which follows the rollout"
        lines.append(f"- {said}: with another count Dynamo refuses every update, even a rollback")
    return lines


def _ready(question: Question) -> list[str]:
    """Give what a step stands on: what was published before is applied, and whoever serves answers."""
    state = question.state
    facts = [f"the output is synced, and every replica of {state.stable} is ready and serving"]
    if state.candidate is None or state.candidate != state.offered:
        return facts
    given = f"every current replica of {state.candidate} is ready and serving"
    if sizing.unrouted(question.kind, state):
        return [*facts, given]
    return [*facts, given, f"the current route is applied, and {ACCEPTED}"]
