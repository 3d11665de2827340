"""Explore the planner's state machine by making every move from every reachable state.

The diagrams in docs/internals/diagrams are drawn from the result. States that differ only in replica counts
within one step are visited once.
"""

from collections.abc import Callable, Iterator
from copy import deepcopy, replace
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import starmap

from gitops_rollout.api.json_values import mapping
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.planner import transitions
from gitops_rollout.planner.state.gate import Gate, rollout_steps
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_state import is_bound
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.transitions import NEEDS_APPROVAL, Transition, classify_gate
from gitops_rollout.reconcile.rendered_plan import revision_display_names
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support import graphs, in_place, in_place_routers, managed_routers, routed, router_only
from tests.planner.support.observed import ObservedStage
from tests.planner.support.routed import REPLACES, RoutedStage
from tests.planner.support.stage import groups, steps
from tests.planner.support.walk_stages import (
    IMAGES,
    RoutersStage,
    StepwiseInPlace,
    StepwiseStage,
    due_gate,
    finish_deletion,
    hide_facts,
    manifest_with_image,
    settled_state,
    take_due_transition,
)


class Phase(StrEnum):
    """The phase of a rollout."""

    REST = "rest"
    ROUTE = "route"
    UP = "up"
    RETIRE = "retire"
    DOWN = "down"
    DELETE = "delete"


class Move(StrEnum):
    """An event that leads from one node to another. The values label the arrows in the diagrams."""

    MERGED = "its gate is merged, or it follows by itself"
    OTHER = "new revision"
    BACK = "source reverted to stable"
    ABORT = "abort"
    CLOCK = "timeout"
    GONE = "spec removed"
    RETURNS = "spec restored"
    UNROUTED = "route removed from the policy"
    ROUTED = "route set in the policy"
    CLUSTERS = "replicasFrom set to Cluster"
    SOURCES = "replicasFrom set to Source"


@dataclass(frozen=True, slots=True)
class Node:
    """A node of the state diagram: the phase, and the transition that is due, if any."""

    part: Phase
    due: Transition | None = None


@dataclass(frozen=True, slots=True)
class Arrow:
    """An edge of the state diagram."""

    before: Node
    move: Move
    after: Node


MANUAL, UNSEEN, SEEN = "Manual proof", "Cluster proof, facts pending", "Cluster proof, facts observed"
REST, REMOVED = Node(Phase.REST), Node(Phase.DELETE)
type Act = Callable[[RoutedStage], RoutedStage]
type Acts = Iterator[tuple[Move, Act]]
type Moved = Iterator[tuple[Arrow, RoutedStage]]


def node_for_state(state: State, gate: Gate | None) -> Node:
    """Classify a state. The first matching row wins."""
    due = classify_gate(state, gate) if gate is not None else None
    offered = state.offered is not None
    rows = (
        (state.withdraw is not None, Phase.DELETE),
        (state.candidate is None and gate is not None and bool(gate.route_digest), Phase.ROUTE),
        (state.candidate is None and not offered, Phase.REST),
        (not offered, Phase.DOWN),
        (state.published.weight == 100 or due is Transition.COMPLETE, Phase.RETIRE),
    )
    return Node(next((part for holds, part in rows if holds), Phase.UP), due)


def node_of(stage: RoutedStage) -> Node:
    """Return the node of a settled stage."""
    return node_for_state(settled_state(stage), due_gate(stage))


