"""Read YAML files that hold exactly one document, such as those on the output branch."""

from functools import lru_cache

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json


def load_single_or_none(raw: bytes, limits: Limits | None = None) -> Json:
    """Return the value of a single-document file; None if it is unreadable or has no or several documents.

    Pass `limits` for input whose size has not been checked yet.
    """
    try:
        return load_single(raw) if limits is None else _load_uncached(raw, limits)
    except Unreadable:
        return None


def load_single(raw: bytes) -> Json:
    """Return the value of a single-document file; None if it has no or several. Raises Unreadable.

    Small files are cached, because the same bytes are often read several times in a row. Callers share the
    result and must not mutate it.
    """
    return _load_cached(raw) if len(raw) <= _MAX_CACHED_BYTES else _load_uncached(raw)


def _load_uncached(raw: bytes, limits: Limits | None = None) -> Json:
    documents = load(raw, limits or Limits.for_accepted(raw))
    return documents[0].value if len(documents) == 1 else None


_MAX_CACHED_BYTES = 1 << 16
_load_cached = lru_cache(maxsize=64)(_load_uncached)
