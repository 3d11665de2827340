"""Turn the pass-through objects that a RevisionRollout names into workloads.

Most objects of such a kind are ordinary applications, so a document alone does not say what it is.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.classify.classification import classify_opted_in
from gitops_rollout.source.duplicates import find_target, workload_key
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem, decode_parsed_files
from gitops_rollout.source.parsed_source import LoadContent, ObjectKey
from gitops_rollout.workloads.protocol import Kind


def object_key_of(key: WorkloadKey, kind: Kind) -> ObjectKey:
    return ObjectKey(key.namespace, kind.api_versions[0].rpartition("/")[0], key.kind, key.name)


def opt_in(
    items: Sequence[SourceItem], parser: CachedParser, load_content: LoadContent
) -> tuple[list[SourceItem], LoadContent]:
    """Return the documents with those objects as specs, and a loader that knows their content."""
    options = parser.options

    def is_eligible(item: SourceItem) -> bool:
        return item.category is ItemCategory.OTHER and (item.group, item.kind) in options.kinds

    if not any(map(is_eligible, items)):
        return list(items), load_content
    named = {find_target(item, options) for item in items if item.category is ItemCategory.ROLLOUT}
    originals: dict[str, SourceItem] = {}
    result = []
    for item in items:
        if is_eligible(item) and workload_key(item) in named:
            spec = _read_spec(item, parser, load_content)
            originals[spec.content_digest] = item
            result.append(spec)
        else:
            result.append(item)

    def load_spec(item: SourceItem) -> bytes:
        original = originals.get(item.content_digest)
        if original is None:
            return load_content(item)
        cached = parser.cache.get(f"body-{item.content_digest}")
        return cached or _classify(original, parser, load_content)[1]

    return result, load_spec


def _read_spec(item: SourceItem, parser: CachedParser, load_content: LoadContent) -> SourceItem:
    if item.problems:
        return replace(item, category=ItemCategory.REFUSED, content_digest="")
    key = f"opt-in-{parser.cache_key}-{item.content_digest}-{item.document}-{item.namespace}"
    if (raw := parser.cache.get(key)) is not None:
        return _decode_spec(raw, item.file, item.built_by)
    spec, body = _classify(item, parser, load_content)
    parsed = parser.store(key, item.file, (ParsedFile((spec,)), {spec.content_digest: body} if body else {}))
    return replace(parsed.items[0], built_by=item.built_by)


@lru_cache(2_000)
def _decode_spec(raw: bytes, file: str, built_by: str) -> SourceItem:
    (parsed,) = decode_parsed_files(raw, [file])
    return replace(parsed.items[0], built_by=built_by)


def _classify(item: SourceItem, parser: CachedParser, load_content: LoadContent) -> tuple[SourceItem, bytes]:
    raw = load_content(item)
    (document,) = load(raw, Limits.for_accepted(raw))
    blank = replace(item, content_digest="", warnings=(), value=None, built_by="")
    return classify_opted_in(blank, document, parser.options)