@dataclass
class Walk:
    """Collects the arrows, gate names and statuses that are reachable from the starting stages."""

    starts: tuple[RoutedStage, ...]
    policies: tuple[tuple[Move, Policy], ...] = ()
    """Policies to switch between. If there are any, the source's spec is not varied."""
    arrows: set[Arrow] = field(default_factory=set)
    gates: dict[Transition, set[str]] = field(default_factory=dict)
    said: dict[tuple[Node, str], set[str]] = field(default_factory=dict)
    """The status reasons seen at each node, per kind of proof."""
    conditions: dict[str, set[str]] = field(default_factory=dict)
    """The statuses and reasons seen for each condition type."""

    def all(self) -> Walk:
        """Make every move from every reachable state."""
        for start in self.starts:
            seen, ahead = {_visit_key(start)}, [start]
            while ahead:
                for stage in self._after(ahead.pop(0)):
                    if _visit_key(stage) not in seen:
                        seen.add(_visit_key(stage))
                        ahead.append(stage)
        return self

    def _after(self, stage: RoutedStage) -> Iterator[RoutedStage]:
        """Record every move from a stage, and yield the resulting stages, except those being deleted."""
        leaves = () if any(arrow.before == node_of(stage) for arrow in self.arrows) else _deletion(stage)
        self._record(stage)
        moves = [_move(stage, move, act(deepcopy(stage))) for move, act in self.acts(stage)]
        for arrow, moved in (*moves, *leaves):
            self._record(moved)
            if arrow.move is Move.MERGED or arrow.before != arrow.after:
                self.arrows.add(arrow)
            if Phase.DELETE not in (arrow.before.part, arrow.after.part):
                yield moved

    def _record(self, stage: RoutedStage) -> None:
        here, gate = node_of(stage), due_gate(stage)
        for proof, report in reports(stage).items():
            conclusion = status_of(report)
            self.said.setdefault((here, proof), set()).add(conclusion.reason)
            for condition in conclusion.conditions:
                self.conditions.setdefault(condition.type, set()).add(
                    f"{condition.status} {condition.reason}"
                )
        if gate is not None and here.due is not None:
            self.gates.setdefault(here.due, set()).add(
                _generic_gate_name(stage.kind, gate, settled_state(stage))
            )

    def acts(self, stage: RoutedStage) -> Acts:
        """Yield each possible move, with a function that makes it by mutating a stage."""
        if due_gate(stage) is not None:
            yield Move.MERGED, take_due_transition
        if self.policies:
            yield from starmap(_policy_change, self.policies)
            return
        yield from _source_changes(stage)
        if settled_state(stage).since.drain is not None:
            yield Move.CLOCK, lambda copy: copy.later(minutes=11).settle()
        if settled_state(stage).offered is not None:
            yield Move.ABORT, lambda copy: copy.run_command(Command.ABORT)


def _move(before: RoutedStage, move: Move, after: RoutedStage) -> tuple[Arrow, RoutedStage]:
    return Arrow(node_of(before), move, node_of(after)), after


def _source_changes(stage: RoutedStage) -> Acts:
    """Yield the changes of the source: a new revision, or a revert to stable."""
    state = settled_state(stage)
    running = [
        stage.image_of(revision) for revision in (state.stable, state.candidate, state.offered) if revision
    ]
    other = next(image for image in IMAGES if image not in running)
    yield Move.OTHER, lambda copy: copy.source(manifest_with_image(copy, other)).settle()
    if state.offered is not None:
        yield Move.BACK, lambda copy: copy.source(manifest_with_image(copy, running[0])).settle()


def _policy_change(move: Move, policy: Policy) -> tuple[Move, Act]:
    def act(stage: RoutedStage) -> RoutedStage:
        stage.policy = policy
        return stage.settle()

    return move, act


def _deletion(stage: RoutedStage) -> Moved:
    """Yield the moves of a deletion: the spec is removed, restored, or stays removed."""
    wanted = stage.wanted
    gone = deepcopy(stage).source(None).settle()
    yield _move(stage, Move.GONE, gone)
    unprotected = take_due_transition(deepcopy(gone))
    yield _move(gone, Move.MERGED, unprotected)
    for left in (gone, unprotected):
        back = deepcopy(left).source(wanted).settle()
        assert node_of(back) == node_of(stage), "what comes back goes on where it stood"
        yield _move(left, Move.RETURNS, back)
    assert finish_deletion(deepcopy(unprotected))
    yield Arrow(node_of(unprotected), Move.MERGED, REMOVED), unprotected


