"""Index the objects in Git that can send requests to a workload."""

import re
from collections.abc import Callable, Iterator

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object
from gitops_rollout.output.listing import Output
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, key_of
from gitops_rollout.source.passthrough.selectors import SENDING_KINDS
from gitops_rollout.source.passthrough.ways_in import SenderIndex

_REVISION_ID = re.compile(rb"r[0-9a-f]{10}")


def index_senders(
    source: Source, output: Output, passthrough: PassThrough, written: ReferenceIndex
) -> SenderIndex:
    """Add to `written` the senders that are refused or unreadable in the source, as last published."""
    if source.repository_error:
        kept = list(_read_output_senders(output))
    else:
        # An object that left the source stays published only for as long as stable needs it.
        leaving = (
            () if source.partly_unreadable else {removal.key for removal in passthrough.removed.values()}
        )
        kept = list(read_kept_objects(passthrough, lambda key: key not in leaving))
    if kept:
        written = ReferenceIndex({**written.objects, **{key: value for key, value, _ in kept}})
    return SenderIndex(written, source, {key: path for key, _, path in kept})


def read_kept_objects(
    passthrough: PassThrough, is_wanted: Callable[[ObjectKey], bool]
) -> Iterator[tuple[ObjectKey, Object, str]]:
    """Yield the key, value and path of published objects that are refused or missing in the source."""
    for path in sorted({*passthrough.refused_files, *passthrough.removed}):
        key = passthrough.published_keys.get(path)
        if key is not None and is_wanted(key):
            folder, _, name = path.rpartition("/")
            yield key, read_object(passthrough.listings[folder].files[name]), path


def _read_output_senders(output: Output) -> Iterator[tuple[ObjectKey, Object, str]]:
    """Without a source, only an abort proceeds. So only the callers of a revision's own address matter."""
    prefixes = tuple(f"{kind.lower()}{mark}" for kind in SENDING_KINDS for mark in ".-")
    for folder in output.passthrough_folders():
        for name, raw in output.listing(folder).files.items():
            if (name.startswith(prefixes) or _REVISION_ID.search(raw)) and (value := read_object(raw)):
                yield key_of(value, folder.partition("/")[0]), value, output.path(folder, name)
