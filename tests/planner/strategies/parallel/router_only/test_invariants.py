"""Invariants of every commit, under random sequences of router-only and full rollouts."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.planner.state.inputs import Command, CommandKind, PublishedState
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.drawn import drawn
from tests.planner.support import graphs, router_only
from tests.planner.support.graphs import SIZES, GraphStage, sizes
from tests.planner.support.ordinal_simulation import Move
from tests.planner.support.router_only import ALL_WORKERS, OLD, ROUTER_GATES, WORKERS
from tests.planner.support.stage import FILE, accepted
from tests.planner.support.traffic_simulation import parse_yaml, revert_of_last_merge

NAMESPACE = "serving"
POLICIES = {"contract": router_only.policy(), "none": graphs.policy()}
SPANS: dict[str, dict[str, int]] = {
    "usual": SIZES,
    "more": {"Frontend": 4, "Decode": 6, "Prefill": 2},
    "one": dict.fromkeys(SIZES, 1),
}
OF_ROUTERS: list[Move] = [
    *[("merge", None)] * 9,
    *[("router", f"router:{number}.0.0") for number in (1, 2, 3)],
    *[("sizes", name) for name in SPANS],
    *[("abort", None), ("retry", None), ("later", 11), ("revert", None)],
]
OF_ALL: list[Move] = [
    *OF_ROUTERS,
    *[("workers", f"engine:{number}.0.0") for number in (1, 2)],
    *[("policy", name) for name in POLICIES],
]
BEGINNINGS = ((), ROUTER_GATES[:2], ROUTER_GATES[:6], ROUTER_GATES)
"""Starting points in the first router-only rollout: not begun, begun, nearly done and done."""


@dataclass(frozen=True)
class Moment:
    """The branch at one commit."""

    files: Mapping[str, bytes]

    @cached_property
    def graphs(self) -> dict[str, Object]:
        """The published graphs by Dynamo namespace."""
        manifests = router_only.published(self.files)
        return {f"{NAMESPACE}-{at(graph, 'metadata', 'name')}": graph for graph in manifests}

    @cached_property
    def desired(self) -> Object:
        return mapping(at(parse_yaml(self.files[FILE]), "state", "accepted", "controls", "components"))

    def place(self, name: str) -> str:
        """Return the namespace in which a graph's routers look for workers."""
        return text(router_only.worker_namespace(self.graphs[name])) or name

    @property
    def live(self) -> list[str]:
        """The graphs that have running routers."""
        return [name for name, graph in self.graphs.items() if sizes(graph)["Frontend"]]

    @property
    def sent(self) -> Iterator[str]:
        """The graphs that the route sends traffic to."""
        route = parse_yaml(next((raw for path, raw in self.files.items() if "httproute" in path), None))
        pools = {
            text(at(service, "metadata", "name")): text(at(service, "spec", "selector", GRAPH))
            for service in (
                parse_yaml(raw) for path, raw in self.files.items() if "/traffic/service-" in path
            )
        }
        for rule in sequence(at(route, "spec", "rules")):
            yield from (
                f"{NAMESPACE}-{pools[text(at(r, 'name'))]}" for r in sequence(at(rule, "backendRefs"))
            )


GRAPH = "nvidia.com/dynamo-graph-deployment-name"


@dataclass
class RouterOnlySimulation:
    """Runs user actions on a routed graph."""

    router: str = OLD
    workers: str = WORKERS
    span: str = "usual"
    stage: GraphStage = field(default_factory=router_only.attached)

    @classmethod
    def begun(cls, gates: tuple[str, ...]) -> RouterOnlySimulation:
        """Start in the first router-only rollout, with these gates merged."""
        return cls(
            "router:2.0.0" if gates else OLD,
            stage=router_only.mid_rollout(*gates) if gates else router_only.attached(),
        )

    def move(self, move: Move) -> None:
        """Make a move. No pass runs, unless the move is a command."""
        name, value = move
        match name:
            case "merge" if self.stage.gate is not None:
                self.stage.merge(settle=False)
            case "router" | "workers" | "sizes":
                self.stage.unscaled_controls = accepted(mapping(self.stage.wanted), DYNAMO_GRAPH).controls
                setattr(self, "span" if name == "sizes" else name, value)
                self.stage.source(router_only.graph(self.router, self.workers, SPANS[self.span]))
            case "policy":
                self.stage.policy = POLICIES[str(value)]
            case "later" if isinstance(value, int):
                self.stage.later(minutes=value)
            case "revert":
                self.stage.line.commit(revert_of_last_merge(self.stage.line.versions))
            case "abort" | "retry" if not self.stage.refusal(Command(CommandKind(name))):
                self.stage.run_pass(Command(CommandKind(name)))

    def moments(self, moves: list[Move]) -> Iterator[Moment]:
        """Make each move, settle, and yield every commit except the reverts."""
        yield from map(Moment, self.stage.line.versions[1:])
        for move in moves:
            seen = len(self.stage.line.versions)
            self.move(move)
            seen += move[0] == "revert"
            self.stage.settle()
            yield from map(Moment, self.stage.line.versions[seen:])

    def finish(self) -> None:
        """Merge gates until none is left."""
        for _ in range(60):
            if self.stage.later(minutes=11).settle().gate is None:
                return
            self.stage.merge()
        raise AssertionError("gates without an end")


