"""Generate docs/internals/planner.md from the planner's tables and from simulated rollouts. Run by `make
docs`.
"""

import ast
import inspect
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby
from pathlib import Path
from typing import TypeVar

from gitops_rollout.rollout.state.facts import FactType
from gitops_rollout.rollout.transitions import NEEDS_APPROVAL, REQUIRED_FACTS, Transition
from tests.rollout.support.walks import (
    MANUAL,
    REMOVED,
    REST,
    SEEN,
    UNSEEN,
    Arrow,
    Move,
    Node,
    Phase,
    Walk,
    graph_in_place,
    in_place_routed,
    model_serving,
    owned_replicas,
    parallel_graphs,
    route_lifecycle,
    routed_serving,
    router_only_graph,
    router_policy_graphs,
)

_Key = TypeVar("_Key")

PAGE = Path(__file__).parents[2] / "docs/internals/planner.md"
COLOURS = {
    Phase.REST: "#e8e8e8",
    Phase.ROUTE: "#e6e0f8",
    Phase.UP: "#d4edd4",
    Phase.RETIRE: "#d6e4f7",
    Phase.DOWN: "#fbe3c8",
    Phase.DELETE: "#f7d4d4",
}
HEAD = """\
# Planner state diagrams

Do not edit this page. `make docs` generates it from the planner's tables
(`gitops_rollout/rollout/transitions.py`) and from simulated rollouts that try every event in every state.
A test checks that it is up to date.

Each box shows the next transition of a workload. Every transition requires some [facts](#facts) about the
cluster. Under Manual proof it opens a gate, and by merging the gate you confirm those facts. Under Cluster
proof gitops-rollout observes them, and then takes the transition unless it needs approval.

An arrow without a label means that the transition was taken. A label names another event that leads to the
next box; a label that starts with "or" means that either does.

The colours show the phase: grey for no rollout (`rest`), green for advancing (`up`), blue for retiring the
stable revision (`retire`), orange for a rollback (`down`), violet for a change of the route (`route`) and red
for deletion (`delete`). A rollout does not advance while its policy is suspended, a component is paused or a
step is declined. None of these blocks a rollback.

In the headings, a graph is a DynamoGraphDeployment. "Beside each other" is the Parallel strategy, with one
graph per revision, and "in place" is the InPlace strategy, with both revisions in one graph.
"""
DELETION = """\
Deletion takes priority over every other transition. If the spec is restored before the workload's folder is
removed, the workload continues from its previous state.
"""
TRANSITIONS = """\
Under Manual proof every transition is a gate. Under Cluster proof, "is asked" means that the transition opens
a gate and waits for approval, and "follows" means that it is taken as soon as its facts are observed.

A step with `gate: Automatic` needs no approval either. Traffic moves automatically only once its step is
approved, so a step that moves no replicas opens a gate for its traffic. Under the InPlace strategy, every
transition that advances the candidate also requires RolloutFieldKept.
"""
STATUS = """\
The reasons that `status` can report in each state. A cell is empty if the state cannot occur under that
proof: for example, router policies require Cluster proof.
"""
CONDITIONS = """\
A running rollout reports these conditions in addition to Ready, Progressing and Stalled.
"""
FACTS = """\
A fact is true, false or unknown. An unknown fact never lets a transition proceed.
"""


def render_page(walks: Mapping[str, Walk]) -> str:
    """Render the whole page."""
    deletion = {arrow for walk in walks.values() for arrow in _in_phase(walk.arrows, Phase.DELETE)}
    pictures = {title: render_diagram(walk.arrows - deletion) for title, walk in walks.items()}
    pictures["Deletion"] = (
        f"{DELETION}\n{render_diagram(_collapse_other_phases(deletion), 'any other state')}"
    )
    tables = {
        "Transitions": f"{TRANSITIONS}\n{transitions_table(walks)}",
        "Facts": f"{FACTS}\n{facts_table()}",
        "Status reasons": f"{STATUS}\n{status_table(walks)}",
        "Conditions": f"{CONDITIONS}\n{conditions_table(walks)}",
    }
    return "\n".join([HEAD, *(f"## {title}\n\n{text}" for title, text in {**pictures, **tables}.items())])


def _in_phase(arrows: Iterable[Arrow], part: Phase) -> set[Arrow]:
    return {arrow for arrow in arrows if part in (arrow.before.part, arrow.after.part)}


def _collapse_other_phases(arrows: Iterable[Arrow]) -> set[Arrow]:
    """Collapse all nodes outside the deletion phase into one."""
    ends = {node: node if node.part is Phase.DELETE else REST for arrow in arrows for node in _ends(arrow)}
    return {Arrow(ends[arrow.before], arrow.move, ends[arrow.after]) for arrow in arrows}


def _ends(arrow: Arrow) -> tuple[Node, Node]:
    return arrow.before, arrow.after


# Diagrams


