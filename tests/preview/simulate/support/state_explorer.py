"""A small model checker: explore a simulation's states, trying every move in each state."""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from copy import copy, replace
from dataclasses import dataclass, field
from functools import lru_cache
from heapq import heappop, heappush

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.model import Since, State
from gitops_rollout.preview.simulate.actors.actions import Actors
from gitops_rollout.preview.simulate.actors.service import SimulatedService
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.per_object import PerObjectController
from gitops_rollout.preview.simulate.controllers.protocol import admission_check_for
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.snapshots import PublishedCommit
from gitops_rollout.preview.simulate.source import SimulatedSource
from gitops_rollout.preview.simulate.world import World
from tests.preview.simulate.judge.runs import prepare_simulation

_SEQ = re.compile(r"'gitops-rollout.io/seq': '[0-9]+'")
_STATES_BY_SEAL: dict[str, tuple[str, str]] = {}
Move = tuple[str, Callable[[Actors], str]]


@dataclass
class Exploration:
    """The size of the explored state space, and each violation with the moves that lead to it."""

    states: int = 0
    steps: int = 0
    deepest: int = 0
    whole: bool = False
    """Whether every reachable state was visited."""
    findings: list[tuple[tuple[str, ...], str]] = field(default_factory=list)


def moves(wants: tuple[str, ...], replicas: tuple[int, ...]) -> list[Move]:
    """List the possible moves. A whole pass, sync or controller reconciliation counts as one move."""
    wishes: list[Move] = [(f"source {name}", _change_source(name, None)) for name in wants]
    scaled: list[Move] = [(f"replicas {number}", _change_source("", number)) for number in replicas]
    return [
        ("pass", _once_per_git_state(_run_pass)),
        ("merge", lambda actors: actors.merge()),
        ("merge blindly", lambda actors: actors.merge_blindly()),
        ("abort", _once_per_git_state(lambda actors: actors._ordered(Command.ABORT))),
        ("apply capacity", lambda actors: actors._syncing(actors.world.sync_agents[0])()),
        ("apply traffic", lambda actors: actors._syncing(actors.world.sync_agents[1])()),
        ("control", _settle_controller),
        ("program", lambda actors: _until_quiet(actors.run_gateway)),
        *wishes,
        *scaled,
    ]


def _once_per_git_state(move: Callable[[Actors], str]) -> Callable[[Actors], str]:
    """Reuse the result of a service's move in states that differ only in the cluster, which it cannot see."""
    results: dict[object, tuple[str, dict[str, str]]] = {}

    def remembered(actors: Actors) -> str:
        world = actors.world
        assert not actors.observer._uses_cluster_proof()
        key = (*world.branch.ref_targets.items(), str(world.source_state), world.now)
        if key in results:
            did, targets = results[key]
            world.branch.ref_targets = dict(targets)
            return did
        ledger, did = world.monitor.ledger, move(actors)
        if world.monitor.ledger == ledger and not world.monitor.violations:
            results[key] = did, dict(world.branch.ref_targets)
        return did

    return remembered


def explore(
    source: SimulatedSource, moves: list[Move], most: int, *, spread: bool = False, all_vetoes: bool = True
) -> Exploration:
    """Try every move in every state, until no new state appears or `most` states were seen.

    The search is breadth first, which finds the shortest way to a violation. With `spread` it prefers states
    whose published rollout state is rare so far, so that a sample also reaches the late steps of a rollout.

    Each order of earlier aborts leaves other vetoes, which multiplies the states. Without `all_vetoes`, the
    search goes on from only the first of the states that differ in nothing else.
    """
    simulation = prepare_simulation(source, Faults())
    for _ in simulation._calm():
        pass
    result, seen = Exploration(states=1), {state_key(simulation.world, all_vetoes=all_vetoes)}
    queue: list[tuple[int, int, World, tuple[str, ...]]] = [(0, 0, simulation.world, ())]
    alike: Counter[object] = Counter()
    while queue and result.states < most:
        _, _, world, path = heappop(queue)
        for name, after in _neighbours(world, moves):
            result.steps += 1
            result.findings += [((*path, name), str(finding)) for finding in after.monitor.violations]
            fingerprint = state_key(after, all_vetoes=all_vetoes)
            if fingerprint not in seen and not after.monitor.violations:
                seen.add(fingerprint)
                result.states, result.deepest = result.states + 1, max(result.deepest, len(path) + 1)
                alike[published := _describe_head(after.snapshot.head)] += 1
                heappush(queue, (alike[published] if spread else 0, result.states, after, (*path, name)))
    result.whole = not queue and not result.findings
    return result


def _neighbours(world: World, moves: list[Move]) -> Iterator[tuple[str, World]]:
    for name, move in moves:
        after = fork(world)
        did = move(Actors(after))
        world.last_observation = after.last_observation  # a cache, which the later moves inherit
        if did:
            after.step("service" if name == "pass" else name, did)
            yield name, after


