"""Judge a candidate against the answers of a stable that has stopped."""

import pytest

from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import StableAnswers
from tests.checks.probe.support import with_request
from tests.servers.engine import Engine, serve_engine

pytestmark = pytest.mark.slow

PROBE = with_request(padding=100, contains="two")
KEY = "a-long-s3cret"


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)


def connect(port):
    return client.PodClient(None, Target("pod", "uid", "127.0.0.1", port), 10, KEY).send


def record(**behaviour):
    with serve_engine(Engine(**behaviour)) as port:
        recorder = Recorder(connect(port))
        run_probe(PROBE, recorder.send)
    return recorder.fill(StableAnswers("probe", 1, ""), PROBE, KEY), recorder.is_stable_broken


@pytest.mark.parametrize(
    ("stable", "candidate", "answer", "words"),
    [
        ({}, {}, Answer.YES, "passes 1 request"),
        ({}, {"models": ("other",)}, Answer.NO, "lacks chat"),
        ({}, {"fault": 500}, Answer.NO, "status 500"),
        ({}, {"context": 50}, Answer.NO, "status 400"),
        ({}, {"deltas": ({"content": "no"},)}, Answer.NO, "without 'two'"),
        ({"paths": ("/v1/embeddings",)}, {"paths": ()}, Answer.NO, "/v1/embeddings of chat"),
        ({"fault": "loading"}, {}, Answer.YES, "answers for 1"),
        ({"fault": 500}, {"fault": 500}, Answer.UNKNOWN, "status 500"),
    ],
)
def test_candidate_fails_only_where_stable_had_succeeded(stable, candidate, answer, words):
    answers, _ = record(**stable)
    with serve_engine(Engine(**candidate)) as port:
        result = run_probe(PROBE, replay_stable(answers, connect(port)))
    assert (result.answer, words in result.description) == (answer, True), result


@pytest.mark.parametrize(
    ("fault", "is_broken"),
    [(500, True), ("cut", True), ("loading", True), (401, False), (429, False), ("tls", False)],
)
def test_only_a_fault_of_the_server_counts_as_broken(fault, is_broken):
    assert record(fault=fault)[1] is is_broken


def test_record_is_bounded_and_has_no_secret():
    secret_names = (KEY, "https://ada:s3cret@models.test/a", "s3://models/a?sig=s3cret", "s3cret" * 99)
    answers, _ = record(models=(*secret_names, *map(str, range(500))), deltas=({"content": f"two {KEY}"},))
    assert (len(answers.models), len(answers.replies)) == (128, 34)
    assert sum(len(reading.samples) for reading in answers.readings) == 20
    assert "s3cret" not in str(answers)
