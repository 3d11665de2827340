"""The marks on objects that serve: protection from pruning, and what a live object was applied from."""

import re
from functools import lru_cache, partial

from gitops_rollout.api.values import Object, mapping
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.apply.inventory import change_of
from gitops_rollout.documents.emit import emit
from gitops_rollout.documents.lone import lone
from gitops_rollout.kinds.protection import annotated, protected
from gitops_rollout.revision.identity import data_digest
from gitops_rollout.revision.record import OURS, Revision, controller_revision
from gitops_rollout.semantics.canonical import canonical_bytes
from gitops_rollout.semantics.remembered import remembered

_SEQ = re.compile(re.escape(OURS).encode() + rb'/seq: "([0-9]{1,18})"')
_FEW = 64
"""Files that are remembered as read: those of a few folders."""


def live_file(value: Object, before: bytes | None, seq: int, *, protect: bool) -> bytes:
    """Give the file of an object that serves: protected, with its digest, and the number of the commit
    that last changed it. Bytes that say the same already stay as they are (R1, R6, R28).
    """
    value = protected(value) if protect else value
    digest = data_digest(value)
    # Parsing costs several times as much as writing: only a file that others have respelled is parsed.
    if before is not None and digest.encode() in before:
        number = _SEQ.search(before)
        if number is not None and before == _file(_stamped(value, digest, int(number[1]))):
            return before
        if _says(before, _stamped(value, digest, change_of(mapping(lone(before))) or 0)):
            return before
    return _file(_stamped(value, digest, seq))


@remembered
def _file(value: Object) -> bytes:
    return emit(value).encode()


def _stamped(value: Object, digest: str, seq: int) -> Object:
    """Put on the two marks that prove what a live object was applied from (R1)."""
    return annotated(value, {f"{OURS}/digest": digest, f"{OURS}/seq": str(seq)})


def is_numbered(raw: bytes) -> bool:
    """Say whether a file is one of an object that carries the number of the commit that changed it."""
    return f"{OURS}/seq".encode() in raw


def record_file(key: WorkloadKey, revision: Revision, before: bytes | None) -> bytes:
    """Give the file of a recorded revision. Bytes that say the same already stay as they are, also those
    that another version of us wrote: nothing is rewritten (R28).
    """
    value = controller_revision(key, revision)
    former = partial(controller_revision, key, revision, outlives=False)
    if before is not None and (_says(before, value) or _says(before, former())):
        return before
    return emit(value).encode()


def _says(raw: bytes, value: Object) -> bool:
    """Compare as JSON does; Python alone takes 1 and true for equal."""
    return _read(raw) == canonical_bytes(value)


@lru_cache(_FEW)
def _read(raw: bytes) -> bytes:
    """Give what a file says: a folder and the gate on it are compared with the same files."""
    return canonical_bytes(lone(raw))
