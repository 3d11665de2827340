"""Deliberate planner bugs in router policies and InPlace graphs, each with the invariant to catch it."""

from types import MappingProxyType
from typing import Any

from gitops_rollout.planner import transitions
from gitops_rollout.planner.phases.observation import router_updates
from gitops_rollout.planner.routers import router_policy
from gitops_rollout.planner.state import facts
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.facts import Answer, Observation
from gitops_rollout.planner.state.router_bindings import Binding
from gitops_rollout.planner.strategies.in_place_update import partition, scaling
from gitops_rollout.planner.transitions import Transition
from tests.preview.simulate.support.mutations import Mutation, partition_falls


def _without_acknowledgement(real: Any) -> Any:
    asked = (facts.LIVE, facts.ACCEPTED)
    return MappingProxyType({**real, Transition.REQUESTS: asked, Transition.BIND: (facts.LIVE,)})


def _also_moves_traffic(real: Any) -> Any:
    def changed(inputs: Any, draft: Any, change: str) -> Any:
        draft = real(inputs, draft, change)
        return draft.with_published(header=True) if change == gates.BIND else draft

    return changed


def _always_version_one(real: Any) -> Any:
    def next_version(state: Any, bindings: Any, reported: int) -> Any:
        policy, bindings = real(state, bindings, reported)
        return type(policy)(1, policy.digest), bindings

    return next_version


def _prefill_of_stable(real: Any) -> Any:
    def bound(kind: Any, history: Any, state: Any, revision: str) -> Binding:
        binding = real(kind, history, state, revision)
        return Binding(binding.router, {**binding.chooses, "prefill": state.stable})

    return bound


def _field_is_kept(real: Any) -> Any:
    return lambda self, fact: Answer.YES if fact == facts.ROLLOUT_FIELD_KEPT else real(self, fact)


def _all_of_the_candidate(_real: Any) -> Any:
    def moved(_kind: Any, draft: Any, _before: Any, _after: Any) -> Any:
        none = dict.fromkeys(draft.state.partition or {}, 0)
        return draft.with_partition(none, none)

    return moved


ROUTER_MUTATIONS = {
    "requests follow before routers answer": Mutation(
        transitions,
        "REQUIRED_FACTS",
        _without_acknowledgement,
        "every revision with traffic has a ready pod",
        policy="told",
        faults="lag",
    ),
    "requests move with what routers are told": Mutation(
        router_updates,
        "apply_router_change",
        _also_moves_traffic,
        "the router policy changes in a commit of its own",
        policy="told",
        faults="none",
    ),
    "a version is used again": Mutation(
        router_policy,
        "next_version",
        _always_version_one,
        "router policy versions only increase",
        policy="told",
        faults="none",
    ),
    "prefill and decode are two decisions": Mutation(
        router_policy,
        "_build_binding",
        _prefill_of_stable,
        "a router policy binds only compatible workers",
        policy="told",
        faults="none",
    ),
    "a field is taken for kept": Mutation(
        Observation,
        "answer_to",
        _field_is_kept,
        "no candidate pod runs while the CRD prunes spec.rollout",
        policy="in-place",
        faults="pruned-field",
        also=("components-keep-their-partition",),
    ),
    "a partition of a graph falls by itself": Mutation(
        partition,
        "update_partition",
        partition_falls,
        "stable keeps replicas of all changed components of a release group, or of none",
        policy="in-place",
        faults="none",
    ),
    "what is added to a graph is the candidate's": Mutation(
        scaling,
        "rescale_partitions",
        _all_of_the_candidate,
        "a partition is lowered only by a merged gate or an automatic step",
        policy="in-place",
        faults="scaling,changes",
    ),
}
