"""Publish the user's routes without the rules that generated routes have taken over.

A route stays published for as long as it has a rule for another backend. The rollout states decide which
rules are taken, so the result is the same when a workload is skipped or its policy is refused.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, ROUTE_GROUPS, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.output.render.traffic import ROUTE_PATHS
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path
from gitops_rollout.reconcile.objects.stored_objects import read_intact_state, read_published
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.parsed_source import ObjectKey, Source, route_key
from gitops_rollout.workloads.autoscalers.targets import with_source_spec
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.routes.gateway_api.defaults import matches_with_defaults
from gitops_rollout.workloads.routes.gateway_api.ownership import backends_of, list_rules, select_rules
from gitops_rollout.workloads.routes.gateway_api.render import is_redirect
from gitops_rollout.workloads.routes.gateway_api.sharing import add_guards
from gitops_rollout.workloads.routes.metadata import copy_metadata
from gitops_rollout.workloads.routes.objects import route_backends

_MONITOR_KINDS = ("ServiceMonitor", "VMServiceScrape")
_EXPRESSIONS = ("spec", "selector", "matchExpressions")
_NO_POOL: Object = {"key": REVISION_LABEL, "operator": "DoesNotExist"}


@dataclass(frozen=True, slots=True)
class _Claim:
    """A generated route, published or wanted, that replaces rules of a user's route."""

    workload: WorkloadKey
    route: Gateway
    has_taken_over: bool = False


@dataclass(slots=True)
class UserRoutes:
    """The differences between the source and the output that generated routes cause."""

    withheld: set[str] = field(default_factory=set)
    """The files, as folder/name, of the routes that have no rule left."""
    rewritten: dict[ObjectKey, bytes] = field(default_factory=dict)
    warnings: list[Problem] = field(default_factory=list)

    def rewrite(self, passthrough: PassThrough) -> PassThrough:
        """Return the pass-through objects with the rewritten ones."""
        desired = dict(passthrough.desired)
        for key, raw in self.rewritten.items():
            new = PassThroughObject(key.namespace, key.group, key.kind, key.name, raw)
            objects = {other.filename: other for other in desired.get(new.folder, ())}
            if new.filename in objects or object_path(key) in passthrough.published_keys:
                desired[new.folder] = tuple((objects | {new.filename: new}).values())
        return replace(passthrough, desired=desired)


def divide_routes(snapshot: Snapshot, planned: Mapping[WorkloadKey, State | None]) -> UserRoutes:
    """Decide what remains of each route that a workload names. `planned` holds the states after this pass."""
    result = UserRoutes()
    states, unchanged = _read_unplanned(snapshot, planned)
    claims: dict[ObjectKey, list[_Claim]] = {}
    for key, state in sorted({**states, **planned}.items()):
        for claim in _list_claims(key, state) if state is not None else ():
            claims.setdefault(
                route_key(key.namespace, claim.route.route_kind, claim.route.replaces), []
            ).append(claim)
    for route in sorted(claims.keys() - unchanged):
        _divide_route(snapshot, route, claims[route], result)
    for route in unchanged:
        if published := _read_published(snapshot, route):
            result.rewritten[route] = published
        else:
            result.withheld.add(object_path(route))
    result.rewritten.update(_exclude_pools(snapshot.source, {*claims, *unchanged}))
    return result


def _read_unplanned(
    snapshot: Snapshot, planned: Collection[WorkloadKey]
) -> tuple[dict[WorkloadKey, State], set[ObjectKey]]:
    """Return the stored states that matter, and the routes that stay as published, or unpublished."""
    source = snapshot.source
    states = {}
    unchanged: set[ObjectKey] = set()
    namespaces = {key.namespace for key in source.passthrough if key.kind in ROUTE_GROUPS}
    unplanned = [key for key in snapshot.workload_kinds if key not in planned and key.namespace in namespaces]
    routed = snapshot.output.routed_workloads() if unplanned else frozenset()
    for key in unplanned:
        named = source.replaced_route_keys(key)
        is_routed = (key.namespace, key.name) in routed
        if is_routed and not named:  # its `traffic` folder may hold only Services
            is_routed = any(
                snapshot.output.has_file(key.namespace, key.name, path) for path in ROUTE_PATHS.values()
            )
        if is_routed and named and all(_is_wholly_replaced(snapshot, route) for route in named):
            unchanged.update(named)  # the common case, which needs no state
        elif (is_routed or named) and (state := read_intact_state(snapshot, key)):
            states[key] = state
        elif is_routed:
            unchanged.update(named)
        elif key in source.specs:  # its record may be lost while its generated route runs
            unchanged.update(route for route in named if _read_published(snapshot, route))
    return states, unchanged


def _is_wholly_replaced(snapshot: Snapshot, route: ObjectKey) -> bool:
    written = snapshot.source.passthrough.neighbours(route.namespace).get(route.kind, route.name)
    return (
        not _read_published(snapshot, route) and len(backends_of(list_rules(written), route.namespace)) <= 1
    )


def _read_published(snapshot: Snapshot, route: ObjectKey) -> bytes:
    return read_published(snapshot.passthrough, route, generated_only=True)


def _list_claims(key: WorkloadKey, state: State) -> Iterator[_Claim]:
    wanted = routing.wanted_route(state)
    named = {route.replaces: route for route in wanted.routes if route.replaces} if wanted else {}
    yield from (_Claim(key, route) for route in named.values())
    if state.routed is not None and state.routed.route is not None:
        for route in (route for route in state.routed.route.routes if route.replaces):
            yield _Claim(key, route, route.replaces in named and state.routed.has_replaced(route.replaces))


