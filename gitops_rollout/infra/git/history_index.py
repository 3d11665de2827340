"""An index of the commits that changed each path, so that history queries do not slow down as a branch ages.

Git finds a path's commits by visiting every commit of the branch. The index covers the first-parent history
up to one commit, its tip, so Git only visits the few commits after that. A short branch has no index.

The index never changes an answer. It is used only if its tip is in the first-parent history of the queried
commit, and if an entry is missing or damaged, Git visits the whole history.
"""

import os
from array import array
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from functools import lru_cache, partial
from itertools import islice
from pathlib import Path
from zlib import crc32

from gitops_rollout.api.errors import CloneDamaged
from gitops_rollout.infra.cache.sqlite import SqliteCache
from gitops_rollout.infra.git import first_parent
from gitops_rollout.infra.git.objects import run_in_clone
from gitops_rollout.infra.git.process import GitCommand, stop_process

_MAX_UNINDEXED = 48
"""The index is extended once its tip is this many commits behind."""
_MIN_UNINDEXED = 8
"""The newest commits are left out, so that the index also serves a reader who is slightly behind."""
_COMMITS_AT_ONCE = 2_000
_RECORDS_AT_ONCE = 20_000
_ID_BYTES = 20
_KEYS = "keys"
"""The entry with a hash of every key. It tells an entry that was lost from one that never existed."""


class HistoryIndex:
    """Answers the queries of `first_parent`, from the index in `file` for paths below `root`."""

    def __init__(self, command: GitCommand, file: Path, root: str) -> None:
        self._command = command
        self._run = partial(_run, command)
        self._file = file
        self._root = root
        self._tip_key = _key("tip", root)
        self._list_commits = lru_cache(4)(partial(_list_commits, self._run))

    def commits_changing(self, head: str, path: str, limit: int) -> tuple[str, ...]:
        found = self._look_up(head, path, _key("changed", path))
        if found is None:
            return first_parent.commits_changing(self._run, head, path, limit)
        unindexed, ids = found
        newer = first_parent.commits_changing(self._run, unindexed, path, limit) if unindexed else ()
        older = (ids[end - _ID_BYTES : end].hex() for end in range(len(ids), 0, -_ID_BYTES))
        return (*newer, *islice(older, limit - len(newer)))

    def deleted_files(self, head: str, path: str, name: str) -> dict[str, str]:
        found = self._look_up(head, path, _key("deleted", name))
        if found is None:
            return first_parent.deleted_files(self._run, head, path, name)
        unindexed, records = found
        deleted_by = {}
        for record in records.decode("utf-8", "surrogateescape").split("\0")[:-1]:
            commit, _, file = record.partition(" ")
            if _is_within(os.path.dirname(file), path):
                deleted_by[file] = commit
        if unindexed:
            deleted_by |= first_parent.deleted_files(self._run, unindexed, path, name)
        return deleted_by

    def update(self, head: str) -> None:
        """Catch up with the branch, or start again after a force push. A failure only slows queries."""
        with suppress(CloneDamaged, OSError):
            limit = 2 * _MAX_UNINDEXED
            commits = self._list_commits(head, limit)
            tip = self._read_tip()
            if len(commits) < _MAX_UNINDEXED or tip in commits[:_MAX_UNINDEXED]:
                return
            known_keys = self._read(_KEYS)
            if known_keys is None:
                tip = ""
            while tip not in commits and len(commits) == limit:
                limit *= 32
                commits = _list_commits(self._run, head, limit)
            if known_keys is not None and tip in commits:
                self._append(commits[_MIN_UNINDEXED : commits.index(tip)], set(array("I", known_keys)))
            else:
                self._file.unlink(missing_ok=True)
                self._append(commits[_MIN_UNINDEXED:], set())

    def _look_up(self, head: str, path: str, key: str) -> tuple[Sequence[str], bytes] | None:
        """Return the commits after the tip, and an entry's records, oldest first. None if Git must search."""
        tip = self._read_tip()
        if not tip or not _is_within(path, self._root):
            return None
        commits = self._list_commits(head, 2 * _MAX_UNINDEXED)
        if tip not in commits:
            return None
        records = self._read(key)
        if records is None:
            known_keys = self._read(_KEYS)
            if known_keys is None or _hash(key) in array("I", known_keys):
                return None
        return commits[: commits.index(tip)], records or b""

    def _read_tip(self) -> str:
        return (self._read(self._tip_key) or b"").decode()

    def _read(self, key: str) -> bytes | None:
        if not self._file.exists():
            return None
        with closing(SqliteCache(self._file, durable=True)) as store:
            return store.get(key)

    def _append(self, commits: Sequence[str], known_keys: set[int]) -> None:
        """Add the commits after the tip, which are given newest first."""
        records = self._list_records(commits[::-1])
        with closing(SqliteCache(self._file, durable=True)) as store:
            store.put(self._tip_key, b"")  # an interrupted update must not leave a usable index
            while batch := list(islice(records, _RECORDS_AT_ONCE)):
                added = defaultdict(list)
                for key, record in batch:
                    added[key].append(record)
                for key, newer in added.items():
                    older = store.get(key) if _hash(key) in known_keys else b""
                    known_keys.add(_hash(key))
                    if older is not None:
                        store.put(key, older + b"".join(newer))
            store.put(_KEYS, array("I", known_keys).tobytes())
            store.put(self._tip_key, commits[0].encode())

    def _list_records(self, commits: Sequence[str]) -> Iterator[tuple[str, bytes]]:
        """Yield a key and a record for each file and folder that a commit changed, and for each deletion."""
        fields = self._read_log(commits)
        commit = ""
        seen: set[str] = set()
        for field in fields:
            if len(field) == 2 * _ID_BYTES:
                commit = field
                seen.clear()
                continue
            path = next(fields)
            if field.endswith("D"):
                record = f"{commit} {path}\0".encode("utf-8", "surrogateescape")
                yield _key("deleted", os.path.basename(path)), record
            while path not in seen:
                seen.add(path)
                yield _key("changed", path), bytes.fromhex(commit)
                path = path.rpartition("/")[0]

    def _read_log(self, commits: Sequence[str]) -> Iterator[str]:
        """Yield each commit's ID, and then the status and the path of each file that it changed."""
        for start in range(0, len(commits), _COMMITS_AT_ONCE):
            process = self._command.start(
                *("log", "--first-parent", "--diff-merges=first-parent", "--no-renames", "--name-status"),
                *("-z", "--format=%H", "--no-walk=unsorted", *commits[start : start + _COMMITS_AT_ONCE]),
                *("--", f":(top,literal){self._root}"),
            )
            try:
                rest = b""
                while process.stdout and (chunk := process.stdout.read(2**16)):  # all may not fit in memory
                    *fields, rest = (rest + chunk).split(b"\0")
                    yield from (field.decode("utf-8", "surrogateescape") for field in fields)
                if process.wait():
                    raise CloneDamaged(f"{self._command.git_dir}: git log failed")
            finally:
                stop_process(process)


def _run(command: GitCommand, *arguments: str) -> bytes:
    return run_in_clone(command, *arguments).output


def _list_commits(run: first_parent.RunGit, head: str, limit: int) -> list[str]:
    return run("rev-list", "--first-parent", f"--max-count={limit:d}", head).decode("ascii").split()


def _key(kind: str, path: str) -> str:
    return f"{kind} {path!a}"


def _hash(key: str) -> int:
    return crc32(key.encode())


def _is_within(path: str, folder: str) -> bool:
    return not folder or f"{path}/".startswith(f"{folder}/")
