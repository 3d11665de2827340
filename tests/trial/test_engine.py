"""The trial's engine passes or fails the real probe as each mode intends."""

from contextlib import contextmanager
from threading import Thread

import pytest

from examples.trial.engine import Engine, parse_options
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import probe_ports


@contextmanager
def serve(mode):
    with Engine(parse_options([f"--mode={mode}", "--port=0", "--ttft=0", "--itl=0"])) as engine:
        Thread(target=engine.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield engine.server_port
        finally:
            engine.shutdown()


@pytest.mark.parametrize(
    ("mode", "answer", "reason"),
    [
        ("good", Answer.YES, "answers for 1"),
        ("blank", Answer.NO, "empty"),
        ("garbage", Answer.NO, "incoherent"),
    ],
)
def test_the_probe_judges_the_mode(mode, answer, reason):
    with serve("good") as stable, serve(mode) as candidate:
        result = probe_ports((stable, candidate))
    assert result.answer is answer
    assert reason in result.description
