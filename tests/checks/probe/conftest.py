"""A probe of two stand-ins, both live and against stable's record."""

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import StableAnswers
from tests.servers.other_engines import serve

PLAIN = Probe()


@pytest.fixture(params=["side by side", "stable stops first"])
def compare(request, monkeypatch):
    """Probe two stand-ins, and check that stable is unharmed."""
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)

    def run(stable, candidate, probe=PLAIN, engine=None, **circumstances):
        with serve(stable) as first, serve(candidate) as second:
            old, new = (Target("pod", "uid", "127.0.0.1", port, engine=engine) for port in (first, second))
            send = client.PodClient(old, new, 10, stable.key).send
            if request.param == "stable stops first":
                recorder = Recorder(client.PodClient(None, old, 10, stable.key).send)
                result = run_probe(probe, recorder.send)
                answers = recorder.fill(StableAnswers("probe", 1, ""), probe, "")
                replay = replay_stable(answers, client.PodClient(None, new, 10, stable.key).send)
                send = replay if result.answer is Answer.YES else None
            result = run_probe(probe, send, circumstances=Circumstances(**circumstances)) if send else result
        assert stable.harm == []
        return result

    return run
