"""Work out how generated routes and workload folders fit into the rest of the output.

Three things depend on more than a single workload's plan: which workload folders the aggregate kustomizations
list, which routes of the source are withheld because a generated route replaces them, and whether a
user's file or route conflicts with a generated one.

Terms:
- A workload's folder has the subfolders `capacity` (its objects and revisions) and `traffic` (route and
  pools). An aggregate kustomization lists one of these subfolders for all workloads.
- The generated route is the one that the service writes to split traffic between revisions. The policy
  can name a route in the source that it `replaces`. Both are published at first (`routed.stage` is "beside").
  The takeover is finished at the stage "alone", and the source's route then loses the workload's rules.
- A workload is "planned" if the planner ran for it in this pass, and "unchanged" if it was skipped because
  its inputs are the same as in the last pass.
"""

import re
from collections.abc import Collection, Iterator, Mapping

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.published_state import Unpublished
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.output.render.traffic import ADDRESS_PREFIX, KUSTOMIZATION, ROUTE_PATHS
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.objects.passthrough import object_path
from gitops_rollout.reconcile.objects.shared_routes import UserRoutes, divide_routes
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.parsed_source import ObjectKey, route_key
from gitops_rollout.source.passthrough.followed_services import list_addresses
from gitops_rollout.source.passthrough.selectors import replaced_objects
from gitops_rollout.workloads.registry import exposure_of
from gitops_rollout.workloads.routes.gateway_api.ownership import backends_of, list_rules
from gitops_rollout.workloads.routes.kthena import selection
from gitops_rollout.workloads.routes.kthena.objects import match_labels, target_names

_GENERATED_TRAFFIC_PATH = re.compile(
    r"traffic/((httproute|modelroute|kustomization|(pool|service|address|modelserver|referencegrant)-.*)\.yaml"
    r"|picker-r[0-9a-f]{10}(-[0-9a-f]{6})?-(deployment|service|destinationrule)\.yaml"
    r"|httproute-.+-rollout(-.+)?\.yaml|router-policy\.json)$"
)
"""Matches the paths in a workload's folder that are reserved for generated traffic files."""
States = Mapping[WorkloadKey, State | None]
"""The state after this pass of every planned workload; None if the workload is removed."""


def folders_after_pass(
    snapshot: Snapshot, subfolder: str, states: States, unchanged_workloads: Collection[str]
) -> list[str]:
    """List the workload folders, as namespace/name, that have `subfolder` after this pass.

    `subfolder` is `capacity` or `traffic`. The `unchanged_workloads` stay listed. Any other folder that was
    not planned is checked for a kustomization first, because listing a folder without one would break the
    kustomize build for all workloads.
    """
    output = snapshot.output
    # Planned workloads: the new state decides. Each has `capacity`; only one with managed traffic (`routed`)
    # has `traffic`.
    after = {
        (key.namespace, key.name)
        for key, state in states.items()
        if state is not None and (subfolder == "capacity" or state.routed is not None)
    }
    planned = {(key.namespace, key.name) for key in states}
    unchanged = {
        (key.namespace, key.name) for key in snapshot.workload_kinds if str(key) in unchanged_workloads
    }
    # Unchanged workloads: avoid reading their folders. For `traffic`, trust the published aggregate, and
    # check only those that ask for a route but are missing from it. After a manual edit, check all.
    still_listed = unchanged & output.workload_trees.keys()
    if subfolder == "traffic":
        with_route = {(key.namespace, key.name) for keys in snapshot.owned_routes.values() for key in keys}
        if not snapshot.own_commits.is_untouched(output.path("_traffic", "kustomization.yaml")):
            with_route = still_listed
        listed = output.routed_workloads()
        unlisted = {
            folder
            for folder in still_listed & (with_route - listed)
            if output.has_kustomization(*folder, subfolder)
        }
        still_listed = (still_listed & listed) | unlisted
    # All other folders, such as those of blocked workloads and of users.
    others = output.workload_trees.keys() - planned - unchanged
    after |= still_listed | {folder for folder in others if output.has_kustomization(*folder, subfolder)}
    return [f"{namespace}/{name}" for namespace, name in after]


def plan_user_routes(snapshot: Snapshot, states: States) -> UserRoutes:
    """Divide the replaced routes, and keep a route with the name of a generated one from being added."""
    routes = divide_routes(snapshot, states)
    name_clashes = {
        object_path(route)
        for route, owners in snapshot.owned_routes.items()
        if route in snapshot.source.passthrough
        and any(
            snapshot.output.has_file(owner.namespace, owner.name, ROUTE_PATHS[route.kind]) for owner in owners
        )
    }
    routes.withheld |= name_clashes - snapshot.passthrough.published_keys.keys()
    return routes


def find_route_conflict(
    snapshot: Snapshot,
    location: WorkloadLocation,
    published: PublishedState | Unpublished,
    gateway: Gateway | None,
) -> Problem | None:
    """Return a problem if a user's file or route conflicts with the workload's generated route.

    Users' files are never adopted or overwritten. `gateway` is None if the policy asks for no route.
    """
    if gateway is not None and not gateway.services:
        for route in gateway.routes:
            for file in _conflicting_files(snapshot, location, published, route):
                message = (
                    f"the route {route.name} of {location.key} needs this path, but your file is here and "
                    "stays untouched. Move it, or name it under route"
                )
                return Problem(file=file, code="ROUTE_NOT_OWNED", message=message)
        return None
    if gateway is not None or _will_keep_address(location, published):
        for path in _read_users_files(snapshot, location, published):
            is_needed = gateway or path.startswith((ADDRESS_PREFIX, KUSTOMIZATION))
            if is_needed and _GENERATED_TRAFFIC_PATH.match(path):
                message = (
                    f"the Services of {location.key} need this path, but your file is here and stays "
                    "untouched. Move it"
                )
                return Problem(file=f"{location.folder}/{path}", code="ROUTE_NOT_OWNED", message=message)
    if gateway is None and isinstance(published, PublishedState):
        return _find_detach_obstacle(snapshot, location, published)
    return None


