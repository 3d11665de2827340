"""Keep a workload's revisions and its spec in step with the ConfigMaps of the source.

The other phases see only pod templates that name copies (see `workloads.revisions.config_maps`). This module
handles the revisions whose pods started under a ConfigMap's plain name. Each goes through three stages:

1. While the source changes no key that pods read, nothing is recorded. Turning versioning on writes nothing.
2. When it changes such a key, the published content is *pinned*: recorded in the revision. The plain name is
   held at that content, and the change becomes a new revision.
3. When no pod uses the plain name any more, the revision is pointed at the copy of its pinned content. The
   plain name follows the source again, and a rollback still finds the old content.

A new workload starts with a copy only if the cluster shows that it does not run yet. Adoption keeps a
ConfigMap's live content, and a gate proposes the source's. If the ConfigMap cannot be read, the source's
content is assumed (`ADOPTED_UNSEEN`).

When a ConfigMap opts out, a candidate that differs from stable only by its copy is aborted. Opting in again
restarts nothing. Turning versioning on keeps open gates. Under `others: Ignore`, or while the removal of a
key is deferred, it would pin at once. So it waits until no gate is due, or the source has a new revision.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from gitops_rollout.api.config_maps import (
    ConfigMapContent,
    ConfigMapStatus,
    ConfigMapVersion,
    SourceConfigMap,
    build_version,
    look_alike,
    read_content,
)
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.phases import due_gate
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import ConfigMapInputs, LiveWorkload, PlanInput, Presence
from gitops_rollout.workloads.changes.references import (
    find_config_maps,
    find_readable_keys,
    rename_config_maps,
)
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.config_maps import FindConfigMap, bind_config_maps, plain_config_maps
from gitops_rollout.workloads.revisions.history import History, build_pod_labels
from gitops_rollout.workloads.revisions.record import Revision, copy_names, read_copy


def bind_to_history[Inputs: PlanInput](inputs: Inputs, builder: PlanBuilder) -> tuple[Inputs, PlanBuilder]:
    """Update the pins, and point the source's spec at the ConfigMap versions that it stands for."""
    config_maps, spec = inputs.desired.config_maps, inputs.desired.spec
    if config_maps is None or not (config_maps.versioned or _recorded_names(builder.history)):
        return inputs, builder
    if _would_void_gate(inputs, builder, config_maps):
        return inputs, builder
    find = partial(_find_in_effect, inputs.key, config_maps, builder)
    if not builder.history.damaged:
        pinned = tuple(_update_pins(inputs, revision, config_maps, find) for revision in builder.history)
        builder = replace(builder, history=replace(builder.history, revisions=pinned))
        builder = release_plain_names(inputs, builder)
    if spec is None:
        return inputs, builder
    if problems := tuple(_find_unusable(spec, config_maps, builder.history)):
        desired = replace(
            inputs.desired, presence=Presence.REFUSED, spec=None, policy=None, problems=problems
        )
        return replace(inputs, desired=desired), builder
    spec = _bind_to_revisions(inputs, builder, spec, find)
    notes = (
        *_warn_of_deleted(spec, find),
        *_warn_of_return_to_plain_names(builder, spec),
        *_warn_of_other_tool(inputs.key, builder, config_maps),
    )
    builder = replace(builder, notes=(*builder.notes, *notes))
    return replace(inputs, desired=replace(inputs.desired, spec=spec)), builder


def _would_void_gate(inputs: PlanInput, builder: PlanBuilder, config_maps: ConfigMapInputs) -> bool:
    """Return whether the first pins would rebuild the gate of a rollout that began without versioning."""
    state, history, kind = builder.state, builder.history, inputs.kind
    deferred = (config_maps.find(kept.name) for kept in state.kept if kept.kind == "ConfigMap")
    pins_at_once = config_maps.find_published is None or any(
        found.status is ConfigMapStatus.VERSIONED for found in deferred
    )
    if not pins_at_once or history.damaged or _recorded_names(history):
        return False
    if not any(plain_config_maps(inputs.key, revision) for revision in history):
        return False
    if (spec := inputs.desired.spec) is not None:
        form = kind.canonical(spec.text)
        if not any(forms_equal(form, kind.canonical(revision.text)) for revision in history):
            return False
    return state.candidate is not None or due_gate.next_gate_due(kind, history, state) is not None


