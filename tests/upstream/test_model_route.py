"""A canary through the real Kthena router, and its abort, under constant requests."""

import re
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import requests

from tests.servers.api_server import wait_until
from tests.traffic.kthena.files import (
    EXAMPLE,
    NEW,
    OLD,
    disaggregated,
    in_place,
    with_constant_group,
    with_spec,
)

IMAGE = "registry.example.com/vllm:"
MARK = {"x-canary": "true"}


@contextmanager
def constant_requests(kthena):
    """Send requests for the model and its adapter, with and without the header, and count the answers."""
    answers, stopped = Counter(), threading.Event()

    def send(model, headers):
        while not stopped.is_set():
            try:
                answer = kthena.complete(model, headers)
            except requests.RequestException as error:
                answer = repr(error)
            answers[model, bool(headers), answer.removeprefix(IMAGE)] += 1

    senders = (("chat", None), ("chat", MARK), ("chat-legal", None))
    threads = [threading.Thread(target=send, args=sender) for sender in senders]
    for thread in threads:
        thread.start()
    try:
        yield answers
    finally:
        stopped.set()
        for thread in threads:
            thread.join()


def sample(scene, count, headers=None):
    with ThreadPoolExecutor(20) as pool:
        answers = pool.map(lambda _: scene.kthena.complete("chat", headers), range(count))
        return Counter(answer.removeprefix(IMAGE) for answer in answers)


def deploy(scene, files):
    """Deploy the files as a team would run them before it names its route."""
    scene.stage.pace, scene.engines.latency_seconds = 300, 0.2
    scene.commit({name: text for name, text in files.items() if name != "rollout.yaml"})
    scene.stage.until("Stable")
    wait_until(lambda: sample(scene, 1) == {OLD: 1})


def advance_to(scene, weights):
    """Merge gates until the live route has rules with these weights."""
    stage = scene.stage
    for _ in range(40):
        stage.turn()
        rules = stage.live("ModelRoute", "chat-rollout")["spec"]["rules"]
        if [[target["weight"] for target in rule["targetModels"]] for rule in rules] == weights:
            return scene.settle()
        if stage.gates():
            stage.merge()
    raise AssertionError(stage.said)


@pytest.mark.parametrize("layout", ["example", "prefill-decode"])
def test_canary_abort_and_retry_fail_no_request(scene, layout):
    files, stage = EXAMPLE if layout == "example" else disaggregated(EXAMPLE), scene.stage
    deploy(scene, files)
    if layout == "prefill-decode" and scene.kthena.release.version != "v1.0":
        files = in_place(files)
        label = "modelserving.volcano.sh/revision"
        pods = stage.server.ask("GET", f"/api/v1/namespaces/{stage.namespace}/pods").body["items"]
        revision = {"key": label, "value": pods[0]["metadata"]["labels"][label]}
        files = with_spec(files, "rollout.yaml", adopt={"revisionLabel": revision})

    with constant_requests(scene.kthena) as answers:
        scene.commit(files)
        stage.until("Stable")
        assert stage.live("ModelRoute", "chat")["reason"] == "NotFound"

        stage.change(OLD, NEW)
        advance_to(scene, [[100], [100]])
        assert (sample(scene, 20), sample(scene, 20, MARK)) == ({OLD: 20}, {NEW: 20})
        advance_to(scene, [[50, 50]])
        assert 50 < sample(scene, 200)[NEW] < 150
        metrics = requests.get(scene.kthena.metrics_url, timeout=60).text
        for target in stage.live("ModelRoute", "chat-rollout")["spec"]["rules"][0]["targetModels"]:
            server = f'model_server="{stage.namespace}/{target["modelServerName"]}"'
            assert re.search(rf"^kthena_router_active_upstream_requests{{.*{server}", metrics, re.MULTILINE)

        stage.order("abort")
        stage.change(NEW, OLD)
        stage.until("Stable")
        assert (sample(scene, 20, MARK), list(stage.images())) == ({OLD: 20}, [IMAGE + OLD])

        stage.change(OLD, NEW)
        stage.until("Stable")
        assert (sample(scene, 20), list(stage.images())) == ({NEW: 20}, [IMAGE + NEW])

        if layout != "example":  # the example's ModelServer selects a name that is gone by now
            scene.commit(
                {
                    "rollout.yaml": with_spec(files, "rollout.yaml", route=None, adopt=None, steps=None)[
                        "rollout.yaml"
                    ]
                }
            )
            stage.until("Stable")
            assert stage.live("ModelRoute", "chat-rollout")["reason"] == "NotFound"
            assert sample(scene, 20) == {NEW: 20}
    assert {answer for _, _, answer in answers} == {OLD, NEW}, answers


@pytest.mark.parametrize("replicas", [1, 4])
def test_constant_group_label_fails_no_request(scene, replicas):
    steps = [
        {"name": "half", "replicas": "50%", "traffic": {"weight": 25}},
        {"name": "all", "replicas": "100%"},
    ]
    files = with_spec(with_constant_group(EXAMPLE), "chat.yaml", replicas=replicas)
    files, stage = with_spec(files, "rollout.yaml", steps=steps), scene.stage
    deploy(scene, files)
    first = set(scene.kubelet.pods)

    with constant_requests(scene.kthena) as answers:
        scene.commit(files)
        stage.until("Stable")
        stage.change(OLD, NEW)
        advance_to(scene, [[75, 25]])
        stage.order("abort")
        stage.change(NEW, OLD)
        stage.until("Stable")
        assert set(scene.kubelet.pods) == first

        scene.roll_out(OLD, NEW)
        assert stage.images() == {IMAGE + NEW: 2 * replicas}
    assert {answer for _, _, answer in answers} == {OLD, NEW}, answers


def test_rate_limit_outlives_the_takeover(scene):
    files = with_spec(EXAMPLE, "route.yaml", rateLimit={"inputTokensPerUnit": 500, "unit": "day"})
    deploy(scene, files)
    scene.commit(files)
    scene.stage.until("Stable")
    scene.settle()
    assert scene.stage.live("ModelRoute", "chat")["reason"] == "NotFound"
    assert scene.kthena.complete("chat", prompt="word " * 5000) == "429"
    assert sample(scene, 1) == {OLD: 1}
