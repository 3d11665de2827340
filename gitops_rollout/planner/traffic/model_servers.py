"""Decide when an edit of the user's ModelRoute or ModelServer reaches the generated objects.

The ModelServer in the source describes the revision in the source. If one commit changes the served model or
the port in both, stable must keep its own settings, or every request to it would fail. The route
configuration therefore records the settings of the other revisions, in `kept_servers`.
"""

from dataclasses import replace

from gitops_rollout.api.policy.gateway import RATE_LIMIT, Gateway
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.values import without


def adjust_wanted_route(state: State, wanted: Gateway) -> Gateway:
    """Return the policy's route configuration as it may be published now."""
    routing, routed = wanted.model_routing, state.routed
    if routing is None:
        return wanted
    published = routed.route if routed is not None else None
    # When any route for a model is deleted, the router forgets the model's rate limit until a route with one
    # changes. The user's route therefore carries the limit until it is gone, and only then the generated one.
    if (
        routed is None
        or published is None
        or routed.stage != "alone"
        or published.replaces != wanted.replaces
    ):
        routing = replace(routing, route_fields=without(routing.route_fields, (RATE_LIMIT,)))
    if published is not None and published.model_routing is not None:
        servers = {name: published.model_routing.server_for(name) for name in _keeping_revisions(state)}
        kept = {name: server for name, server in sorted(servers.items()) if server != routing.server}
        routing = replace(routing, kept_servers=kept)
    return replace(wanted, model_routing=routing)


def _keeping_revisions(state: State) -> set[str]:
    """Return the revisions that the source's ModelServer does not apply to: all others, and two that run."""
    running = {state.stable, state.candidate} if state.candidate is not None else set()
    return ({state.stable, *state.stables} - {source_revision(state)}) | running


def source_revision(state: State) -> str | None:
    """Return the revision that the source holds; None while a `rollback` command overrides it."""
    if state.held is not None:
        return None
    return state.offered or (state.rejected.revision if state.rejected is not None else state.stable)


def changes_no_object(state: State, published: Gateway, wanted: Gateway) -> bool:
    """Return whether two configurations differ only in the ModelServers of revisions that do not run.

    The component may differ too: it follows the roles in the source, and is in no generated object.
    """
    old, new = published.model_routing, wanted.model_routing
    if old is None or new is None:
        return False
    running = filter(None, (state.stable, state.candidate))
    routing = replace(new, server=old.server, kept_servers=old.kept_servers)
    rest = replace(wanted, component=published.component, model_routing=routing)
    return rest == published and all(old.server_for(name) == new.server_for(name) for name in running)


def adds_only_rate_limit(published: Gateway | None, wanted: Gateway | None) -> bool:
    """Return whether the wanted route is the published one with a rate limit added."""
    if wanted is None or wanted.model_routing is None or wanted == published:
        return False
    fields = without(wanted.model_routing.route_fields, (RATE_LIMIT,))
    return replace(wanted, model_routing=replace(wanted.model_routing, route_fields=fields)) == published


def with_server_of(gateway: Gateway | None, newer: Gateway | None) -> Gateway | None:
    """Return a configuration with the ModelServer of a newer one. Running revisions still keep theirs."""
    if gateway is None or newer is None or gateway.model_routing is None or newer.model_routing is None:
        return gateway
    return replace(gateway, model_routing=replace(gateway.model_routing, server=newer.model_routing.server))


def why_unchangeable(published: Gateway | None, wanted: Gateway | None) -> str:
    """Explain why the published route cannot be changed into the wanted one; empty if it can."""
    if published is None or wanted is None or published.services:
        return ""
    remedy = (
        "the route stays as it is. Remove route from the RevisionRollout, merge detach, and name it again"
    )
    if published.route_kind != wanted.route_kind:
        return f"the generated {published.route_kind} cannot become a {wanted.route_kind}, so {remedy}"
    if published.model_routing is None or wanted.model_routing is None:
        return ""
    old, new = (
        route.route_fields.get("modelName") for route in (published.model_routing, wanted.model_routing)
    )
    if old != new:
        return f"Kthena does not allow the modelName of a ModelRoute to change, so {remedy}"
    return ""


def describe_kept_servers(state: State, gateway: Gateway) -> str:
    """Explain which running revisions do not use the source's ModelServer; empty if all do."""
    routing = gateway.model_routing
    kept = [name for name in (state.stable, state.candidate) if routing and name in routing.kept_servers]
    if routing is None or not kept:
        return ""
    when = (
        "when this rollout has ended, or its rollback"
        if source_revision(state) in kept
        else "with the revision that is in the source"
    )
    return (
        f"ModelServer {routing.server_name} has changed, but the earlier settings stay in use for "
        f"{' and '.join(map(str, kept))}. The change takes effect {when}"
    )