def _will_keep_address(location: WorkloadLocation, published: PublishedState | Unpublished) -> bool:
    """Return whether a rollout is renaming an object whose controller has created a Service for clients."""
    if not isinstance(published, PublishedState):
        return False
    state = published.file.state
    stable = published.history.get(state.stable)
    return bool(
        state.graph(state.offered) and stable and list_addresses(location.kind, location.key, stable.text)
    )


def _read_users_files(
    snapshot: Snapshot, location: WorkloadLocation, published: PublishedState | Unpublished
) -> dict[str, bytes]:
    generated = published.file.files if isinstance(published, PublishedState) else {}
    files = location.files(snapshot.output.head) if snapshot.output.head else {}
    return {path: raw for path, raw in files.items() if path not in generated}


def find_dead_backend(
    snapshot: Snapshot, key: WorkloadKey, published: PublishedState, wanted: Gateway | None
) -> Problem | None:
    """Return a problem if an HTTPRoute would be handed back with a backend that a rollout has deleted."""
    state = published.file.state
    gateway = routing.published_route(state)
    object_name = routing.object_name(state, state.stable) or key.name
    stable = published.history.get(state.stable)
    if gateway is None or stable is None or object_name == key.name:
        return None
    source = snapshot.source
    kept = {("Service", service.name) for service in state.followed_services}
    deleted = exposure_of(stable.text, key, stable.injection).generated - kept
    replaced = replaced_objects(source, key, wanted)
    for generated in gateway.routes:
        route = route_key(key.namespace, generated.route_kind, generated.replaces)
        if route not in source.passthrough or route in replaced:
            continue
        for kind, name in sorted(
            backends_of(list_rules(source.passthrough[route].value), key.namespace) & deleted
        ):
            if not source.passthrough.neighbours(key.namespace).get(kind, name):
                message = (
                    f"the generated route of {key} stays, because {route.kind} {route.name} sends requests "
                    f"to {kind} {name}, which was deleted with an earlier revision. Write "
                    f"{name.replace(key.name, object_name, 1)} instead"
                )
                return Problem(file=source.passthrough.file(route), code="DETACH_BLOCKED", message=message)
    return None


def _find_detach_obstacle(
    snapshot: Snapshot, location: WorkloadLocation, published: PublishedState
) -> Problem | None:
    """Return a problem if the user's ModelRoute would take over again, but its ModelServer selects no pod.

    That happens if it selects by the workload's name, which a Parallel rollout has retired since.
    """
    state, key, others = published.file.state, location.key, snapshot.source.passthrough
    gateway = routing.published_route(state)
    if gateway is None or gateway.model_routing is None or state.candidate is not None:
        return None
    name = gateway.model_routing.server_name
    object_name = routing.object_name(state, state.stable) or key.name
    route = others.router_objects.routes.get((key.namespace, gateway.replaces))
    server = others.router_objects.servers.get((key.namespace, name))
    endpoints = selection.role_endpoints(location.kind, published.history[state.stable].text, object_name)
    if name not in target_names(route) or (
        server and selection.matching_roles(match_labels(server.get("spec")), endpoints)
    ):
        return None
    message = (
        f"the generated route of {key} stays, because ModelRoute {gateway.replaces} would answer 404: "
        f"ModelServer {name} selects none of its pods. Select labels that every revision carries, or "
        f"{selection.NAME_LABEL}: {object_name}"
    )
    file = others.file(route_key(key.namespace, gateway.route_kind, gateway.replaces))
    return Problem(file=file, code="DETACH_BLOCKED", message=message)


def _conflicting_files(
    snapshot: Snapshot, location: WorkloadLocation, published: PublishedState | Unpublished, gateway: Gateway
) -> Iterator[str]:
    """Yield the files, in the source and the output, that claim the route's name or a generated path."""
    key, output, source = location.key, snapshot.output, snapshot.source
    route = route_key(key.namespace, gateway.route_kind, gateway.name)
    if route in source.passthrough:
        yield source.passthrough.file(route)
    yield from (
        source.policies.revision_rollouts[owner].file
        for owner in snapshot.owned_routes.get(route, ())
        if owner != key
    )
    if output.head is None:
        return
    for path, raw in _read_users_files(snapshot, location, published).items():
        if _GENERATED_TRAFFIC_PATH.match(path) or _is_route(raw, route):
            yield f"{location.folder}/{path}"
    folder = f"{key.namespace}/{OTHERS}"
    listing = snapshot.passthrough.listings.get(folder) or output.listing(folder)
    for name, raw in listing.files.items():
        if _is_route(raw, route):
            yield output.path(folder, name)


def _is_route(raw: bytes, route: ObjectKey) -> bool:
    if route.kind.encode() not in raw:
        return False
    names = ((at(value, "kind"), at(value, "metadata", "name")) for value in load_published(raw))
    return (route.kind, route.name) in names