def fork(world: World) -> World:
    """Copy a world so that it can change independently. Immutable parts are shared."""
    other = copy(world)
    other.branch = copy(world.branch)
    other.branch.ref_targets = dict(world.branch.ref_targets)
    other.location = replace(world.location, repository=other.branch)
    other.cluster, other.gateway = copy(world.cluster), _copy_with_containers(world.gateway)
    other.routers = copy(world.routers)
    other.scheduler = _copy_with_containers(world.scheduler)
    other.scheduler.pool = copy(world.scheduler.pool)
    if other.scheduler.pool is not None:
        other.scheduler.pool.schedulers = (other.scheduler,)
    other.controller = _copy_with_containers(world.controller)
    if isinstance(other.controller, PerObjectController):
        other.controller._each = {
            name: _copy_with_containers(controller) for name, controller in other.controller._each.items()
        }
    other.cluster.admission_check = admission_check_for(other.controller)
    other.gateway.divide_by_endpoints = other._divide_by_endpoints
    other.sync_agents = [
        replace(consumer, branch=other.branch, cluster=other.cluster, inventory=set(consumer.inventory))
        for consumer in world.sync_agents
    ]
    other.users = replace(
        world.users, branch=other.branch, location=other.location, merged=[*world.users.merged]
    )
    other.services = [SimulatedService(other.branch, other.location)]
    other.monitor = world.monitor.fork()
    return other


def _copy_with_containers[Thing](thing: Thing) -> Thing:
    """Copy an object along with the lists and dicts that it holds directly."""
    other = copy(thing)
    for name, value in vars(other).items():
        setattr(other, name, copy(value) if isinstance(value, dict | list) else value)
    return other


def state_key(world: World, *, all_vetoes: bool = True) -> tuple[object, ...]:
    """Identify a state, ignoring counters that only grow."""
    head = world.snapshot.head
    ready = tuple((pod.graph, pod.place, pod.made_from, pod.ready) for pod in world.controller.pods)
    # Ignore a ControllerRevision's content: only its number ever changes, when the revision is reused.
    live = tuple(
        sorted(
            (name, "" if name[0] == "ControllerRevision" else _without_seq(manifest))
            for name, manifest in world.cluster.live.items()
        )
    )
    gates = world.users.open_gates()
    open_ = tuple(sorted(gate.approval.step for gate in gates))
    mergeable = tuple(map(world.users.mergeable, gates))
    programmed, controller = world.gateway.programmed_route, world.controller
    remembered = [getattr(controller, name, None) for name in ("status", "recorded")]
    return (
        str(world.source_state),
        _describe_head(head, all_vetoes=all_vetoes) if head is not None else "",
        ready,
        live,
        repr(remembered),
        open_,
        mergeable,
        _without_seq(programmed) if programmed is not None else "",
        world.gateway.in_flight,
        world.gateway.draining,
        _describe_ledger(world),
    )


def _describe_ledger(world: World) -> tuple[str, frozenset[str | None]]:
    """Leave out the numbers of attempts, and what is known of those that have ended."""
    ledger, state = world.monitor.ledger, world.snapshot.state
    attempt = state.attempt if state is not None and state.candidate else None
    served = frozenset(step for number, step in ledger.served_steps if number == attempt)
    return repr(replace(ledger, highest_seq=0, merged_steps=frozenset(), served_steps=frozenset())), served


def _describe_head(head: PublishedCommit, *, all_vetoes: bool = True) -> tuple[str, str, bool]:
    file = head.folder.file
    if file.seal not in _STATES_BY_SEAL:
        state = _without_counters(file.state)
        _STATES_BY_SEAL[file.seal] = repr(replace(state, vetoes=())), repr(state.vetoes)
    rest, vetoes = _STATES_BY_SEAL[file.seal]
    return rest, vetoes if all_vetoes else "", head.has_merged_gate


def _without_counters(state: State) -> State:
    since = Since(changed="", drain="on" if state.since.drain else None)
    rejected = replace(state.rejected, attempt=0) if state.rejected is not None else None
    vetoes = tuple(dict.fromkeys(replace(veto, attempt=0) for veto in state.vetoes))
    return replace(state, seq=0, attempt=0, since=since, rejected=rejected, vetoes=vetoes)


@lru_cache(4096)
def _without_seq(manifest: Manifest) -> str:
    return _SEQ.sub("", repr(manifest.value))


def _change_source(name: str, replicas: int | None) -> Callable[[Actors], str]:
    def want(actors: Actors) -> str:
        world = actors.world
        coming = world.source.state(
            name or world.source_state.name, replicas if replicas is not None else world.source_state.replicas
        )
        if coming is world.source_state:
            return ""
        world.source_state = coming
        return f"wants {coming}"

    return want


def _run_pass(actors: Actors) -> str:
    service, did = actors.world.services[0], ""
    actors.run_service(service)
    while service.has_pushes:
        did = actors.run_service(service)
    return did


def _settle_controller(actors: Actors) -> str:
    return _until_quiet(actors.run_controller)


def _until_quiet(act: Callable[[], str]) -> str:
    did = act()
    while did and act():
        pass
    return did
