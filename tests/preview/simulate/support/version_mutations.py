"""Deliberate planner bugs in Kthena version handling and Parallel rollouts, each with the invariant that must
catch it.
"""

from datetime import timedelta
from typing import Any
from unittest.mock import patch

from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.planner import transitions
from gitops_rollout.planner.abort import shutdown
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.strategies import empty_steps
from gitops_rollout.planner.strategies.in_place_update import scaling
from gitops_rollout.planner.strategies.parallel import lifecycle, next_gate
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER
from gitops_rollout.workloads.modelserving import guarantees
from gitops_rollout.workloads.modelserving.revision import controls
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.kthena_v1_1 import source
from tests.preview.simulate.support.mistake_sweep import finish
from tests.preview.simulate.support.mutations import SENTENCES, Mutation
from tests.preview.simulate.support.policies import QUICK

_ENDS = "every rollout ends once faults stop and its gates are merged"
_ON_STABLE = "replicas added during a rollout start on stable"


def _gone_at_once(_real: Any) -> Any:
    def taken_back(_inputs: Any, draft: Any) -> Any:
        candidate = draft.state.candidate
        return shutdown.mark_leaving(
            draft, [graph for graph in draft.state.graphs if graph.revision == candidate]
        )

    return taken_back


def _scale_the_loading_canary_away(_policy):
    policy = f"{QUICK}  proof: Cluster\n  gate: Automatic\n"
    simulation = prepare_simulation(source(policy=policy), Faults(), load_time=timedelta(minutes=5))
    next(each for each in simulation.snapshots() if each.state and each.count(each.state.candidate).existing)
    world = simulation.world
    world.source_state = world.source.state(AFTER, 3)
    # The observer is a second line of defence: it reports that such a step has no pods.
    with patch.object(empty_steps, "list_uncovered", lambda *_: frozenset()):
        return finish(world)


VERSION_MUTATIONS = {
    "a step without pods counts as proven": Mutation(
        empty_steps,
        "_add_vacated",
        lambda _real: lambda draft, _names: draft,
        SENTENCES["step-is-served"],
        policy="plain",
        script=_scale_the_loading_canary_away,
    ),
    "every folder counts as left by us": Mutation(
        OwnCommits,
        "is_untouched",
        lambda _real: lambda _self, _folder: True,
        "the sequence number (seq) increases with every commit",
        policy="plain",
        faults="all",
        seed=31,
    ),
    "steps are offered where ordinals do not stay": Mutation(
        guarantees,
        "_why_single_step",
        lambda _real: lambda *_args, **_named: "",
        _ON_STABLE,
        policy="plain-v1.0",
    ),
    "groups grow while roles roll": Mutation(
        controls,
        "defer_scale_up",
        lambda _real: lambda _old, new: new,
        "no replica below the partition runs the candidate",
        policy="roles-v1.1",
        faults="scaling",
    ),
    "a partition keeps its number under other replicas": Mutation(
        scaling,
        "rescale_ordinals",
        lambda _real: lambda _kind, draft, _before, _after: draft,
        _ON_STABLE,
        policy="plain",
        faults="scaling",
    ),
    "an object goes before its requests have ended": Mutation(
        transitions,
        "_facts_for",
        lambda real: lambda *args: tuple(fact for fact in real(*args) if fact.type is not FactType.DRAINED),
        "no pod is deleted while its revision is draining requests",
        policy="parallel-routed-v1.0",
        faults="none",
    ),
    "what a gate saw is not kept": Mutation(
        next_gate,
        "with_confirmed_split",
        lambda _real: lambda _kind, _history, state: state,
        _ENDS,
        policy="parallel-v1.1",
        faults="none",
    ),
    "no room is made where there is none": Mutation(
        limits,
        "_count_kept_in_round",
        lambda _real: lambda _now, _name, rounds: rounds.count,
        _ENDS,
        policy="no-room-v1.0",
        faults="none",
    ),
    "a candidate goes at once": Mutation(
        lifecycle,
        "_shrink_to_approved",
        _gone_at_once,
        "a graph is scaled to zero before it is removed",
        policy="parallel-v1.1",
    ),
    "a candidate keeps its number under other replicas": Mutation(
        lifecycle,
        "_rescaled_partition",
        lambda _real: lambda _kind, draft, _before: draft.state.partition or {},
        _ENDS,
        policy="parallel-v1.1",
        seed=9,
    ),
}
