"""A team that writes no policy, on the real Kthena and its router, under constant requests."""

import pytest

from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.defaults.manifests import autoscaler
from tests.journeys.cases import MODEL_SERVING
from tests.reconcile.support.deployments import dump
from tests.servers.api_server import wait_until
from tests.servers.autoscaling import HpaPlayer, running_hpa_controller
from tests.upstream.clients import constant_requests
from tests.upstream.model_routes import ROUTING

pytestmark = pytest.mark.derived
SENSE, NONSENSE = "Hello, how can I help?", "\ufffd\ufffd \ufffd\ufffd"
FIRST, GARBLED, GOOD, LATER = "vllm:1.0.0", "vllm:2.0.0", "vllm:2.0.1", "vllm:3.0.0"
WITH_ADAPTER = ROUTING.replace("modelName: chat", "modelName: chat\n  loraAdapters: [chat-legal]")


@pytest.mark.timeout(900)
@pytest.mark.parametrize("is_garbled_first", [True, False], ids=["garbled-first", "good-first"])
@pytest.mark.parametrize("groups", [4, 1])
def test_good_image_takes_one_merge_and_nonsense_reaches_no_client(environment, groups, is_garbled_first):
    stage, engines = environment.stage, environment.engines
    stage.pace, stage.has_real_pods = 120, True
    engines.models, engines.answers = ("chat",), {FIRST: SENSE, GARBLED: NONSENSE, GOOD: SENSE}
    workload = MODEL_SERVING % (groups, "ServingGroupRollingUpdate", 1)
    environment.commit({"chat.yaml": workload, "routing.yaml": WITH_ADAPTER})
    stage.until("Stable", merges=0)
    wait_until(lambda: environment.kthena.complete("chat") == SENSE)

    with constant_requests(environment.kthena) as answers:
        written = stable = FIRST
        for image in (GARBLED, GOOD) if is_garbled_first else (GOOD, GARBLED):
            stage.merged.clear()
            stage.change(written, image)
            written = image
            if image == GOOD:
                stage.until("Stable", merges=1)
                stable = GOOD
            else:
                assert "probe" in status_of(stage.until("Failed", merges=1)).message
                for _ in range(8):
                    stage.turn()
            assert (stage.images(), stage.gates()) == ({stable: groups}, []), stage.said
    assert {answer for _, _, answer in answers} == {SENSE}, answers
    assert any(served.image == GARBLED for served in engines.served)


@pytest.mark.timeout(900)
def test_autoscaler_added_after_a_rollout_restarts_nothing_and_fails_no_request(environment, tmp_path):
    stage, engines = environment.stage, environment.engines
    stage.pace, stage.has_real_pods = 120, True
    engines.models, engines.answers = ("chat",), dict.fromkeys((FIRST, GOOD, LATER), SENSE)
    workload = MODEL_SERVING % (2, "ServingGroupRollingUpdate", 1)
    environment.commit({"chat.yaml": workload, "routing.yaml": WITH_ADAPTER})
    stage.until("Stable", merges=0)
    wait_until(lambda: environment.kthena.complete("chat") == SENSE)

    def list_pods():
        pods = stage.server.ask("GET", f"/api/v1/namespaces/{stage.namespace}/pods").body["items"]
        return {pod["metadata"]["uid"] for pod in pods}

    stage.players.insert(0, HpaPlayer(stage.server, stage.namespace))
    with running_hpa_controller(stage.server, tmp_path), constant_requests(environment.kthena) as answers:
        stage.change(FIRST, GOOD)
        assert not is_parallel(stage.until("Stable", merges=1).state.strategy)
        pods = list_pods()
        stage.merged.clear()
        environment.commit({"autoscaler.yaml": dump(autoscaler("ModelServing"))})
        for _ in range(4):
            stage.turn()
        assert list_pods() == pods
        stage.change(GOOD, LATER)
        assert is_parallel(stage.until("Stable", merges=2).state.strategy)
        assert (stage.images(), stage.gates()) == ({LATER: 2}, []), stage.said
    assert {answer for _, _, answer in answers} == {SENSE}, answers
