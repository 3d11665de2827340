"""A team that writes no policy, on the real Kthena and its router, under constant requests."""

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.journeys.cases import MODEL_SERVING
from tests.servers.api_server import wait_until
from tests.upstream.clients import constant_requests
from tests.upstream.model_routes import ROUTING

pytestmark = pytest.mark.derived
SENSE, NONSENSE = "Hello, how can I help?", "\ufffd\ufffd \ufffd\ufffd"
FIRST, GARBLED, GOOD = "vllm:1.0.0", "vllm:2.0.0", "vllm:2.0.1"


@pytest.mark.timeout(900)
@pytest.mark.parametrize("is_garbled_first", [True, False], ids=["garbled-first", "good-first"])
@pytest.mark.parametrize("groups", [4, 1])
def test_good_image_takes_one_merge_and_nonsense_reaches_no_client(environment, groups, is_garbled_first):
    stage, engines = environment.stage, environment.engines
    stage.pace, stage.has_real_pods = 120, True
    engines.models, engines.answers = ("chat",), {FIRST: SENSE, GARBLED: NONSENSE, GOOD: SENSE}
    routing = ROUTING.replace("modelName: chat", "modelName: chat\n  loraAdapters: [chat-legal]")
    workload = MODEL_SERVING % (groups, "ServingGroupRollingUpdate", 1)
    environment.commit({"chat.yaml": workload, "routing.yaml": routing})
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
