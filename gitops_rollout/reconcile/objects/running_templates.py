"""Keep the revision label on a Deployment that has opted out, until its pod template changes anyway.

Recreate labels the pods of the user's own Deployment, and the source's manifest would restart them.
"""

from dataclasses import replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, at, with_at
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.listing import Output
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.output.render.workload import workload_path
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.source.passthrough.reference_index import parse_object
from gitops_rollout.workloads.deployment import manifest
from gitops_rollout.workloads.deployment.kind import DEPLOYMENT
from gitops_rollout.workloads.rendering.metadata import without_pod_labels
from gitops_rollout.workloads.revisions.history import REVISION_LABEL


def keep_running_templates(passthrough: PassThrough, output: Output) -> PassThrough:
    desired = {
        folder: tuple(_keep_template(passthrough, output, wanted) for wanted in objects)
        for folder, objects in passthrough.desired.items()
    }
    return replace(passthrough, desired=desired)


def _keep_template(passthrough: PassThrough, output: Output, wanted: PassThroughObject) -> PassThroughObject:
    if (wanted.group, wanted.kind) != ("apps", manifest.KIND):
        return wanted
    published = _read_published(passthrough, output, wanted)
    if REVISION_LABEL.encode() not in published or _is_labelled(written := parse_object(wanted.raw)):
        return wanted
    running = read_object(published)
    unlabelled = without_pod_labels(running, [REVISION_LABEL])
    forms = (manifest.revision_form(manifest.source_text(value)) for value in (unlabelled, written))
    if not _is_labelled(running) or not forms_equal(*forms):
        return wanted
    kept = with_at(written, ("spec", "template"), manifest.template_of(running))
    return replace(wanted, raw=emit(manifest.fit_strategy(kept, lambda: running)).encode())


def _is_labelled(deployment: Object) -> bool:
    return at(manifest.template_of(deployment), "metadata", "labels", REVISION_LABEL) is not None


def _read_published(passthrough: PassThrough, output: Output, wanted: PassThroughObject) -> bytes:
    """Read the object from its workload's folder, or from the pass-through objects once that is gone."""
    key = WorkloadKey(wanted.namespace, wanted.kind, wanted.name)
    if output.tree(key) is not None:
        for _, raw in output.files(key.namespace, key.name, [workload_path(DEPLOYMENT, key, key.name)]):
            return raw
    listing = passthrough.listings.get(wanted.folder)
    return listing.files.get(wanted.filename, b"") if listing is not None else b""
