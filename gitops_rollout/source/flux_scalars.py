"""Find the values of a plain file that Flux reads differently, because it builds every folder with kustomize.

For Flux, an unquoted `yes` is a string and an unquoted date is a time. Following it would change published
objects and restart their pods. So such a value gets a warning, and is refused unless it is published already.
"""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from gitops_rollout.api.documents.load import Limits, load, load_published
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.scalars import FLUX_TEXT_WORDS
from gitops_rollout.api.json_values import Json, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.paths import Path, format_path, iter_scalars
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.source.items import ItemCategory, SourceItem

type ReadPublished = Callable[[SourceItem], Iterable[Json]]
"""Returns the documents in which the output has an object or a workload."""
_CODE = "UNQUOTED"
_SUSPECT = re.compile(rb"(?i)\b(y|n|yes|no|on|off)\b|\d{4}-\d")
_CAUSE = "Flux reads this unquoted word as a string, or this date as a time, and the pipeline does not"
_REMEDY = "Write `true` or `false`, or quote the text that you want"


def find_flux_differences(raw: bytes, limits: Limits) -> Iterator[tuple[int, Path, Json]]:
    """Yield the document, the path and our value of each scalar that Flux reads differently."""
    if not _SUSPECT.search(to_utf8(raw)):
        return
    try:
        ours = load(raw, limits)
        theirs = load(raw, limits, text_words=FLUX_TEXT_WORDS, respells_times=True)
    except Unreadable:
        return
    for plain, built in zip(ours, theirs, strict=True):
        if is_encrypted(mapping(plain.value)):
            continue  # it is published byte for byte
        for (path, value), other in zip(iter_scalars(plain.value), iter_scalars(built.value), strict=False):
            # Kustomize leaves a date in an annotation as it is.
            is_kept = isinstance(value, str) and _list_keys(path)[:2] == ["metadata", "annotations"]
            if path != other[0] or (value != other[1] and not is_kept):
                yield plain.index, path, value


def warn_of_unquoted(items: Sequence[SourceItem], raw: bytes, limits: Limits) -> tuple[SourceItem, ...]:
    """Return a file's items with a warning for each value that Flux reads differently."""
    message = f"{_CAUSE}. It is refused, unless it is published already. {_REMEDY}"
    warnings: dict[int, list[Problem]] = {}
    for document, path, _ in find_flux_differences(raw, limits):
        warnings.setdefault(document, []).append(Problem(path=format_path(path), code=_CODE, message=message))
    return tuple(item.with_warnings(warnings.get(item.document, ())) for item in items)


def list_unquoted(item: SourceItem) -> list[Problem]:
    return [warning for warning in item.warnings if warning.code == _CODE]


def without_unquoted(item: SourceItem) -> SourceItem:
    return replace(item, warnings=tuple(warning for warning in item.warnings if warning.code != _CODE))


def refuse_unpublished(
    item: SourceItem, raw: bytes, content: bytes, limits: Limits, published: Iterable[Json]
) -> SourceItem:
    """Refuse an item for each such value that the output would get anew. `raw` is the item's file."""
    wanted = [json.loads(content)] if item.category is ItemCategory.SPEC else load_published(content)
    new = _list_values(wanted) - _list_values(published)
    for document, path, value in find_flux_differences(raw, limits):
        if document == item.document and _identify(path, value) in new:
            problem = Problem(path=format_path(path), code=_CODE, message=f"{_CAUSE}. {_REMEDY}")
            item = without_unquoted(item).with_problem(problem)
    return item


def _list_values(documents: Iterable[Json]) -> set[str]:
    return {_identify(path, value) for document in documents for path, value in iter_scalars(document)}


def _identify(path: Path, value: Json) -> str:
    """Name a value by its last two keys, so that it is also found in a revision or a reordered list."""
    return repr((_list_keys(path)[-2:], value))


def _list_keys(path: Path) -> list[str]:
    keys: list[str] = []
    while path is not None:
        path, step = path
        if isinstance(step, str):
            keys.insert(0, step)
    return keys