def live_routers_have_live_workers(_before: Moment, after: Moment) -> bool:
    bound = [after.graphs.get(after.place(name), {}) for name in after.live]
    return all(graph and all(sizes(graph).get(name) for name in ALL_WORKERS) for graph in bound)


def workers_in_use_are_protected(_before: Moment, after: Moment) -> bool:
    return all(protected(after.graphs.get(after.place(name), {})) for name in after.live)


def protected_graphs_are_not_removed(before: Moment, after: Moment) -> bool:
    return not any(protected(before.graphs[name]) for name in before.graphs.keys() - after.graphs.keys())


def protected(graph: Object) -> bool:
    return "kustomize.toolkit.fluxcd.io/prune" in mapping(at(graph, "metadata", "annotations"))


def traffic_targets_have_routers(_before: Moment, after: Moment) -> bool:
    return set(after.sent) <= set(after.live)


def graphs_change_only_in_replicas(before: Moment, after: Moment) -> bool:
    return all(
        without_replicas(before.graphs[name]) == without_replicas(after.graphs[name])
        for name in before.graphs
        if name in after.graphs
    )


def without_replicas(graph: Object) -> list[Json]:
    listed = map(mapping, sequence(at(graph, "spec", "components")))
    return [{key: part for key, part in component.items() if key != "replicas"} for component in listed]


def at_most_two_revisions_have_routers(_before: Moment, after: Moment) -> bool:
    return len(after.live) <= 2


INVARIANTS = [
    live_routers_have_live_workers,
    workers_in_use_are_protected,
    protected_graphs_are_not_removed,
    traffic_targets_have_routers,
    graphs_change_only_in_replicas,
    at_most_two_revisions_have_routers,
]


def runs(moves: list[Move]) -> st.SearchStrategy[list[Move]]:
    return st.lists(st.sampled_from(moves), max_size=8)


BEGUN = st.sampled_from(BEGINNINGS)
WHOLE: Move = ("workers", "engine:2.0.0")
MERGE: Move = ("merge", None)


@pytest.mark.slow
@given(begun=BEGUN, moves=runs(OF_ALL))
@example(begun=ROUTER_GATES, moves=[WHOLE, *[MERGE] * 11])
@example(begun=ROUTER_GATES, moves=[WHOLE, *[MERGE] * 8, ("workers", WORKERS), ("later", 11)])
@example(
    begun=ROUTER_GATES, moves=[("router", OLD), *[MERGE] * 6, ("sizes", "more"), ("router", "router:3.0.0")]
)
@drawn(20)
def test_invariants_hold_at_every_commit(begun: tuple[str, ...], moves: list[Move]) -> None:
    moments = RouterOnlySimulation.begun(begun).moments(moves)
    assert [
        invariant.__name__ for pair in pairwise(moments) for invariant in INVARIANTS if not invariant(*pair)
    ] == []


@given(begun=BEGUN, moves=runs(OF_ROUTERS))
@example(begun=ROUTER_GATES[:2], moves=[("abort", None), ("retry", None), ("sizes", "more")])
@drawn(10)
def test_while_only_routers_change_every_commit_has_the_workers_of_the_source(
    begun: tuple[str, ...], moves: list[Move]
) -> None:
    for moment in RouterOnlySimulation.begun(begun).moments(moves):
        wanted = {name: at(moment.desired, name, "replicas") for name in ALL_WORKERS}
        running = router_only.total_replicas(moment.files)
        assert {name: running[name] for name in ALL_WORKERS} == wanted


@given(begun=BEGUN, moves=runs(OF_ALL))
@drawn(10)
def test_merging_all_gates_converges_on_the_source(begun: tuple[str, ...], moves: list[Move]) -> None:
    play = RouterOnlySimulation.begun(begun)
    list(play.moments([*moves, ("retry", None)]))
    play.finish()
    assert play.stage.state.candidate is None
    head = play.stage.head()
    assert isinstance(head, PublishedState)
    assert (
        head.history[head.file.state.stable].text == accepted(mapping(play.stage.wanted), DYNAMO_GRAPH).text
    )
    assert router_only.total_replicas(play.stage.line.files) == SPANS[play.span]
