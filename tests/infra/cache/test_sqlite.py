"""The SQLite cache keeps values between processes, and replaces a damaged file without leaking it."""

import sqlite3
from contextlib import closing

import pytest

from gitops_rollout.infra.cache.sqlite import KEPT_DAYS, SqliteCache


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


@pytest.mark.parametrize("durable", [False, True])
def test_only_unused_entries_are_evicted(tmp_path, durable):
    def open_on(day):
        cache = SqliteCache(tmp_path / "read.sqlite", durable=durable)
        cache._today += day
        return closing(cache)

    with open_on(0) as cache:
        cache.put("used", b"1")
        cache.put("unused", b"2")
    for day in (KEPT_DAYS, KEPT_DAYS + 1):
        with open_on(day) as cache:
            assert cache.get("used") == b"1"
    with open_on(KEPT_DAYS + 1) as cache:
        assert (cache.get("used"), cache.get("unused")) == (b"1", b"2" if durable else None)
