"""Recover the Services that follow a workload: its generated addresses, and the users' rewritten ones."""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.cluster.observe.own_objects import OwnObjects
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.followed_service import FollowedService
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Routed
from gitops_rollout.planner.traffic import routing
from gitops_rollout.source.passthrough.followed_services import list_addresses
from gitops_rollout.workloads.autoscalers.targets import FOLLOWS, restore_source_spec
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.routes.pickers.render import POOL_LABEL


def is_address(live: Object) -> bool:
    """Return whether a generated object is an address, and not a revision's pool or a pool's picker."""
    labels = mapping(at(live, "metadata", "labels"))
    return live["kind"] == "Service" and labels.keys().isdisjoint((REVISION_LABEL, POOL_LABEL))


def with_live_services(
    inputs: PlanInput, builder: PlanBuilder, own: OwnObjects, written: Collection[str]
) -> PlanBuilder:
    """Record the followed Services that run. `written` names those of the source. Raises Refused."""
    services = tuple(sorted(_read_services(inputs, builder, own, written), key=lambda service: service.name))
    if not services:
        return builder
    return builder.with_state(routed=replace(builder.state.routed or Routed(), services=services))


def _read_services(
    inputs: PlanInput, builder: PlanBuilder, own: OwnObjects, written: Collection[str]
) -> Iterator[FollowedService]:
    key = inputs.key
    state = builder.state
    kind = inputs.kind.under(state.strategy)
    spec = builder.history[state.stable].text
    route = routing.effective_route(state)
    addresses = list_addresses(kind, key, spec)
    is_renamed = any(graph.name != key.name for graph in state.graphs)
    for live in own.services:
        name = text(at(live, "metadata", "name"))
        component = addresses.get(name) or (route.component if route else kind.entry_component(spec))
        selectors = {state.stable: _read_selector(live)}
        owners = sequence(at(live, "metadata", "ownerReferences"))
        is_owned = any(at(owner, "controller") for owner in owners)
        # An export leaves an address without our labels.
        is_exported = name in addresses and is_renamed and not is_owned and name not in written
        if is_exported or (live in own.traffic and is_address(live)):
            endpoint = kind.endpoint(spec, key.name, component)
            if endpoint is None or not endpoint.service_ports:
                raise Refused(f"no component serves its address {name}. Restore the output branch")
            yield FollowedService(
                name, component, ports=endpoint.service_ports, selectors=selectors, owned=is_owned
            )
        elif at(live, "metadata", "annotations", FOLLOWS) == f"{key.kind}/{key.name}":
            yield FollowedService(name, component, _read_selector(restore_source_spec(live)), (), selectors)


def _read_selector(service: Object) -> dict[str, str]:
    return {name: text(value) for name, value in mapping(at(service, "spec", "selector")).items()}
