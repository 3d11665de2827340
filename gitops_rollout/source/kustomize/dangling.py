"""Warn of references to a name that kustomize changed and that no object has any more (NAME_DANGLING)."""

import json
from collections.abc import Callable, Iterator, Sequence

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.cached_parser import ParsedBuild
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.kustomize.references import workload_references
from gitops_rollout.source.kustomize.renames import OpenReference, scope_of
from gitops_rollout.workloads.changes.references import produced_kind


def warn_of_dangling_names(
    builds: Sequence[ParsedBuild], items: Sequence[SourceItem], load_content: Callable[[SourceItem], bytes]
) -> Iterator[Problem]:
    """Check the builds' open references, and the specs among `items` that kustomize did not build."""
    new_names: dict[tuple[str, str, str], set[str]] = {}
    for rename in (rename for build in builds for rename in build.names.renames):
        new_names.setdefault((rename.namespace, rename.kind, rename.former), set()).add(rename.name)
    if not new_names:
        return
    for item in items:
        for kind in (item.kind, produced_kind(item.kind)):
            new_names.pop((item.namespace, kind, item.name), None)
    withheld = {
        (item.namespace, item.kind, item.name) for item in items if item.category is ItemCategory.KEPT
    }
    scopes = {namespace for namespace, _, _ in new_names}
    lost_names = {name.encode() for _, _, name in new_names}
    references = [reference for build in builds for reference in build.names.open_references]
    roots = {build.folder.path or "." for build in builds}
    for item in items:
        if item.category is ItemCategory.SPEC and item.namespace in scopes and item.built_by not in roots:
            content = load_content(item)
            if not lost_names.isdisjoint(content.split(b'"')):  # parse only the specs that have such a string
                references += _spec_references(item, content)
    for reference in references:
        if names := new_names.get((reference.namespace, reference.kind, reference.name)):
            is_withheld = all((reference.namespace, reference.kind, name) in withheld for name in names)
            yield _warning(reference, sorted(names), is_withheld=is_withheld)


def _spec_references(item: SourceItem, content: bytes) -> Iterator[OpenReference]:
    spec_text, _controls = json.loads(content)
    for reference in workload_references(spec_text):
        target = (scope_of(reference.kind, item.namespace), reference.kind, reference.name)
        yield OpenReference(item.file, f"{item.kind} {item.name}", reference.path, *target)


def _warning(reference: OpenReference, names: list[str], *, is_withheld: bool) -> Problem:
    remedy = (
        f"That one is not published: set secrets: true, or create {reference.name} in the cluster yourself"
        if is_withheld
        else "Write the new name, or see docs/reference/source.md for the references that follow a rename"
    )
    message = (
        f"{reference.referrer} refers to {reference.kind} {reference.name}, which the source does not have: "
        f"kustomize renames it to {first_few(names)}. {remedy}"
    )
    return Problem(reference.file, 0, reference.path, "NAME_DANGLING", message)
