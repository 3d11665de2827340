"""Revisions side by side (strategy Parallel): each is a ModelServing of its own, let in by whole groups.

No partition is written: what a candidate and stable run are the replicas of two objects. It holds on every
Kthena that exists, for none is asked to keep two revisions in one object (Kthena #1797).
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.graph_terms import Contract
from gitops_rollout.api.policy import Policy, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json, Object, at, mapping
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.kinds.modelserving.controls import groups, rolls_by_role
from gitops_rollout.kinds.modelserving.fields import DEFAULT_REPLICAS
from gitops_rollout.kinds.modelserving.manifest import Manifest
from gitops_rollout.kinds.modelserving.names import budget
from gitops_rollout.kinds.names import REVISION_PREFIX, apart_name
from gitops_rollout.kinds.protocol import Kept, ParallelObjects, RoutersAlone
from gitops_rollout.kinds.written import count, problem, without


@dataclass(frozen=True, slots=True)
class ParallelServings:
    """ModelServings of one workload beside each other; no component of theirs chooses another."""

    def groups(self, controls: Object) -> Mapping[str, frozenset[str]]:  # noqa: ARG002  # a group is whole
        return {}

    def paused(self, controls: Object) -> frozenset[str]:  # noqa: ARG002  # Kthena has no pause
        return frozenset()

    def name(self, key: WorkloadKey, digest: str, others: Collection[str]) -> str:
        return apart_name(key, digest, lambda name: self.scope(key.namespace, name) not in others)

    def scope(self, namespace: str, name: str) -> str:
        # Pods are found by labels that are equal, so that no name is the beginning of another one's.
        return f"{namespace}/{name}/"

    def made(self, text: Object, name: str) -> frozenset[str]:  # noqa: ARG002  # see `scope`: nobody asks
        return frozenset()

    def with_replicas(self, controls: Object, replicas: Thresholds) -> Object:
        return {**controls, "replicas": replicas[WHOLE]} if WHOLE in replicas else controls

    def replicas(self, published: Object) -> Thresholds:
        return {WHOLE: count(at(published, "spec", "replicas"), DEFAULT_REPLICAS)}

    def emptied(self, published: Object) -> Object:
        return {**published, "spec": {**mapping(published.get("spec")), "replicas": 0}}

    def foreign(self, text: Object, controls: Object) -> frozenset[str]:  # noqa: ARG002  # see `faults`
        return frozenset()

    def last_down(self, text: Object) -> frozenset[str]:  # noqa: ARG002  # a group goes as a whole
        return frozenset()

    def routers_alone(
        self,
        old: Kept,  # noqa: ARG002
        new: Kept,  # noqa: ARG002
        controls: Object,  # noqa: ARG002
        answers: str,  # noqa: ARG002
    ) -> RoutersAlone:
        return RoutersAlone()

    def router_contracts(self, text: Object, declared: Sequence[Contract]) -> tuple[Contract, ...]:  # noqa: ARG002
        return ()

    def bound(self, value: Object, components: Collection[str], scope: str) -> Object:  # noqa: ARG002
        return value

    def restart(self, controls: Object) -> Json:  # noqa: ARG002  # Kthena takes no order to restart
        return None

    def without_restart(self, controls: Object) -> Object:
        return controls


PARALLEL: ParallelObjects = ParallelServings()


def counts(controls: Object) -> Thresholds:
    """Give the number of groups: one of them serves a request, whichever way its roles roll."""
    return {WHOLE: groups(controls)}


def floors(controls: Object, written: Thresholds) -> Thresholds:
    """Give what stays on stable, as the partition says: at least one group may always be tried, for a
    candidate stands beside stable and takes nothing from it. `written` is the partition in force else.
    """
    if rolls_by_role(controls):
        return {WHOLE: 0}
    return {WHOLE: min(written.get(WHOLE, 0), max(0, groups(controls) - 1))}


def bare(controls: Object) -> Object:
    """Give controls without a partition: each object has one revision."""
    return without(controls, ("floor",))


def read_partition(published: Object, controls: Object) -> Thresholds:
    """Read what a published candidate leaves to stable."""
    return {WHOLE: max(0, groups(controls) - PARALLEL.replicas(published)[WHOLE])}


def faults(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Find what of `policy` two ModelServings beside each other cannot do."""
    name = spec.key.name
    if not policy.renames_graph:
        message = (
            f"with Parallel every revision is a ModelServing of its own, named r<10 hex>-{name}: after the "
            f"first rollout nothing is called {name} any more. Write renames: Accepted, and let "
            "ModelServers and autoscalers select its pods by label"
        )
        yield problem("strategy", "POLICY_INVALID", message)
    if policy.replicas_from is ReplicasFrom.CLUSTER:
        message = "parallel objects do not support cluster-owned replicas yet; write Source"
        yield problem("replicasFrom", "NOT_YET", message)
    longer: Object = {**spec.text, "metadata": {"name": f"{REVISION_PREFIX}{name}"}}
    for found in budget(Manifest(longer)):
        more = len(REVISION_PREFIX)
        message = f"a parallel object adds {more} characters to the name: {found.message}"
        yield problem("strategy", "POLICY_INVALID", message)
