"""Keep producing a Secret that a revision needs, after its producer has been pointed at another name.

The operator deletes the former Secret with that edit. A copy of the producer as it was published creates it
again at once. The source lacks that copy, so `still_needed` keeps it as long as any other removed object.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.reconcile.objects.still_needed import RENAMING_KINDS, NeedsAfterPass, read_needs
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.passthrough.edits.messages import EDIT_DEFERRED
from gitops_rollout.source.passthrough.sops_secrets import (
    SOPS_KIND,
    entries_path,
    list_entries,
    list_products,
    list_successors,
    mask,
    may_be_same,
)
from gitops_rollout.workloads.changes.references import PRODUCT_NAMES, produced_object

_MAX_STEM = 54


def keep_former_products(
    snapshot: Snapshot, passthrough: PassThrough, needs: NeedsAfterPass
) -> tuple[PassThrough, list[Problem]]:
    desired = dict(passthrough.desired)
    warnings = []
    for wanted, former in _list_dropped(passthrough):
        ((kind, product),) = list_products(former)
        needed = _list_needed(snapshot, needs, wanted.namespace, (kind, product))
        provided = {
            found
            for other in desired[wanted.folder]
            if other.kind in RENAMING_KINDS or other.name in needed
            for found in list_products(read_object(other.raw))
        }
        # Another encrypted name of the same length is no proof that the Secret is still produced.
        missing = sorted(name for name in needed if name == mask(name) or (kind, name) not in provided)
        if not missing:
            continue
        written = text(list_entries(former)[0].get("name")) if wanted.kind == SOPS_KIND else product
        name = f"{wanted.name[:_MAX_STEM].rstrip('.-')}-{hashlib.sha256(written.encode()).hexdigest()[:8]}"
        copy = with_at(former, ("metadata", "name"), name)
        desired[wanted.folder] += (replace(wanted, name=name, raw=emit(copy).encode()),)
        secret = f"{kind} {product}"
        if product == mask(product):
            secret = f"a Secret whose encrypted name may be {' or '.join(missing)}"
        message = (
            f"{wanted.kind} {wanted.name} no longer produces {secret}, which a revision "
            f"needs. Its copy {name} does, while that revision runs or is in the rollback window"
        )
        file = snapshot.output.path(wanted.folder, wanted.filename)
        warnings.append(Problem(file=file, code=EDIT_DEFERRED, message=message))
    return replace(passthrough, desired=desired), warnings


def _list_dropped(passthrough: PassThrough) -> Iterator[tuple[PassThroughObject, Object]]:
    """Yield each edited producer, with a published version that produces only one Secret that it dropped."""
    for folder, listing in passthrough.listings.items():
        for wanted in passthrough.desired.get(folder, ()):
            raw = listing.files.get(wanted.filename) if wanted.kind in RENAMING_KINDS else None
            published = read_object(raw) if raw and raw != wanted.raw else {}
            if not published:
                continue
            written = read_object(wanted.raw)
            if wanted.kind == SOPS_KIND:
                # The operator ignores the MAC, and a value's encryption does not depend on its list index.
                for entry in list_entries(published):
                    if not list_successors(entry, published, written):
                        yield wanted, with_at(published, entries_path(published), [entry])
            elif (product := produced_object(published)) != produced_object(written):
                yield wanted, with_at(published, PRODUCT_NAMES[wanted.kind], product[1])


def _list_needed(
    snapshot: Snapshot, after_pass: NeedsAfterPass, namespace: str, product: tuple[str, str]
) -> set[str]:
    """Return the names by which workloads may refer to it. One whose references cannot be read may too."""
    pipeline = snapshot.desired_state.pipeline.name
    references: set[tuple[str, str]] = set()
    for key in (key for key in snapshot.workload_kinds if key.namespace == namespace):
        needs = after_pass[key] if key in after_pass else read_needs(snapshot, key, pipeline)
        if isinstance(needs, Problem):
            references.add(product)
        elif needs is not None:
            references.update(*needs.references_by_revision.values())
            references.update((used.kind, used.name) for used in needs.uses if used.namespace == namespace)
    return {name for kind, name in references if kind == product[0] and may_be_same(name, product[1])}
