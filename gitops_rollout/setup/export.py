"""Turn the output branch into plain manifests, for a team that stops using gitops-rollout.

The source cannot serve for that: its specs lack the revision labels, the names of ConfigMap copies and, under
Parallel, the objects' names, so applying them would restart every pod. Nothing here writes a file.
"""

import base64
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object, at, mapping, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import (
    list_open_variables,
)
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.scaled_counts import with_live_counts
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.sync_status import compare_with_live
from gitops_rollout.output.listing import Output, read_output, read_workload_kind
from gitops_rollout.output.manifests import PublishedManifest, read_manifests
from gitops_rollout.output.object_names import ObjectName, change_number_of
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import read_published_state
from gitops_rollout.output.render.kustomization import GENERATED_HEADER, render_kustomization
from gitops_rollout.output.render.namespace_patches import FolderNamespacer, PatchTarget, read_patch_targets
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.phases.output_branch.orphans import has_no_replicas
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.snapshot import unknown_kind_problem
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.source.passthrough.edits.finder import WATCHED_KINDS
from gitops_rollout.workloads.autoscalers.targets import FOLLOWS, SOURCE_SPEC, restore_source_spec
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.routes.pickers.render import picker_files
from gitops_rollout.workloads.values import without

_KUSTOMIZATION = "kustomization.yaml"


@dataclass(frozen=True, slots=True)
class ExportedObject:
    """One manifest of the export."""

    path: str
    name: ObjectName
    value: Object
    raw: bytes
    needs_namespace_patch: bool = False
    """Whether its kustomization must add the namespace, because editing it would break a SOPS checksum."""

    def with_value(self, value: Object) -> ExportedObject:
        return replace(self, value=value, raw=emit(value).encode())


@dataclass(slots=True)
class Export:
    """The manifests of one output commit. They may be written only if there are no `obstacles`."""

    commit: str
    objects: list[ExportedObject] = field(default_factory=list)
    left_out: list[ObjectName] = field(default_factory=list)
    """The published objects that nothing running needs. They stay in the cluster."""
    verified: bool = False
    """Whether the cluster was compared. A warning names each object that could not be."""
    warnings: list[str] = field(default_factory=list)
    obstacles: list[str] = field(default_factory=list)

    def render_files(self) -> dict[str, bytes]:
        """Return every file by its path: the manifests, a kustomization per folder, and one for all."""
        by_folder: dict[str, list[ExportedObject]] = {}
        for exported in self.objects:
            by_folder.setdefault(exported.path.rpartition("/")[0], []).append(exported)
        files = {exported.path: exported.raw for exported in self.objects}
        for folder, objects in by_folder.items():
            targets = [_patch_target(exported.name) for exported in objects if exported.needs_namespace_patch]
            namespacer = FolderNamespacer(folder, folder.partition("/")[0], {}, {}, frozenset(), targets)
            names = sorted(exported.path.rpartition("/")[2] for exported in objects)
            kustomization = render_kustomization(names, namespacer.render_patches())
            files[f"{folder}/{_KUSTOMIZATION}"] = kustomization.removeprefix(GENERATED_HEADER.encode())
        root = render_kustomization(sorted(by_folder)).removeprefix(GENERATED_HEADER.encode())
        return dict(sorted({**files, _KUSTOMIZATION: root}.items()))


def plan_export(runner: PipelineRunner) -> Export:
    """Read the head of the output branch, and compare it with the cluster if the pipeline names one."""
    branch = f"refs/heads/{runner.pipeline.output.branch}"
    refs = runner.output.refs(branch)
    runner.output.fetch(refs)
    output = read_output(runner.output, refs.get(branch), runner.pipeline.output.root)
    export = Export(output.head or "")
    own_commits = OwnCommits(runner.output, output.root, runner.committer, export.commit)
    for namespace, name in sorted(output.workload_trees):
        key = WorkloadKey(namespace, read_workload_kind(output, namespace, name) or "", name)
        if key.kind in runner.kinds:
            location = WorkloadLocation(runner.output, output.root, key, runner.kinds[key.kind])
            _add_workload(export, output, location, own_commits)
        elif key.kind:
            export.obstacles.append(str(unknown_kind_problem(output, namespace, name)))
        elif any(output.has_file(namespace, name, path) for path in ("rollout.yaml", "capacity")):
            export.obstacles.append(_describe_damage(output.path(namespace, name, "rollout.yaml")))
        else:
            export.warnings.append(_describe_user_file(output.path(namespace, name)))
    for folder in output.passthrough_folders():
        _add_passthrough_folder(export, output, folder)
    if not export.objects and not export.obstacles:
        raise Refused("nothing is published on the output branch, so there is nothing to export")
    if runner.cluster_observer is not None and not export.obstacles:
        _compare_with_cluster(export, runner.cluster_observer)
    return export