def _divide_route(snapshot: Snapshot, key: ObjectKey, claims: Sequence[_Claim], result: UserRoutes) -> None:
    source = snapshot.source
    published = read_object(_read_published(snapshot, key))
    route = source.passthrough[key].value if key in source.passthrough else published
    owners = [claim for claim in claims if claim.has_taken_over]
    # A generated ModelRoute has all rules of the user's, with their other targets.
    if key.kind != HTTP_ROUTE or not route or is_encrypted(route):
        result.withheld.update([object_path(key)] if owners else [])
        return
    rules = list_rules(route)
    guarded = rules
    for claim in claims:
        if len(_find_own(claim, rules)) < len(rules):
            guarded = add_guards(guarded, claim.route.matches, claim.route.header)
    taken = {index for claim in owners for index in _find_taken(snapshot, claim, rules, published)}
    remaining: list[Json] = [rule for index, rule in enumerate(guarded) if index not in taken]
    stays = key in source.passthrough or key in source.refused_objects or source.partly_unreadable
    if not remaining:
        result.withheld.add(object_path(key))
    elif remaining != [*rules] and stays:
        rewritten = with_at(route, ("spec", "rules"), remaining)
        # Guards alone change no request, so `adopt` must recognise the live route as this one.
        result.rewritten[key] = emit(rewritten if taken else with_source_spec(rewritten, route)).encode()
    for claim in owners if key in source.passthrough else ():
        result.warnings += _warn_of_foreign_rules(claim, rules, source.passthrough.file(key))


def _find_own(claim: _Claim, rules: Sequence[Object]) -> tuple[int, ...]:
    namespace = claim.workload.namespace
    written = backends_of(rules, namespace)
    # Earlier releases recorded no backends.
    return select_rules(rules, namespace, claim.route.backends or (written if len(written) == 1 else ()))


def _find_taken(
    snapshot: Snapshot, claim: _Claim, rules: Sequence[Object], published: Object
) -> Iterator[int]:
    """Yield the indexes of the rules that a generated route serves, or will serve after its next gate."""
    own = _find_own(claim, rules)
    serving = [match for rule in list_rules(published) for match in _matches(rule)] if published else []
    for index, rule in enumerate(rules):
        missing = [match for match in _matches(rule) if match not in claim.route.matches]
        if index in own:
            # A rule that was another backend's stays until the generated route has it.
            if not any(match in serving for match in missing):
                yield index
        elif not missing and not _is_up_to_date(snapshot, claim):
            yield index  # its backend may be the workload's under another name


def _is_up_to_date(snapshot: Snapshot, claim: _Claim) -> bool:
    """Return whether the recorded backends are those that the source gives the workload now."""
    source = snapshot.source
    gateway = source.policy(claim.workload).policy.gateway if claim.workload in source.specs else None
    return gateway is not None and gateway.backends == claim.route.backends


def _warn_of_foreign_rules(claim: _Claim, rules: Sequence[Object], file: str) -> Iterator[Problem]:
    """Warn of requests that a generated route captures, such as one that an earlier release made."""
    key = claim.workload
    own = _find_own(claim, rules)
    for index, rule in enumerate(rules) if claim.route.backends else ():
        if (
            index not in own
            and not is_redirect(rule)
            and any(match in claim.route.matches for match in _matches(rule))
        ):
            message = (
                f"this rule does not lead to {workload_ref(key)}, but the generated route {claim.route.name} "
                "has its match, so its requests can reach the wrong model. Merge that workload's gate "
                "`attach`, which opens once its policy is valid and no rollout is in progress"
            )
            yield Problem(file=file, path=f"spec.rules[{index}]", code="ROUTE_OUTDATED", message=message)


def _matches(rule: Object) -> list[Json]:
    return matches_with_defaults(rule.get("matches"))


# Keep the user's ServiceMonitors from scraping a pod a second time, through a generated Service. That Service
# copies the labels and the port name of the user's, which stays and reaches the same pods.


def _exclude_pools(source: Source, routes: Collection[ObjectKey]) -> Iterator[tuple[ObjectKey, bytes]]:
    """Yield each monitor that would select a copy of these routes' Services, with a narrower selector."""
    monitors = [key for key in source.passthrough if key.kind in _MONITOR_KINDS] if routes else []
    services = list(_list_copied_labels(source, routes)) if monitors else []
    for key in monitors:
        monitor = source.passthrough[key].value
        scope = mapping(at(monitor, "spec", "namespaceSelector"))
        namespaces: list[Json] = sequence(scope.get("matchNames")) or [key.namespace]
        selector = mapping(at(monitor, "spec", "selector"))
        watched = (labels for namespace, labels in services if scope.get("any") or namespace in namespaces)
        expressions = sequence(at(monitor, *_EXPRESSIONS))
        if (
            _NO_POOL not in expressions
            and not is_encrypted(monitor)
            and any(labels.may_match(selector) for labels in watched)
        ):
            narrowed = with_at(monitor, _EXPRESSIONS, [*expressions, _NO_POOL])
            yield key, emit(with_source_spec(narrowed, monitor)).encode()


def _list_copied_labels(source: Source, routes: Collection[ObjectKey]) -> Iterator[tuple[str, PodLabels]]:
    for route in routes:
        neighbours = source.passthrough.neighbours(route.namespace)
        for kind, name in route_backends(neighbours.get(route.kind, route.name)):
            labels = mapping(copy_metadata(neighbours.get(kind, name), is_backend=True).get("labels"))
            if kind == "Service" and labels:
                yield route.namespace, PodLabels(labels)
