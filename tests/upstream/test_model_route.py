"""A canary through the real Kthena router, and its abort, under constant requests."""

import re
from unittest.mock import patch

import pytest
import requests

from tests.servers.api_server import wait_until
from tests.upstream.clients import IMAGE, MARK, constant_requests
from tests.upstream.model_routes import advance_to, deploy, sample
from tests.workloads.routes.kthena.files import (
    EXAMPLE,
    NEW,
    OLD,
    disaggregated,
    in_place,
    with_constant_group,
    with_spec,
)


@pytest.mark.parametrize("layout", ["example", "prefill-decode"])
def test_canary_abort_and_retry_fail_no_request(environment, layout):
    files, stage = EXAMPLE if layout == "example" else disaggregated(EXAMPLE), environment.stage
    deploy(environment, files)
    if layout == "prefill-decode" and environment.kthena.release.version != "v1.0":
        files = in_place(files)

    with constant_requests(environment.kthena) as answers:
        environment.commit(files)
        stage.until("Stable")
        assert stage.live("ModelRoute", "chat")["reason"] == "NotFound"

        stage.change(OLD, NEW)
        advance_to(environment, [[100], [100]])
        assert (sample(environment, 20), sample(environment, 20, MARK)) == ({OLD: 20}, {NEW: 20})
        advance_to(environment, [[50, 50]])
        assert 50 < sample(environment, 200)[NEW] < 150
        metrics = requests.get(environment.kthena.metrics_url, timeout=60).text
        for target in stage.live("ModelRoute", "chat-rollout")["spec"]["rules"][0]["targetModels"]:
            server = f'model_server="{stage.namespace}/{target["modelServerName"]}"'
            assert re.search(rf"^kthena_router_active_upstream_requests{{.*{server}", metrics, re.MULTILINE)

        stage.run_command("abort")
        stage.change(NEW, OLD)
        stage.until("Stable")
        assert (sample(environment, 20, MARK), list(stage.images())) == ({OLD: 20}, [IMAGE + OLD])

        environment.retry(OLD, NEW)
        assert (sample(environment, 20), list(stage.images())) == ({NEW: 20}, [IMAGE + NEW])

        if layout != "example":  # the example's ModelServer selects a name that is gone by now
            environment.commit(
                {"rollout.yaml": with_spec(files, "rollout.yaml", route=[], steps=None)["rollout.yaml"]}
            )
            stage.until("Stable")
            assert stage.live("ModelRoute", "chat-rollout")["reason"] == "NotFound"
            assert sample(environment, 20) == {NEW: 20}
    assert {answer for _, _, answer in answers} == {OLD, NEW}, answers


def take_turns(stage, count):
    for _ in range(count):
        stage.turn()
        if stage.gates():
            stage.merge()


def lose_readiness(environment):
    """Let the last new pod be ready between two passes, long enough for Kthena to see it."""
    stage, kubelet = environment.stage, environment.kubelet
    while len(kubelet.started) < 4:
        take_turns(stage, 1)
    take_turns(stage, 2)
    pod = kubelet.started[3]
    path = f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{stage.namespace}/modelservings/chat"
    with patch.object(kubelet, "_can_be_ready", lambda _: True):
        wait_until(lambda: stage.server.ask("GET", path).body["status"].get("availableReplicas") == 2)
    wait_until(lambda: not pod.ready)
    return pod


@pytest.mark.parametrize("was_ready", [False, True])
def test_rollback_in_place_replaces_the_unready_group_first(environment, was_ready):
    environment.require_steps()
    stage, kubelet = environment.stage, environment.kubelet
    files = with_spec(EXAMPLE, "chat.yaml", replicas=2)
    files = with_spec(files, "rollout.yaml", steps=["50%", "100%"], proof="Cluster")
    deploy(environment, files)
    environment.commit(in_place(files))
    stage.until("Stable")
    stage.change(OLD, NEW)
    advance_to(environment, [[50, 50]])
    kubelet.ready_history.clear()
    kubelet.clock = lambda: stage.now
    first = set(kubelet.pods)
    kubelet._can_be_ready = lambda pod: pod.manifest["metadata"]["uid"] in first

    with constant_requests(environment.kthena) as answers:
        if was_ready:
            broken = lose_readiness(environment)
            take_turns(stage, 30)
            assert len(kubelet.started) == 4, stage.said
            stage.server.ask("DELETE", f"/api/v1/namespaces/{stage.namespace}/pods/{broken.name}")
        take_turns(stage, 30)
        assert {pod.name for pod in kubelet.started[3:]} == {"chat-0-server-0-0"}, stage.said
        # Kthena may re-create the deleted pod from the candidate.
        versions = [pod.image.removeprefix(IMAGE) for pod in kubelet.started[3:]]
        assert versions == [NEW, OLD] or (was_ready and versions == [NEW, NEW, OLD]), stage.said
        del kubelet._can_be_ready
        stage.change(NEW, OLD)
        stage.until("Stable")
    assert (stage.images(), environment.fewest_ready()) == ({IMAGE + OLD: 2}, 1)
    assert {answer for _, _, answer in answers} == {OLD, NEW}, answers


@pytest.mark.parametrize("replicas", [1, 4])
def test_constant_group_label_fails_no_request(environment, replicas):
    steps = [
        {"name": "half", "replicas": "50%", "traffic": {"weight": 25}},
        {"name": "all", "replicas": "100%"},
    ]
    files = with_spec(with_constant_group(EXAMPLE), "chat.yaml", replicas=replicas)
    files, stage = with_spec(files, "rollout.yaml", steps=steps), environment.stage
    deploy(environment, files)
    first = set(environment.kubelet.pods)

    with constant_requests(environment.kthena) as answers:
        environment.commit(files)
        stage.until("Stable")
        stage.change(OLD, NEW)
        advance_to(environment, [[75, 25]])
        stage.run_command("abort")
        stage.change(NEW, OLD)
        stage.until("Stable")
        assert set(environment.kubelet.pods) == first

        environment.retry(OLD, NEW)
        assert stage.images() == {IMAGE + NEW: 2 * replicas}
    assert {answer for _, _, answer in answers} == {OLD, NEW}, answers


def test_rate_limit_outlives_the_takeover(environment):
    files = with_spec(EXAMPLE, "route.yaml", rateLimit={"inputTokensPerUnit": 500, "unit": "day"})
    deploy(environment, files)
    environment.commit(files)
    environment.stage.until("Stable")
    environment.settle()
    assert environment.stage.live("ModelRoute", "chat")["reason"] == "NotFound"
    assert environment.kthena.complete("chat", prompt="word " * 5000) == "429"
    assert sample(environment, 1) == {OLD: 1}
