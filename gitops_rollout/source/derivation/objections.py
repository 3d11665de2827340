"""Find the reasons why a valid rollout would be held, or would not work as intended.

The rules of strategies and routes are not repeated here: these are the forecasts that `validate` prints.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property, partial

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.merge import MergedPolicy
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import UNLIMITED
from gitops_rollout.source.derivation.canary import Canary
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.service_routes import describe_shared_labels
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.lint.capacity import capacity_warnings
from gitops_rollout.source.lint.pairing import warn_of_mixed_pairs
from gitops_rollout.source.lint.second_graph import describe_dependent_planners
from gitops_rollout.source.lint.steps import StepForecast, step_warnings
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough import selectors
from gitops_rollout.source.passthrough.attachments.findings import forecast_attachments
from gitops_rollout.source.passthrough.deployment_names import find_targeting
from gitops_rollout.source.passthrough.pod_selectors import (
    PodSelector,
    read_live_selectors,
    read_source_selectors,
)
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, key_of, read_source_objects
from gitops_rollout.source.passthrough.stale_selectors import StaleSelector, forecast_stale
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from gitops_rollout.workloads.routes.pools import NoPool, build_pool


@dataclass(frozen=True)
class Neighbourhood:
    """Indexes of the objects in Git and in the cluster that may refer to a workload."""

    source: Source
    cluster: ClusterFacts

    @classmethod
    def of(cls, subject: Subject) -> Neighbourhood:
        """Share the indexes between the workloads of a source, as long as the cluster's are the same."""
        memo = subject.source.memo
        if "neighbours" not in memo or memo["neighbours"].cluster is not subject.cluster:
            memo["neighbours"] = cls(subject.source, subject.cluster)
        found: Neighbourhood = memo["neighbours"]
        return found

    @cached_property
    def written(self) -> ReferenceIndex:
        return self.source.remember("references", lambda: ReferenceIndex(read_source_objects(self.source)))

    @cached_property
    def forecast(self) -> selectors.SelectorForecast:
        live = (
            value
            for value in self.cluster.of_kind(*selectors.SENDING_KINDS)
            if key_of(value) not in self.source.passthrough and not at(value, "metadata", "ownerReferences")
        )
        source = self.source
        written = source.remember("senders", partial(selectors.index_source, source))
        keys = source.remember("sender keys", partial(selectors.sender_keys_by_namespace, source))
        return selectors.SelectorForecast(source, keys, (written, SenderIndex.of_cluster(live)))

    @cached_property
    def senders(self) -> tuple[SenderIndex, SenderIndex]:
        return SenderIndex(self.written, self.source), SenderIndex.of_cluster(self.cluster.objects)

    def find_stale(self, canary: Canary) -> list[StaleSelector]:
        """Return the network policies, budgets and monitors that would lose a renamed workload."""
        renames = canary.is_parallel and not canary.keeps_name
        return list(forecast_stale(self._selectors, canary.key, self.source, self.source, renames=renames))

    @cached_property
    def _selectors(self) -> list[PodSelector]:
        live = read_live_selectors(self.cluster.objects)
        unwritten = (selector for selector in live if selector.key not in self.source.passthrough)
        return [*self.source.remember("selectors", lambda: [*read_source_selectors(self.source)]), *unwritten]


def find_objections(subject: Subject, canary: Canary, merged: MergedPolicy) -> Iterator[str]:
    source, key, policy = subject.source, subject.key, merged.policy
    kind = subject.kind.under(policy.strategy)
    yield from (warning.message for warning in merged.warnings if warning.code == "POOL_UNSERVABLE")
    if "steps" not in subject.written:
        forecast = StepForecast(policy, kind, subject.spec)
        yield from (warning.message for warning in step_warnings(forecast))
        yield from (found.message for found in capacity_warnings(forecast) if found.code == "STEPS_CAPPED")
    if policy.gateway is not None:
        written = Neighbourhood.of(subject).written
        unattached, _ = forecast_attachments(source, key, policy.gateway, written, subject.cluster.policies)
        yield from (problem.message for problem in unattached)
    if not canary.is_parallel:
        if policy.gateway is not None:
            yield from (warning.message for warning in warn_of_mixed_pairs(source, key, policy))
        return
    if policy.gateway is not None:
        try:
            build_pool(kind, key, Revision("r0", "", 0, subject.spec.text, NO_INJECTION, ""), policy.gateway)
        except NoPool as error:
            yield str(error).replace(" of r0", "")
    is_limited = canary.selected and canary.capacity != UNLIMITED and not canary.capacity.accepts_downtime
    if is_limited and (shared := describe_shared_labels(source, key, canary.selected)):
        yield f"{shared}, which a limited capacity needs"
    yield from describe_dependent_planners(source, key)
    if not canary.keeps_name:
        yield from _find_rename_objections(subject, canary, policy)


def _find_rename_objections(subject: Subject, canary: Canary, policy: Policy) -> Iterator[str]:
    """Yield the objects that would hold a rollout in which the workload gets another name."""
    source, key, neighbours = subject.source, subject.key, Neighbourhood.of(subject)
    warnings = neighbours.forecast.warnings(key, source, renames=True, gateway=policy.gateway)
    yield from (warning.message for warning in warnings)
    yield from (problem.message for problem in find_targeting(source, key).values())
    for autoscaler in subject.autoscalers:
        if not autoscaler.is_written:
            name = f"{autoscaler.kind} {autoscaler.name}"
            yield f"{name} exists only in the cluster, so it cannot follow a new name. Commit it"
    stale = neighbours.find_stale(canary)
    if any(selector.cuts_off for selector in stale):
        yield ". ".join(selector.problem.message for selector in stale)
