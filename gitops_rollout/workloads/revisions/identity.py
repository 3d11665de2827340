"""Digests and short ids of revisions.

Both derive from the canonical form of a spec, in which equivalent spellings are identical. They only name a
revision; `History.find_equal` compares the content itself to decide whether two revisions are the same.
"""

import hashlib

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.semantics.canonical import canonical_bytes

FORMAT = 1
"""The revision format that this release writes. It is hashed into the digest, so formats cannot collide."""


def revision_digest(form: Json) -> str:
    """Return the digest of a canonical form: a SHA-256 in 64 hex digits."""
    return hashlib.sha256(f"gitops-rollout/{FORMAT}\n".encode() + canonical_bytes(form)).hexdigest()


def revision_id(digest: str, collisions: int = 0) -> str:
    """Return the short id of a digest: `r` and 10 hex digits. Each `collisions` count yields another id."""
    if collisions:
        digest = hashlib.sha256(f"{digest}/{collisions}".encode()).hexdigest()
    return "r" + digest[:10]


def data_digest(data: Json) -> str:
    """Return a checksum of recorded data, used to detect later edits."""
    return hashlib.sha256(canonical_bytes(data)).hexdigest()
