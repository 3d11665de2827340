"""Pods that are replaced without becoming Ready are a crash loop. Slow starts and evictions are not."""

from copy import replace

import pytest

from gitops_rollout.cluster.observe.replicas.pod_health import summarize_pods
from gitops_rollout.planner.state.facts import LIVE
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.observed import CLUSTER, NEW, starting

CRASHED = {"restartCount": 1, "lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}}}
STOPPED = {"state": {"terminated": {"exitCode": 143}}}


def pod(generation, name="chat-0", phase="Running", status=(), *, deleted=False, ready=False):
    created = f"2026-01-05T12:{generation:02}:00Z"
    metadata = {"name": name, "uid": f"{name}-{generation}", "creationTimestamp": created}
    return {
        "metadata": {**metadata, **({"deletionTimestamp": created} if deleted else {})},
        "status": {
            "phase": phase,
            "conditions": [{"type": "Ready", "status": str(ready)}],
            "containerStatuses": [{"name": "main", **dict(status)}],
        },
    }


def observe(stage, *passes, minutes=3):
    """Run one pass for each list of pods. Return why the candidate failed, and the number of commits."""
    commits = 0
    for pods in passes:
        stage.pod_health = summarize_pods(pods, ())
        commits += stage.wrote(stage.later(minutes=minutes).run_pass())
    return stage.state.rejected and stage.state.rejected.unhealthy, commits


def test_crash_is_remembered_after_its_pod_is_gone():
    stage = starting()
    observe(stage, [pod(0, status=CRASHED, deleted=True)], [], [pod(1)], minutes=0.1)
    (note,) = (note.message for note in stage.notes if note.code == "POD_FAILING")
    crash = "without becoming Ready; its container main exited with code 137 (OOMKilled)"
    assert note == f"pod chat-0 was replaced at least 1 time {crash}"
    cause, _ = observe(stage, [pod(2)], [pod(3)], minutes=0.1)
    assert cause == f"is unhealthy: pod chat-0 was replaced at least 3 times {crash}"


@pytest.mark.parametrize("name", [lambda _: "chat-0", "chat-{}".format], ids=["same name", "new ordinal"])
def test_distant_passes_that_never_see_the_crash_abort_too(name):
    cause, commits = observe(
        starting(), *([pod(10 * number, name(number))] for number in range(4)), minutes=10
    )
    assert (cause.endswith("was replaced at least 3 times without becoming Ready"), commits) == (True, 4)


def group(*generations):
    return [pod(generation, f"chat-{number}") for number, generation in enumerate(generations)]


@pytest.mark.parametrize(
    ("passes", "commits"),
    [
        pytest.param([[pod(0)]] * 8, 1, id="slow start"),
        pytest.param([[pod(number, phase="Pending")] for number in range(8)], 0, id="pending"),
        pytest.param(
            [[pod(0)], [pod(0, status=STOPPED, deleted=True)], [], [pod(1)], [pod(1)]], 2, id="evicted"
        ),
        pytest.param([group(0, 0, 0), group(1, 0, 0), group(1, 2, 0), group(1, 2, 3)], 2, id="node drain"),
        pytest.param([[pod(0, ready=True), pod(1, "chat-1")], [pod(0, ready=True)]], 1, id="scaled down"),
    ],
)
def test_ordinary_starts_are_not_aborted_and_need_few_commits(passes, commits):
    assert observe(starting(replace(CLUSTER, failure_threshold=1)), *passes) == (None, commits)


def test_pods_that_a_commit_replaces_do_not_count():
    stage = starting()
    for number in range(5):
        stage.source(graph(NEW, {name: size + number % 2 for name, size in SIZES.items()})).settle()
        assert observe(stage, [pod(number)])[0] is None
        stage.pod_health = None
    stage.no |= {LIVE}
    assert observe(stage, *([pod(number)] for number in range(5, 10)))[0] is None
