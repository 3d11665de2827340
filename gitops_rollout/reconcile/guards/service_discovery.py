"""Find the Services by which clients reach a workload, and the selectors that they need.

The selectors depend on the revisions and the names of their objects, so the workload is planned first, and
planned again if the list has changed. A part of the source or the cluster that is unknown changes nothing.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.senders import LiveSenders
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.followed_service import SERVES_LABEL, FollowedService
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import Graph, Routed, State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards import selector_overlap
from gitops_rollout.reconcile.guards.address_hand_back import can_hand_back
from gitops_rollout.reconcile.guards.stranded_senders import build_finder
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, GitView, Surroundings
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.bypasses import serving_part
from gitops_rollout.source.passthrough.followed_services import serves_clients
from gitops_rollout.source.passthrough.ways_in import selects
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import Revision


def follow_services(
    surroundings: Surroundings,
    published: PublishedState,
    replan: Callable[..., Plan],
    inputs: PlanInput,
    precomputed: Plan | None = None,
) -> Plan:
    """Return the plan with the Services that follow its revisions."""
    before = published.file.state
    observation = inputs.observation
    if (cautious := selector_overlap.without_moved_traffic(observation, before)) is not observation:
        inputs = replace(inputs, observation=cautious)
        precomputed = None
    planned = replan(inputs, precomputed)
    state = planned.state
    if planned.blocked or not (
        state.graphs or state.followed_services or (state.has_route and state.offered)
    ):
        return planned
    git = surroundings.git
    finder = _ServiceFinder(inputs.kind.under(state.strategy), inputs.key, planned, git, surroundings.cluster)
    services = tuple(
        selector_overlap.track_joining(each, before, state, observation, inputs.now)
        for each in finder.find()
        if not can_hand_back(each, state, inputs.key, published.file.files, surroundings.cluster)
    )
    # An upgrade alone makes no commit, which would rebuild an open gate, unless an address has callers.
    is_upgrade = state.inherited.lacks_service_precautions and state == before and published.is_untouched
    addresses = [("Service", service.name) for service in services if service.is_generated]
    if (
        is_upgrade
        and state.inherited.lacks_addresses
        and not any(build_finder(git, inputs.key, state, LiveSenders()).to(addresses, are_removed=True))
    ):
        return planned
    if is_upgrade and _without_precautions(services, state) == state.followed_services:
        services = state.followed_services
    holds = tuple(finder.find_reset_addresses(services))
    if services != state.followed_services or holds:
        planned = replan(
            replace(inputs, desired=replace(inputs.desired, services=services)).with_holds(*holds)
        )
    planned = selector_overlap.delay_gate(planned, observation, inputs.now)
    may_change_hands = state.candidate is not None or len(state.graphs) == 1
    reads_cluster = bool(holds) or any(
        service.owner or (service.owned and may_change_hands) for service in services
    )
    return replace(planned, watches_cluster=True) if reads_cluster and surroundings.cluster else planned


def _without_precautions(services: Iterable[FollowedService], state: State) -> tuple[FollowedService, ...]:
    """Leave out what an earlier release did not record, and what can wait for the workload's next commit."""
    recorded = {service.name for service in state.followed_services}
    return tuple(
        replace(each, registration=0) for each in services if each.name in recorded or not each.guarded
    )


def with_followed_services(git: GitView, cluster: ClusterReader, inputs: PlanInput, planned: Plan) -> Plan:
    """Complete a recovered plan, so that its first commit already has the selectors that run."""
    state = planned.state
    services = _ServiceFinder(inputs.kind.under(state.strategy), inputs.key, planned, git, cluster).find()
    if services == state.followed_services:
        return planned
    return replace(planned, state=replace(state, routed=replace(state.routed or Routed(), services=services)))


@dataclass(frozen=True, slots=True)
class _Pods:
    """The pods of one revision that take a Service's requests."""

    endpoint: Endpoint
    labels: tuple[PodLabels, ...]
    object_labels: Mapping[str, str]
    serves: str

    def narrow(self, written: Mapping[str, str]) -> dict[str, str]:
        """Return a selector for these pods alone, which keeps as much of the user's as it can."""
        if selects(written, self.labels):
            return {**written, **self.object_labels}
        return dict(self.endpoint.labels)

    @property
    def certain_labels(self) -> dict[str, str]:
        return {**self.endpoint.template_labels, **self.endpoint.labels}


