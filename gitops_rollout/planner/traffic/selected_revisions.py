"""Choose the revisions that each followed Service selects, and the kept fields that are published.

A selector is derived from the weight, so that every rule about traffic covers it.
"""

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.followed_service import SWITCH_WEIGHT, FollowedService
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.adopted_selectors import publishable_selector


def list_route_services(state: State) -> tuple[str, ...]:
    """Return the names of the Services that are the published route; none for another kind of route."""
    route = routing.published_route(state)
    return route.services if route is not None else ()


def published_selectors(state: State) -> dict[str, dict[str, str]]:
    """Return the selector of each followed Service, by its name."""
    return {
        service.name: publishable_selector(state, _choose_selector(state, service))
        for service in state.followed_services
    }


def _choose_selector(state: State, service: FollowedService) -> dict[str, str]:
    revision, *others = list_selected(state, service)
    if others:
        return service.written if service.guarded else service.both
    return service.selectors.get(revision) or service.written or next(iter(service.selectors.values()))


def list_selected(state: State, service: FollowedService) -> tuple[str, ...]:
    """Return the revisions that a Service selects, stable first."""
    published = state.published
    if state.candidate is None or state.candidate not in service.selectors:
        return (state.stable,)
    both = (state.stable, state.candidate)
    if service.guarded:
        # A monitor may scrape the candidate through this Service, which its drain needs.
        return both if published.has_traffic or state.is_draining else (state.stable,)
    # Without a route, the user's own one may rely on this Service for as long as stable has pods.
    weight = published.traffic_percent if state.has_route or published.split == 100 else 0
    if (0 < weight < 100 or service.joining) and service.both:
        return both
    return (state.candidate if weight > SWITCH_WEIGHT else state.stable,)


def is_overlapping(state: State, service: FollowedService) -> bool:
    """Return whether a Service still selects a revision that has lost its weight."""
    return service.joining is not None and state.published.traffic_percent in (0, 100)


def list_published_fields(state: State) -> list[KeptField]:
    """Return the kept fields that replace the source's values now, stable's first."""
    fields = (kept for kept in state.kept if _is_published(state, kept))
    return sorted(fields, key=lambda kept: (not kept.excludes_others, kept.revision != state.stable))


def _is_published(state: State, kept: KeptField) -> bool:
    if kept.keeping is Keeping.SHARED:
        return kept.revision in (state.stable, state.candidate, state.offered)
    if kept.keeping is not Keeping.EXCLUSIVE:
        return kept.keeping is not Keeping.LIMITS  # those are published with the autoscaler's target
    for service in state.followed_services:
        if (kept.kind, kept.name) == ("Service", service.name):
            return kept.revision == list_selected(state, service)[0]
    has_moved = (
        state.published.traffic_percent > SWITCH_WEIGHT
        if state.has_route
        else state.phase is RolloutPhase.ROLLING_OUT
    )
    return kept.revision == (state.candidate if has_moved else state.stable)


def list_collected(state: State, key: WorkloadKey) -> list[str]:
    """Return the Services that the garbage collector would delete if the rollout were completed now."""
    is_leaving = any(graph.name == key.name and graph.stage == "leaving" for graph in state.graphs)
    services = state.followed_services if is_leaving else ()
    return [service.name for service in services if service.owned and service.owner is None]
