"""Describe the pods and the traffic at the next approval, and what an abort will cost by then."""

from dataclasses import dataclass
from typing import Self

from gitops_rollout.api.policy.policy import ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.pod_impact import count_pods_and_gpus, describe_stopped_pods
from gitops_rollout.output.gates.text.step_phrases import (
    format_pods_and_gpus,
    restarting_components,
    sum_pods_and_gpus,
    version_names,
)
from gitops_rollout.planner.phases.outlook import Outlook, predict_outlook
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.candidate_size import component_sizes, describe_candidate_size
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.route_kinds import published_share


@dataclass(frozen=True, slots=True)
class Outcome:
    key: WorkloadKey
    context: GateContext
    outlook: Outlook

    @classmethod
    def of(cls, key: WorkloadKey, context: GateContext, gate: Gate) -> Self | None:
        outlook = predict_outlook(key, context.kind, context.history, context.state, gate)
        return cls(key, context, outlook) if outlook else None

    def describe(self) -> str:
        context, state = self.context, self.outlook.state
        version = version_names(context, state.offered or "")[0]
        if self.outlook.replaces_stable:
            size = format_pods_and_gpus(*sum_pods_and_gpus(context.footprint(self.key, state.offered or "")))
            replicas = f"all replicas ({size})" if self._knows_counts else "all replicas"
            return f"with no further approval, {version} runs on {replicas} and gets all traffic"
        size = describe_candidate_size(context.kind, state).replace("everything", "all replicas")
        until = f"when the gate `{self.outlook.last_gate.step}` opens"
        if not size:
            return f"{until}, stable still has all of its pods and traffic"
        return f"{until}, {version} runs on {size} and gets {self._traffic}; stable keeps {self._kept}"

    def describe_later_stops(self, stable_after_merge: Thresholds) -> str:
        """Describe the pods of a separate stable object that stop, unless the merge stops them all itself."""
        state, later = self.context.state, self._stable_replicas
        if not self._has_own_object or state.shares_object:
            return ""
        before = {**stable_counts(self.context.kind, state), **graphs.replicas_of(state, state.stable)}
        if all(count >= stable_after_merge.get(name, before.get(name, 0)) for name, count in later.items()):
            return ""
        stopped = describe_stopped_pods(self.key, self.context, later)
        return f"{'in all' if stable_after_merge else 'later'} it {stopped}, without another gate"

    def describe_abort_cost(self) -> str:
        pods, gpus = self._count_lost()
        if not pods:
            return "stable keeps its pods, so it takes all traffic back at once"
        size = format_pods_and_gpus(pods, gpus) if self._knows_counts else "the replicas that it has lost"
        action = "a rollback" if self.outlook.replaces_stable else "an abort"
        return f"afterwards, {action} must load the old version again on {size}"

    @property
    def awaits_shrink(self) -> bool:
        """Return whether the next approval only removes some of stable's replicas."""
        return any((self.outlook.last_gate.stable_replicas or {}).values())

    @property
    def _knows_counts(self) -> bool:
        return self.outlook.state.accepted.parsed_policy.replicas_from is ReplicasFrom.SOURCE

    @property
    def _has_own_object(self) -> bool:
        return strategy_traits(self.context.kind).object_per_revision

    @property
    def _stable_replicas(self) -> dict[str, int]:
        sizes = component_sizes(self.context.kind, self.outlook.state)
        return {name: 0 if self.outlook.replaces_stable else size.stable for name, size in sizes.items()}

    @property
    def _traffic(self) -> str:
        state = self.outlook.state
        if not state.has_route:
            return "their share of the traffic"
        if share := published_share(state):
            return f"{share}% of traffic"
        return "only canary-header requests" if state.published.header else "no traffic"

    @property
    def _kept(self) -> str:
        counts, kept = stable_counts(self.context.kind, self.outlook.state), self._stable_replicas
        if all(count >= counts.get(name, 0) for name, count in kept.items()):
            return "all of its replicas"
        if not any(kept.values()):
            return "none"
        if not self._has_own_object:
            return "the rest"
        return ", ".join(
            f"{'' if name == WHOLE else f'{name} '}{count} of {counts.get(name, count)}"
            for name, count in sorted(kept.items())
        )

    def _count_lost(self) -> tuple[int, int]:
        """Return the pods and GPUs that stable lacks."""
        context, state = self.context, self.outlook.state
        counts, kept = stable_counts(context.kind, state), self._stable_replicas
        components = context.footprint(self.key, state.stable)
        if not self._has_own_object and context.impact is not None:
            updated = {component.name for component in restarting_components(context.impact)}
            components = [component for component in components if component.name in updated] or components
        lost = {name: counts.get(name, 0) - count for name, count in kept.items()}
        return count_pods_and_gpus(components, counts, lost)
