"""Render a workload's folder from its state and its recorded revisions.

The folder consists of:

- `rollout.yaml`: the state and the last approval.
- `capacity/`: the workload objects, a ControllerRevision for each recorded revision, and the copies of their
  ConfigMaps. A copy is thus published when its revision is offered, and is applied together with its pods.
- `traffic/`: the pools, the route and the router policy, if traffic is managed.

Each of a workload's objects is rendered from its revision's spec text plus the controls: the fields that
restart nothing, such as replica counts.

The published files are not an input, so manual edits are reverted. They are only reused where they are
equivalent, or where a damaged revision makes rendering impossible.
"""

import json
from dataclasses import replace
from functools import partial

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.output.render.context import RenderContext
from gitops_rollout.output.render.kustomization import render_kustomization
from gitops_rollout.output.render.object_files import (
    render_copy_file,
    render_live_object,
    render_revision_file,
)
from gitops_rollout.output.render.pins import pin_items, pin_paths, render_pins
from gitops_rollout.output.render.traffic import render_traffic, traffic_items, traffic_paths
from gitops_rollout.planner.allocation.publish import graphs_after_step
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.gate import Gate, everything_approved
from gitops_rollout.planner.state.model import Fence, Graph, RolloutFile, State, encode_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.rollout_file import (
    NAME,
    add_approval,
    render_fenced_folder,
    serialize_rollout_file,
)
from gitops_rollout.planner.state.router_bindings import ROUTER_POLICY_PATH, router_policy_body
from gitops_rollout.planner.strategies import graphs, own_sizes
from gitops_rollout.planner.strategies.planned_counts import apply_to_controls
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.worker_counts import stopped_workers


def render_router_policy(state: State) -> dict[str, bytes]:
    """Render the router policy, which lists the workers that each revision's routers may use.

    The result is empty if routers are not managed. The file is not a Kubernetes resource, so no kustomization
    lists it. The service sends it to the routers exactly as it is published at the head of the branch.
    """
    policy, bindings = state.routerPolicy, state.bindings
    if policy is None or bindings is None:
        return {}
    return {
        ROUTER_POLICY_PATH: (
            json.dumps(router_policy_body(bindings, policy.version), indent=2) + "\n"
        ).encode()
    }


def render_workload_folder(
    context: RenderContext, state: State, approved: Approval | None, history: History
) -> dict[str, bytes]:
    """Render all files of a workload's folder, by path relative to it."""
    context = context.for_strategy_of(state)
    state = replace(state, inventory=inventory(context.key, history, state))
    files = _render_files(context, state, history, state.seq)
    # The fence's digest and the seal (a checksum) are left empty here, and computed when the file is
    # rendered.
    file = RolloutFile(context.key, Fence(state.seq, ""), approved, state, seal="")
    return render_fenced_folder(serialize_rollout_file(file), state.seq, files)


def render_gate_folder(
    context: RenderContext, state: State, base: Fence, history: History, gate: Gate
) -> dict[str, bytes]:
    """Render all files of the folder as they will be once `gate` is merged.

    The rollout file gets the approval and the next `fence` value, but its state stays unchanged until the
    following pass. A gate that moves replicas also changes the workload objects, so its merge takes effect
    without a pass. `context` has the files of the commit that the gate is built on, and `base` is its
    fence.
    """
    published, context = state, context.for_strategy_of(state)
    if gate.partition is not None:
        after_merge = replace(state.published, partition=encode_partition(gate.partition), step=gate.step)
        graphs = state.graphs
        if strategy_traits(context.kind).object_per_revision:
            graphs = graphs_after_step(context.kind, history, state, gate.partition)
        published = replace(state, candidate=state.offered, published=after_merge, graphs=graphs)
    seq = state.seq + 1
    files = _render_files(context, published, history, seq)
    if state.strategy is Strategy.RECREATE:
        # A pool's selector follows in the next commit: a merge that changes one may count as void.
        files |= render_traffic(context, state, history, seq)
    approved = add_approval(context.published_files[NAME], gate.approval(str(base)))
    return render_fenced_folder(approved, seq, files)


def inventory(key: WorkloadKey, history: History, state: State) -> tuple[str, ...]:
    """List every generated object of the workload, as kind/name."""
    names = [
        f"ControllerRevision/{name}"
        for name in (*(revision.name(key) for revision in history), *history.damaged)
    ]
    objects = [f"{key.kind}/{name}" for name in _object_names(key, state)]
    copies = [f"ConfigMap/{name}" for name in _copy_names(history, state)]
    return tuple(sorted([*names, *copies, *objects, *pin_items(state), *traffic_items(key, state)]))