def _add_workload(export: Export, output: Output, location: WorkloadLocation, commits: OwnCommits) -> None:
    key, ref = location.key, workload_ref(location.key)
    published = read_published_state(location, export.commit, None, commits)
    if not isinstance(published, PublishedState) or published.damage:
        problem = published.damage[0] if isinstance(published, PublishedState) else published
        export.obstacles.append(
            f"{ref}: {problem}" if isinstance(problem, Problem) else _describe_damage(location.folder)
        )
        return
    state = published.file.state
    if unfinished := _describe_unfinished(location.kind, state, ref):
        export.obstacles.append(f"{ref}: {unfinished}")
        return
    if not published.is_untouched:
        export.obstacles.append(f"{ref}: no pass has read its last merge or edit; run: gitops-rollout once")
        return
    copies_in_use = {
        version.copy_name
        for graph in state.published_graphs(key.name)
        for version in published.history[graph.revision].config_maps
        if version.uses_copy
    }
    retired = (*state.routed.retiring, *state.routed.removed) if state.routed else ()
    if state.routed is not None and route_of(state).selects_pods:
        retired += state.routed.pools  # only probes and checks use them
    addresses = {service.name for service in state.followed_services if service.is_generated}
    retired_pools = {f"traffic/{name}" for pool in retired for name in (pool.filename, *picker_files(pool))}
    folder = f"{key.namespace}/{key.name}"
    for manifest in read_manifests(output, folder):
        kind, name = manifest.name.kind, manifest.name.name
        if manifest.file not in published.file.files:
            continue  # a user's file, which is reported below
        is_unused_copy = kind == "ConfigMap" and name not in copies_in_use
        is_orphan = kind == key.kind and name in state.orphans
        if kind == "ControllerRevision" or is_unused_copy or is_orphan or manifest.file in retired_pools:
            export.left_out.append(manifest.name)
        else:
            prefix = "configmap-" if kind == "ConfigMap" else ""
            path = f"{folder}/{prefix}{manifest.file.rpartition('/')[2]}"
            exported = _read_object(output, path, manifest)
            is_address = kind == "Service" and name in addresses
            export.objects.append(
                exported.with_value(_as_plain_address(exported)) if is_address else exported
            )
    user_files = sorted(location.files(export.commit).keys() - published.file.files.keys())
    export.warnings += [_describe_user_file(f"{location.folder}/{path}") for path in user_files]
    export.warnings += [f"{ref}: {caveat}" for caveat in _list_caveats(state)]


def _as_plain_address(exported: ExportedObject) -> Object:
    """Return a generated address without its owner, prune protection and bookkeeping."""
    return {**exported.value, "metadata": {"name": exported.name.name, "namespace": exported.name.namespace}}


def _without_rewrite_record(exported: ExportedObject) -> ExportedObject:
    """Keep a followed selector and the kept fields, and drop the annotations about them."""
    is_rewritten = (
        at(exported.value, "metadata", "annotations", SOURCE_SPEC) and exported.name.kind in WATCHED_KINDS
    )
    if not is_rewritten and at(exported.value, "metadata", "annotations", FOLLOWS) is None:
        return exported
    return exported.with_value({**restore_source_spec(exported.value), "spec": exported.value.get("spec")})


def _describe_unfinished(kind: Kind, state: State, ref: str) -> str:
    """Return the change that a workload is in the middle of, with the remedy; empty if it is at rest."""
    if state.offered is not None:
        return f"a rollout is in progress; finish it, or run: gitops-rollout abort {ref}"
    routed = state.routed
    kind = kind.under(state.strategy)
    has_running_orphan = not all(has_no_replicas(kind, orphan) for orphan in state.orphans.values())
    if state.withdraw is not None:
        change = "its deletion"
    elif state.candidate is not None or state.autoscaling is not None:
        change = "a rollout or rollback"
    elif any(record.target is not None for records in state.planned.values() for record in records.values()):
        change = "the resizing of its workers"
    elif has_running_orphan or any(graph.stage != "serving" for graph in state.graphs):
        change = "the removal of an old object"
    elif routed is not None and routed.stage != "alone":
        change = "a change of its route"
    else:
        return ""
    return f"{change} is not finished; for the next step, run: gitops-rollout status"


