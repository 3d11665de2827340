"""Group a workload's pods into replicas, and determine the revision of each.

Revisions that gitops-rollout introduced have its labels in their pod templates. A revision that ran before
adoption has none, since adding them would restart its pods. If several revisions have the same labels, the
containers' images, commands and arguments tell them apart.

Terms:
- Member (`PodMembership`): one replica of one component, such as "decode in group 2". It may have several
  pods.
- `published`: the workload's manifest on the output branch.
- `revision.text`: the fields that shape its pods. `revision.injection`: the labels that we add to its pods.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.cluster.observe.fields.drift import is_same_image
from gitops_rollout.cluster.observe.replicas.live import Replica
from gitops_rollout.planner.state.followed_service import SERVES_LABEL
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.modelserving.observation.in_place_state import is_being_patched
from gitops_rollout.workloads.observation.observer import PodMembership
from gitops_rollout.workloads.protocol import ROUTER, Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN

TERMINAL_PHASES = ("Succeeded", "Failed")
"""Phases in which a pod runs nothing and holds no GPU."""


@dataclass(frozen=True)
class ReplicaCounter:
    """Builds the replicas of one workload from its pods, its recorded revisions and its strategy."""

    kind: Kind
    state: State
    history: History
    not_serving_uids: Collection[str] = ()
    """The UIDs of pods that are Ready but not serving."""

    def replicas(self, published: Object, pods: Collection[Object]) -> Iterator[Replica]:
        """Yield the live replicas that the pods of one published object form."""
        name = text(at(published, "metadata", "name"))
        pods_by_member: dict[PodMembership, list[Object]] = {}
        for pod in pods:
            if at(pod, "status", "phase") not in TERMINAL_PHASES:
                pods_by_member.setdefault(self._member(pod, published), []).append(pod)
        # A replica runs the revisions that fit all of its pods. A component that is the same in two revisions
        # can fit both.
        revisions = {
            member: frozenset.intersection(
                *(self._matching_revisions(member.component, pod) for pod in member_pods)
            )
            for member, member_pods in pods_by_member.items()
        }
        serving = {
            member
            for member, member_pods in pods_by_member.items()
            if self._is_serving(member, member_pods, revisions, published)
        }
        if self.kind.observed.replica_spans_components(published):
            # A replica is a ModelServing group, with pods of every role. It serves only if all of them do.
            serving = {
                member
                for member in serving
                if all(
                    PodMembership(part, member.replica) in serving
                    for part in self._components(revisions[member], published)
                )
            }
        for member in sorted(pods_by_member, key=lambda member: (member.component, member.replica)):
            served = self._revisions_served(name, member.component, revisions[member])
            managed = member.component in self._managed_routers
            names = tuple(sorted(text(at(pod, "metadata", "name")) for pod in pods_by_member[member]))
            yield Replica(
                member.component,
                revisions[member],
                served,
                member in serving,
                needs_policy=managed,
                pods=names,
                is_surge=member.is_surge,
            )

    def serves_only_candidate(self, pod: Object, published: Object) -> bool:
        """Return whether a pod belongs to the candidate and is not shared with stable."""
        name, component = text(at(published, "metadata", "name")), self._member(pod, published).component
        served = self._revisions_served(name, component, self._matching_revisions(component, pod))
        return self.state.candidate in served and self.state.stable not in served

    @cached_property
    def _managed_routers(self) -> frozenset[str]:
        """The router components that receive a router policy."""
        if not manages_routers(self.state):
            return frozenset()
        recorded = self.history[self.state.stable]
        return frozenset(name for name, role in self.kind.roles(recorded.text).items() if role == ROUTER)

    def _is_serving(
        self,
        member: PodMembership,
        pods: Collection[Object],
        revisions: Mapping[PodMembership, frozenset[str]],
        published: Object,
    ) -> bool:
        """Return whether a replica has all of its pods for a component, and all of them are serving."""
        # No recorded revision fits all of its pods.
        if not revisions[member]:
            return False
        size = self._sizes(revisions[member], published).get(member.component, 1)
        serving_pods = [
            pod for pod in pods if is_ready(pod) and at(pod, "metadata", "uid") not in self.not_serving_uids
        ]
        return len(serving_pods) == len(pods) >= size

    def _member(self, pod: Object, published: Object) -> PodMembership:
        """Return a pod's component and replica.

        An unidentifiable pod still counts, as a replica of no component.
        """
        member = self.kind.observed.member(pod, published)
        return member or PodMembership("", text(at(pod, "metadata", "uid")))

    def _sizes(self, revisions: Collection[str], published: Object) -> Mapping[str, int]:
        """Return the pods per replica of each component.

        Revisions that produce the same pods agree on this, so `min` merely picks one of them.
        """
        return self.kind.observed.pods_per_replica(self.history[min(revisions)].text, published)

    def _components(self, revisions: Collection[str], published: Object) -> Collection[str]:
        """Return the components in which such a replica has pods."""
        return [name for name, size in self._sizes(revisions, published).items() if size]

    def _matching_revisions(self, component: str, pod: Object) -> frozenset[str]:
        """Return the recorded revisions whose templates produce this pod."""
        labels = mapping(at(pod, "metadata", "labels"))
        ours = {name: value for name, value in labels.items() if name.startswith(f"{LABEL_DOMAIN}/")}
        ours.pop(SERVES_LABEL, None)  # it belongs to the object, and not to the revision
        matching = [
            revision
            for revision in self.history
            if component and revision.injection.labels_for(component) == ours
        ]
        # If the labels fit several revisions in which this component differs, compare the containers.
        forms = (canonical_bytes(self.kind.components(revision.text).get(component)) for revision in matching)
        if len(matching) > 1 and len(set(forms)) > 1:
            templates = [(revision, self.kind.observed.template(revision.text, pod)) for revision in matching]
            exact = [
                revision for revision, template in templates if _matches_template(template, pod, str.__eq__)
            ]
            # A webhook may have rewritten the image.
            matching = exact or [
                revision
                for revision, template in templates
                if _matches_template(template, pod, is_same_image)
            ]
        return frozenset(revision.id for revision in matching)

    def _revisions_served(self, name: str, component: str, revisions: frozenset[str]) -> frozenset[str]:
        """Return the revisions whose requests a replica handles.

        `name` is the replica's workload object, and `revisions` are those that match its pods. Normally it
        serves just these. But a revision that changes only the routers gets a graph without workers, and uses
        those of another graph. Such workers serve both revisions.
        """
        # `state.graphs` lists each revision's own DynamoGraphDeployment; it is empty if they share one
        # object.
        own = {graph.revision for graph in self.state.graphs if graph.name == name}
        if not strategy_traits(self.kind).object_per_revision or len(own) > 1 or not own & revisions:
            return revisions
        return frozenset(
            graph.revision
            for graph in self.state.graphs
            if graphs.graph_name_of(self.state, graph.revision, component) == name
        )


def _matches_template(template: Object, pod: Object, same_image: Callable[[str, str], bool]) -> bool:
    """Return whether a pod's containers have the image, command and arguments of a template."""
    running = {
        text(at(container, "name")): container for container in sequence(at(pod, "spec", "containers"))
    }
    for container in map(mapping, sequence(at(template, "spec", "containers"))):
        live, image = running.get(text(container.get("name"))), text(container.get("image"))
        if image and not same_image(image, text(at(live, "image"))):
            return False
        if any(container.get(field) and container[field] != at(live, field) for field in ("command", "args")):
            return False
    return True


def is_ready(pod: Object) -> bool:
    """Return whether a pod is Ready, not terminating, and not in the middle of an update in place."""
    conditions = (mapping(condition) for condition in sequence(at(pod, "status", "conditions")))
    ready = any(
        condition.get("type") == "Ready" and condition.get("status") == "True" for condition in conditions
    )
    return ready and at(pod, "metadata", "deletionTimestamp") is None and not is_being_patched(pod)


def readiness_changed(pod: Object) -> str:
    """Return when a pod's Ready condition last changed, or else when the pod was created."""
    for condition in sequence(at(pod, "status", "conditions")):
        if at(condition, "type") == "Ready" and (changed := text(at(condition, "lastTransitionTime"))):
            return changed
    return text(at(pod, "metadata", "creationTimestamp"))
