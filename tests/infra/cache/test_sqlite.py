"""The SQLite cache keeps values between processes, and replaces a damaged file without leaking it."""

import sqlite3
from contextlib import closing

import pytest

from gitops_rollout.infra.cache.sqlite import SqliteCache


def test_a_damaged_file_is_closed_and_replaced(tmp_path, monkeypatch):
    opened, connect = [], sqlite3.connect
    monkeypatch.setattr(sqlite3, "connect", lambda path: opened.append(connect(path)) or opened[-1])
    path = tmp_path / "read.sqlite"
    path.write_bytes(b"not a database" * 100)

    with closing(SqliteCache(path)) as cache:
        cache.put("key", b"value")
    with closing(SqliteCache(path)) as cache:
        assert cache.get("key") == b"value"

    for connection in opened:
        with pytest.raises(sqlite3.ProgrammingError, match="closed"):
            connection.execute("SELECT 1")
