"""Keep the previous spelling of a Dynamo graph's unchanged components.

The operator hashes what is written, not what it means. Writing out the default `sharedMemorySize: 8Gi`, or an
empty list for an absent one, gives identical pods but a new worker hash, and so a restart. A new revision is
therefore recorded with each unchanged component exactly as it was written before.
"""

from collections.abc import Sequence

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.workloads.chart_labels import version_labels
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.revision.canonical_form import projections, revision_form
from gitops_rollout.workloads.values import with_field, without


def keep_previous_spelling(earlier: Sequence[Object], new: Object) -> Object:
    """Return `new` with each component spelled as in the first of the `earlier` texts with an equal one.

    Texts in the other API version are skipped. If the result would be a different revision, `new` is returned
    unchanged.
    """
    graph, forms = GraphManifest(new), projections(new)
    spellings: Object = {}
    for before in map(GraphManifest, earlier):
        if before.is_v1alpha1 != graph.is_v1alpha1:
            continue
        for name, form in projections(before.value).items():
            if name in forms and forms_equal(form, forms[name]):
                spellings.setdefault(name, before.by_name()[name].as_written)
    if not spellings:
        return new
    spec = _with_version_labels_of(GraphManifest(earlier[0]).spec, graph.spec)
    result: Object = {**new, "spec": map_components(spec, spellings.get)}
    return result if forms_equal(revision_form(result), revision_form(new)) else new


def _with_version_labels_of(previous: Object, spec: Object) -> Object:
    """Return `spec` with the graph-wide chart version labels of `previous`. They reach every component."""
    labels = mapping(spec.get("labels"))
    old, new = version_labels(mapping(previous.get("labels"))), version_labels(labels)
    if old == new:
        return dict(spec)
    return with_field(spec, "labels", without(labels, tuple(new)) | old or None)
