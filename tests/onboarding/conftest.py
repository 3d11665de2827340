"""A user's checkout of a spec repository, as the current folder."""

import pytest

from tests.cli.shell import BIN
from tests.onboarding.desk import Desk


@pytest.fixture
def desk(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(BIN), prepend=":")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for who in ("AUTHOR", "COMMITTER"):
        monkeypatch.setenv(f"GIT_{who}_NAME", "Ada")
        monkeypatch.setenv(f"GIT_{who}_EMAIL", "ada@example.test")
    desk = Desk(tmp_path)
    monkeypatch.chdir(desk.checkout)
    return desk
