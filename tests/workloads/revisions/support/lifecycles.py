"""Random sequences of source edits, merges and commands on a workload, for property tests of its history."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from hypothesis import strategies as st

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.planner.state.inputs import Command, CommandKind, PublishedState
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support.stage import OBJECT, Stage, groups, roles
from tests.workloads.revisions.support.graphs import OBJECT as GRAPH
from tests.workloads.revisions.support.graphs import GraphStage, chat_graph
from tests.workloads.revisions.support.histories import policy

_NUMBER = re.compile(rb"^revision: .*\n", re.MULTILINE)
_PROTECTION = re.compile(
    rb"^    (argocd.argoproj.io/sync-options|kustomize.toolkit.fluxcd.io/prune|gitops-rollout.io/seal): .*\n",
    re.MULTILINE,
)

type Move = tuple[str, str | int]

MOVES: list[Move] = [
    *[("merge", "")] * 5,
    *[("image", f"engine:{name}") for name in "abcd"],
    *[("replicas", number) for number in (1, 3, 5)],
    *[("command", word) for word in ("abort", "decline", "retry", "resume")],
    *[("rollback", number) for number in (0, 1)],
]


def move_sequences(least: int = 3, most: int = 14) -> st.SearchStrategy[list[Move]]:
    """Generate sequences of moves that begin with the first step of a rollout."""
    moves = st.lists(st.sampled_from(MOVES), min_size=least, max_size=most)
    return moves.map(lambda rest: [("image", "engine:b"), ("merge", ""), *rest])


@dataclass
class Lifecycle:
    """A workload under test, with the image and replica count that its source currently has."""

    write: Callable[[str, int], Object]
    stage: Stage
    path: str
    image: str = "engine:a"
    replicas: int = 4

    @property
    def kind(self) -> Kind:
        return self.stage.place.kind

    @property
    def head(self) -> PublishedState:
        head = self.stage.head()
        assert isinstance(head, PublishedState)
        return head

    @property
    def published(self) -> Json:
        """The published workload object."""
        (only,) = load(self.stage.line.files[self.path], Limits())
        return only.value

    @property
    def revisions(self) -> dict[str, bytes]:
        """The recorded revision files by path, without the number and the protection, which may change."""
        files = self.stage.line.files.items()
        return {
            path: _NUMBER.sub(b"", without_protection(raw)) for path, raw in files if "/revisions/" in path
        }

    def wants(self, image: str, replicas: int) -> None:
        """Set the image and replica count in the source, and run passes until nothing changes."""
        self.image, self.replicas = image, replicas
        self.stage.source(self.write(image, replicas)).settle()

    def make(self, move: Move) -> None:
        """Apply a move and run the passes that follow. A move that is not possible now is skipped."""
        match move:
            case ("image", str(image)):
                self.wants(image, self.replicas)
            case ("replicas", int(number)):
                self.wants(self.image, number)
            case ("merge", _):
                if self.stage.gate is not None:
                    self.stage.merge()
            case ("command", str(word)):
                self._run_command(Command(CommandKind(word)))
            case ("rollback", int(number)):
                known = [revision.id for revision in self.head.history]
                self._run_command(Command(CommandKind.ROLLBACK, revision=known[number % len(known)]))

    def _run_command(self, command: Command) -> None:
        if not self.stage.refusal(command):
            self.stage.run_command(command)

    def turns(self, moves: list[Move]) -> Iterator[Move]:
        """Apply the moves in order, yielding after each so that the caller can check invariants."""
        for move in moves:
            self.make(move)
            yield move


def serving() -> Lifecycle:
    """Start a ModelServing with three steps, a history limit of 1 and a rollback window of 1."""
    short_history = policy(1, revision_history_limit=1)
    stage = Stage(groups("engine:a"), policy=short_history)
    return Lifecycle(groups, stage.settle(), OBJECT)


def graph() -> Lifecycle:
    stage = GraphStage(_graph("engine:a", 4), policy=policy(1, revision_history_limit=1))
    return Lifecycle(_graph, stage.settle(), GRAPH)


def _graph(image: str, replicas: int) -> Object:
    return chat_graph(engine=image, replicas=replicas)


def by_role() -> Lifecycle:
    """Start a ModelServing that updates by role. One role changes and the other does not."""
    stage = Stage(_roles("engine:a", 4), policy=policy(1, revision_history_limit=1))
    return Lifecycle(_roles, stage.settle(), OBJECT)


def _roles(image: str, replicas: int) -> Object:
    return roles(
        {"decode": {"image": image, "replicas": replicas}, "router": {"image": "router:1", "replicas": 2}}
    )


LIFECYCLES: dict[str, Callable[[], Lifecycle]] = {"serving": serving, "graph": graph, "by role": by_role}


def without_protection(raw: bytes) -> bytes:
    """Remove the prune protection from a revision's file, and the seal that covers it."""
    return _PROTECTION.sub(b"", raw)
