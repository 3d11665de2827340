"""Read `hydrator.metadata`, which names the commit that a rendered branch was generated from.

Argo CD's source hydrator writes this file, and calls the unrendered commit the "dry" commit.
"""

import json
import re
from collections.abc import Sequence

from gitops_rollout.api.json_values import Json, mapping, text
from gitops_rollout.infra.ports import Trees
from gitops_rollout.source.parsed_source import DryCommit

_NAME = "hydrator.metadata"
_COMMIT = re.compile(r"[0-9a-f]{40}([0-9a-f]{24})?", re.ASCII)
_MAX_AUTHOR_LENGTH = 200


def read_dry_commit(repository: Trees, commit: str, paths: Sequence[str]) -> DryCommit | None:
    """Return the dry commit from the file in one of `paths`, or else at the root; None if no file
    names one.
    """
    for folder in (*paths, ""):
        raw = repository.read(commit, f"{folder}/{_NAME}".removeprefix("/"))
        dry = _parse_metadata(raw) if raw is not None else None
        if dry is not None:
            return dry
    return None


def _parse_metadata(raw: bytes) -> DryCommit | None:
    try:
        value: Json = json.loads(raw)
    except ValueError, RecursionError:
        return None
    fields = mapping(value)
    commit = text(fields.get("drySha"))
    author = "".join(letter for letter in text(fields.get("author")) if letter.isprintable())
    return DryCommit(commit, author[:_MAX_AUTHOR_LENGTH]) if _COMMIT.fullmatch(commit) else None
