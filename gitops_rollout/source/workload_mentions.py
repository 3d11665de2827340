"""Recognise workloads in files without parsing them, as is needed for templates and broken YAML."""

import re
from collections.abc import Iterator, Mapping

from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.ports import Entry, Trees
from gitops_rollout.source.symlinks import REGULAR
from gitops_rollout.workloads.registry import KINDS

_MANIFEST_LIKE_NAME = re.compile(r"\.(ya?ml|json|tpl)\b[^/]*$", re.IGNORECASE)
"""Also matches templates, such as `chat.yaml.j2`."""


def mentions_workload(content: bytes) -> bool:
    """Return whether a workload's kind appears anywhere, even in a comment or a reference."""
    return any(kind.encode() in content for _, kind in KINDS)


def declares_workload(content: bytes) -> bool:
    """Return whether a document seems to be a workload: a top-level `kind` names one."""
    kinds = "|".join(kind for _, kind in KINDS).encode()
    return (
        re.search(rb"""^(?:kind| {0,4}"kind"): *["']?(?:%b)\b""" % kinds, content, re.MULTILINE) is not None
    )


def read_manifest_like(
    tree: Trees, commit: str, folder: str, max_bytes: int, known: Mapping[str, bytes] | None = None
) -> Iterator[tuple[Entry, bytes]]:
    """Yield the visible YAML, JSON and template files below a folder, each with its content in UTF-8.

    The contents in `known`, by object ID, are not read again.
    """
    for entry in tree.walk(commit, folder):
        is_visible = entry.path.isprintable() and "/." not in f"/{entry.path.removeprefix(folder)}"
        is_readable = entry.mode in REGULAR and (entry.size or 0) <= max_bytes
        if is_visible and is_readable and _MANIFEST_LIKE_NAME.search(entry.path):
            yield entry, (known or {}).get(entry.oid) or to_utf8(tree.blob(entry.oid))
