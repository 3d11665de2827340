"""The `probe` command in this process, and servers for it."""

import json
from contextlib import ExitStack
from typing import NamedTuple

import pytest

from gitops_rollout.__main__ import main
from gitops_rollout.checks.probe import client
from tests.servers import other_engines
from tests.servers.engine import Engine, serve_engine


class Ended(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def json(self):
        return json.loads(self.out)

    @property
    def left_out(self):
        return [each["test"] for each in self.json["leftOut"]]


@pytest.fixture
def probe(capsys, monkeypatch, tmp_path):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)
    monkeypatch.chdir(tmp_path)

    def run(*arguments):
        monkeypatch.setattr("sys.argv", ["gitops-rollout", "probe", *map(str, arguments)])
        with pytest.raises(SystemExit) as ended:
            main()
        return Ended(ended.value.code, *capsys.readouterr())

    return run


@pytest.fixture
def serve():
    """Start a stand-in, and return its URL."""
    with ExitStack() as stack:

        def start(engine=None, **fields):
            engine = engine or Engine(**fields)
            is_generic = isinstance(engine, Engine)
            port = stack.enter_context((serve_engine if is_generic else other_engines.serve)(engine))
            return f"{'https' if is_generic and engine.tls else 'http'}://127.0.0.1:{port}"

        yield start