def render_diagram(arrows: Iterable[Arrow], rest: str = "stable, no rollout") -> str:
    """Draw arrows as a Mermaid state diagram."""
    drawn = sorted(arrows, key=_order)
    places = sorted({end for arrow in drawn for end in _ends(arrow)} - {REMOVED}, key=_rank)
    lines = ["```mermaid", "stateDiagram-v2"]
    lines += [f"    classDef {part} fill:{colour},color:#111" for part, colour in COLOURS.items()]
    lines += [f'    state "{node.due or rest}" as {node_id(node)}' for node in places]
    lines += [f"    class {node_id(node)} {node.part}" for node in places]
    lines += [_line(*ends, [arrow.move for arrow in parallel]) for ends, parallel in groupby(drawn, _ends)]
    return "\n".join([*lines, "```", ""])


def _order(arrow: Arrow) -> tuple[object, ...]:
    return _rank(arrow.before), _rank(arrow.after), [*Move].index(arrow.move)


def _rank(place: Node) -> tuple[int, int]:
    due = -1 if place.due is None else [*Transition].index(place.due)
    return [*Phase].index(place.part), due


def node_id(place: Node) -> str:
    """Return the Mermaid id of a node."""
    if place == REMOVED:
        return "[*]"
    return str(place.part) if place.due is None else f"{place.part}_{place.due.name.lower()}"


def _line(before: Node, after: Node, moves: list[Move]) -> str:
    words = [str(move) for move in moves if move is not Move.MERGED]
    joined = " or ".join(words)
    label = f": or {joined}" if len(words) < len(moves) else f": {joined}"
    return f"    {node_id(before)} --> {node_id(after)}{label if words else ''}"


# Tables


def table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """Render a Markdown table."""
    lines = [f"| {' | '.join(row)} |" for row in ([*head], *rows)]
    lines.insert(1, "|" + "---|" * len([*head]))
    return "\n".join([*lines, ""])


def transitions_table(walks: Mapping[str, Walk]) -> str:
    """Render each transition's gates, required facts and need for approval, and its diagrams."""
    rows = []
    for transition in Transition:
        gates = {gate for walk in walks.values() for gate in walk.gates.get(transition, ())}
        required = ", ".join(map(str, REQUIRED_FACTS[transition])) or "none"
        drawn = [title for title, walk in walks.items() if transition in walk.gates]
        approval = "is asked" if transition in NEEDS_APPROVAL else "follows"
        rows.append([transition, _words(gates), required, approval, ", ".join(drawn) or "no picture yet"])
    return table(["transition", "gate", "required facts", "under Cluster proof", "diagrams"], rows)


def facts_table() -> str:
    """Render the table of facts."""
    return table(["fact", "meaning"], [(fact, doc.rstrip(".")) for fact, doc in _documented(FactType)])


def _documented(enum: type[FactType]) -> Iterator[tuple[str, str]]:
    """Yield each enum member with its docstring."""
    (tree,) = (node for node in ast.parse(inspect.getsource(enum)).body if isinstance(node, ast.ClassDef))
    docs = {
        ast.unparse(name.targets[0]): ast.literal_eval(doc.value)
        for name, doc in zip(tree.body, tree.body[1:], strict=False)
        if isinstance(name, ast.Assign) and isinstance(doc, ast.Expr)
    }
    return ((member, " ".join(docs[member.name].split())) for member in enum)


def status_table(walks: Mapping[str, Walk]) -> str:
    """Render the reasons that `status` reports at each node, per kind of proof."""
    reasons = _joined(walk.said for walk in walks.values())
    proofs = (MANUAL, UNSEEN, SEEN)
    rows = [
        [place.part, place.due or "none", *(_words(reasons.get((place, proof), ())) for proof in proofs)]
        for place in sorted({place for place, _ in reasons}, key=_rank)
    ]
    return table(["phase", "next transition", *proofs], rows)


def conditions_table(walks: Mapping[str, Walk]) -> str:
    """Render the conditions of a running rollout, with their reasons."""
    reasons = _joined(walk.conditions for walk in walks.values())
    own = sorted(reasons.keys() - {"Ready", "Progressing", "Stalled"})
    return table(["condition", "status and reason"], [[f"`{name}`", _words(reasons[name])] for name in own])


def _joined(many: Iterable[Mapping[_Key, set[str]]]) -> dict[_Key, set[str]]:
    merged: dict[_Key, set[str]] = {}
    for by_key in many:
        for key, words in by_key.items():
            merged[key] = merged.get(key, set()) | words
    return merged


def _words(words: Iterable[str]) -> str:
    return ", ".join(f"`{word}`" for word in sorted(words))


def run_walks() -> dict[str, Walk]:
    """Run all simulations. This takes minutes."""
    return {
        "A ModelServing without a route": model_serving().all(),
        "A ModelServing with a route": routed_serving().all(),
        "Graphs beside each other": parallel_graphs().all(),
        "A graph whose routers change alone": router_only_graph().all(),
        "Graphs with a router policy": router_policy_graphs().all(),
        "A graph in place": graph_in_place().all(),
        "A graph in place with a router policy": in_place_routed().all(),
        "The route": route_lifecycle().all(),
        "Replicas that the cluster owns": owned_replicas().all(),
    }


if __name__ == "__main__":
    PAGE.write_text(render_page(run_walks()), encoding="utf-8")
