"""Deliberate planner bugs in DynamoGraphDeployment rollouts, each with the invariant that must catch it."""

from dataclasses import replace
from types import MappingProxyType
from typing import Any

from gitops_rollout.output.render import workload
from gitops_rollout.planner import transitions
from gitops_rollout.planner.abort import machine as abort
from gitops_rollout.planner.abort import observe as observe_abort
from gitops_rollout.planner.abort import publish as publish_abort
from gitops_rollout.planner.abort import shutdown, waits
from gitops_rollout.planner.allocation import limits, publish
from gitops_rollout.planner.phases.observation import advance
from gitops_rollout.planner.state.facts import Answer, FactType, Observation
from gitops_rollout.planner.transitions import Transition
from gitops_rollout.workloads.dynamograph.rendering import parallel as parallel_graphs
from tests.preview.simulate.support.mutations import Mutation


def _named_after_the_workload(_real: Any) -> Any:
    return lambda key, digest, _others, _limit: f"{key.name}-{digest[:10]}"


def _needs_no_replicas(real: Any) -> Any:
    return lambda now, **options: dict.fromkeys(real(now, **options), 0)


def _caps_prefill_at_one(real: Any) -> Any:
    def replicas(size: Any, partition: Any) -> dict[str, int]:
        counts: dict[str, int] = real(size, partition)
        return {name: min(count, 1) if name == "Prefill" else count for name, count in counts.items()}

    return replicas


def _keeps_its_replicas(_real: Any) -> Any:
    def gone(draft: Any, graphs: Any) -> Any:
        rest = tuple(graph for graph in draft.state.graphs if graph not in graphs)
        return replace(draft, state=waits.end_by_gate(draft.state)).with_state(graphs=rest)

    return gone


def _without_drained_fact(real: Any) -> Any:
    return MappingProxyType(
        {
            transition: tuple(fact for fact in rows if fact.type is not FactType.DRAINED)
            if transition is Transition.STABLE_SHARE
            else rows
            for transition, rows in real.items()
        }
    )


def _unknown_is_a_yes(_real: Any) -> Any:
    def missing(self: Observation, wanted: Any) -> Any:
        return tuple(fact for fact in wanted if self.answer_to(fact) is Answer.NO)

    return missing


def _ignores_candidate_readiness(_real: Any) -> Any:
    return lambda now, replicas: {
        name: now.candidate.wanted[name] - count for name, count in replicas.items()
    }


GRAPH_MUTATIONS = {
    "stable gives up what the candidate does not answer yet": Mutation(
        limits,
        "unrouted_stable",
        _ignores_candidate_readiness,
        "without a route, the desired replicas minus maxUnavailable stay ready",
        policy="parallel-v1.1",
        faults="none",
    ),
    "a candidate goes before stable is whole": Mutation(
        abort,
        "_begin",
        lambda _real: abort.return_all_traffic,
        "without a route, the desired replicas minus maxUnavailable stay ready",
        policy="parallel-v0.4",
        faults="orders,changes",
    ),
    "a graph's name begins like another one's": Mutation(
        parallel_graphs,
        "graph_name",
        _named_after_the_workload,
        "no graph's Dynamo namespace is a prefix of another graph's",
        policy="new-graph",
        faults="none",
        also=("routers-keep-to-their-graph",),
    ),
    "prefill goes with the others": Mutation(
        shutdown,
        "components_stopped_last",
        lambda _real: lambda _inputs, _draft, _graph: frozenset(),
        "prefill workers are scaled to zero last",
        policy="new-graph",
        faults="none",
    ),
    "stable shrinks below what its requests need": Mutation(
        limits,
        "stable_need",
        _needs_no_replicas,
        "a graph keeps the replicas that its traffic needs",
        policy="new-graph",
        faults="none",
        also=("components-cover-traffic-share", "every-component-serves"),
    ),
    "prefill does not grow with decode": Mutation(
        publish,
        "to_replicas",
        _caps_prefill_at_one,
        "prefill and decode of a candidate grow in proportion",
        policy="new-graph",
        faults="none",
    ),
    "stable is not made whole before its requests come back": Mutation(
        observe_abort,
        "graphs_with_full_stable",
        lambda _real: lambda _kind, _history, state: state.graphs,
        "each component has enough ready replicas for its traffic weight",
        policy="new-graph",
        faults="changes",
        seed=5,
    ),
    "nobody waits for requests that are in flight": Mutation(
        publish_abort,
        "with_abort",
        lambda real: lambda draft, value: real(draft, replace(value, since=None)),
        "a graph keeps the replicas that its traffic needs",
        policy="new-graph",
        faults="changes,orders",
    ),
    "a graph goes with its replicas": Mutation(
        shutdown,
        "mark_leaving",
        _keeps_its_replicas,
        "a graph is scaled to zero before it is removed",
        policy="new-graph",
        faults="changes",
        also=("two-graphs-at-most-have-pods",),
    ),
    "a graph that moves at once is shown before its gate": Mutation(
        workload,
        "_revision_to_render",
        lambda real: lambda kind, state: state.offered or real(kind, state),
        "no revision is published without an approval",
        policy="whole",
        faults="none",
        also=(
            "stable-is-restarted-by-steps-only",
            "abandoned-revision-never-grows",
            "nothing-runs-before-its-gate",
        ),
    ),
    "a gate opens without its facts": Mutation(
        advance,
        "missing_facts",
        lambda _real: lambda _inputs, _draft, _gate: (),
        "no gate opens before the previous commit is proven",
        policy="new-graph-observed",
        faults="none",
    ),
    "stable's share is taken while its requests are in flight": Mutation(
        transitions,
        "REQUIRED_FACTS",
        _without_drained_fact,
        "no pod is deleted while its revision is draining requests",
        policy="new-graph-observed",
        faults="none",
    ),
    "unknown is a yes": Mutation(
        Observation,
        "missing",
        _unknown_is_a_yes,
        "no gate opens before the previous commit is proven",
        policy="new-graph-observed",
        faults="unknown-facts,lag",
    ),
}
