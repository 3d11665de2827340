"""Create each revision's pool before a route references it, and remove it after no route does.

The published route is the one on the output branch, and the wanted route is the one that the policy asks for.

Creating a pool needs no approval, because it gets no traffic until a gate changes the route. Removal takes
two commits. An unreferenced pool first loses its prune protection, the annotations that keep Argo CD or Flux
from deleting it. It is deleted when the next gate is taken, which confirms that the earlier commit was
applied. An endpoint picker that the service publishes comes with its pool, and leaves one commit after it.

`state.routed` records the published route's configuration (`terms`, a `Gateway` as JSON), the `pools` in use,
and the `retiring` pools, which have lost their prune protection.
"""

from dataclasses import replace

from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Answer, Fact, FactType
from gitops_rollout.planner.state.inputs import PlanInput, PublishedPlanInput
from gitops_rollout.planner.state.model import Routed
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import model_servers, route_edits, routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.workloads.routes.pool_roles import Roles
from gitops_rollout.workloads.routes.pools import NoPool, Pool, with_unique_name


def update_pools(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Publish a pool for each revision that may get traffic, and retire all other pools."""
    if inputs.desired.route_obstructed:  # a user's file is in the place of the route
        return builder
    builder = _record_adopted_label(inputs, builder)
    builder = _accept_ungated_changes(_keep_published_port(inputs, _accept_service_route(builder)))
    builder = _accept_server_change(_accept_same_pools(inputs, builder))
    routed = builder.state.routed or Routed()
    # The name of a pool that this very commit deletes is not free for another selector yet.
    published = (builder.previous and builder.previous.routed) or routed
    needed: list[Pool] = []
    for gateway, revision in _needed_pools(inputs, builder):
        is_serving = gateway is routed.route and not needed  # stable's pool in the published route
        build = routing.build_published_pool if is_serving else routing.build_revision_pool
        try:
            pool = build(inputs.kind, inputs.key, builder.state, builder.history[revision], gateway)
        except NoPool as error:
            builder = builder.note("TRAFFIC_REFUSED", str(error))
            continue
        others = (other for other in published.known_pools if other.selector != pool.selector)
        pool = with_unique_name(pool, (*needed, *routed.known_pools, *others))
        if pool not in needed:
            needed.append(pool)
            is_new = pool not in (*routed.pools, *routed.retiring)
            builder = _warn_of_undeclared_port(inputs, builder, pool, gateway) if is_new else builder
    names = {pool.name for pool in needed}
    unneeded = [
        _without_unused_picker(builder, pool)
        for pool in (*routed.pools, *routed.retiring)
        if pool.name not in names
    ]
    names.update(pool.name for pool in unneeded)
    removed = tuple(pool for pool in routed.removed if pool.name not in names)
    return _store_routed(
        builder, replace(routed, pools=tuple(needed), retiring=tuple(unneeded), removed=removed)
    )


def _record_adopted_label(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the label that was read from the cluster, for as long as a route in one object may need it."""
    routed = builder.state.routed or Routed()
    is_needed = routing.may_need_adopted_label(inputs.kind, builder.state)
    label = (inputs.desired.adopted_label or routed.adoptedLabel) if is_needed else None
    return (
        builder
        if label == routed.adoptedLabel
        else _store_routed(builder, replace(routed, adoptedLabel=label))
    )


def _accept_service_route(builder: PlanBuilder) -> PlanBuilder:
    """Attach, change or detach a Service route without a gate: between rollouts, that moves no request."""
    state = builder.state
    routed = state.routed or Routed()
    wanted = routing.wanted_route(state)
    terms = wanted.to_json() if wanted is not None and wanted.services else None
    if state.candidate is not None or terms == routed.terms or route_of(state).is_generated:
        return builder
    return _store_routed(builder, replace(routed, terms=terms))


def _record_adopted_pods(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the facts that keep an adopted object apart from its successor, until one of them is gone."""
    state, desired = builder.state, inputs.desired
    graphs = []
    for graph in state.graphs:
        selector, count = graph.podSelector, graph.liveCount
        if len(state.graphs) < 2:
            selector = count = None
        elif graph.revision == state.stable and desired.pod_selector is not None:
            selector = desired.pod_selector
        elif graph.revision == state.candidate and desired.candidate_count is not None:
            count = desired.candidate_count
        graphs.append(replace(graph, podSelector=selector or None, liveCount=count or None))
    return builder if tuple(graphs) == state.graphs else builder.with_state(graphs=tuple(graphs))


def record_kept_fields(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the fields of other objects that the revisions need."""
    fields = inputs.desired.kept_fields
    return builder if fields is None else builder.with_state(kept=fields)


def record_services(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the Services that follow the rollout."""
    builder = _record_adopted_pods(inputs, builder)
    services = inputs.desired.services
    if services is None or services == builder.state.followed_services:
        return builder
    return _store_routed(builder, replace(builder.state.routed or Routed(), services=services))


def _without_unused_picker(builder: PlanBuilder, pool: Pool) -> Pool:
    """Drop a retiring pool's picker at once if it was never attached, and so has no prune protection.

    The API server may have refused it. It would then keep the corrected template from ever being synced.
    """
    before, picker = builder.previous.routed if builder.previous else None, pool.picker
    if picker is None or picker.template is None or before is None:
        return pool
    if pool not in before.pools or before.uses_picker_of(pool):
        return pool
    return replace(pool, picker=replace(picker, template=replace(picker.template, objects=())))


def _keep_published_port(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record a sidecar's port that an earlier release chose by default, so that only a gate changes it.

    The sidecar may be a proxy that requests are meant to pass.
    """
    routed, stable = builder.state.routed, builder.history.get(builder.state.stable)
    if (
        routed is None
        or stable is None
        or routed.route is None
        or routing.with_kept_port(builder.state, routed.route, stable.id).port
        or routed.route.model_routing
    ):
        return builder
    endpoint = inputs.kind.endpoint(stable.text, inputs.key.name, routed.route.component)
    ports = [pool.port for pool in routed.pools if pool.revision == stable.id and pool.ours]
    if endpoint is None or not ports or any(endpoint.ports.get(port, True) for port in ports):
        return builder
    return builder.with_state(routed=replace(routed, terms=replace(routed.route, port=ports[0]).to_json()))


def _store_routed(builder: PlanBuilder, routed: Routed) -> PlanBuilder:
    """Store the route state, or None if there is no route and no pool."""
    return builder.with_state(routed=None if routed == Routed() else routed)


def _accept_ungated_changes(builder: PlanBuilder) -> PlanBuilder:
    routed = builder.state.routed
    wanted = routing.wanted_route(builder.state)
    if routed is None or routed.route is None or wanted is None or routed.route == wanted:
        return builder
    followed = route_edits.follow_source(routed.route, wanted)
    return (
        builder
        if followed == routed.route
        else builder.with_state(routed=replace(routed, terms=followed.to_json()))
    )


def _accept_server_change(builder: PlanBuilder) -> PlanBuilder:
    """Record a changed ModelServer without a gate if no running revision uses it, and say which do not."""
    state = builder.state
    published, wanted = routing.published_route(state), routing.wanted_route(state)
    if published is None or wanted is None or state.routed is None:
        return builder
    if published != wanted and model_servers.changes_no_object(state, published, wanted):
        builder = builder.with_state(routed=replace(state.routed, terms=wanted.to_json()))
    kept = model_servers.describe_kept_servers(state, wanted)
    return builder.note("MODEL_SERVER_KEPT", kept) if kept else builder


def _accept_same_pools(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Accept changed settings of the pools without a gate if no running revision gets another pool.

    For example, the user deletes `adopt` after the first rollout, or a new revision adds a role or a port. No
    object would change, so a gate would have nothing to approve.
    """
    state = builder.state
    published, wanted = routing.published_route(state), routing.wanted_route(state)
    if published is None or wanted is None or state.routed is None or published == wanted:
        return builder
    settings = replace(published, adopt=wanted.adopt)
    if published.backend is Backend.POOL:
        settings = replace(
            settings,
            component=wanted.component,
            pool_roles=wanted.pool_roles,
            port=wanted.port,
            picker=wanted.picker,
            backend_settings=wanted.backend_settings,
        )
    if settings != wanted:
        return builder
    try:
        for revision in filter(None, map(builder.history.get, (state.stable, state.candidate))):
            before, after = (
                routing.build_revision_pool(inputs.kind, inputs.key, state, revision, gateway)
                for gateway in (published, wanted)
            )
            if not before.same(after):
                return builder
    except NoPool:
        return builder
    return builder.with_state(routed=replace(state.routed, terms=wanted.to_json()))


def _warn_of_undeclared_port(
    inputs: PlanInput, builder: PlanBuilder, pool: Pool, gateway: Gateway
) -> PlanBuilder:
    """Warn if no main container declares a new pool's port. Nothing in the cluster would report that."""
    roles = Roles(inputs.kind, builder.history[pool.revision].text, inputs.key.name)
    members = roles.list_members(gateway.pool_roles) if gateway.pool_roles else [gateway.component]
    for role in members:
        endpoint = inputs.kind.endpoint(roles.spec_text, roles.object_name, role)
        ports = endpoint.ports if endpoint is not None else {}
        # A ModelServer's port is the user's own, and many specs declare none.
        if ports.get(pool.port) or (pool.server is not None and not ports):
            continue
        if pool.port in ports and len(members) > 1:  # a sidecar of decode calls prefill
            continue
        declared = ", ".join(str(port) for port, main in ports.items() if main) or "none"
        where = (
            "only a sidecar declares it" if pool.port in ports else f"its main container declares {declared}"
        )
        builder = builder.note("PORT_UNDECLARED", f"{pool.name} sends to port {pool.port} of {role}: {where}")
    return builder


def _needed_pools(inputs: PlanInput, builder: PlanBuilder) -> list[tuple[Gateway, str]]:
    """Return the (route configuration, revision) pairs that need a pool.

    These are stable and the candidate under the published configuration, and stable under the wanted one.
    """
    state = builder.state
    published, wanted = routing.published_route(state), routing.wanted_route(state)
    pairs = [(published, state.stable), (published, state.candidate), (wanted, state.stable)]
    if _needs_pool_before_first_step(inputs, builder):
        pairs.append((published, state.offered))
    return [
        (gateway, revision) for gateway, revision in pairs if gateway is not None and revision is not None
    ]


def _needs_pool_before_first_step(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the offered revision's first step must wait until its pool is applied.

    In an in-place graph that step stops routers of stable, and the new ones are not bound without the pool.
    """
    state = builder.state
    if state.phase is not RolloutPhase.OFFERED or not strategy_traits(inputs.kind).has_graph_partitions:
        return False
    return not routing.why_traffic_refused(inputs.kind, builder.history, state)


def delete_retired_objects(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Delete the retiring pools and the orphans (unapproved objects on the branch) when a gate is taken.

    With `proof: Manual`, the merge confirms that their prune protection is off in the cluster. With `proof:
    Cluster`, the output must be observed to be live.
    """
    routed = builder.state.routed
    applied = builder.policy.proof is Proof.MANUAL or inputs.observation.answer_to(LIVE) is Answer.YES
    if applied and builder.state.orphans:
        builder = builder.with_state(orphans={})
    if routed is None or not applied:
        return builder
    return _store_routed(builder, _remove_retiring_pools(inputs, builder, routed))


def _remove_retiring_pools(inputs: PlanInput, builder: PlanBuilder, routed: Routed) -> Routed:
    """Remove the retiring pools. One with a picker waits for the drain: responses stream through it."""
    with_picker = tuple(pool for pool in routed.retiring if pool.picker_template)
    drained = inputs.observation.answer_to(Fact(FactType.DRAINED, builder.state.stable))
    if builder.policy.proof is Proof.CLUSTER and drained is not Answer.YES:
        return replace(routed, retiring=with_picker, removed=())
    return replace(routed, retiring=(), removed=with_picker)


def retire_pickers(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Remove the endpoint pickers of the pools that an earlier commit removed.

    A picker has pods. So with `proof: Cluster`, its pool does not wait for a gate of the next rollout.
    """
    state, routed, before = builder.state, builder.state.routed, inputs.published.file.state
    if routed is None or before.routed is None or not routed.has_idle_pickers:
        return builder
    is_observed = builder.policy.proof is Proof.CLUSTER
    if not inputs.published.is_untouched or (
        is_observed and inputs.observation.answer_to(LIVE) is not Answer.YES
    ):
        return builder
    routed = replace(
        routed, removed=tuple(pool for pool in routed.removed if pool not in before.routed.removed)
    )
    if is_observed and state == before and state.phase is RolloutPhase.IDLE:
        routed = _remove_retiring_pools(inputs, builder, routed)
    return _store_routed(builder, routed)
