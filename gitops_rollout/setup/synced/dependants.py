"""Edit the Flux objects that depend on an old owner. They would wait for ever once it is stopped."""

import json
from collections.abc import Collection

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.documents.text_edits import edit_document
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncHold
from gitops_rollout.source.survey.builds import DOCUMENT_SEPARATOR, Builder
from gitops_rollout.workloads.values import without

WAITED_FOR = "gitops-rollout.io/waited-for"
"""The annotation that keeps the removed entries for `give-back`, as JSON by field."""


def remove_reference(builder: Builder, hold: SyncHold, edits: dict[str, str]) -> str:
    """Add the file without a hold's reference to `edits`, and return its path.

    It is empty unless exactly one document states the reference: a namesake may be another cluster's.
    """
    origin = hold.origin

    def names_owner(entry: Json) -> bool:
        return at(entry, "name") == hold._awaited and at(entry, "kind") in (
            None,
            "Kustomization",
            "HelmRelease",
        )

    found = [
        built
        for built in builder.search(hold.field, hold._awaited)
        if (built.value.get("kind"), key_of(built.value).name) == (origin.kind, origin.name)
        and any(map(names_owner, sequence(at(built.value, "spec", hold.field))))
    ]
    found = [built for built in found if key_of(built.value, origin.namespace) == origin] or found
    if len(found) != 1:
        return ""
    file, declared = found[0]
    parts = DOCUMENT_SEPARATOR.split(edits.get(file) or builder.read_text(file))
    for index, (_, written) in enumerate(builder.split(file)):
        if written == declared:
            value = mapping(load_single_or_none(parts[index].encode()))
            entries = sequence(at(value, "spec", hold.field))
            kept = [entry for entry in entries if not names_owner(entry)]
            removed = _read_removed(value)
            removed[hold.field] = [*sequence(removed.get(hold.field)), *filter(names_owner, entries)]
            value = with_at(value, ("metadata", "annotations", WAITED_FOR), json.dumps(removed))
            spec = without(mapping(value["spec"]), (hold.field,)) | ({hold.field: kept} if kept else {})
            parts[index] = edit_document(parts[index], with_at(value, ("spec",), spec))
            edits[file] = "".join(parts)
            return file
    return ""


def restore_references(value: Object, owners: Collection[str]) -> Object:
    """Put back the removed entries that name one of these owners."""
    removed = _read_removed(value)
    remaining: Object = {}
    for field, entries in removed.items():
        for entry in sequence(entries):
            present = sequence(at(value, "spec", field))
            if at(entry, "name") not in owners:
                remaining[field] = [*sequence(remaining.get(field)), entry]
            elif entry not in present:
                value = with_at(value, ("spec", field), [*present, entry])
    if remaining == removed:
        return value
    if remaining:
        return with_at(value, ("metadata", "annotations", WAITED_FOR), json.dumps(remaining))
    metadata = mapping(value["metadata"])
    annotations = without(mapping(metadata["annotations"]), (WAITED_FOR,))
    return {
        **value,
        "metadata": {**metadata, "annotations": annotations}
        if annotations
        else without(metadata, ("annotations",)),
    }


def _read_removed(value: Object) -> Object:
    return dict(mapping(load_single_or_none(text(at(value, "metadata", "annotations", WAITED_FOR)).encode())))
