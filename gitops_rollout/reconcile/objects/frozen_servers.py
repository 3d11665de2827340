"""Hold the new pods of a model server without a policy during a freeze.

Its Deployment keeps the published pod template, while its other fields, such as `replicas`, follow the
source. The objects that those pods depend on wait too, because the same commit may rename their ConfigMap or
move their Service to another port.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, mapping, with_at
from gitops_rollout.api.policy.calendar import Freeze, current_closure
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path
from gitops_rollout.source.model_servers import UNGATED_ANNOTATION, is_ungated_on_purpose, runs_known_engine
from gitops_rollout.source.passthrough.edits.finder import WATCHED_KINDS, Edit
from gitops_rollout.source.passthrough.sops_secrets import list_products
from gitops_rollout.workloads.changes.references import find_references
from gitops_rollout.workloads.deployment import manifest
from gitops_rollout.workloads.rendering.metadata import without_pod_labels
from gitops_rollout.workloads.revisions.history import REVISION_LABEL


def hold_frozen_servers(
    passthrough: PassThrough, freezes: Sequence[Freeze], now: datetime | None
) -> tuple[PassThrough, tuple[Problem, ...]]:
    """Return the objects to publish, and a warning for each server whose new pods wait.

    `now` is None in a pass that does not read the source.
    """
    if now is None or not freezes:
        return passthrough, ()
    desired = dict(passthrough.desired)
    kept: set[str] = set()
    warnings = []
    for folder, listing in passthrough.listings.items():
        closure = current_closure((), freezes, folder.partition("/")[0], now)
        if closure is None or folder not in desired:
            continue
        objects = {wanted.filename: wanted for wanted in desired[folder]}
        for name, wanted in sorted(objects.items()):
            running = _find_replaced_server(wanted, listing.files)
            if running is None:
                continue
            objects[name] = _keep_pods(wanted, listing.files[name])
            companions = dict(_find_companions(passthrough, folder, running))
            kept.update(companions)
            until = f" until {format_timestamp(closure.until)}" if closure.until else ""
            others = f", and so do changes of {first_few([*companions.values()])}" if companions else ""
            message = (
                f"the new pod template of Deployment {wanted.name} waits for {closure.why}{until}{others}. "
                f'To publish it now, annotate the Deployment with {UNGATED_ANNOTATION}: "true"'
            )
            warnings.append(Problem(file=f"{folder}/{name}", code="SERVER_FROZEN", message=message))
        desired[folder] = tuple(wanted for name, wanted in objects.items() if f"{folder}/{name}" not in kept)
    held = replace(passthrough, desired=desired, refused_files=passthrough.refused_files | kept)
    return held, tuple(warnings)


def _find_replaced_server(wanted: PassThroughObject, published: Mapping[str, bytes]) -> Object | None:
    """Return the published Deployment, if it is a model server whose pods `wanted` would replace."""
    raw = published.get(wanted.filename)
    if (wanted.group, wanted.kind) != ("apps", manifest.KIND) or raw is None or raw == wanted.raw:
        return None
    running, written = read_object(raw), read_object(wanted.raw)
    if is_ungated_on_purpose(written) or not (runs_known_engine(running) or runs_known_engine(written)):
        return None
    unlabelled = (without_pod_labels(value, [REVISION_LABEL]) for value in (running, written))
    forms = (manifest.revision_form(manifest.source_text(value)) for value in unlabelled)
    return None if forms_equal(*forms) else running


def _keep_pods(wanted: PassThroughObject, raw: bytes) -> PassThroughObject:
    running = read_object(raw)
    kept = read_object(wanted.raw)
    for name in ("selector", "template"):
        kept = with_at(kept, ("spec", name), at(running, "spec", name))
    return replace(wanted, raw=raw if kept == running else emit(kept).encode())


def _find_companions(passthrough: PassThrough, folder: str, running: Object) -> Iterator[tuple[str, str]]:
    """Yield the file and the name of each object whose removal or edit could harm the running pods."""
    template = manifest.template_of(running)
    referenced = set(find_references(template))
    labels = mapping(at(template, "metadata", "labels"))
    written = {wanted.filename: wanted.raw for wanted in passthrough.desired[folder]}
    files = passthrough.listings[folder].files
    for key in passthrough.published_keys.values():
        parent, _, name = object_path(key).rpartition("/")
        if parent != folder or name not in files or written.get(name) == files[name]:
            continue
        before = read_object(files[name])
        is_watched = key.kind in WATCHED_KINDS
        if referenced.isdisjoint(list_products(before)) and not (is_watched and _selects(before, labels)):
            continue
        # A Secret's new values go through, because the old ones may have been revoked.
        if (
            name not in written
            or key.kind == "ConfigMap"
            or (is_watched and Edit(before, read_object(written[name])).may_cut_off)
        ):
            yield f"{folder}/{name}", f"{key.kind} {key.name}"


def _selects(value: Object, labels: Mapping[str, Json]) -> bool:
    selector = mapping(at(value, "spec", "selector") or at(value, "spec", "podSelector"))
    wanted = mapping(selector.get("matchLabels", selector))
    return bool(wanted) and all(labels.get(name) == label for name, label in wanted.items())
