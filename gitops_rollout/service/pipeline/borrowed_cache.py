"""Start a temporary cache from a pipeline's own, while a pass holds that one's lock.

Git never changes an object file, so those are hard-linked. A copy that is torn by the running pass is
repaired like any damaged clone. Parsed specs are left out.
"""

import copy
import os
import shutil
import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.infra.git.clone import CacheUnwritable
from gitops_rollout.service.pipeline.connections import CONTENT_CACHE, pipeline_cache_folder

_PREFIX = "borrowed-"
_HISTORY_INDEX = "output.git.history"
_ABANDONED_SECONDS = 3600
"""The age at which the copy of a killed process is removed."""


@contextmanager
def borrow_cache(settings: Settings, pipeline: Pipeline, *, reads_source: bool = False) -> Iterator[Settings]:
    """Yield settings whose cache is a copy of the pipeline's. Raises CacheUnwritable.

    The parsed source is large, and an abort needs none of it, so only a caller that `reads_source` gets it.
    """
    original = pipeline_cache_folder(settings, pipeline)
    for left_behind in original.glob(f"{_PREFIX}*"):
        with suppress(OSError):
            if time.time() - left_behind.stat().st_mtime > _ABANDONED_SECONDS:
                shutil.rmtree(left_behind)
    try:
        folder = TemporaryDirectory(prefix=_PREFIX, dir=original, ignore_cleanup_errors=True)
    except OSError as error:
        raise CacheUnwritable(original, error.strerror) from error
    with folder:
        borrowed = copy.replace(settings, cache=folder.name)
        target = pipeline_cache_folder(borrowed, pipeline)
        _copy_cache(original, target)
        if reads_source:
            _copy_database(original / CONTENT_CACHE, target / CONTENT_CACHE)
        yield borrowed


def _copy_cache(original: Path, copy: Path) -> None:
    # In this order, no file names a commit that the copy lacks.
    with suppress(OSError):
        copy.mkdir(mode=0o700)
        for file in original.glob("*.json"):
            shutil.copy(file, copy)
    _copy_database(original / _HISTORY_INDEX, copy / _HISTORY_INDEX)
    for name in ("cluster", "source.git", "output.git"):
        with suppress(OSError):
            shutil.copytree(original / name, copy / name, ignore=shutil.ignore_patterns("objects"))
        with suppress(OSError):
            shutil.copytree(original / name / "objects", copy / name / "objects", copy_function=os.link)


def _copy_database(original: Path, copy: Path) -> None:
    """Copy a consistent state of a SQLite file, or nothing if it is missing or being written."""
    read_only = f"{original.absolute().as_uri()}?mode=ro"
    with suppress(sqlite3.Error), closing(sqlite3.connect(read_only, timeout=0.1, uri=True)) as source:
        # Take the read lock first, because `backup` would wait for it without a limit.
        source.execute("BEGIN DEFERRED")
        source.execute("SELECT count(*) FROM sqlite_master").fetchall()
        with closing(sqlite3.connect(copy)) as target:
            source.backup(target)