def _recorded_names(history: History) -> set[str]:
    return {version.name for revision in history for version in revision.config_maps}


def _find_in_effect(
    key: WorkloadKey, config_maps: ConfigMapInputs, builder: PlanBuilder, name: str
) -> SourceConfigMap:
    """Look up a ConfigMap. With versioning turned off, it stays versioned until its content changes.

    Turning the setting off thus restarts nothing, and lets a running rollout finish or be aborted.
    """
    found = config_maps.find(name)
    if config_maps.versioned or found.status is not ConfigMapStatus.VERSIONED:
        return found
    state = builder.state
    current = (state.stable, state.candidate, state.offered, state.rejected and state.rejected.revision)
    is_copied = any(
        version.uses_copy
        and version.name == name
        and look_alike(
            version.content,
            found.content,
            find_readable_keys(revision.text, key.namespace, version.copy_name),
        )
        for revision in builder.history
        if revision.id in current
        for version in revision.config_maps
    )
    return found if is_copied else replace(found, status=ConfigMapStatus.UNVERSIONED)


def _update_pins[Versioned: (Revision, Spec)](
    inputs: PlanInput, revision: Versioned, config_maps: ConfigMapInputs, find: FindConfigMap
) -> Versioned:
    """Pin the plain names that the source is changing, and unpin those that are no longer versioned."""
    versions = {version.name: version for version in revision.config_maps}
    key, spec = inputs.key, inputs.desired.spec
    # The spec counts too: a key that it starts to read may be missing under a name that is held for others.
    readers: Json = [revision.text, spec.text if spec else None]
    optional = find_config_maps(revision.text, key.namespace)
    for name in plain_config_maps(key, revision):
        found = find(name)
        if found.status is ConfigMapStatus.UNVERSIONED:
            versions.pop(name, None)
        elif name not in versions and config_maps.versioned:
            content = _content_to_pin(config_maps, name, found, optional=optional[name])
            if content is None:
                continue
            keys = find_readable_keys(readers, key.namespace, name)
            if config_maps.find_published is None or not look_alike(content, found.content, keys):
                versions[name] = build_version(key.name, name, content, uses_copy=False)
    return replace(revision, config_maps=_sorted(versions))


def _sorted(versions: dict[str, ConfigMapVersion]) -> tuple[ConfigMapVersion, ...]:
    return tuple(versions[name] for name in sorted(versions))


def _content_to_pin(
    config_maps: ConfigMapInputs, name: str, found: SourceConfigMap, *, optional: bool
) -> ConfigMapContent | None:
    """Return the content that pods have under a plain name, if it would be lost unless it is recorded now."""
    if config_maps.find_published is None:
        return found.content  # The output has no record of what another tool applies.
    if found.status not in (ConfigMapStatus.VERSIONED, ConfigMapStatus.ABSENT):
        return None
    published = config_maps.find_published(name)
    if published.status is ConfigMapStatus.ABSENT and optional and found.content is not None:
        # Pods have been running without it, which is the same to them as an empty one.
        published = SourceConfigMap(ConfigMapStatus.VERSIONED, ConfigMapContent())
    if found.status is ConfigMapStatus.ABSENT and published.status is ConfigMapStatus.UNVERSIONED:
        return None
    return published.content if published.content != found.content else None