def _list_caveats(state: State) -> Iterator[str]:
    if state.rejected is not None or state.held is not None:
        yield f"the export has the running revision {state.stable}, and the source has another"
    for service in state.followed_services:
        if service.owner is not None:
            yield (
                f"Service {service.name} may still belong to the original object. Apply the export only once "
                "that is gone from the cluster"
            )
    for records in state.planned.values():
        if names := sorted(name for name, record in records.items() if record.count is not None):
            yield (
                f"its planner has not scaled {' and '.join(names)} yet, so the export still sets `replicas` "
                "there. Remove that once it has, with any `scalingAdapter` that the source lacks"
            )
    if state.is_parked:
        yield "it is parked, so a changed template reaches no pod until you remove its partition"
    if state.bindings is not None:
        yield "its router policy is left out, and nothing will send it to a router that restarts"


def _add_passthrough_folder(export: Export, output: Output, folder: str) -> None:
    listing = output.listing(folder)
    if not listing.generated_names and listing.kustomization != render_kustomization((), ()):
        export.obstacles.append(_describe_damage(output.path(folder, _KUSTOMIZATION)))
        return
    patched = read_patch_targets(listing.kustomization)
    for manifest in read_manifests(output, folder):
        if not (manifest.name.kind and manifest.name.name) or "/" in manifest.file:
            export.obstacles.append(_describe_damage(output.path(folder, manifest.file)))
            continue
        exported = _without_rewrite_record(_read_object(output, f"{folder}/{manifest.file}", manifest))
        if _patch_target(manifest.name) in patched:
            exported = (
                replace(exported, needs_namespace_patch=True)
                if "sops" in manifest.value
                else exported.with_value(_with_namespace(exported))
            )
        export.objects.append(exported)
        if names := list_open_variables(manifest.value):
            export.warnings.append(
                f"{manifest.name} has the variables {', '.join(names)}: apply it only with Flux's postBuild"
            )
    user_files = sorted(listing.files.keys() - listing.generated_names)
    export.warnings += [_describe_user_file(output.path(folder, name)) for name in user_files]


def _compare_with_cluster(export: Export, observer: ClusterObserver) -> None:
    """Require that each object is live as published, and carry over counts that were scaled since."""
    for index, exported in enumerate(export.objects):
        name, value = exported.name, exported.value
        live = observer.live(_with_namespace(exported))
        if isinstance(live, Unreadable):
            # The service's own roles may not read Secrets or most other pass-through kinds.
            if change_number_of(value) is None and not observer.is_unreachable:
                export.warnings.append(f"{name} is not compared: {live.why}")
                continue
            export.obstacles.append(f"{name}: {live.why}; restore access, or use settings without `cluster`")
            return
        if live is None and name.kind == "Job":
            export.warnings.append(f"{name} is not in the cluster, so applying the export runs it")
            continue
        scaled = value if live is None or "sops" in value else with_live_counts(value, live)
        status = compare_with_live(_as_stored(scaled), live)
        if status.answer is not Answer.YES:
            folder = exported.path.rpartition("/")[0]
            export.obstacles.append(f"{folder}: {status.message}; sync the output branch first")
        elif scaled != value:
            export.objects[index] = exported.with_value(scaled)
            export.warnings.append(f"{name} was scaled in the cluster; the export has its live replica count")
    export.verified = True


def _as_stored(value: Object) -> Object:
    """Return the fields of a manifest that its live object must have."""
    if "sops" in value or list_open_variables(value):  # the cluster has other values
        return {"kind": value.get("kind"), "metadata": {"name": at(value, "metadata", "name")}}
    value = without(value, ("status",))
    if value.get("kind") != "Secret":
        return value
    written = mapping(value.get("stringData"))
    encoded: Object = {key: base64.b64encode(text(item).encode()).decode() for key, item in written.items()}
    return {**without(value, ("stringData",)), "data": {**mapping(value.get("data")), **encoded}}


def _read_object(output: Output, path: str, manifest: PublishedManifest) -> ExportedObject:
    return ExportedObject(path, manifest.name, manifest.value, output.repository.blob(manifest.oid))


def _with_namespace(exported: ExportedObject) -> Object:
    return with_at(exported.value, ("metadata", "namespace"), exported.name.namespace)


def _patch_target(name: ObjectName) -> PatchTarget:
    return PatchTarget(name.group, name.kind, name.name)


def _describe_damage(path: str) -> str:
    return f"{path} on the output branch is missing or unreadable; to repair it, run: gitops-rollout once"


def _describe_user_file(path: str) -> str:
    return f"{path} is left out, because no pass wrote it; copy it if you apply it"
