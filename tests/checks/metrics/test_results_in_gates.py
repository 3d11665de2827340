"""Test that under `proof: Manual` the next gate shows the metric results, and leaves the decision
to users.
"""

from pathlib import Path

import pytest

from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.planner.state.facts import Answer
from tests import gitrepo
from tests.checks.metrics.support.vllm_history import Minutes, Pod, after_noon
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World
from tests.servers.prometheus import serve

pytestmark = pytest.mark.slow

STEPS = "{steps: [1, 100%], soak: 20m, checks: [errors, {preset: ttft, max: 1}]}"


@pytest.fixture
def world(tmp_path: Path) -> World:
    """A workload whose second revision is offered at noon."""
    world = World(tmp_path, after_noon(0))
    world.commit({"specs/steps.yaml": policy(spec=STEPS)})
    for number in (1, 2):
        world.commit({"specs/chat.yaml": serving(image=f"vllm:{number}", policy="steps")})
        world.settle()
    return world


def gate_message(world: World) -> str:
    """Return the commit message of the open gate."""
    return gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate())


def test_the_next_gate_shows_the_check_results_of_the_soak(world: World, tmp_path: Path) -> None:
    revision = gate_message(world).partition("Rollout-Revision: ")[2].partition("\n")[0]
    pod = Pod(revision, slow=Minutes(12, 16))
    (tmp_path / "prometheus").mkdir()
    with serve(tmp_path / "prometheus", pod.history()) as url:
        world.configure(metrics=MetricsSettings(url=url))
        world.merge()
        world.settle()
        world.later(minutes=20)
        (report,) = world.settle().workloads
    message = gate_message(world)
    assert "- Checks: ttft failed; errors passed; " in message
    assert "Check before you merge: ttft failed." in message
    assert f"Checks of {revision} at step 1," in message
    assert "- passed: errors: share of failed requests 0% (" in message
    assert "- failed: ttft: p95 time to first token 4." in message
    assert [(name, finding.answer) for name, finding in report.checks.items()] == [
        ("errors", Answer.YES),
        ("ttft", Answer.NO),
    ]


@pytest.mark.real
def test_an_open_gate_is_rewritten_once_when_a_check_turns_bad(world: World, tmp_path: Path) -> None:
    revision = gate_message(world).partition("Rollout-Revision: ")[2].partition("\n")[0]
    ours = Pod(revision, name="chat-3-decode-0-0", failing=Minutes(30, 60))
    twin = Pod(revision, name="chat-2-3-decode-0-0", failing=Minutes(0, 60))
    (tmp_path / "prometheus").mkdir()
    texts = []
    with serve(tmp_path / "prometheus", {**ours.history(), **twin.history()}) as url:
        world.configure(metrics=MetricsSettings(url=url))
        world.merge()
        world.settle()
        for minutes in (20, 5, 10, 5):
            world.later(minutes=minutes)
            world.settle()
            texts.append(gate_message(world))
    assert "- passed: errors" in texts[0]
    assert "- failed: errors" in texts[2]
    assert (texts[0], texts[2]) == (texts[1], texts[3])


def test_the_gate_shows_the_queries_with_the_clusters_labels(world: World) -> None:
    world.configure(metrics=MetricsSettings(url="http://127.0.0.1:1", match_labels=(("cluster", "eu"),)))
    world.merge()
    world.settle()
    world.later(minutes=20)
    world.settle()
    message = gate_message(world)
    assert message.count('namespace="serving"') == message.count('cluster="eu"') > 0


def test_an_unreachable_prometheus_does_not_block_a_manual_gate(world: World) -> None:
    world.configure(metrics=MetricsSettings(url="http://127.0.0.1:1"))
    world.merge()
    world.settle()
    world.later(minutes=20)
    world.settle()
    message = gate_message(world)
    assert message.count("- undecided: ") == 2
    assert "Prometheus: it does not answer (ConnectionError)" in message
