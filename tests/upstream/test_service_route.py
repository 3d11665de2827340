"""The real Kthena behind a plain Service of the user's, called through the real kube-proxy."""

from contextlib import ExitStack

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.service_route import commit_objects, commit_policy, new_stage
from tests.reconcile.support.services import SERVING, model_serving, service
from tests.servers.api_server import wait_until
from tests.servers.engine import PORT, Engine, serve_engine
from tests.upstream.kthena import RealController, Release, serve_kthena
from tests.upstream.kube_proxy import serve_kube_proxy
from tests.upstream.kubelet import Kubelet, running
from tests.upstream.service_clients import FRESH, calling, only

FIRST, GARBAGE, SECOND = "v1", "v2", "v3"


def run_engine(pod, address):
    version = pod["spec"]["containers"][0]["image"].rpartition(":")[2]
    answer = f"\ufffd\ufffd {version}" if version == GARBAGE else f"This is {version}"
    return serve_engine(
        Engine(deltas=({"content": answer},), keeps_alive=True),
        address,
        pod["spec"]["containers"][0]["ports"][0]["containerPort"],
    )


@pytest.fixture
def stage(tmp_path_factory):
    folder, release = tmp_path_factory.mktemp("service"), Release.from_environment()
    with ExitStack() as stack:
        server = stack.enter_context(serve_kthena(folder, release, "endpointslice")).server
        stack.enter_context(serve_kube_proxy(server, folder))
        stage = new_stage(server, folder, SERVING, apply=True, kthena=release.version)
        stage.has_real_pods = True
        # A deleted pod answers until kube-proxy has noticed, and the pooled connections have expired.
        kubelet = stack.enter_context(
            running(Kubelet(server, stage.namespace, run_engine, shutdown_seconds=6))
        )
        stage.players = [RealController(server, stage.namespace, kubelet)]
        yield stage


@pytest.mark.slow
def test_clients_of_a_plain_service_see_no_failure_and_no_garbage(stage):
    commit_objects(stage, chat=model_serving(f"engine:{FIRST}", app="chat"), service=service({"app": "chat"}))
    stage.ran_before("chat.yaml", "service.yaml")
    with calling(stage, "chat", "chat") as clients:
        commit_policy(stage, "chat")
        stage.once()
        assert stage.typed("adopt", "--take").code == 0
        stage.until("Stable")

        stage.change(f"engine:{FIRST}", f"engine:{GARBAGE}")
        assert "probe" in status_of(stage.until("Failed")).message
        assert clients.sample() == only(FIRST)

        stage.change(f"engine:{GARBAGE}", f"engine:{SECOND}")
        stage.until("WaitingForGate", merges=1)
        assert clients.sample(200)[FRESH] == {FIRST, SECOND}
        stage.until("Stable")
        assert clients.sample() == only(SECOND)
    assert GARBAGE not in {version for _, version in clients.answers}
    assert stage.images() == {f"engine:{SECOND}": 4}


@pytest.mark.slow
def test_new_port_is_aborted_and_then_completed_without_a_failed_request(stage):
    def commit(tag, port):
        files = {
            "chat": model_serving(f"engine:{tag}", replicas=1, app="chat"),
            "service": service({"app": "chat"}),
        }
        commit_objects(stage, **{name: text.replace(str(PORT), str(port)) for name, text in files.items()})

    commit(FIRST, PORT)
    stage.ran_before("chat.yaml", "service.yaml")
    with calling(stage, "chat", "chat") as clients:
        commit_policy(stage, "chat")
        stage.once()
        assert stage.typed("adopt", "--take").code == 0
        stage.until("Stable")

        commit(SECOND, 8080)
        stage.until("WaitingForGate", merges=1)
        assert clients.sample() == only(FIRST)
        stage.merge()
        assert any(stage.turn().state.published.weight == 100 for _ in range(10))
        wait_until(lambda: clients.sample()[FRESH] == {SECOND})
        stage.run_command("abort")
        stage.until("Aborted")
        assert clients.sample() == only(FIRST)

        stage.run_command("retry")
        stage.until("Stable")
        assert clients.sample() == only(SECOND)
