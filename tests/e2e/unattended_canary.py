"""Run example 08 on real components: a good revision finishes and a slow one is rolled back, unattended.

`make canary` runs it in a network namespace. The file name keeps it out of the other test targets.
"""

import asyncio
import json
import re
import time
from collections import Counter
from itertools import pairwise
from pathlib import Path

import pytest

from tests.drawn import LONG
from tests.e2e import dynamo
from tests.e2e.cluster import GRAPHS, PODS, list_objects
from tests.e2e.forge import SERVICE_ACCOUNT
from tests.e2e.stack import Split, Stack, report, start_stack
from tests.project.checkout import ROOT

SPECS = ROOT / "examples/08-unattended-canary/specs"
FIRST, GOOD, SLOW = MODELS = "chat-v1", "chat-v2", "chat-v3"
SECONDS = {"soak": 20, "warmup": 5}
"""The durations that replace the example's."""
GATEWAY_LAG = 5
"""Seconds after a route change in which requests may follow the old weights. Traefik reloads every 2 s."""


@pytest.mark.timeout(1200)
def test_good_revision_finishes_and_slow_revision_rolls_back(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    folder = tmp_path_factory.mktemp("canary")
    for model in MODELS:
        dynamo.write_model(folder / "models" / model)
    with start_stack(folder) as stack:
        policy = with_header_step(shortened(SPECS / "rollout.yaml"))
        stack.forge.push_specs({"chat.yaml": graph(FIRST), "rollout.yaml": policy})
        with stack.service_running():
            stack.wait_for(f"{FIRST} is stable", lambda: stack.splits and is_at_rest(stack, "Stable", FIRST))
            with stack.under_load():
                roll_out_good_revision(stack)
                stack.command("doctor")
                roll_back_slow_revision(stack)
            assert_requests_followed_weights(stack)
            assert_service_merged_every_gate(stack)
            report(f"{len(stack.load.results)} streams, none failed or cut")


@pytest.mark.skipif(not LONG, reason="takes a quarter of an hour; set GITOPS_ROLLOUT_LONG=1")
@pytest.mark.timeout(2400)
def test_revision_that_answers_nothing_gets_no_traffic_or_loses_it_within_minutes(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    folder = tmp_path_factory.mktemp("silent")
    for model in MODELS:
        dynamo.write_model(folder / "models" / model)
    policy = (SPECS / "rollout.yaml").read_text(encoding="utf-8") + "  timeouts: {drain: 10s}\n"
    with start_stack(folder) as stack:
        stack.forge.push_specs({"chat.yaml": graph(FIRST), "rollout.yaml": policy})
        with stack.service_running():
            stack.wait_for(f"{FIRST} is stable", lambda: stack.splits and is_at_rest(stack, "Stable", FIRST))
            with stack.under_load():
                for spec in silent_graphs(GOOD):
                    assert "probe" in roll_back(stack, spec)
                assert len(stack.splits) == 1
                stack.expects_failed_requests = True
                stack.forge.push_specs({"rollout.yaml": without_probe(policy)})
                for spec in silent_graphs(SLOW):
                    assert "failed its check errors" in roll_back(stack, spec)
                    exposed, returned = stack.splits[-2:]
                    report(f"  it had traffic for {returned.since - exposed.since:.0f} s")
                    assert sorted(exposed.weights.values()) == [10, 90]
                    # A minute of warm-up, three to decide, and the gateway's delay.
                    assert returned.since - exposed.since < 60 + 180 + GATEWAY_LAG


def silent_graphs(model: str) -> tuple[str, str]:
    """Return a graph that refuses every request, because it renames the model, and one that hangs."""
    return graph(model).replace("example/chat", "example/other"), graph(model, slowdown=100_000)


def roll_back(stack: Stack, spec: str) -> str:
    """Push a revision, wait until it is rolled back, and return the cause."""
    stack.forge.push_specs({"chat.yaml": spec})
    stack.wait_for("its rollout has begun", lambda: stack.status["phase"] not in ("Stable", "Failed"))
    stack.wait_for("it is rolled back", lambda: is_at_rest(stack, "Failed", FIRST), seconds=600)
    (workload,) = json.loads(stack.command("status", "-o", "json"))["workloads"]
    report(f"  {workload['message']}")
    return str(workload["message"])


def roll_out_good_revision(stack: Stack) -> None:
    commits_before, former = len(stack.forge.output_commits()), stack.status["stable"]
    stack.forge.push_specs({"chat.yaml": graph(GOOD)})
    report(f"pushed {GOOD}")
    assert_only_the_header_reaches_candidate_workers(stack)
    stack.wait_for(
        "the rollout has ended",
        lambda: stack.status["stable"] != former or stack.status["phase"] == "Failed",
        seconds=720,  # the mocker never ends an answer, so its probe alone takes four minutes
    )
    assert stack.status["stable"] != former, stack.status["message"]
    stack.wait_for(f"{GOOD} is stable", lambda: is_at_rest(stack, "Stable", GOOD))

    splits = splits_by_model(stack)
    expected = [{FIRST: 100}, {FIRST: 90, GOOD: 10}, {FIRST: 50, GOOD: 50}, {GOOD: 100}]
    assert [split.weights for split in splits] == expected
    for split, following in pairwise(splits[1:]):
        assert following.since - split.since >= SECONDS["soak"], f"{split.weights} did not soak"
    assert len(stack.kubelet.containers) == 12, "each revision starts its six pods once"
    commits = stack.forge.output_commits()[commits_before:]
    report(f"  {len(commits)} commits")
    assert len(commits) <= 25, commits


def assert_only_the_header_reaches_candidate_workers(stack: Stack) -> None:
    def send(count: int) -> set[str]:
        return {result.model for result in asyncio.run(stack.load.send_with_canary_header(count))}

    stack.wait_for(f"the header reaches {GOOD}", lambda: send(1) == {GOOD})
    # The next step needs another pod, and none starts outside `wait_for`. So the weight stays 0.
    before = {model: count_worker_requests(stack, model) for model in (FIRST, GOOD)}
    began = time.time()
    assert send(30) == {GOOD}
    while len(others := [result for result in stack.load.results if result.sent > began]) < 60:
        time.sleep(0.2)
    assert {result.model for result in others} == {FIRST}
    assert count_worker_requests(stack, GOOD) - before[GOOD] == 30
    assert count_worker_requests(stack, FIRST) - before[FIRST] >= len(others)
    report(f"  the workers of {GOOD} got the 30 requests with the header, and none of {len(others)} others")


def count_worker_requests(stack: Stack, model: str) -> int:
    return sum(
        dynamo.count_requests(container.address)
        for container in stack.kubelet.containers.values()
        if container.ready and f"/models/{model}" in json.dumps(container.spec)
    )


def roll_back_slow_revision(stack: Stack) -> None:
    commits_before, splits_before = len(stack.forge.output_commits()), len(stack.splits)
    stable, stable_pods = stack.status["stable"], pod_names(stack)
    # The probe would stop this revision before the metric checks see it.
    policy = without_probe(shortened(SPECS / "rollout.yaml"))
    stack.forge.push_specs({"chat.yaml": graph(SLOW, slowdown=10), "rollout.yaml": policy})
    report(f"pushed {SLOW}, which is 10 times slower")
    stack.wait_for("its first step has ended", lambda: len(stack.splits) >= splits_before + 2)
    assert splits_by_model(stack)[-1].weights == {GOOD: 100}
    stack.wait_for(f"{SLOW} is rolled back", lambda: is_at_rest(stack, "Failed", GOOD))
    answered = len(stack.load.results)
    stack.wait_for(f"{GOOD} keeps serving", lambda: len(stack.load.results) >= answered + 100)

    weights = [split.weights for split in splits_by_model(stack)[splits_before:]]
    assert weights == [{GOOD: 90, SLOW: 10}, {GOOD: 100}]
    assert pod_names(stack) == stable_pods
    status = json.loads(stack.command("status", "-o", "json"))
    (workload,) = status["workloads"]
    report(f"  {workload['message']}")
    assert (workload["reason"], workload["stable"], workload["candidate"]) == ("Failed", stable, None)
    assert not status["due"]
    commits = stack.forge.output_commits()[commits_before:]
    report(f"  {len(commits)} commits")
    assert len(commits) <= 11, commits
    # Requests that take about as long as this short soak pile up, which `errors` may notice first.
    too_slow = r"(ttft|itl): .* \(stable .*, limit "
    piling_up = r"errors: unfinished requests .* far slower"
    assert re.search(f"failed its check ({too_slow}|{piling_up})", workload["message"])


def assert_requests_followed_weights(stack: Stack) -> None:
    for split, following in pairwise([*splits_by_model(stack), Split(time.time(), {})]):
        # The route is polled, so the next split may have begun a little before it was seen.
        begin, end = split.since + GATEWAY_LAG, following.since - GATEWAY_LAG
        answers = Counter(result.model for result in stack.load.results if begin < result.sent < end)
        report(f"weights {split.weights}: answers {dict(answers)}")
        shares = {model: 100 * count / answers.total() for model, count in answers.items()}
        assert shares == pytest.approx(split.weights, abs=5)


def assert_service_merged_every_gate(stack: Stack) -> None:
    gates = stack.forge.pull_requests()
    assert [gate["title"] for gate in gates if gate["state"] == "open"] == []
    # Four steps of the good revision, and one of the slow revision.
    assert [gate["merged_by"]["login"] for gate in gates if gate["merged"]] == [SERVICE_ACCOUNT] * 5


def graph(model: str, slowdown: int = 1) -> str:
    text = (SPECS / "chat.yaml").read_text(encoding="utf-8").replace(FIRST, model)
    return re.sub(
        r"(?<=--speedup-ratio=)\S+", lambda speed: f"{float(speed[0]) / slowdown:.9f}".rstrip("0"), text
    )


def shortened(policy: Path) -> str:
    text = policy.read_text(encoding="utf-8")
    for name, seconds in SECONDS.items():
        text = re.sub(rf"\b{name}: \d\w+", f"{name}: {seconds}s", text)
    return f"{text}  timeouts: {{drain: 30s, settle: 3s}}\n"


def with_header_step(policy: str) -> str:
    step = "{name: header, replicas: 25%, traffic: {header: true, weight: 0}, soak: 10s, checks: []}"
    return policy.replace("{name: tenth, replicas: 25%", f"{step}\n  - {{name: tenth, replicas: 50%")


def without_probe(policy: str) -> str:
    return re.sub(r".*preset: probe.*\n", "", policy)


def splits_by_model(stack: Stack) -> list[Split]:
    """Name each backend after its model: they enter the route in the order in which they were pushed."""
    backends = dict.fromkeys(backend for split in stack.splits for backend in split.weights)
    models = dict(zip(backends, MODELS, strict=False))
    return [
        Split(split.since, {models[backend]: weight for backend, weight in split.weights.items()})
        for split in stack.splits
    ]


def pod_names(stack: Stack) -> set[str]:
    return {pod["metadata"]["name"] for pod in list_objects(stack.server, PODS)}


def is_at_rest(stack: Stack, phase: str, model: str) -> bool:
    """Whether the rollout is in this phase, and only this model's graph is left, with six Ready pods."""
    if stack.status.get("phase") != phase:
        return False
    graphs = [f"/models/{model}" in json.dumps(live["spec"]) for live in list_objects(stack.server, GRAPHS)]
    ready = {name for name, container in stack.kubelet.containers.items() if container.ready}
    return graphs == [True] and [name in ready for name in pod_names(stack)] == [True] * 6
