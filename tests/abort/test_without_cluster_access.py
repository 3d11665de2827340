"""An abort from a machine that cannot read the cluster leaves the traffic to the service."""

import json
from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli import delivery
from gitops_rollout.output.attempts import read_attempts
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests import gitrepo
from tests.cli.shell import run
from tests.cluster.conftest import canary  # noqa: F401  # a fixture

pytestmark = pytest.mark.slow


def read_state(stage):
    path = f"rollouts/{stage.namespace}/chat/rollout.yaml"
    return yaml.safe_load(gitrepo.read(stage.team.output, "main", path))["state"]


def weight(stage):
    return read_state(stage)["published"].get("weight") or 0


@pytest.fixture
def stage(canary):  # noqa: F811
    """The candidate has a part of the traffic."""
    canary.pace = 300
    canary.until("Stable")
    canary.change("0.10.1", "0.10.2")
    while not weight(canary):
        if canary.gates():
            canary.merge()
        canary.turn()
    canary.pace = 1
    canary.turn()
    return canary


def on_laptop(stage, *words):
    settings = json.loads(json.dumps(stage.settings))
    settings["cache"] = str(stage.team.folder / "laptop")
    settings["pipelines"][0]["cluster"]["kubeconfig"] = str(stage.team.folder / "missing")
    path = stage.team.folder / "laptop.json"
    path.write_text(json.dumps(settings))
    return run(*words, "--config", path)


def during_pauses(monkeypatch, action):
    """Call `action` at each pause of a waiting command, and let 20 seconds pass. Return its results."""
    results = []
    clock = SimpleNamespace(monotonic=lambda: 20.0 * len(results), sleep=lambda _: results.append(action()))
    monkeypatch.setattr(delivery, "time", clock)
    return results


def test_the_service_moves_the_traffic(stage, monkeypatch):
    before = weight(stage)
    pauses = during_pauses(monkeypatch, lambda: (weight(stage), stage.turn())[0])

    ran = on_laptop(stage, "abort", "chat", "--reason", "p99 is 9s")

    assert (ran.code, pauses, weight(stage)) == (0, [before], 0)
    assert "The service moves the traffic" in ran.out
    settings = read_settings(stage.settings)
    with open_pipeline(settings, settings.pipelines[0]) as runner:
        key = WorkloadKey(stage.namespace, *stage.workload)
        location = WorkloadLocation(runner.output, "rollouts", key, runner.kinds[key.kind])
        attempt = next(read_attempts(Lineage(location, gitrepo.head(stage.team.output))))
    assert (attempt.rejection.why, attempt.reason) == ("aborted", "p99 is 9s")


def test_the_command_goes_ahead_if_no_service_answers(stage, monkeypatch):
    before = weight(stage)
    pauses = during_pauses(monkeypatch, lambda: weight(stage))

    ran = on_laptop(stage, "abort", "chat", "-o", "json")

    assert (ran.code, pauses, weight(stage)) == (0, [before] * 3, 0)
    assert "No service answered within 45s" in ran.json["result"]["message"]


def test_a_service_that_answers_at_the_last_moment_counts(stage, monkeypatch):
    go_ahead = delivery.Delivery._abort_without_service
    monkeypatch.setattr(
        delivery.Delivery, "_abort_without_service", lambda *given: stage.turn() and go_ahead(*given)
    )

    ran = on_laptop(stage, "abort", "chat", "--timeout", "0s")

    assert (ran.code, weight(stage)) == (0, 0)


def test_the_abort_of_a_killed_command_cannot_be_lost(stage, monkeypatch):
    def interrupt():
        raise KeyboardInterrupt

    during_pauses(monkeypatch, interrupt)
    assert on_laptop(stage, "abort", "chat").code != 0
    assert "an abort is recorded" in on_laptop(stage, "gate", "retry", "chat").err
    stage.change("0.10.2", "0.10.3")

    stage.turn()

    assert (read_state(stage).get("offered"), weight(stage)) == (None, 0)


def test_force_waits_for_no_service(stage, monkeypatch):
    pauses = during_pauses(monkeypatch, lambda: None)

    assert (on_laptop(stage, "abort", "chat", "--force").code, pauses, weight(stage)) == (0, [], 0)
