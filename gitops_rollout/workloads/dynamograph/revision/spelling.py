"""Keep the previous spelling of a Dynamo graph's unchanged components.

The operator hashes what is written, not what it means. Writing out the default `sharedMemorySize: 8Gi`, or an
empty list for an absent one, gives identical pods but a new worker hash, and so a restart. A new revision is
therefore recorded with each unchanged component exactly as it was written before.
"""

from collections.abc import Sequence

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.workloads.chart_labels import version_labels
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.revision.canonical_form import projections, revision_form
from gitops_rollout.workloads.dynamograph.revision.restarts import changed_components, find_moved_variables
from gitops_rollout.workloads.dynamograph.runtime_version import version_of
from gitops_rollout.workloads.values import with_field, without


def keep_previous_spelling(earlier: Sequence[Object], new: Object) -> Object:
    """Return `new` with each component spelled as in the first of the `earlier` texts with an equal one.

    The graph's variables also stay as in the first text, if moving them would restart an unchanged component.
    Texts in the other API version are skipped. The result is always the same revision as `new`.
    """
    graph = GraphManifest(new)
    known = [before for before in map(GraphManifest, earlier) if before.is_v1alpha1 == graph.is_v1alpha1]
    if not known:
        return new
    spec = _with_version_labels_of(GraphManifest(earlier[0]).spec, graph.spec)
    specs = (spec, with_field(spec, graph.env_field, known[0].spec.get(graph.env_field)))
    spellings = _find_spellings(known, new)
    respelled = (_respell({**new, "spec": each}, spellings, new) for each in specs if spellings)
    equal = [text for text in respelled if forms_equal(revision_form(text), revision_form(new))]
    return min(equal, key=lambda text: len(find_moved_variables(known[0].value, text)), default=new)


def _find_spellings(known: Sequence[GraphManifest], new: Object) -> Object:
    forms, components = projections(new), GraphManifest(new).by_name()
    spellings: Object = {}
    for before in known:
        for name, form in projections(before.value).items():
            if name in forms and forms_equal(form, forms[name]):
                spellings.setdefault(name, _with_version(before.by_name()[name], components[name]))
    return spellings


def _with_version(old: Component, new: Component) -> Object:
    """Keep a new override of an unknown version. It restarts nothing, and no graph is created without it."""
    if version_of(old) is None and (override := new.as_written.get("runtimeVersionOverride")):
        return {**old.as_written, "runtimeVersionOverride": override}
    return old.as_written


def _respell(text: Object, spellings: Object, wanted: Object) -> Object:
    """Use the spellings that give the `wanted` component beside the graph-wide fields of `text`."""
    tried: Object = {**text, "spec": map_components(text["spec"], spellings.get)}
    fitting = without(spellings, tuple(changed_components(tried, wanted)))
    return {**text, "spec": map_components(text["spec"], fitting.get)}


def _with_version_labels_of(previous: Object, spec: Object) -> Object:
    """Return `spec` with the graph-wide chart version labels of `previous`. They reach every component."""
    labels = mapping(spec.get("labels"))
    old, new = version_labels(mapping(previous.get("labels"))), version_labels(labels)
    if old == new:
        return dict(spec)
    return with_field(spec, "labels", without(labels, tuple(new)) | old or None)
