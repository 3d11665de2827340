"""Carry Flux's `postBuild` from the old owners to the Kustomizations of the pass-through objects."""

import re
from collections.abc import Iterable, Mapping, Sequence

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.flux_variables import SUBSTITUTE, list_open_variables
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.lint.manifests.sync_objects import syncs_output
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.reference_index import key_of

PARTS = ("others", "services", "cluster")
"""The folders whose objects Flux may substitute in. A revision is always published in full."""
_PARENT_LABEL = "kustomize.toolkit.fluxcd.io/name"


def merge_post_builds(owners: Sequence[Object], namespace: str, *, is_for_git: bool = True) -> Object:
    """Return the `postBuild` for Kustomizations in a namespace. They can read only its Secrets."""
    merged: Object = {}
    values: Object = {}
    references: list[Json] = []
    for owner in owners:
        post_build = mapping(at(owner, "spec", "postBuild"))
        merged = post_build | merged
        # A parent may have filled these values in from a Secret.
        is_users_child = at(owner, "metadata", "labels", _PARENT_LABEL) and not syncs_output(owner)
        if not (is_for_git and is_users_child):
            values = mapping(post_build.get("substitute")) | values
        if key_of(owner).namespace == namespace:
            references += [
                entry for entry in sequence(post_build.get("substituteFrom")) if entry not in references
            ]
    merged |= {"substitute": values, "substituteFrom": references}
    return {name: value for name, value in merged.items() if value}


def may_substitute(syncer: Object, variables: Iterable[str]) -> bool:
    """Return whether a sync object of the output, or one that it creates, may have all these values."""
    spec = mapping(syncer.get("spec"))
    if text(spec.get("path")).rstrip("/").endswith("/_flux"):
        return any("postBuild" in patch for patch in iter_strings(spec.get("patches")))
    values = mapping(at(spec, "postBuild", "substitute"))
    return bool(_list_references(syncer)) or all(name.lstrip("#") in values for name in variables)


def check_variables(
    owner: Object,
    manifests: Mapping[ObjectKey, Object],
    syncers: tuple[Sequence[Object], Sequence[Object]],
    pipeline: Pipeline,
    source: Source,
) -> str:
    """Return the remedy if an owner's objects would get other values; `syncers` are the old and new ones."""
    peers, successors = syncers
    using = {key: value for key, value in manifests.items() if _uses_variables(value)}
    undeclared = [key for key, value in using.items() if not list_open_variables(value)]
    if not at(owner, "spec", "postBuild"):
        exposed = [key for key in undeclared if key in source.passthrough]
        if (
            exposed
            and owner["kind"] == "Kustomization"
            and any(at(other, "spec", "postBuild") for other in (*peers, *successors))
        ):
            return (
                f"the output's sync would substitute variables in {_name(exposed)}. Add the annotation "
                f"`{SUBSTITUTE}: disabled`"
            )
        return ""
    content = " ".join(iter_strings([*using.values()]))
    carried = with_at(owner, ("spec", "postBuild"), merge_post_builds([owner], key_of(owner).namespace))
    needed = [key for key in undeclared if pipeline.apply or not _only_passes_through(key, pipeline, source)]
    if needed or (using and not _covers(carried, owner, content)):
        return (
            f"the pipeline itself needs the variables of {_name(needed or [*using])}. Copy this field, as "
            "Git has it, into the annotation gitops-rollout.io/post-build of their kustomization.yaml"
        )
    rivals = [peer for peer in peers if _conflicts(owner, peer, content)]
    if using and rivals:
        return (
            f"it differs from that of {_name([*map(key_of, rivals)])}. Give their folders separate pipelines"
        )
    lacking = [
        key_of(new)
        for new in successors
        if text(at(new, "spec", "path")).rpartition("/_")[2] in PARTS and not _covers(new, owner, content)
    ]
    if using and lacking:
        return f"the output is synced without it, by {_name(lacking)}. Set it there, in the same namespace"
    return ""


def _uses_variables(manifest: Object) -> bool:
    strings = list(iter_strings(manifest))
    return SUBSTITUTE not in strings and any("${" in string for string in strings)


def _only_passes_through(key: ObjectKey, pipeline: Pipeline, source: Source) -> bool:
    """Return whether no workload's folder gets a copy of an object."""
    for workload in (workload for workload in source.specs if workload.namespace == key.namespace):
        is_mounted = key.kind == "ConfigMap" and key.name in source.specs.config_maps(workload)
        if (is_mounted and pipeline.versions_config_maps) or key in source.replaced_route_keys(workload):
            return False
    return key in source.passthrough


def _list_references(syncer: Object) -> set[tuple[str, str, str]]:
    entries = sequence(at(syncer, "spec", "postBuild", "substituteFrom"))
    return {(key_of(syncer).namespace, text(at(entry, "kind")), text(at(entry, "name"))) for entry in entries}


def _list_used_values(syncer: Object, content: str) -> set[tuple[str, str]]:
    values = mapping(at(syncer, "spec", "postBuild", "substitute"))
    return {
        (name, text(value))
        for name, value in values.items()
        if re.search(rf"\$\{{{re.escape(name)}\b", content)
    }


def _conflicts(owner: Object, peer: Object, content: str) -> bool:
    namespaces = {namespace for syncer in (owner, peer) for namespace, _, _ in _list_references(syncer)}
    return len(namespaces) > 1 or bool(_list_used_values(peer, content) - _list_used_values(owner, content))


def _covers(new: Object, owner: Object, content: str) -> bool:
    return (
        bool(at(new, "spec", "postBuild"))
        and _list_references(owner) <= _list_references(new)
        and _list_used_values(owner, content) == _list_used_values(new, content)
    )


def _name(keys: Sequence[ObjectKey]) -> str:
    return first_few([f"{key.kind}/{key.name}" for key in keys])
