"""Keep a source folder switched off after it has lost its last reference.

The loss shows in a comparison with the source commit that was last published. It is then recorded on the
output branch, until the folder is listed again, named in `source.paths` or removed.
"""

from contextlib import suppress
from dataclasses import replace

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.dropped_folders import list_source_commits, read_dropped_folders
from gitops_rollout.output.listing import Output
from gitops_rollout.source.kustomize.dropped import find_dropped
from gitops_rollout.source.reader import SourceReader


def without_dropped_folders(
    reader: SourceReader, source: Repository, commit: str, output: Output
) -> SourceReader:
    """Return the reader for a source commit that follows `output`."""
    if output.head is None:
        return reader
    reader = reader.with_listing(commit)
    layout = reader.read_layout(commit)
    if not layout.unnamed_roots:
        return reader
    recorded = read_dropped_folders(output)
    dropped = recorded & layout.unnamed_roots
    # After a force push to the source, only an older commit may be left.
    earlier = next(filter(source.has, list_source_commits(output)), commit)
    if earlier != commit:
        with suppress(BadSettings):  # no configured folder existed yet
            paths = tuple(path for path in reader.paths if source.tree(earlier, path))
            before = replace(reader, paths=paths, dropped=recorded).read_layout(earlier)
            dropped |= find_dropped(before, layout, output.workload_trees)
    return replace(reader, dropped=dropped)
