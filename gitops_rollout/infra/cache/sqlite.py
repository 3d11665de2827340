"""A `Cache` stored in one SQLite file, so that parsed source files survive between processes.

The cache is disposable and never fails a pass. A corrupt file is deleted and created again, and if no file
can be written, an in-memory database is used. Entries that nobody has used for `KEPT_DAYS` are evicted.
"""

import sqlite3
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import cast
from zlib import crc32

KEPT_DAYS = 14


class SqliteCache:
    """A persistent cache of bytes by key. New entries are committed by `close`.

    With `durable`, even a power cut keeps all of them or none, and none is evicted.
    """

    def __init__(self, path: Path, *, durable: bool = False) -> None:
        self._durable = durable
        self._path = path
        self._database = _open_database(path, durable=durable)
        self._today = datetime.now(UTC).toordinal()
        self._newly_used: set[str] = set()
        """The keys whose last recorded use is not today's."""

    def get(self, key: str) -> bytes | None:
        """Return the cached value, or None if it is missing or corrupt."""
        query = "SELECT value, sum, day FROM kept LEFT JOIN used USING (key) WHERE key = ?"
        try:
            row = self._database.execute(query, (key,)).fetchone()
        except sqlite3.Error:
            self._reset()
            return None
        if row is None or row[1] != _checksum(key, row[0]):
            return None
        if row[2] != self._today:
            self._newly_used.add(key)
        return cast(bytes, row[0])

    def put(self, key: str, value: bytes) -> None:
        """Store a value. A database error resets the cache instead of raising."""
        self._newly_used.add(key)
        try:
            self._database.execute(
                "INSERT OR REPLACE INTO kept VALUES (?, ?, ?)", (key, value, _checksum(key, value))
            )
        except sqlite3.Error:
            self._reset()

    def close(self) -> None:
        """Commit the new entries and close the file. A full disk only makes the next pass slower."""
        with suppress(sqlite3.Error):
            if self._newly_used and not self._durable:
                self._record_use_and_evict()
            self._database.commit()
        with suppress(sqlite3.Error):
            self._database.close()

    def _record_use_and_evict(self) -> None:
        """Evict once a day. SQLite reuses the freed pages, so the file stops growing."""
        database, today = self._database, self._today
        database.executemany(
            "INSERT OR REPLACE INTO used VALUES (?, ?)", ((key, today) for key in self._newly_used)
        )
        if database.execute("PRAGMA user_version").fetchone() != (today,):
            database.execute("INSERT OR IGNORE INTO used SELECT key, ? FROM kept", (today,))
            oldest = (today - KEPT_DAYS,)
            database.execute("DELETE FROM kept WHERE key IN (SELECT key FROM used WHERE day < ?)", oldest)
            database.execute("DELETE FROM used WHERE day < ?", oldest)
            database.execute(f"PRAGMA user_version = {today}")

    def _reset(self) -> None:
        """Delete the database and continue with an empty one."""
        with suppress(sqlite3.Error):
            self._database.close()
        _remove(self._path)
        self._database = _open_database(self._path, durable=self._durable)


def _open_database(path: Path, *, durable: bool) -> sqlite3.Connection:
    """Open the database. If that fails, delete the file and retry once, then fall back to memory."""
    for location in (path, path, Path(":memory:")):
        try:
            if location == path:
                path.parent.mkdir(parents=True, exist_ok=True)
            return _connect(location, durable=durable)
        except sqlite3.Error, OSError:
            _remove(path)
    raise AssertionError("a database in memory can always be opened")


def _connect(location: Path, *, durable: bool) -> sqlite3.Connection:
    """Open a database and create its table. The connection is closed if the file is not usable."""
    database = sqlite3.connect(location)
    try:
        database.execute("PRAGMA cache_size = -256")  # in KiB; the operating system caches the file too
        if not durable:
            database.execute("PRAGMA synchronous = OFF")
        database.execute("CREATE TABLE IF NOT EXISTS kept (key TEXT PRIMARY KEY, value BLOB, sum INT)")
        database.execute("CREATE TABLE IF NOT EXISTS used (key TEXT PRIMARY KEY, day INT) WITHOUT ROWID")
    except sqlite3.Error:
        database.close()
        raise
    return database


def _remove(path: Path) -> None:
    """Remove the database file and its journal, which SQLite would otherwise replay into a new database."""
    for file in (path, path.with_name(f"{path.name}-journal")):
        with suppress(OSError):
            file.unlink()


def _checksum(key: str, value: bytes) -> int:
    # SQLite does not detect values that are corrupted on disk.
    return crc32(value, crc32(key.encode()))