def _copy_names(history: History, state: State) -> set[str]:
    """Return the names of the ConfigMap copies to publish. A damaged revision may need any published one."""
    needed = {version.copy_name for revision in history for version in revision.config_maps}
    return needed | set(_inventory_names(state, "ConfigMap") if history.damaged else ())


def _inventory_names(state: State, kind: str) -> list[str]:
    return [name.partition("/")[2] for name in state.inventory if name.startswith(f"{kind}/")]


def revision_path(key: WorkloadKey, revision: Revision) -> str:
    """Return the path of a revision's ControllerRevision."""
    return f"capacity/revisions/{revision.name(key)}.yaml"


def copy_path(name: str) -> str:
    """Return the path of a ConfigMap's copy."""
    return f"capacity/configmaps/{name}.yaml"


def _object_names(key: WorkloadKey, state: State) -> list[str]:
    """List the names of the workload's objects, including leftover ones that are being removed."""
    return sorted({*(graph.name for graph in state.published_graphs(key.name)), *state.orphans})


def workload_path(kind: Kind, key: WorkloadKey, name: str) -> str:
    """Return the path of a workload object's file. The object with the workload's own name has no suffix."""
    stem, _, ending = kind.filename.rpartition(".")
    return f"capacity/{kind.filename}" if name == key.name else f"capacity/{stem}-{name}.{ending}"


def _render_files(context: RenderContext, state: State, history: History, seq: int) -> dict[str, bytes]:
    """Render all files except the rollout file. `capacity/` and `traffic/` can be applied independently."""
    return {
        **_render_capacity(context, state, history, seq),
        **render_traffic(context, state, history, seq),
        **render_router_policy(state),
    }


def generated_paths(kind: Kind, key: WorkloadKey, state: State) -> tuple[str, ...]:
    """Return the paths of the generated files for `state`. Any other file in the folder belongs to a user."""
    return (
        "rollout.yaml",
        "capacity/kustomization.yaml",
        *(workload_path(kind, key, name) for name in _object_names(key, state)),
        *(f"capacity/revisions/{name}.yaml" for name in _inventory_names(state, "ControllerRevision")),
        *map(copy_path, _inventory_names(state, "ConfigMap")),
        *pin_paths(state),
        *traffic_paths(state),
        *render_router_policy(state),
    )


def _render_capacity(context: RenderContext, state: State, history: History, seq: int) -> dict[str, bytes]:
    files = _render_workload_objects(context, state, history, seq)
    # No pod reads a ControllerRevision, so a policy that keeps no history can have them pruned at once.
    protected = _protected_revisions(state) if state.accepted.parsed_policy.revision_history_limit else set()
    for revision in history:
        path = revision_path(context.key, revision)
        before = context.published_files.get(path)
        files[path] = (
            before
            if before and context.revisions_verified
            else render_revision_file(
                context.key,
                revision,
                before,
                protect=revision.id in protected,
                outlives_app=_keeps_protection(state),
            )
        )
    for name in history.damaged:
        path = f"capacity/revisions/{name}.yaml"
        files.update({path: context.published_files[path]} if path in context.published_files else {})
    files |= _render_copies(context, state, history) | render_pins(context, state, seq)
    resources = sorted(path.removeprefix("capacity/") for path in files)
    if state.withdraw is not None and state.withdraw.unlisted:
        resources.remove(context.kind.filename)
    files["capacity/kustomization.yaml"] = render_kustomization(resources)
    return files


def _keeps_protection(state: State) -> bool:
    """Return false once a deletion is past its first stage, after which nothing has prune protection."""
    return state.withdraw is None or state.withdraw.stage == "delete"


def _protected_revisions(state: State) -> set[str | None]:
    """Return the revisions whose records and copies get prune protection: those that have or await pods.

    The offered revision counts, because the merge of its gate starts pods without a pass.
    """
    in_use = {state.stable, state.candidate, state.offered, *(graph.revision for graph in state.graphs)}
    return in_use if _keeps_protection(state) else set()


def _render_copies(context: RenderContext, state: State, history: History) -> dict[str, bytes]:
    versions = {version.copy_name: version for revision in history for version in revision.config_maps}
    in_use = (revision for revision in history if revision.id in _protected_revisions(state))
    protected = {version.copy_name for revision in in_use for version in revision.config_maps}
    files = {}
    for name in _copy_names(history, state):
        before = context.published_files.get(copy_path(name))
        if name in versions and not (before and context.revisions_verified):
            files[copy_path(name)] = render_copy_file(
                context.key,
                versions[name],
                before,
                protect=name in protected,
                outlives_app=_keeps_protection(state),
            )
        elif before is not None:
            files[copy_path(name)] = before
    return files


