"""Render single Kubernetes objects as files, with the annotations that the service relies on.

Workloads, routes and pools get a digest of their content and the sequence number of the commit that last
changed them. Finding both on a live object proves which commit the cluster has applied. Most also get prune
protection, so that one bad commit cannot delete them.

A published file whose content is equivalent is returned byte for byte, so a pass or an upgrade of this
program causes no needless diffs.
"""

import re
from functools import lru_cache, partial

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.workloads.rendering.prune_protection import add_prune_protection, with_annotations
from gitops_rollout.workloads.revisions.identity import data_digest
from gitops_rollout.workloads.revisions.record import (
    LABEL_DOMAIN,
    Revision,
    build_controller_revision,
    build_copy,
)

_SEQ = re.compile(re.escape(LABEL_DOMAIN).encode() + rb'/seq: "([0-9]{1,18})"')
_PARSE_CACHE_SIZE = 64
"""How many parsed files are cached: enough for a few workload folders."""


def render_live_object(value: Object, before: bytes | None, seq: int, *, protect: bool) -> bytes:
    """Render a workload, route or pool object with its digest, sequence number and optional prune protection.

    If the published file `before` has the same content, it is returned unchanged and keeps its number.
    Otherwise the object gets the number `seq`.
    """
    value = add_prune_protection(value) if protect else value
    digest = data_digest(value)
    # Parsing costs several times as much as emitting, so compare bytes first. Only a file that was
    # reformatted needs to be parsed.
    if before is not None and digest.encode() in before:
        number = _SEQ.search(before)
        if number is not None and before == _emit_bytes(_with_stamps(value, digest, int(number[1]))):
            return before
        if _is_equivalent(
            before, _with_stamps(value, digest, change_number_of(mapping(load_single_or_none(before))) or 0)
        ):
            return before
    return emit(_with_stamps(value, digest, seq)).encode()


@memoize_by_value
def _emit_bytes(value: Object) -> bytes:
    return emit(value).encode()


def _with_stamps(value: Object, digest: str, seq: int) -> Object:
    """Add the digest and sequence number annotations."""
    return with_annotations(value, {f"{LABEL_DOMAIN}/digest": digest, f"{LABEL_DOMAIN}/seq": str(seq)})


def is_numbered(raw: bytes) -> bool:
    """Return whether a file's object has the sequence number annotation."""
    return f"{LABEL_DOMAIN}/seq".encode() in raw


def render_revision_file(
    key: WorkloadKey,
    revision: Revision,
    before: bytes | None,
    *,
    protect: bool = False,
    outlives_app: bool = True,
) -> bytes:
    """Render a revision as a ControllerRevision.

    The published file `before` is returned unchanged if it is equivalent, also in the form that earlier
    releases wrote, unless that lacks the protection.
    """
    value = build_controller_revision(key, revision, protect=protect, outlives_app=outlives_app)
    former = partial(build_controller_revision, key, revision, outlives_app=False)
    if before is not None and (
        _is_equivalent(before, value) or (not protect and _is_equivalent(before, former()))
    ):
        return before
    return emit(value).encode()


def render_copy_file(
    key: WorkloadKey,
    version: ConfigMapVersion,
    before: bytes | None,
    *,
    protect: bool = False,
    outlives_app: bool = True,
) -> bytes:
    """Render the copy of a ConfigMap. The published file `before` is returned if it is equivalent."""
    value = build_copy(key, version, protect=protect, outlives_app=outlives_app)
    raw = emit(value).encode()
    return before if before is not None and before != raw and _is_equivalent(before, value) else raw


def _is_equivalent(raw: bytes, value: Object) -> bool:
    """Return whether a file contains `value`.

    Compares canonical JSON, because Python treats 1 and True as equal.
    """
    return _canonical_content(raw) == canonical_bytes(value)


@lru_cache(_PARSE_CACHE_SIZE)
def _canonical_content(raw: bytes) -> bytes:
    """Parse a file into canonical JSON.

    Cached, because a folder and its gate are compared with the same files.
    """
    return canonical_bytes(load_single_or_none(raw))
