"""Simulate user actions on a routed ModelServing, and expose pods and traffic at every commit."""

from collections.abc import Iterator, Mapping, Sequence
from copy import replace
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, route_request
from gitops_rollout.workloads.routes.step_traffic import without_traffic
from tests.planner.support.kthena import Kthena, template
from tests.planner.support.memory_branch import Changes
from tests.planner.support.ordinal_simulation import Move
from tests.planner.support.routed import CANARY, GATEWAY, ROUTE, RoutedStage, attached, routed_policy, step
from tests.planner.support.stage import FILE, HOME, OBJECT, groups

POLICIES = {
    "full": routed_policy(),
    "short": routed_policy(step(1, header=True, name="canary"), step("100%", name="all")),
    "heavy": routed_policy(
        step(1, header=True, name="canary"),
        step("25%", header=True, weight=20, name="tenth"),
        step("50%", weight=40, name="half"),
        step("100%", weight=100, name="all"),
    ),
    "elsewhere": routed_policy(terms=replace(GATEWAY, hostnames=("chat.example",))),
    "port": routed_policy(terms=replace(GATEWAY, port=9000)),
    "none": Policy(steps=without_traffic(CANARY)),
}
"""Policies that the source may switch to. No switch moves traffic by itself."""

PLAIN = Request("chat.example", "/v1/completions")
MARKED = Request("chat.example", "/v1/completions", headers={"X-Canary": "true"})


def parse_yaml(raw: bytes | None) -> Object:
    return mapping(load(raw, Limits())[0].value) if raw is not None else {}


def revert_of_last_merge(versions: Sequence[Mapping[str, bytes]]) -> Changes:
    """Return the changes that revert the last gate merge: the last commit that left `state` unchanged."""
    for before, after in zip(versions[-2::-1], versions[:0:-1], strict=True):
        if parse_yaml(before.get(FILE)).get("state") == parse_yaml(after.get(FILE)).get("state"):
            names = [path for path in {*before, *after} if before.get(path) != after.get(path)]
            return {path: before.get(path) for path in names}
    return {}


@dataclass(frozen=True)
class Moment:
    """The branch at one commit, after Kthena has settled. `by_hand` marks a manual edit or a revert."""

    files: Mapping[str, bytes]
    by_hand: bool
    pods: Mapping[str, int]
    """The number of groups per pod template."""
    made_from: Mapping[str, str]
    """The pod template of each revision."""

    @cached_property
    def route(self) -> Object:
        return parse_yaml(self.files.get(ROUTE))

    @cached_property
    def workload(self) -> Object:
        return parse_yaml(self.files[OBJECT])

    @cached_property
    def record(self) -> Object:
        return parse_yaml(self.files[FILE])

    @cached_property
    def pools(self) -> dict[str, Object]:
        """The published pools by name."""
        paths = [path for path in self.files if path.startswith(f"{HOME}/traffic/pool-")]
        return {
            str(at(parse_yaml(self.files[path]), "metadata", "name")): parse_yaml(self.files[path])
            for path in paths
        }

    @cached_property
    def named(self) -> set[str]:
        """The names of the pools that the route references."""
        rules = [mapping(rule) for rule in sequence(at(self.route, "spec", "rules"))]
        return {str(at(ref, "name")) for rule in rules for ref in sequence(rule.get("backendRefs"))}

    def sent(self, request: Request) -> dict[str, int]:
        """Return the weight that each revision has for a request."""
        backends = route_request([self.route], request) if self.route else None
        revisions = {
            name: at(pool, "metadata", "labels", "gitops-rollout.io/revision")
            for name, pool in self.pools.items()
        }
        return {str(revisions[backend.name]): backend.weight for backend in backends or () if backend.weight}

    def running(self, revision: str) -> int:
        return self.pods.get(self.made_from.get(revision, "?"), 0)


@dataclass
class TrafficSimulation:
    """Runs moves like `OrdinalSimulation`, plus `policy`, `revert`, `promote` and `later` (minutes)."""

    image: str = "engine:a"
    replicas: int = 4
    stage: RoutedStage = field(default_factory=attached)
    kthena: Kthena = field(init=False)
    seen: int = 0

    def __post_init__(self) -> None:
        self.kthena = Kthena(self.stage.published).settle()
        self.seen = len(self.stage.line.versions)

    def move(self, move: Move) -> None:
        name, value = move
        match name:
            case "merge" if self.stage.gate is not None:
                self.stage.merge(settle=False)
            case "image" | "replicas":
                setattr(self, name, value)
                self.stage.source(groups(self.image, self.replicas))
            case "later" if isinstance(value, int):
                self.stage.later(minutes=value)
            case "policy":
                self.stage.policy = POLICIES[str(value)]
            case "revert" if len(self.stage.line.versions) > 1:
                self.stage.line.commit(revert_of_last_merge(self.stage.line.versions))
            case "edit" if ROUTE in self.stage.line.files:
                self.stage.line.commit(
                    {ROUTE: self.stage.line.files[ROUTE].replace(b"weight: ", b"weight: 1")}
                )
            case "promote" if not self.stage.refusal(Command(CommandKind.PROMOTE, step=str(value))):
                self.stage.run_pass(Command(CommandKind.PROMOTE, step=str(value)))
            case "abort" | "decline" | "retry" if not self.stage.refusal(Command(CommandKind(name))):
                self.stage.run_pass(Command(CommandKind(name)))

    def moments(self, moves: list[Move]) -> Iterator[tuple[Move, Moment]]:
        """Make each move, run two passes, and yield every resulting commit."""
        yield ("start", None), self._moment(self.stage.line.files, by_hand=False)
        for move in moves:
            self.move(move)
            by_hand = move[0] in ("edit", "revert")
            for _ in range(2):
                for files in self.stage.line.versions[self.seen :]:
                    yield move, self._moment(files, by_hand=by_hand)
                    by_hand = False
                self.seen = len(self.stage.line.versions)
                self.stage.run_pass()
            for files in self.stage.line.versions[self.seen :]:
                yield move, self._moment(files, by_hand=False)
            self.seen = len(self.stage.line.versions)

    def _moment(self, files: Mapping[str, bytes], *, by_hand: bool) -> Moment:
        self.kthena.apply(parse_yaml(files[OBJECT])).settle()
        pods: dict[str, int] = {}
        for revision in self.kthena.revisions():
            pods[revision] = pods.get(revision, 0) + 1
        return Moment(dict(files), by_hand, pods, self._made_from(files))

    def _made_from(self, files: Mapping[str, bytes]) -> dict[str, str]:
        head = self.stage.head()
        kind = self.stage.kind
        history = head.history  # type: ignore[union-attr]
        return {
            record.id: template(kind.render(record.text, {}, record.injection, None)) for record in history
        }

    def finish(self) -> None:
        """Merge all remaining gates. Scales to at least two replicas, as one cannot be split."""
        self.replicas = max(2, self.replicas)
        self.stage.source(groups(self.image, self.replicas)).settle()
        if self.stage.state.rejected is not None:
            self.stage.run_command(Command.RETRY)
        for _ in range(30):
            self.stage.later(minutes=11).settle()
            if self.stage.gate is None:
                return
            self.stage.merge()
        raise AssertionError("the gates come to no end")
