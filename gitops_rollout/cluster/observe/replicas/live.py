"""Compare the live replicas of each revision with the published replica counts.

The predicates here define when a revision is routable, registered, updated or gone. The cluster observer and
the simulator share them, so both judge a rollout by the same rules.

Terms:
- A count's `existing` is all live replicas, and its `ready` those that are serving.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Protocol

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.replicas.published import ReplicaCounts
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.workloads.autoscalers.counts import observed_counts, with_own_observed_counts


@dataclass(frozen=True, slots=True)
class Replica:
    """One live replica of a component. It can match several revisions and serve several."""

    component: str
    matching_revisions: frozenset[str]
    """The recorded revisions whose templates produce such pods."""
    serves: frozenset[str]
    """The revisions whose requests it handles."""
    ready: bool
    stray: bool = False
    """It was re-created from the wrong revision, because the controller had lost the right one from its
    history.
    """
    needs_policy: bool = False
    """It is a router that serves nothing until it has received a router policy."""
    pods: tuple[str, ...] = ()
    """The names of its pods."""
    is_surge: bool = False
    """The controller deletes it once the update has ended."""


@dataclass(frozen=True)
class LiveReplicas:
    """The live replicas of a workload, together with the published counts."""

    state: State
    published_counts: ReplicaCounts
    """The published replica counts, by revision and component."""
    replicas: tuple[Replica, ...]
    one_object: bool
    """Both revisions share one object, so a replica that one gains, the other loses."""
    by_component: bool
    """The partition is a replica count per component, so raising it returns replicas to stable."""
    planners: frozenset[str] = frozenset()
    """The components that only scale the others."""
    uncovered: frozenset[str] = frozenset()
    """The components that need a replica of the candidate, although the partition may publish none."""

    def is_routable(self, revision: str) -> bool:
        """Return whether all published replicas of a revision are serving; False if nothing is published.

        Stable is not expected to have the replicas that already run another revision (`count_displaced`).
        """
        published = self.published_counts.get(revision)
        if published is None or not any(self.full_counts(revision).values()):
            return False
        return all(
            self.lasting_counts(revision)[name].ready >= self.count_needed(revision, name, count)
            for name, count in published.items()
        )

    def count_needed(self, revision: str, component: str, published: int) -> int:
        """Return how many replicas of a component must serve. No step is proven by none."""
        is_uncovered = revision == self.state.candidate and self.uncovered & {WHOLE, component}
        if is_uncovered and not published and self.full_counts(revision).get(component):
            return max(1, self.lasting_counts(revision)[component].existing)
        return self._required(revision, component, published) - self.count_displaced(revision, component)

    def _required(self, revision: str, component: str, count: int) -> int:
        """Return `count` without the workers that a planner wants beyond the step's. They may never fit."""
        if component in self.planners and revision == self.state.stable:
            return 0  # a rollout restarts it. Only the candidate's has yet to show that it starts
        graph = self.state.graph(revision)
        if graph is None or component not in self.state.planned.get(graph.name, {}):
            return count
        controls = with_own_observed_counts(self.state.accepted.controls, revision)
        sizes = {**observed_counts(controls), **(graph.replicas or {})}
        return min(count, sizes.get(component) or count)

    def is_registered(self, revision: str) -> bool:
        """Return whether all published replicas of a revision exist, and it has workers and all of them
        serve.

        Routers need not serve yet: they may be waiting for the policy that tells them which workers to use.
        """
        live_counts, published = self.live_counts(revision), self.published_counts.get(revision, {})
        routers = {replica.component for replica in self.replicas if replica.needs_policy}
        workers = {name: count for name, count in published.items() if name not in routers}
        all_exist = all(live_counts[name].existing >= count for name, count in published.items())
        return (
            bool(workers)
            and all_exist
            and all(live_counts[name].ready >= count for name, count in workers.items())
        )

    def is_updated(self, revision: str) -> bool:
        """Return whether all replicas run this revision and are serving, with no other replicas left."""
        total, live_counts = self.full_counts(revision), self.live_counts(revision)
        complete = all(
            self._required(revision, name, count) <= live.ready and live.existing <= count
            for name, count in total.items()
            for live in [live_counts.get(name, ReplicaCount())]
        )
        if any(replica.is_surge for replica in self.replicas):
            return False
        return complete and not (
            self.one_object and any(revision not in replica.matching_revisions for replica in self.replicas)
        )

    def is_gone(self, revision: str) -> bool:
        """Return whether no pod is left that serves only this revision.

        A graph that is shut down still runs the components that the output cannot scale to zero, such as
        those with a scaling adapter. They stop when the graph is deleted, and are not waited for.
        """
        is_shut_down = self.state.graph(revision) is not None and graphs.is_shut_down(self.state, revision)
        remaining = self.published_counts.get(revision, {}) if is_shut_down else {}
        return all(remaining.get(replica.component) for replica in self.serving_only(revision))

    def serving_only(self, revision: str) -> list[Replica]:
        """Return the replicas that serve this revision and not the other one."""
        others = {self.state.stable, self.state.candidate} - {revision}
        return [
            replica for replica in self.replicas if revision in replica.serves and not replica.serves & others
        ]

    def live_counts(self, revision: str) -> Mapping[str, ReplicaCount]:
        """Count a revision's live replicas by component, including those that it shares with another
        revision.
        """
        return {
            **{name: ReplicaCount() for name in self.published_counts.get(revision, {})},
            **self._counts_by_revision.get(revision, {}),
        }

    def lasting_counts(self, revision: str) -> Mapping[str, ReplicaCount]:
        """Return `live_counts` without the candidate's surge replicas, which serve but prove no step."""
        counts = self.live_counts(revision)
        if revision != self.state.candidate or not any(replica.is_surge for replica in self.replicas):
            return counts
        lasting = (
            replica for replica in self.replicas if revision in replica.serves and not replica.is_surge
        )
        found = count_replicas((revision, replica) for replica in lasting).get(revision, {})
        return {name: found.get(name, ReplicaCount()) for name in counts}

    def full_counts(self, revision: str) -> Mapping[str, int]:
        """Return the replica counts that a revision would have if it had its object to itself.

        With 3 stable and 1 candidate replica in one object, that is 4 for either revision.
        """
        if not self.one_object:
            return self.published_counts.get(revision, {})
        names = {name for components in self.published_counts.values() for name in components}
        return {
            name: sum(components.get(name, 0) for components in self.published_counts.values())
            for name in names
        }

    def count_displaced(self, revision: str, component: str) -> int:
        """Count the replicas that are published as stable but run another revision.

        This happens only within one object while a rollout advances: raising the partition does not revert
        replicas that were already updated.
        """
        # Nothing is displaced if each revision has its own object, if the controller does revert replicas
        # (`by_component`), or after an abort, when stable must get all of its replicas back.
        independent = not self.one_object or self.by_component or revision != self.state.stable
        if independent or self.state.offered is None:
            return 0
        others = [other for other in self.published_counts if other != revision]
        # Example: of 4 replicas, 3 are published as stable and 1 as candidate, but 2 run the candidate. That
        # surplus of 1 is a displaced stable replica.
        surpluses = [
            self.lasting_counts(other).get(component, ReplicaCount()).existing
            - self.published_counts[other].get(component, 0)
            for other in others
        ]
        return sum(max(0, surplus) for surplus in surpluses) + self._count_strays(component)

    def serving_counts(self) -> Mapping[str, Mapping[str, int]]:
        """Count the serving replicas, by revision and component."""
        return {
            revision: {name: part.ready for name, part in self.live_counts(revision).items()}
            for revision in self.published_counts
        }

    def _count_strays(self, component: str) -> int:
        """Count the replicas that were re-created from a revision that is no longer published."""
        return sum(
            replica.stray
            and replica.component == component
            and not replica.matching_revisions & self.published_counts.keys()
            for replica in self.replicas
        )

    @cached_property
    def _counts_by_revision(self) -> Mapping[str, Mapping[str, ReplicaCount]]:
        return count_replicas((revision, replica) for replica in self.replicas for revision in replica.serves)


class Countable(Protocol):
    """A replica, or a pod that counts as one."""

    @property
    def component(self) -> str: ...
    @property
    def ready(self) -> bool: ...


def count_replicas(
    revisions_and_replicas: Iterable[tuple[str, Countable]],
) -> Mapping[str, Mapping[str, ReplicaCount]]:
    """Count replicas by revision and component."""
    counts: dict[str, dict[str, ReplicaCount]] = {}
    for revision, replica in revisions_and_replicas:
        components = counts.setdefault(revision, {})
        count = components.get(replica.component, ReplicaCount())
        components[replica.component] = ReplicaCount(count.existing + 1, count.ready + replica.ready)
    return counts
