"""A user's checkout of a spec repository, as the current folder."""

import pytest

from tests.cli.shell import BIN
from tests.programs import program as find_program
from tests.servers import canned_http
from tests.setup.user import User


@pytest.fixture
def user(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(BIN), prepend=":")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for who in ("AUTHOR", "COMMITTER"):
        monkeypatch.setenv(f"GIT_{who}_NAME", "Ada")
        monkeypatch.setenv(f"GIT_{who}_EMAIL", "ada@example.test")
    user = User(tmp_path)
    monkeypatch.chdir(user.checkout)
    return user


@pytest.fixture
def with_metrics():
    """The options of `init` for a Prometheus without any series. Presets are derived only if there is one."""
    with canned_http.serve() as server:
        empty = b'{"status": "success", "data": {"resultType": "vector", "result": []}}'
        server.reply = canned_http.Reply(body=empty)
        yield "--prometheus", server.url


@pytest.fixture
def tools(monkeypatch):
    for name in ("kustomize", "helm"):
        monkeypatch.setenv("PATH", find_program(name).rpartition("/")[0], prepend=":")
