"""Keep producing a Secret that a revision needs, after its producer has been pointed at another name.

The operator deletes the former Secret with that edit. A copy of the producer as it was published creates it
again at once. The source lacks that copy, so `still_needed` keeps it as long as any other removed object.
"""

import hashlib
from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Object, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.documents.emit import emit
from gitops_rollout.kinds.revision.references import PRODUCT_NAMES, produced_object
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.passthrough.edits.messages import EDIT_DEFERRED
from gitops_rollout.passthrough.references import ref
from gitops_rollout.passthrough.workload_needs import WorkloadNeeds
from gitops_rollout.reconcile.objects.passthrough import PassThrough, read_object
from gitops_rollout.reconcile.objects.still_needed import NeedsAfterPass, read_needs
from gitops_rollout.reconcile.snapshot import Snapshot

_MAX_STEM = 54


def keep_former_products(
    snapshot: Snapshot, passthrough: PassThrough, needs: NeedsAfterPass
) -> tuple[PassThrough, list[Problem]]:
    desired = dict(passthrough.desired)
    warnings = []
    for wanted, published in _list_redirected(passthrough):
        product = produced_object(published)
        others = (
            produced_object(read_object(other.raw))
            for other in desired[wanted.folder]
            if other.kind in PRODUCT_NAMES or other.name == product[1]
        )
        if product in others or not _is_needed(snapshot, needs, wanted.namespace, product):
            continue
        name = f"{wanted.name[:_MAX_STEM].rstrip('.-')}-{hashlib.sha256(product[1].encode()).hexdigest()[:8]}"
        copy = with_at(with_at(published, ("metadata", "name"), name), PRODUCT_NAMES[wanted.kind], product[1])
        desired[wanted.folder] += (replace(wanted, name=name, raw=emit(copy).encode()),)
        message = (
            f"{wanted.kind} {wanted.name} no longer produces {product[0]} {product[1]}, which a revision "
            f"needs. Its copy {name} does, while that revision runs or is in the rollback window"
        )
        file = snapshot.output.path(wanted.folder, wanted.filename)
        warnings.append(Problem(file=file, code=EDIT_DEFERRED, message=message))
    return replace(passthrough, desired=desired), warnings


def _list_redirected(passthrough: PassThrough) -> Iterator[tuple[PassThroughObject, Object]]:
    for folder, listing in passthrough.listings.items():
        for wanted in passthrough.desired.get(folder, ()):
            raw = listing.files.get(wanted.filename) if wanted.kind in PRODUCT_NAMES else None
            published = read_object(raw) if raw and raw != wanted.raw else {}
            if published and produced_object(published) != produced_object(read_object(wanted.raw)):
                yield wanted, published


def _is_needed(
    snapshot: Snapshot, after_pass: NeedsAfterPass, namespace: str, product: tuple[str, str]
) -> bool:
    """A workload whose references cannot be read may need it."""
    pipeline = snapshot.desired_state.pipeline.name
    for key in (key for key in snapshot.workload_kinds if key.namespace == namespace):
        needs = after_pass[key] if key in after_pass else read_needs(snapshot, key, pipeline)
        if isinstance(needs, Problem):
            return True
        if isinstance(needs, WorkloadNeeds) and (
            any(product in names for names in needs.references_by_revision.values())
            or ref(product[0], namespace, product[1]) in needs.uses
        ):
            return True
    return False
