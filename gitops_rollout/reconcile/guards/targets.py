"""Work out each revision's targets, and which of them the user's own routes send requests to."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.targets import Target, TargetUse
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.allocation.publish import with_confirmed_split
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic.adopted_selectors import publishable_selector
from gitops_rollout.planner.traffic.own_routes import takes_last_replicas
from gitops_rollout.reconcile.guards.stranded_senders import predict_pods
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.bypasses import serving_part
from gitops_rollout.source.passthrough.followed_services import describe_keeping, list_addresses
from gitops_rollout.source.passthrough.selectors import LAST_PODS_SELECTED, Stranded, sender_of
from gitops_rollout.source.passthrough.ways_in import InboundFinder, InboundKind, InboundPath
from gitops_rollout.workloads.observation.pod_labels import Exposure
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import renamed_exposure
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.routes.gateway_api.ownership import BackendName
from gitops_rollout.workloads.routes.pools import Pool


@dataclass(frozen=True)
class RevisionTargets:
    """The targets of one planned workload. An offered revision counts as the candidate."""

    kind: Kind
    key: WorkloadKey
    plan: Plan
    finder: InboundFinder

    @cached_property
    def _revisions(self) -> list[Revision]:
        state = self.plan.state
        new = state.candidate or (state.offered if state.graph(state.offered) else None)
        stable = self.plan.history.get(state.stable)
        return list(filter(None, (stable, self.plan.history.get(new)))) if stable else []

    @cached_property
    def targets(self) -> tuple[Target, ...]:
        return tuple(filter(None, map(self._find_target, self._revisions)))

    @property
    def serving(self) -> Exposure:
        """Describe the pods of both revisions that take requests."""
        parts = [serving_part(self.kind, *self._entry(revision)) for revision in self._revisions]
        pods = tuple(pod for part in parts for pod in part.pods)
        return Exposure(pods, frozenset(backend for part in parts for backend in part.generated))

    def _entry(self, revision: Revision) -> tuple[WorkloadKey, Object, str]:
        """Return the object, the text and the component that take a revision's requests."""
        state = self.plan.state
        gateway = self.finder.gateway
        component = gateway.component if gateway else self.kind.entry_component(revision.text)
        name = graphs.graph_name_of(state, revision.id, component) or self.key.name
        return (
            replace(self.key, name=name),
            graphs.published_text(revision.text, state.graph(revision.id)),
            component,
        )

    def _find_target(self, revision: Revision) -> Target | None:
        state = self.plan.state
        role = "stable" if revision.id == state.stable else "candidate"
        for pool in state.routed.pools if state.routed else ():
            if pool.revision == revision.id and pool.backend is not Backend.MODEL_SERVER:
                return Target(
                    revision.id, role, (pool.reference,), publishable_selector(state, pool.selector)
                )
        if not sizing.is_unrouted(self.kind, state):
            return None
        key, spec, entry = self._entry(revision)
        refs = []
        selectors = []
        for component in [entry] if entry else self.kind.components(spec):
            if endpoint := self.kind.endpoint(spec, key.name, component):
                selectors.append(endpoint.labels)
                port = next((port for port, is_main in endpoint.ports.items() if is_main), 0)
                for kind, name in serving_part(self.kind, key, spec, component).generated if port else ():
                    refs.append(Pool(name, revision.id, {}, port, Backend(kind)).reference)
        own = self._select_only(revision)
        refs += [_reference_to(own[backend]) for backend in sorted(own)]
        common = {
            name: value
            for labels in selectors[:1]
            for name, value in labels.items()
            if all(other.get(name) == value for other in selectors)
        }
        return Target(revision.id, role, tuple(refs), common)

    def _exposures(self, revision: Revision) -> tuple[Exposure, Exposure]:
        """Describe a revision and the other one. At rest, that is any revision to come."""
        own, *others = (
            predict_pods(self.kind, self.key, self.plan.state, each)
            for each in sorted(self._revisions, key=lambda each: each.id != revision.id)
        )
        return own, others[0] if others else renamed_exposure(revision.text, self.key, f"new-{self.key.name}")

    def _select_only(self, revision: Revision) -> dict[BackendName, Object]:
        own, other = (self.finder.selecting(exposure.pods) for exposure in self._exposures(revision))
        return {backend: value for backend, value in own.items() if backend not in other}

    @cached_property
    def _ways_to_outgoing(self) -> list[InboundPath]:
        """The ways that reach only the revision which is leaving, and that the user can move."""
        state = self.plan.state
        if not state.graphs or len(self._revisions) < 2:
            return []
        stable, candidate = self._revisions
        if state.offered and not (sizing.is_unrouted(self.kind, state) and self.targets[-1].backend_refs):
            return []  # these senders are stranded, which holds the first step
        outgoing = stable if state.offered else candidate
        own, other = self._exposures(outgoing)
        removed = self.finder.without_followed(own.generated - other.generated)
        if state.offered and state.published.split != 100:
            # Without a route, a followed Service switches only when stable stops, which drops requests.
            removed |= {("Service", name) for name in self.finder.followed}
        pinned = self.finder.without_followed(self._select_only(outgoing))
        return [*self.finder.to(pinned - removed), *self.finder.to(removed, are_removed=True)]

    def is_moved_by_user(self, key: ObjectKey) -> bool:
        """Return whether an object is a route or a backend that `find_uses` accounts for."""
        ref = (key.kind, key.namespace, key.name)
        return any(key == way.origin or ref == way.backend for way in self._ways_to_outgoing)

    def find_uses(self) -> Iterator[tuple[TargetUse, Problem | None]]:
        """Yield each use of the outgoing revision, with a warning if it needs an edit now."""
        state = self.plan.state
        outgoing = state.stable if state.offered else state.candidate or ""
        ways: dict[ObjectKey, InboundPath] = {}
        for way in sorted(self._ways_to_outgoing, key=lambda way: -way.percent):
            ways.setdefault(way.origin, way)
        for way in ways.values():
            confirmed = with_confirmed_split(self.kind, self.plan.history, state)
            limit = 100 - confirmed.published.traffic_percent if state.offered else 0
            if state.candidate and takes_last_replicas(self.kind, state, self.plan.gate):
                limit = 0
            remedy = self._describe_edit(way, outgoing, limit)
            message = f"a change of {way.name}, which {way.action}. {remedy}"
            hold = Hold(HoldKind.STABLE_NEEDED, message, (way.name,), remedy=remedy)
            effect = (
                "stable keeps its pods" if state.offered else f"the stopped revision {outgoing} still serves"
            )
            warning = way.problem(LAST_PODS_SELECTED, f"{way.name} {way.action}, so {effect}. {remedy}")
            yield TargetUse(outgoing, way.percent, hold), warning if way.percent > limit else None

    def _calls_address(self, way: InboundPath) -> bool:
        """Return whether a way uses an address of stable that a Service route would keep working."""
        addresses = {*list_addresses(self.kind, self.key, self._revisions[0].text), *self.finder.followed}
        is_call = way.means in (InboundKind.DNS, InboundKind.EXPOSED)
        return is_call and self.plan.state.offered is not None and way.backend.name in addresses

    def find_address_callers(self) -> Iterator[Stranded]:
        """Yield the callers that hold the first step, because a route cannot be added after it."""
        ways = self._ways_to_outgoing if self.plan.state.candidate is None else ()
        for way in {way.origin: way for way in ways if self._calls_address(way)}.values():
            cause = f"{way.action}, which no route switches to the new revision"
            yield Stranded(sender_of(way, self.key.namespace), cause, describe_keeping(way.backend.name))

    def _describe_edit(self, way: InboundPath, outgoing: str, limit: int) -> str:
        other = next((str(target) for target in self.targets if target.revision != outgoing), "stable")
        if self._calls_address(way):
            retry = (
                ". Abort and retry the rollout for that to take effect" if self.plan.state.candidate else ""
            )
            return describe_keeping(way.backend.name) + retry
        if way.means is not InboundKind.ROUTE:
            return "Let it use the gateway or a Service that selects both revisions, or remove it"
        if limit:
            return f"Give at least {100 - limit}% of the weight at {way.place} to {other}, once that is ready"
        return f"Replace {way.place} with {other}, once that is ready"

    def find_unseen_route(self) -> Hold | None:
        """Hold a rollout that deletes the controller's Services, if nothing shows how requests arrive."""
        state = self.plan.state
        if not state.offered or not sizing.is_unrouted(self.kind, state) or len(self._revisions) < 2:
            return None
        exposures = self._exposures(self._revisions[0])
        followed = self.finder.to(("Service", name) for name in self.finder.followed)
        if not exposures[0].generated or any(map(self.finder.reaches, exposures)) or any(followed):
            return None
        remedy = (
            f"Commit your route to {self.targets[0]}, or write `route` or `gateway` in the RevisionRollout"
        )
        message = f"a route, because the Services of stable are deleted with it. {remedy}"
        return Hold(HoldKind.STABLE_NEEDED, message, remedy=remedy)


def _reference_to(backend: Object) -> Object:
    reference: Object = {
        "group": text(backend.get("apiVersion")).rpartition("/")[0],
        "kind": backend.get("kind"),
        "name": at(backend, "metadata", "name"),
    }
    ports = sequence(at(backend, "spec", "ports"))
    return {**reference, "port": at(ports[0], "port")} if ports else reference