def _render_workload_objects(
    context: RenderContext, state: State, history: History, seq: int
) -> dict[str, bytes]:
    """Render the files of the workload's objects."""
    files = {}
    # Orphans appeared on the branch without approval. They lose their prune protection before being removed.
    for name, orphan in state.orphans.items():
        path = workload_path(context.kind, context.key, name)
        files[path] = render_live_object(orphan, context.reusable_file(path), seq, protect=False)
    for graph in state.published_graphs(context.key.name):
        path = workload_path(context.kind, context.key, graph.name)
        value = _render_object(context, state, history, graph)
        if value is None:
            # The revision is damaged and cannot be rendered. Keep the published file until it is repaired.
            files[path] = context.published_files[path]
            continue
        # At the stage "leaving", the object is about to be removed.
        is_released = state.withdraw is not None and state.withdraw.stage == "release"
        protect = (_keeps_protection(state) or is_released) and graph.stage != "leaving"
        value = context.kind.fit_to_published(
            value, partial(read_object, context.published_files.get(path, b""))
        )
        named = _with_name(context.key, graph.name, value)
        files[path] = render_live_object(named, context.reusable_file(path), seq, protect=protect)
    return files


def _render_object(context: RenderContext, state: State, history: History, graph: Graph) -> Object | None:
    """Render one workload object; None if its revision cannot be read."""
    kind = context.kind
    state = own_sizes.with_current_counts(kind, state)  # a gate's commit has the next counts already
    controls = state.accepted.controls
    planned = state.planned.get(graph.name, {})
    if not strategy_traits(kind).object_per_revision:
        # Both revisions share one object, and a partition divides the replicas between them.
        revision = history.get(_revision_to_render(kind, state))
        if revision is None:
            return None
        is_stable = revision.id == state.stable
        # Reordering stable's roles makes the controller notice a rollback.
        text = kind.reorder_components(revision.text, state.turns) if is_stable else revision.text
        # `released` lists the components whose replica counts are left out because a scaling adapter owns
        # them.
        controls = kind.without_counts(strategy_of(kind).controls_to_render(kind, state), graph.released)
        if state.is_waking and state.candidate is None:
            controls = kind.with_counts(controls, stopped_workers(kind, text, controls))
        if state.is_parked:
            # Protect all replicas with a partition, so that a controller upgrade cannot restart them.
            controls = kind.parked(controls)
        partition = _partition_to_render(kind, state)
        controls = apply_to_controls(kind, text, kind.without_counts(controls, graph.released), planned)
        injection = graphs.pod_injection(revision, graph)
        return kind.render(graphs.published_text(text, graph), controls, injection, partition)
    # Each revision has its own object.
    revision = history.get(graph.revision)
    if revision is None:
        return None
    controls = apply_to_controls(kind, revision.text, graphs.graph_controls(kind, controls, graph), planned)
    # Stable stays parked during a rollout: its groups may have the hash of an earlier controller.
    if graph.revision == state.stable and state.accepted.parsed_policy.parking and not state.unparked:
        controls = kind.parked(controls)
    return graphs.render_graph(kind, context.key.namespace, revision, controls, graph)


def _partition_to_render(kind: Kind, state: State) -> Thresholds | None:
    partition = state.partition
    if state.candidate is None or partition is None:
        return None
    # Kthena records the roles' partitions when it creates a group, and may create no more once they differ.
    is_by_role = strategy_traits(kind).rolls_back_by_template and WHOLE not in partition
    return None if state.is_waking and is_by_role and not any(partition.values()) else partition


def _revision_to_render(kind: Kind, state: State) -> str:
    """Return the id of the revision to render, for a workload that is a single object.

    When a workload is scaled to zero, Kthena adopts whatever template it is given as its current revision. So
    stable is rendered then, unless the candidate is approved for all replicas and all traffic. Scaling up
    again thus starts stable pods.
    """
    if state.candidate is None or state.phase is RolloutPhase.ROLLING_BACK:
        return own_sizes.counted_revision(kind, state)
    has_replicas = any(kind.counts(state.accepted.controls).values())
    # `routed` is set if the service manages traffic. `weight` is the candidate's percentage of it.
    traffic_is_split = state.routed is not None and state.published.weight != 100
    return (
        state.candidate
        if has_replicas or (everything_approved(kind, state) and not traffic_is_split)
        else state.stable
    )


def _with_name(key: WorkloadKey, name: str, value: Object) -> Object:
    return {
        **value,
        "metadata": {**mapping(value.get("metadata")), "name": name, "namespace": key.namespace},
    }
