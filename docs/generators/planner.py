"""Generate the planner's page and state diagrams from its tables and from simulated rollouts.

`make docs` runs this. The page's prose is in the template planner.md.in beside this file.
"""

import csv
import io
from collections.abc import Iterable, Mapping
from itertools import groupby
from pathlib import Path
from string import Template

from gitops_rollout.planner.transitions import NEEDS_APPROVAL, REQUIRED_FACTS, Transition
from tests.planner.support.walks import (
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

TEMPLATE = Path(__file__).with_name("planner.md.in")
PAGE = Path(__file__).parents[1] / "internals/planner.md"
DIAGRAMS = PAGE.with_name("diagrams")
WALKS = {
    "model-serving": model_serving,
    "model-serving-with-route": routed_serving,
    "parallel": parallel_graphs,
    "routers-only": router_only_graph,
    "parallel-with-router-policy": router_policy_graphs,
    "in-place": graph_in_place,
    "in-place-with-router-policy": in_place_routed,
    "route": route_lifecycle,
    "replica-ownership": owned_replicas,
}
"""The configurations that are explored, by the name of their diagram."""
COLOURS = {
    Phase.REST: "#e8e8e8",
    Phase.ROUTE: "#e6e0f8",
    Phase.UP: "#d4edd4",
    Phase.RETIRE: "#d6e4f7",
    Phase.DOWN: "#fbe3c8",
    Phase.DELETE: "#f7d4d4",
}


def render_files(walks: Mapping[str, Walk]) -> dict[Path, str]:
    """Render the page, the diagrams and the table of status reasons."""
    deletion = {arrow for walk in walks.values() for arrow in _in_phase(walk.arrows, Phase.DELETE)}
    diagrams = {name: render_diagram(walk.arrows - deletion) for name, walk in walks.items()}
    diagrams["deletion"] = render_diagram(_collapse_other_phases(deletion), "any other state")
    page = Template(TEMPLATE.read_text(encoding="utf-8")).substitute(
        transitions=transitions_table(walks),
        diagrams="\n".join(f"- [{name}](diagrams/{name}.mmd)" for name in diagrams),
        conditions=conditions_list(walks),
    )
    return {
        PAGE: page,
        DIAGRAMS / "status-reasons.csv": status_csv(walks),
        **{DIAGRAMS / f"{name}.mmd": text for name, text in diagrams.items()},
    }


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
    lines = ["stateDiagram-v2"]
    lines += [f"    classDef {part} fill:{colour},color:#111" for part, colour in COLOURS.items()]
    lines += [f'    state "{node.due or rest}" as {node_id(node)}' for node in places]
    lines += [f"    class {node_id(node)} {node.part}" for node in places]
    lines += [_line(*ends, [arrow.move for arrow in parallel]) for ends, parallel in groupby(drawn, _ends)]
    return "\n".join([*lines, ""])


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


def transitions_table(walks: Mapping[str, Walk]) -> str:
    """Render each transition's gates and required facts. Those that need approval are bold."""
    lines = ["| transition | gate | required facts |", "|---|---|---|"]
    for transition in Transition:
        gates = {gate for walk in walks.values() for gate in walk.gates.get(transition, ())}
        name = f"**{transition}**" if transition in NEEDS_APPROVAL else transition
        required = ", ".join(map(str, REQUIRED_FACTS[transition])) or "none"
        lines.append(f"| {name} | {_words(gates)} | {required} |")
    return "\n".join(lines)


def status_csv(walks: Mapping[str, Walk]) -> str:
    """Render the reasons that `status` reports at each node, per kind of proof."""
    reasons = _joined(walk.said for walk in walks.values())
    proofs = (MANUAL, UNSEEN, SEEN)
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(["phase", "next transition", *proofs])
    for place in sorted({place for place, _ in reasons}, key=_rank):
        cells = (" ".join(sorted(reasons.get((place, proof), ()))) for proof in proofs)
        writer.writerow([place.part, place.due or "none", *cells])
    return text.getvalue()


def conditions_list(walks: Mapping[str, Walk]) -> str:
    """Render the conditions of a running rollout, with their reasons."""
    reasons = _joined(walk.conditions for walk in walks.values())
    own = sorted(reasons.keys() - {"Ready", "Progressing", "Stalled"})
    return "\n".join(f"- `{name}`: {_words(reasons[name])}" for name in own)


def _joined[Key](many: Iterable[Mapping[Key, set[str]]]) -> dict[Key, set[str]]:
    merged: dict[Key, set[str]] = {}
    for by_key in many:
        for key, words in by_key.items():
            merged[key] = merged.get(key, set()) | words
    return merged


def _words(words: Iterable[str]) -> str:
    return ", ".join(f"`{word}`" for word in sorted(words))


def run_walks() -> dict[str, Walk]:
    """Run all simulations. This takes minutes."""
    return {name: walk().all() for name, walk in WALKS.items()}


if __name__ == "__main__":
    DIAGRAMS.mkdir(exist_ok=True)
    for path, content in render_files(run_walks()).items():
        path.write_text(content, encoding="utf-8")
