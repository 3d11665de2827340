"""Draw the stages of an abort in architecture.md, from `advance_abort`'s answers in typical situations."""

import re
from collections import defaultdict
from fractions import Fraction
from pathlib import Path

from gitops_rollout.planner.abort.evidence import (
    CandidateFacts,
    DrainFacts,
    LiveRoute,
    StableFacts,
)
from gitops_rollout.planner.abort.machine import advance_abort
from gitops_rollout.planner.state.abort import Cause, Stage
from tests.planner.allocation.support import LATE, START, abort_at, allocation, evidence, side

PAGE = Path(__file__).parents[1] / "internals/architecture.md"
_DIAGRAM = re.compile(r"(?<=```mermaid\n)stateDiagram-v2\n(.*\n)*?(?=```)")
_SMALL = allocation(side(4, 1), side(4, 3), 75)
_GROWING = allocation(side(4, 4, ready=2), side(4, 3), 75)
_WHOLE = allocation(side(4, 4), side(4, 3), 75)
_IDLE = allocation(side(4, 4), side(4, 3))
_LOST = CandidateFacts(is_short=True, capacity=Fraction(0))
_RECORDED = abort_at(Stage.RECORDED)
_RESTORING = abort_at(Stage.RESTORING)
_DRAINING = abort_at(Stage.DRAINING)
_SITUATIONS = {
    "stable is too small": (_RECORDED, evidence(_SMALL, stable=StableFacts(needs_replicas=True)), START),
    "stable is whole": (_RECORDED, evidence(_WHOLE), START),
    "no route": (_RECORDED, evidence(_WHOLE, setup={"is_unrouted": True}), START),
    "downtime": (_RECORDED, evidence(_SMALL, setup={"is_downtime": True}), START),
    "more of stable is ready": (_RESTORING, evidence(_GROWING), START),
    "deadline, but stable cannot serve": (
        _RESTORING,
        evidence(_SMALL, stable=StableFacts(cannot_serve=True)),
        LATE,
    ),
    "deadline, but nothing has failed": (abort_at(Stage.RESTORING, Cause.SUPERSEDED), evidence(_SMALL), LATE),
    "stable is ready": (_RESTORING, evidence(_WHOLE), START),
    "the candidate has lost its pods": (_RESTORING, evidence(_SMALL, candidate=_LOST), START),
    "timeouts.rollback": (_RESTORING, evidence(_SMALL), LATE),
    "deadline, but the route is not synced": (
        _DRAINING,
        evidence(_IDLE, drain=DrainFacts(route=LiveRoute(is_current=False))),
        LATE,
    ),
    "timeouts.drain": (_DRAINING, evidence(_IDLE), LATE),
}


def render_page() -> str:
    labels = defaultdict(list)
    for label, (abort, seen, now) in _SITUATIONS.items():
        labels[abort.stage, advance_abort(abort, seen, now).abort.stage].append(label)
    lines = ["stateDiagram-v2"]
    for (before, after), names in labels.items():
        lines.append(f"    {before.name} --> {after.name}: {'<br>'.join(names)}")
    return _DIAGRAM.sub("\n".join(lines) + "\n", PAGE.read_text("utf-8"))


if __name__ == "__main__":
    PAGE.write_text(render_page(), "utf-8")
