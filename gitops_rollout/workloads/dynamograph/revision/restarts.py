"""Which components the operator restarts when one text of a graph replaces another, and why."""

from collections.abc import Mapping
from enum import Enum, auto

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.semantics.canonical import canonicalize, forms_equal
from gitops_rollout.api.settings.dynamo_version import DynamoVersions
from gitops_rollout.workloads.changes.diff import changed_keys
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.revision.canonical_form import projections, revision_form
from gitops_rollout.workloads.dynamograph.revision.variables import hashed_names
from gitops_rollout.workloads.dynamograph.schema import UNKNOWN, type_table
from gitops_rollout.workloads.values import without

_HASHES_LISTS_SEPARATELY = DynamoVersions(since="v1.8")


class RestartCause(Enum):
    CHANGED = auto()
    """Its own canonical form differs."""
    MOVED_VARIABLES = auto()
    """It gets the same variables, but from another list or in another order."""
    SHARED_HASH = auto()
    """It runs a model, and another such component restarts."""
    UNKNOWN_FIELD = auto()
    """Another component has changed in a field whose effect is not known."""


def changed_components(old: Object, new: Object) -> frozenset[str]:
    """Return the components whose canonical form differs between two texts, or that only one has."""
    return changed_keys(projections(old), projections(new))


def find_restarts(
    old: Object, new: Object, version: str | None, *, workers_share_hash: bool = True
) -> Mapping[str, RestartCause]:
    """Return the components of both texts that may restart. An unknown release may be any."""
    if forms_equal(revision_form(old), revision_form(new)):
        return {}  # The old text stays published.
    before, after = GraphManifest(old), GraphManifest(new)
    causes = dict.fromkeys(changed_components(old, new), RestartCause.CHANGED)
    if version is None or version in _HASHES_LISTS_SEPARATELY:
        causes = dict.fromkeys(find_moved_variables(old, new), RestartCause.MOVED_VARIABLES) | causes
    engines = {part.name for graph in (before, after) for part in graph.components() if part.runs_model}
    if workers_share_hash and engines & causes.keys():
        causes = dict.fromkeys(engines, RestartCause.SHARED_HASH) | causes
    kept = before.by_name().keys() & after.by_name().keys()
    if not forms_equal(_unknown_fields(before), _unknown_fields(after)):
        causes = dict.fromkeys(kept, RestartCause.UNKNOWN_FIELD) | causes
    return {name: causes[name] for name in sorted(kept & causes.keys())}


def find_moved_variables(old: Object, new: Object) -> frozenset[str]:
    """Return the unchanged components whose variables are written in another list or order."""
    before, after = GraphManifest(old), GraphManifest(new)
    earlier, changed = before.by_name(), changed_components(old, new)
    return frozenset(
        name
        for name, component in after.by_name().items()
        if name not in changed and hashed_names(before, earlier[name]) != hashed_names(after, component)
    )


def _unknown_fields(graph: GraphManifest) -> Object:
    """Return the fields and features of each component that a newer CRD has added."""
    types = type_table()
    fields: Object = {}
    for name, component in graph.by_name().items():
        value = component.as_v1beta1
        features = without(mapping(value.get("experimental")), tuple(types["dynamo.Experimental"]))
        unknown = {**without(value, tuple(types["dynamo.Projected"])), **features}
        if form := canonicalize(unknown, UNKNOWN, types).form:
            fields[name] = form
    return fields