def release_plain_names(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Point revisions at the copies of their pinned ConfigMaps, once no pod needs the plain name held."""
    state, history = builder.state, builder.history
    # During a rollout, pods of a replaced candidate may remain as well.
    if state.candidate is not None or not _recorded_names(history):
        return builder
    running = {state.stable, state.offered, *(graph.revision for graph in state.graphs)}
    in_use = {
        name
        for revision in history
        if revision.id in running
        for name, pinned in plain_config_maps(inputs.key, revision).items()
        if pinned is not None
    }

    def release(revision: Revision) -> Revision:
        versions = tuple(
            version if version.name in in_use else replace(version, uses_copy=True)
            for version in revision.config_maps
        )
        if versions == revision.config_maps:
            return revision
        text = rename_config_maps(revision.text, inputs.key.namespace, copy_names(versions))
        labels = _label_new_pods(inputs.kind, state.accepted.controls, revision, text)
        return replace(revision, text=text, injection=labels, config_maps=versions)

    return replace(builder, history=replace(history, revisions=tuple(map(release, history))))


def _label_new_pods(kind: Kind, controls: Object, revision: Revision, text: Object) -> Injection:
    """Return a revision's labels, extended to the unlabelled templates that `text` changes.

    A route finds the pods of an adopted revision by `adopt.revisionLabel`, usually the controller's hash of
    the template. Pods that name a copy have another hash, so after a rollback it would find none.
    """
    injection = revision.injection
    if not kind.labels_by_component(controls):
        return injection if injection.labels else build_pod_labels(kind, revision, text, revision.id)
    added = build_pod_labels(kind, revision, text, None).labels
    missing = {
        component: labels for component, labels in added.items() if not injection.labels_for(component)
    }
    return Injection({**injection.labels, **missing})


def _find_unusable(spec: Spec, config_maps: ConfigMapInputs, history: History) -> Iterator[Problem]:
    """Yield a problem for each versioned ConfigMap of the spec whose content is unknown.

    The spec has to wait: a new image must not be rolled out with the old settings.
    """
    recorded = _recorded_names(history)
    for name in find_config_maps(spec.text, spec.key.namespace):
        if not config_maps.versioned and name not in recorded:
            continue
        found, find_published = config_maps.find(name), config_maps.find_published
        if found.status is ConfigMapStatus.REFUSED:
            why = "is refused"
        elif found.status is ConfigMapStatus.UNKNOWN and (
            name in recorded or (find_published and find_published(name).status is ConfigMapStatus.VERSIONED)
        ):
            why = "is missing, and may be in a file that cannot be read"
        else:
            continue
        message = f"its ConfigMap {name} {why}. The last accepted spec stays in effect until that is fixed"
        yield found.problem or Problem(spec.file, spec.document, "", "CONFIG_INVALID", message)


def _bind_to_revisions(inputs: PlanInput, builder: PlanBuilder, spec: Spec, find: FindConfigMap) -> Spec:
    """Bind the spec so that it equals a recorded revision, or else so that it restarts the fewest pods."""
    state, history, kind = builder.state, builder.history, inputs.kind
    if not find_config_maps(spec.text, spec.key.namespace):
        return spec
    active = [
        revision for name in (state.offered, state.candidate, state.stable) if (revision := history.get(name))
    ]

    def is_outdated(revision: Revision) -> bool:
        contents = ((version.content, find(version.name).content) for version in revision.config_maps)
        return any(current not in (None, recorded) for recorded, current in contents)

    # Earlier releases made revisions that differ only in unread keys. Reverting such a key ends its rollout.
    for revision in (*sorted(active, key=is_outdated), *reversed(history.revisions)):
        bound = bind_config_maps(spec, find, [revision])
        if forms_equal(kind.canonical(bound.text), kind.canonical(revision.text)):
            return bound
    return bind_config_maps(spec, find, active[::-1])


def _warn_of_deleted(spec: Spec, find: FindConfigMap) -> Iterator[Problem]:
    for version in spec.config_maps:
        is_absent = find(version.name).status is ConfigMapStatus.ABSENT
        if is_absent and version.uses_copy and version.content != ConfigMapContent():
            message = (
                f"ConfigMap {version.name} has left the source, but the spec still names it: pods keep "
                f"its last content, as {version.copy_name}. Restore it, or remove the reference"
            )
            yield Problem(code="STILL_NEEDED", message=message)


def _warn_of_return_to_plain_names(builder: PlanBuilder, spec: Spec) -> Iterator[Problem]:
    running = builder.history.get(builder.state.candidate or builder.state.stable)
    if running is None:
        return
    for name in sorted(copy_names(running.config_maps).keys() & plain_config_maps(spec.key, spec).keys()):
        if name not in (version.name for version in spec.config_maps):
            message = (
                f"ConfigMap {name} is no longer versioned. Pods of {running.id} use a copy of it, and "
                "restart to use its plain name"
            )
            yield Problem(code="UNGATED_CONFIG", message=message)


def _warn_of_other_tool(
    key: WorkloadKey, builder: PlanBuilder, config_maps: ConfigMapInputs
) -> Iterator[Problem]:
    stable = builder.history.get(builder.state.stable)
    if config_maps.find_published is not None or stable is None:
        return
    for name, pinned in plain_config_maps(key, stable).items():
        content, keys = config_maps.find(name).content, find_readable_keys(stable.text, key.namespace, name)
        if pinned is not None and content is not None and not look_alike(pinned, content, keys):
            message = (
                f"pods of {stable.id} use ConfigMap {name} under its plain name, which another tool applies "
                "(others: Ignore). This change reaches them without a gate, and abort cannot take it back. "
                "Once a rollout has completed, pods use a copy"
            )
            yield Problem(code="UNGATED_CONFIG", message=message)


def bind_first_publication(inputs: PlanInput, spec: Spec) -> tuple[PlanInput, Spec]:
    """Bind the spec of a workload without history, and that of its live object.

    Only a workload that is known not to run yet starts with copies.
    """
    config_maps, live = inputs.desired.config_maps, inputs.live_workload
    if config_maps is None or not config_maps.versioned:
        return inputs, spec
    if live is None or (live.spec is None and inputs.kind.needs_opt_in):
        return inputs, _bind_without_cluster(spec, config_maps)
    if live.spec is None:
        return inputs, bind_config_maps(spec, config_maps.find)
    running = replace(live.spec, config_maps=tuple(_find_live_versions(live, live.spec, spec, config_maps)))
    bound = bind_config_maps(spec, config_maps.find, [running])
    return replace(inputs, live_workload=replace(live, spec=running)), bound


def _bind_without_cluster(spec: Spec, config_maps: ConfigMapInputs) -> Spec:
    """Keep the plain names that have the source's content, because the workload may be running with them."""
    pins = {}
    for name in find_config_maps(spec.text, spec.key.namespace):
        found = config_maps.find(name)
        content = _content_to_pin(config_maps, name, found, optional=False)
        if found.status is ConfigMapStatus.VERSIONED and content is not None:
            pins[name] = build_version(spec.key.name, name, content, uses_copy=False)
    return bind_config_maps(spec, config_maps.find, [replace(spec, config_maps=_sorted(pins))])


def _find_live_versions(
    live: LiveWorkload, running: Spec, spec: Spec, config_maps: ConfigMapInputs
) -> Iterator[ConfigMapVersion]:
    """Yield the versions that live pods use: the copies of a lost output branch, and pinned plain names."""
    key = spec.key
    copies = {version.copy_name: version for version in bind_config_maps(spec, config_maps.find).config_maps}
    for name in find_config_maps(running.text, key.namespace):
        manifest, found = live.config_maps.get(name), config_maps.find(name)
        if (copy := copies.get(name) or read_copy(key, manifest)) is not None:
            yield copy
        elif found.status is ConfigMapStatus.VERSIONED:
            content = read_content(manifest) if manifest is not None else None
            if not isinstance(content, ConfigMapContent) or content == found.content:
                content = _content_to_pin(config_maps, name, found, optional=False)
            if content is not None:
                yield build_version(key.name, name, content, uses_copy=False)