def reports(stage: RoutedStage) -> dict[str, WorkloadReport]:
    """Return the stage's report under Manual proof, and under Cluster proof with and without its facts."""
    assert stage.last is not None
    plan, gate = stage.last.plan, due_gate(stage)
    policy = {**mapping(plan.state.accepted.policy), "proof": "Cluster"}
    display_names = revision_display_names(plan.pruned_history, plan.state)
    attested = WorkloadReport(
        stage.key, plan.state, display_names, gate=gate, gate_branch="a branch", notes=plan.notes
    )
    state = replace(plan.state, accepted=replace(plan.state.accepted, policy=policy))
    seen = replace(
        attested, state=state, follows=gate is not None and node_of(stage).due not in NEEDS_APPROVAL
    )
    lacking = transitions.required_facts(state, gate) if gate is not None else ()
    observed = {UNSEEN: replace(seen, unproven=lacking), SEEN: seen}
    return observed if isinstance(stage, ObservedStage) else {MANUAL: attested, **observed}


def _generic_gate_name(kind: Kind, gate: Gate, state: State) -> str:
    """Return a gate's name with the step name replaced by `<step>`."""
    base = gate.base_step
    steps = {step.name for step in rollout_steps(kind, state)}
    return gate.step.replace(base, "<step>") if base in steps else gate.step


def _visit_key(stage: RoutedStage) -> tuple[object, ...]:
    """Return the key by which visited states are recognised."""
    state = settled_state(stage)
    published, drains = state.published, state.since.drain is not None
    taken_over = state.candidate not in (None, state.offered)
    comes_next = state.rejected is None and stage.wanted != manifest_with_image(
        stage, stage.image_of(state.stable)
    )
    in_force = (published.step, published.weight, published.header)
    force = routing.published_route(state)
    route = (state.routed is not None and state.routed.stage, force.replaces if force else None)
    bound = (is_bound(state, state.stable), is_bound(state, state.candidate))
    return (node_of(stage), in_force, drains, taken_over, comes_next, route, bound, str(stage.policy))


def model_serving() -> Walk:
    """A ModelServing without a route. A Whole graph behaves the same, with a single step."""
    policies = (steps(1, "50%", "100%"), steps("100%"))
    return Walk(tuple(RoutedStage(groups(IMAGES[0]), policy).settle() for policy in policies))


def routed_serving() -> Walk:
    """A ModelServing with a route."""
    return Walk((routed.attached(replicas=4),))


def parallel_graphs() -> Walk:
    """A graph under the Parallel strategy."""
    return Walk((graphs.attached(),))


def router_only_graph() -> Walk:
    """A graph with router-only rollouts."""
    return Walk(
        (RoutersStage(router_only.graph(IMAGES[0]), router_only.policy()).settle().through("attach"),)
    )


def router_policy_graphs() -> Walk:
    """A Parallel graph with a router policy from the start."""
    return Walk((hide_facts(StepwiseStage(graphs.graph(IMAGES[0]), managed_routers.MANAGED_POLICY)),))


def graph_in_place() -> Walk:
    """An InPlace graph without a route. One step is also how a recently stable revision returns."""
    policy = in_place.in_place_policy()
    policies = (policy, replace(policy, steps=policy.steps[-1:]))
    return Walk(tuple(hide_facts(in_place.InPlaceStage(graphs.graph(IMAGES[0]), each)) for each in policies))


def in_place_routed() -> Walk:
    """An InPlace graph with a route and a router policy."""
    return Walk((hide_facts(in_place_routers.attached(stage_of=StepwiseInPlace)),))


def owned_replicas() -> Walk:
    """A ModelServing whose replicas are handed over to the cluster and back."""
    source = steps("100%")
    moves = ((Move.CLUSTERS, replace(source, replicas_from=ReplicasFrom.CLUSTER)), (Move.SOURCES, source))
    return Walk((RoutedStage(groups(IMAGES[0]), source).settle(),), moves)


def route_lifecycle() -> Walk:
    """A route that is attached, with or without replacing the team's own route, and detached."""
    alone, beside, none = routed.routed_policy(), routed.routed_policy(terms=REPLACES), steps("100%")
    start, came = RoutedStage(groups(IMAGES[0]), none).settle(), Move.ROUTED
    return Walk((start,), ((came, alone), (came, beside), (Move.UNROUTED, none)))
