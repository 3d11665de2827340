"""Decide which rules of the user's HTTPRoute lead to a workload. Only those move to its generated route."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels
from gitops_rollout.workloads.routes.gateway_api.render import is_redirect
from gitops_rollout.workloads.routes.gateway_api.serving_part import find_serving
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.routes.route_input import RouteInput

type BackendName = tuple[str, str]
"""The kind and the name. The name of a backend in another namespace is `namespace/name`."""


@dataclass(frozen=True, slots=True)
class Ownership:
    """A workload's part of one route."""

    rules: tuple[int, ...]
    """The indexes of its rules."""
    backends: frozenset[BackendName]
    faults: tuple[str, ...]
    """The reasons why that part cannot be separated from the rest, with remedies."""


def list_rules(route: Json) -> list[Object]:
    """Return a route's rules. Without any, it has one that matches everything."""
    return [mapping(rule) for rule in sequence(at(route, "spec", "rules"))] or [{}]


def serving_refs(rule: Object) -> list[Object]:
    """Return a rule's `backendRefs` that get requests."""
    return [ref for ref in map(mapping, sequence(rule.get("backendRefs"))) if ref.get("weight") != 0]


def backends_of(rules: Sequence[Object], namespace: str) -> frozenset[BackendName]:
    backends = set()
    for ref in (ref for rule in rules for ref in serving_refs(rule)):
        prefix = "" if ref.get("namespace") in (None, namespace) else f"{ref['namespace']}/"
        backends.add((text(ref.get("kind")) or "Service", prefix + text(ref.get("name"))))
    return frozenset(backends)


def select_rules(rules: Sequence[Object], namespace: str, own: Collection[BackendName]) -> tuple[int, ...]:
    """Return the indexes of the rules with one of these backends, and of redirects if no other is left."""
    selected = [index for index, rule in enumerate(rules) if backends_of([rule], namespace) & {*own}]
    is_whole = all(index in selected or is_redirect(rule) for index, rule in enumerate(rules))
    return tuple(range(len(rules)) if is_whole or not backends_of(rules, namespace) else selected)


def filter_reaching(route_input: RouteInput, backends: Iterable[BackendName]) -> list[BackendName]:
    """Return the backends that are known to reach the component which serves requests."""
    endpoint = route_input.endpoint
    if endpoint is None:
        return []
    serving = find_serving(
        route_input.kind, route_input.key, route_input.source_text, route_input.component, endpoint
    )
    return [backend for backend in backends if _reaches(route_input, backend, serving)]


def find_ownership(route_input: RouteInput) -> Ownership:
    rules = list_rules(route_input.route)
    namespace = route_input.key.namespace
    backends = backends_of(rules, namespace)
    if route_input.endpoint is None:  # the component or the strategy is refused, with a better message
        return Ownership(tuple(range(len(rules))), backends, ())
    own = frozenset(filter_reaching(route_input, backends))
    if not own and len(backends) == 1 and not route_input.sharers:
        # By naming the route, the user says that its only backend stands for the workload.
        own = frozenset(backend for backend in backends if "/" not in backend[1])
    return Ownership(select_rules(rules, namespace, own), own, tuple(_faults(route_input, rules, own)))


def _faults(route_input: RouteInput, rules: Sequence[Object], own: frozenset[BackendName]) -> Iterator[str]:
    key = route_input.key
    backends = backends_of(rules, key.namespace)
    if refused := backends & route_input.refused_backends:
        yield f"its backend {_format(refused)} is refused; correct it"
    elif backends and not own:
        yield (
            f"none of its backends ({_format(backends)}) is known to reach {route_input.component} of "
            f"{key.name}. Commit the Service or InferencePool that selects those pods, or name another route"
        )
    for backend in sorted(own):
        selector = backend_selector(route_input.neighbours.get(*backend))
        for other, exposure in route_input.pod_owners.find(backend, selector):
            if other == f"{key.kind} {key.name}":
                continue
            # A label that cannot be predicted is a reason for doubt only if there are backends to tell apart.
            if _reaches(route_input, backend, exposure if len(backends) > 1 else _certain(exposure)):
                yield (
                    f"{_format([backend])} reaches {other}, whose requests would go to {key.name}. Use a "
                    f"backend that selects only the pods of {key.name}"
                )
                break
    for index, rule in enumerate(rules):
        used = backends_of([rule], key.namespace)
        if used & own and used - own:
            yield (
                f"spec.rules[{index}] splits its requests between {key.name} and {_format(used - own)}, "
                "which would lose its share. Give each a rule of its own, or set that weight to 0"
            )


def _certain(exposure: Exposure) -> Exposure:
    return Exposure(tuple(PodLabels(pod.fixed) for pod in exposure.pods), exposure.generated)


def _reaches(route_input: RouteInput, backend: BackendName, exposure: Exposure) -> bool:
    if selector := backend_selector(route_input.neighbours.get(*backend)):
        return any(pod.may_match({"matchLabels": selector}) for pod in exposure.pods)
    return backend in exposure.generated


def _format(backends: Collection[BackendName]) -> str:
    return ", ".join(map(" ".join, sorted(backends)))
