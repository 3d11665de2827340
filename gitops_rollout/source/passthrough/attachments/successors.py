"""Pair the routes, rules and backends that lose their requests with the generated ones that get them."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, labels_of, sequence, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Backend, Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.source.passthrough.references import Ref
from gitops_rollout.workloads.routes.gateway_api.defaults import matches_with_defaults
from gitops_rollout.workloads.routes.gateway_api.render import render_route, rule_name_suffix, rule_names
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import backend_refs
from gitops_rollout.workloads.routes.kthena.objects import rules_of
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.routes.objects import render_pool, route_backends
from gitops_rollout.workloads.routes.pickers.pool_argument import read_pool_name
from gitops_rollout.workloads.routes.pickers.template import find_services
from gitops_rollout.workloads.routes.pools import Pool, TrafficSplit

REPLACED_KINDS = (HTTP_ROUTE, Backend.SERVICE.value, Backend.POOL.value)
"""The kinds that policies attach to. Kthena's router reads no policies, so its kinds are not among them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Successor:
    """A generated object, and the object whose requests it takes."""

    workload: WorkloadKey
    old: Ref
    new: Ref
    old_labels: Mapping[str, Json] = field(default_factory=dict)
    new_labels: Mapping[str, Json] = field(default_factory=dict)
    sections: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The new names of each rule or port. Those of rules without a name are listed under ""."""
    is_picker: bool = False
    shares_path: bool = False
    """Whether a rule that the generated route does not take has one of its paths."""


@dataclass(frozen=True)
class SuccessorFinder:
    """Lists the successors of one workload."""

    key: WorkloadKey
    written: Neighbours
    """The source's objects in the workload's namespace."""
    published_route: bytes = b""
    """The file of the generated route, if there is one."""

    def of_state(self, state: State) -> Iterator[Successor]:
        """Yield those that are published, and those that a gate is about to publish."""
        pools = (*state.routed.pools, *state.routed.retiring) if state.routed else ()
        for gateway in (routing.published_route(state), routing.wanted_route(state)):
            yield from self.of_routes(gateway)
            yield from self.of_canary_rules(gateway)
            yield from self.of_backends(gateway, pools)

    def forecast(self, gateway: Gateway | None) -> list[Successor]:
        """Return those of a workload that is not published yet, with a placeholder for its pool."""
        pools = [self._placeholder_pool(gateway)] if gateway else []
        return [*self.of_routes(gateway), *self.of_backends(gateway, pools)]

    def of_routes(self, gateway: Gateway | None, skipped: Collection[str] = ()) -> Iterator[Successor]:
        for route in _http_routes(gateway):
            if not route.replaces or route.replaces in skipped:
                continue
            original = self.written.get(HTTP_ROUTE, route.replaces)
            sections: dict[str, tuple[str, ...]] = {}
            for rule, default, canary in self._name_rules(route):
                name = text(rule.get("name")) or _find_rule_name(original, rule)
                sections[name] = (*sections.get(name, ()), default, canary)
            yield Successor(
                workload=self.key,
                old=self._ref(HTTP_ROUTE, route.replaces),
                new=self._ref(HTTP_ROUTE, route.name),
                old_labels=labels_of(original) if original else self._route_labels(route),
                new_labels=self._route_labels(route),
                sections=sections,
                shares_path=_shares_path(original, route),
            )

    def of_canary_rules(self, gateway: Gateway | None) -> Iterator[Successor]:
        """A policy may name a generated rule itself. The canary header must not be a way around it."""
        for route in _http_routes(gateway):
            labels = self._route_labels(route)
            yield Successor(
                workload=self.key,
                old=self._ref(HTTP_ROUTE, route.name),
                new=self._ref(HTTP_ROUTE, route.name),
                old_labels=labels,
                new_labels=labels,
                sections={default: (canary,) for _, default, canary in self._name_rules(route)},
            )

    def of_backends(self, gateway: Gateway | None, pools: Sequence[Pool]) -> Iterator[Successor]:
        if gateway is None or gateway.route_kind != HTTP_ROUTE:
            return
        # Earlier releases recorded no backends, and replaced all those of the route.
        backends = set(gateway.backends or route_backends(self.written.get(HTTP_ROUTE, gateway.replaces)))
        picker: Object = {}
        if gateway.picker is not None and gateway.picker.template is not None:
            picker = self.written.get("Deployment", gateway.picker.name)
            backends.add((Backend.POOL.value, read_pool_name(picker)))
        for pool in (pool for pool in pools if pool.backend is gateway.backend):
            rendered = render_pool(self.key, pool, gateway)
            for kind, name in sorted(backends):
                original = self.written.get(kind, name)
                yield Successor(
                    workload=self.key,
                    old=self._ref(kind, name),
                    new=self._ref(pool.backend.value, pool.name),
                    old_labels=labels_of(original),
                    new_labels=labels_of(rendered),
                    sections=self._pair_ports(gateway, name, original, rendered),
                )
            for name in find_services(picker, self.written) if picker and pool.picker_template else ():
                service = self.written.get("Service", name)
                yield Successor(
                    workload=self.key,
                    old=self._ref("Service", name),
                    new=self._ref("Service", pool.picker_name),
                    sections=_same_ports(service),
                    is_picker=True,
                )

    def of_stable_pool(self, gateway: Gateway, stable: Pool, candidate: Pool) -> Successor:
        before = render_pool(self.key, stable, gateway)
        return Successor(
            workload=self.key,
            old=self._ref(stable.backend.value, stable.name),
            new=self._ref(candidate.backend.value, candidate.name),
            old_labels=labels_of(before),
            new_labels=labels_of(render_pool(self.key, candidate, gateway)),
            sections=_same_ports(before) if stable.port == candidate.port else {},
        )

    def _name_rules(self, route: Gateway) -> Iterator[tuple[Object, str, str]]:
        """Yield each rule with its default and canary name. An earlier release's route has short names."""
        suffix = rule_name_suffix(self.key, route)
        is_published = f"name: {route.name}\n".encode() in self.published_route
        has_short_names = is_published and suffix.encode() not in self.published_route
        for rule, (default, canary) in zip(route.rules, rule_names(self.key, route), strict=True):
            if has_short_names:
                yield rule, default.removesuffix(suffix), canary.removesuffix(suffix)
            if not has_short_names or route.backend is Backend.POOL:
                yield rule, default, canary

    def _pair_ports(
        self, gateway: Gateway, name: str, original: Object, rendered: Object
    ) -> dict[str, tuple[str, ...]]:
        """Map the names and numbers of the ports that the routes use to those of the generated Service."""
        new_port = next(iter(sequence(at(rendered, "spec", "ports"))), None)
        names = {
            str(at(port, "port")): text(at(port, "name")) for port in sequence(at(original, "spec", "ports"))
        }
        sections: dict[str, tuple[str, ...]] = {}
        for route in gateway.routes:
            for backend in backend_refs(self.written.get(HTTP_ROUTE, route.replaces)):
                if backend.get("name") == name:
                    number = str(backend.get("port"))
                    sections[number] = (str(at(new_port, "port") or ""),)
                    # The Service that Dynamo's operator creates is not in the source.
                    sections[names.get(number, "http")] = (text(at(new_port, "name")),)
        return sections

    def _route_labels(self, route: Gateway) -> Object:
        return labels_of(render_route(self.key, route, TrafficSplit(self._placeholder_pool(route))))

    def _placeholder_pool(self, gateway: Gateway) -> Pool:
        return Pool(f"{self.key.name}-REVISION", "", {}, gateway.port or 1, gateway.backend, gateway.picker)

    def _ref(self, kind: str, name: str) -> Ref:
        return Ref(kind, self.key.namespace, name)


def has_rule(route: Object, name: str) -> bool:
    """Return whether a route exists and has this rule. An empty name stands for the whole route."""
    return any(rule.get("name") == name for rule in rules_of(route)) if name else bool(route)


def _http_routes(gateway: Gateway | None) -> Sequence[Gateway]:
    return gateway.routes if gateway is not None and gateway.route_kind == HTTP_ROUTE else ()


def _find_rule_name(original: Object, rule: Object) -> str:
    """Find a rule's name by its matches, because earlier releases did not record it."""
    for written in rules_of(original):
        if matches_with_defaults(written.get("matches")) == rule.get("matches"):
            return text(written.get("name"))
    return ""


def _shares_path(original: Object, route: Gateway) -> bool:
    paths = [at(match, "path", "value") for match in route.matches]
    written = (match for rule in rules_of(original) for match in matches_with_defaults(rule.get("matches")))
    return any(match not in route.matches and at(match, "path", "value") in paths for match in written)


def _same_ports(service: Object) -> dict[str, tuple[str, ...]]:
    names = (at(port, field) for port in sequence(at(service, "spec", "ports")) for field in ("name", "port"))
    return {str(name): (str(name),) for name in names if name}