@dataclass(frozen=True)
class _ServiceFinder:
    kind: Kind
    key: WorkloadKey
    plan: Plan
    git: GitView
    cluster: ClusterReader | None

    def find(self) -> tuple[FollowedService, ...]:
        addresses = {service.name: service for service in self._list_addresses()}
        found = {service.name: service for service in self._list_users_services()} | addresses
        completed = (self._add_selectors(found[name]) for name in sorted(found))
        return tuple(self._add_owner(service) for service in completed if service.selectors)

    def find_reset_addresses(self, services: Iterable[FollowedService]) -> Iterator[Hold]:
        """Yield a hold for each Service of the route whose selector the operator would keep resetting."""
        for service in services:
            if service.owned and service.name in self._named and self._state.offered and self._original:
                live = self._read("v1", "Service", service.name)
                if live is not None and _is_applied_by_owner(live):
                    remedy = (
                        "Add a Service of your own for the frontends, call that, and name it under `route`"
                    )
                    message = (
                        f"another route: the operator resets the selector of Service {service.name}. {remedy}"
                    )
                    yield Hold(HoldKind.STABLE_NEEDED, message, (f"Service {service.name}",), remedy=remedy)

    @property
    def source(self) -> Source:
        return self.git.source

    @property
    def _state(self) -> State:
        return self.plan.state

    @property
    def _shares_object(self) -> bool:
        return not strategy_traits(self.kind).object_per_revision

    @cached_property
    def _recorded(self) -> dict[str, FollowedService]:
        return {service.name: service for service in self._state.followed_services}

    @cached_property
    def _route(self) -> Gateway | None:
        return routing.effective_route(self._state)

    @property
    def _named(self) -> tuple[str, ...]:
        return self._route.services if self._route is not None else ()

    @cached_property
    def _revisions(self) -> list[Revision]:
        """Stable, and the candidate or the offered revision if its object has a name."""
        state = self._state
        is_named = self._shares_object or state.graph(state.offered) is not None
        other = state.candidate or (state.offered if is_named else None)
        return list(filter(None, map(self.plan.history.get, (state.stable, other))))

    @cached_property
    def _original(self) -> Graph | None:
        """The object with the workload's own name."""
        return next((graph for graph in self._state.graphs if graph.name == self.key.name), None)

    def _describe_pods(self, revision: Revision, component: str, name: str = "") -> _Pods | None:
        state = self._state
        graph = state.graph(revision.id) or next(iter(state.graphs), None)
        spec = graphs.published_text(revision.text, graph)
        if component not in self.kind.components(spec):
            component = self.kind.entry_component(spec)
        name = name or graphs.graph_name_of(state, revision.id, component) or routing.object_name(state, None)
        key = replace(self.key, name=name or self.key.name)
        endpoint = self.kind.endpoint(spec, key.name, component)
        if endpoint is None:
            return None
        serves = next((graph.serves for graph in state.graphs if graph.name == key.name), "")
        labels = serving_part(self.kind, key, spec, component).pods
        own = revision.injection.labels_for(component) if endpoint.shares_object else {}
        endpoint = replace(endpoint, labels={**endpoint.labels, **own})
        return _Pods(endpoint, labels, {**self.kind.observed.pods(key.name), **own}, serves)

    def _list_addresses(self) -> Iterator[FollowedService]:
        """Yield the Services that the controller has created for the original object. They outlive it."""
        yield from (service for service in self._recorded.values() if service.is_generated)
        original = self._original
        is_renaming = original is not None and len(self._state.graphs) > 1
        if self._route is None:  # the user's route needs it as it is, until stable stops
            is_renaming = original is not None and original.stage == "leaving"
        if not is_renaming and (original is not None or not self._named):
            return
        stable = self._revisions[0]
        for component in self.kind.components(stable.text):
            endpoint = self.kind.endpoint(stable.text, self.key.name, component)
            name = endpoint.service if endpoint is not None else ""
            is_wanted = name in self._named or (name and is_renaming)
            if endpoint and is_wanted and name not in self._recorded and not self._may_be_in_source(name):
                yield FollowedService(name, component, ports=endpoint.service_ports, owned=is_renaming)

    def _may_be_in_source(self, name: str) -> bool:
        key = ObjectKey(self.key.namespace, "", "Service", name)
        return key in self.source.passthrough or key in self.source.refused_objects

    def _list_users_services(self) -> Iterator[FollowedService]:
        source = self.source
        for service in self._recorded.values():
            key = ObjectKey(self.key.namespace, "", "Service", service.name)
            is_unknown = key in source.refused_objects or (
                source.partly_unreadable and key not in source.passthrough
            )
            if is_unknown and not service.is_generated:
                yield service
        neighbours = source.passthrough.neighbours(self.key.namespace)
        # A Service that has left the source stays published for as long as the workload needs it.
        removed = {
            left.key.name: left.value
            for left in self.git.passthrough.removed.values()
            if left.key == ObjectKey(self.key.namespace, "", "Service", left.key.name)
        }
        names = {*self._named, *self._recorded}
        is_renamed = any(graph.name != self.key.name for graph in self._state.graphs)
        if self._route is not None and (is_renamed or len(self._revisions) > 1):
            names.update(neighbours.loaders.get("Service", ()), removed)
        for name in names if source.publishes_passthrough else ():
            manifest = neighbours.get("Service", name) or removed.get(name)
            if manifest and (followed := self._judge(name, manifest)):
                seconds = selector_overlap.find_registration_seconds(
                    self.git.references, self.key.namespace, manifest
                )
                yield replace(followed, registration=seconds)

    def _judge(self, name: str, manifest: Object) -> FollowedService | None:
        """Return a Service of the source if it needs another selector now."""
        written = {label: text(value) for label, value in mapping(at(manifest, "spec", "selector")).items()}
        recorded = self._recorded.get(name)
        was_followed = recorded is not None and recorded.written == written
        if recorded is not None and was_followed:
            component = recorded.component
        elif self._route is not None:
            component = self._route.component
        else:
            return None
        if self._route is not None and self._state.has_own_ports(name):
            leads_here = any(selects(written, pods.labels) for pods in self._served_pods)
            if leads_here and not self._is_shared_in_source(written):
                return FollowedService(name, component, written)
        if name not in self._named and not was_followed and not self._leads_to_workload(manifest, written):
            return None
        reached = [selects(written, pods.labels) for pods in self._pods_by_revision(component).values()]
        if not all(reached) or (name in self._named and len(reached) > 1):
            # In one object, no selector can follow a label that changes. The rollout is held instead.
            is_renamed = not self._shares_object or (was_followed and not any(reached))
            return FollowedService(name, component, written) if is_renamed else None
        steps = self._state.accepted.parsed_policy.steps
        has_probe = any(check.probe for step in steps for check in step.checks)
        if len(reached) > 1 and has_probe and self._route is not None:
            return FollowedService(name, component, written, guarded=True)
        return None

    @cached_property
    def _served_pods(self) -> list[_Pods]:
        """The pods behind the route, as a user may address them: stable's, or any under the original name."""
        component = self._route.component if self._route is not None else ""
        described = [self._describe_pods(revision, component, self.key.name) for revision in self._revisions]
        return list(filter(None, (self._describe_pods(self._revisions[0], component), *described)))

    def _leads_to_workload(self, manifest: Object, written: Mapping[str, str]) -> bool:
        """Return whether clients reach only this workload by a Service."""
        pods = next((pods for pods in self._served_pods if selects(written, pods.labels)), None)
        if pods is None or self._route is None:
            return False
        is_served = serves_clients(manifest, pods.labels, pods.endpoint, self._route)
        return is_served and not self._is_shared_in_source(written)

    def _pods_by_revision(self, component: str) -> dict[str, _Pods]:
        described = {revision.id: self._describe_pods(revision, component) for revision in self._revisions}
        return {revision: pods for revision, pods in described.items() if pods is not None}

    def _add_selectors(self, service: FollowedService) -> FollowedService:
        by_revision = self._pods_by_revision(service.component)
        selectors = {revision: pods.narrow(service.written) for revision, pods in by_revision.items()}
        state = self._state
        if state.has_own_ports(service.name):
            return replace(
                service, selectors=self._pool_selectors() if self._shares_object else selectors, both={}
            )
        if service.guarded and self._shares_object:  # both revisions have the object's labels
            pool = routing.published_pool(self.kind, self.key, self.plan.history, state, state.stable)
            if pool is None or not pool.ours:
                return service
            selectors[state.stable] = {**service.written, **pool.selector}
        both = self._select_both(service, *by_revision.values()) if len(by_revision) > 1 else {}
        return replace(service, selectors=selectors or service.selectors, both=both)

    def _pool_selectors(self) -> dict[str, dict[str, str]]:
        find_pool = partial(routing.published_pool, self.kind, self.key, self.plan.history, self._state)
        pools = (find_pool(revision.id) for revision in self._revisions)
        return {pool.revision: dict(pool.selector) for pool in pools if pool is not None and pool.ours}

    def _select_both(self, service: FollowedService, stable: _Pods, other: _Pods) -> dict[str, str]:
        """Return a selector for both revisions and no other pod, or else an empty one."""
        if selects(service.written, stable.labels) and selects(service.written, other.labels):
            return service.written
        own = dict(stable.endpoint.labels.items() & other.endpoint.labels.items())
        if len(own) + len(stable.object_labels) < len(stable.endpoint.labels):
            return {}  # the component was renamed, so the rest would select workers too
        if stable.serves and other.serves:
            return {**own, SERVES_LABEL: stable.serves}
        common = dict(stable.certain_labels.items() & other.certain_labels.items())
        recorded = self._recorded.get(service.name)
        is_same_pair = recorded is not None and recorded.selectors.keys() == {
            each.id for each in self._revisions
        }
        was_shared = recorded is not None and is_same_pair and not recorded.both
        if was_shared and (self._state.candidate is not None or self.source.partly_unreadable):
            return {}
        is_shared = self._is_shared_in_cluster(common)
        if is_shared is None:
            is_shared = was_shared
        return {} if is_shared or self._is_shared_in_source(common) else common

    def _is_shared_in_source(self, selector: Mapping[str, str]) -> bool:
        owners = self.source.passthrough.pod_owners(self.key.namespace, self.source.specs)
        return bool(owners.list_others(f"{self.key.kind} {self.key.name}", dict(selector)))

    def _is_shared_in_cluster(self, selector: Mapping[str, str]) -> bool | None:
        """Return whether a pod of another object has these labels; None if the cluster is unreadable."""
        try:
            pods = self.cluster.pods(self.key.namespace, selector) if self.cluster is not None else ()
        except ClusterUnavailable:
            return None
        own = [self.kind.observed.pods(graph.name).items() for graph in self._state.graphs]
        live = (mapping(at(pod, "metadata", "labels")).items() for pod in pods)
        return any(not any(selected <= labels for selected in own) for labels in live)

    def _add_owner(self, service: FollowedService) -> FollowedService:
        """Keep a controller's Service from being garbage-collected with the original object.

        The collector spares an object that has another owner, and removes the reference to the deleted one.
        A UID is valid in only one cluster, so the second reference is dropped as soon as that has happened.
        """
        original = self._original
        if not service.is_generated or (original is None and not service.owned):
            return service
        if original is not None and original.stage != "leaving":
            return replace(service, owned=True, owner=None)
        serving = [graph.name for graph in self._state.graphs if graph.stage == "serving"]
        if at(service.owner, "name") not in serving:
            service = replace(service, owner=None)
        live = self._read("v1", "Service", service.name)
        references = (mapping(entry) for entry in sequence(at(live, "metadata", "ownerReferences")))
        is_released = live is not None and not any(entry.get("controller") for entry in references)
        if is_released or (original is None and service.owner is None):
            return replace(service, owned=False, owner=None)
        api_version = self.kind.api_versions[0]
        name = text(at(service.owner, "name")) or next(iter(serving), "")
        uid = at(self._read(api_version, self.kind.kind, name), "metadata", "uid") if live and name else None
        owner: Object = {"apiVersion": api_version, "kind": self.kind.kind, "name": name, "uid": uid}
        return replace(service, owned=True, owner=owner) if uid else service

    def _read(self, api_version: str, kind: str, name: str) -> Object | None:
        metadata: Object = {"name": name, "namespace": self.key.namespace}
        reference: Object = {"apiVersion": api_version, "kind": kind, "metadata": metadata}
        live = self.cluster.live(reference) if self.cluster is not None else None
        return live if isinstance(live, dict) else None


def _is_applied_by_owner(live: Object) -> bool:
    """Return whether an object's controller applies it on the server, as it then does in every reconcile."""
    owners = sequence(at(live, "metadata", "ownerReferences"))
    keys = {f'k:{{"uid":"{at(owner, "uid")}"}}' for owner in owners if at(owner, "controller")}
    return any(
        at(entry, "operation") == "Apply"
        and not keys.isdisjoint(mapping(at(entry, "fieldsV1", "f:metadata", "f:ownerReferences")))
        for entry in sequence(at(live, "metadata", "managedFields"))
    )
