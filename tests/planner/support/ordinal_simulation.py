"""Simulate user actions on a ModelServing, together with the planner and a fake Kthena controller."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.preview.simulate.controllers.protocol import DeathCause
from tests.planner.support.kthena import Death, Kthena, template
from tests.planner.support.stage import KIND, Stage, groups

type Move = tuple[str, Json]
LAST_STEP = "100pct"


@dataclass(frozen=True)
class Turn:
    """The outcome of one move and the pass after it.

    `kept` is true unless a merge, before any pass, replaced a group below the new partition. `after` lists
    the groups deleted since the pass. `pods` maps each revision to its pod template.
    """

    move: Move
    before: State
    state: State
    kept: bool
    after: list[Death]
    revisions: list[str]
    pods: dict[str | None, str]

    @property
    def rolled_from_stable(self) -> bool:
        stable = self.pods[self.state.stable]
        return any(death.cause is DeathCause.ROLLED and death.pod.made_from == stable for death in self.after)

    @property
    def going_back(self) -> bool:
        return self.state.candidate is not None and self.state.offered is None


@dataclass
class OrdinalSimulation:
    """Runs moves: image, replicas, floor, merge, edit, die, abort, decline and retry.

    With `prompt`, the controller settles before each pass as well as after it.
    """

    image: str = "engine:a"
    replicas: int = 4
    floor: Json = None
    prompt: bool = True
    stage: Stage = field(init=False)
    kthena: Kthena = field(init=False)

    def __post_init__(self) -> None:
        self.stage = Stage(self.wanted).settle()
        self.kthena = Kthena(self.stage.published).settle()

    @property
    def wanted(self) -> Object:
        return groups(self.image, self.replicas, self.floor and min(self.floor, self.replicas))

    @property
    def state(self) -> State:
        assert self.stage.last is not None
        return self.stage.last.state

    def move(self, move: Move) -> None:
        """Make a move. No pass runs, unless the move is a command."""
        name, value = move
        match name:
            case "merge" if self.stage.gate is not None:
                self.stage.merge(settle=False)
            case "edit" if isinstance(value, int):
                self.stage.edit(value)
            case "die" if isinstance(value, int):
                self.kthena.kill(value)
            case "image" | "replicas" | "floor":
                setattr(self, name, value)
                self.stage.source(self.wanted)
            case "abort" | "decline" | "retry" if not self.stage.refusal(Command(CommandKind(name))):
                self.stage.run_pass(Command(CommandKind(name)))
        self.kthena.apply(self.stage.published)

    def run_pass(self) -> None:
        """Run a pass and apply its output."""
        self.stage.run_pass()
        self.kthena.apply(self.stage.published)

    def turns(self, moves: list[Move]) -> Iterator[Turn]:
        """Make each move, run a pass, and yield the outcome."""
        for move in moves:
            before, uids = self.state, self.uids()
            self.move(move)
            kept = True
            if self.prompt:
                self.kthena.settle()
                below = {ordinal: uid for ordinal, uid in uids.items() if ordinal < self.kthena.partition}
                kept = move[0] != "merge" or below.items() <= self.uids().items()
            since = len(self.kthena.deaths)
            self.run_pass()
            self.kthena.settle()
            after, revisions = self.kthena.deaths[since:], self.kthena.revisions()
            yield Turn(move, before, self.state, kept, after, revisions, self.pods())

    def uids(self) -> dict[int, int]:
        return {ordinal: group.uid for ordinal, group in self.kthena.groups.items()}

    def finish(self) -> None:
        """Merge all remaining gates. A partition in the source, or a single replica, would block the end."""
        self.replicas, self.floor = max(2, self.replicas), None
        self.stage.source(self.wanted).settle()
        if self.state.rejected is not None:
            self.stage.run_command(Command.RETRY)
        for _ in range(12):
            self.kthena.apply(self.stage.published).settle()
            if self.stage.gate is None:
                return
            self.stage.merge()
        raise AssertionError("the gates come to no end")

    def pods(self) -> dict[str | None, str]:
        """Return the pod template of each recorded revision."""
        assert self.stage.last is not None
        history = self.stage.last.plan.history
        return {
            record.id: template(KIND.render(record.text, {}, record.injection, None)) for record in history
        }

    def pods_of(self, revision: str) -> str:
        return self.pods()[revision]
