"""Validate ref names, ref patterns and object IDs before they reach git's command line, and match refs."""

import re
from fnmatch import fnmatchcase

_OID = re.compile(r"[0-9a-f]{40}")
# The sequences that `git check-ref-format` forbids, as one expression.
_FORBIDDEN = re.compile(r"[\x00-\x20\x7f~^:\\]|\.\.|@\{|//|/\.|\.lock(/|$)|\.$|/$")


def checked_ref(ref: str) -> str:
    """Return `ref`. Raises ValueError unless it is a full ref name, such as `refs/heads/main`."""
    if set(ref) & set("*?["):
        raise ValueError(f"not a ref: {ref!r}")
    return checked_pattern(ref)


def checked_pattern(pattern: str) -> str:
    """Return `pattern`. Raises ValueError unless it is a full ref name, optionally with `*`, `?` or `[…]`."""
    if not pattern.startswith("refs/") or _FORBIDDEN.search(pattern):
        raise ValueError(f"not a ref: {pattern!r}")
    return pattern


def checked_oid(oid: str) -> str:
    """Return `oid`. Raises ValueError unless it is a full SHA-1 object ID."""
    if not _OID.fullmatch(oid):
        raise ValueError(f"not an object id: {oid!r}")
    return oid


def parse_ls_remote(listing: str, patterns: tuple[str, ...]) -> dict[str, str]:
    """Parse `git ls-remote` output into a map from full ref name to commit, peeling annotated tags.

    git matches a pattern against the end of a name, but here it must match the whole name. Without patterns,
    all refs are returned.
    """
    refs: dict[str, str] = {}
    for line in listing.splitlines():
        oid, _, name = line.partition("\t")
        ref = name.removesuffix("^{}")
        if ref.startswith("refs/") and (
            not patterns or any(fnmatchcase(ref, pattern) for pattern in patterns)
        ):
            refs[ref] = oid
    return refs
