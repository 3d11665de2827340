"""Real frontends under the real operator, called by their first Service through the real kube-proxy."""

import subprocess

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.service_route import commit_policy, new_stage
from tests.e2e import dynamo
from tests.programs import program
from tests.project.checkout import ROOT
from tests.servers.api_server import wait_until
from tests.upstream.dynamo.installation import serve_dynamo
from tests.upstream.dynamo.pods import RealOperator
from tests.upstream.dynamo.processes import ProcessKubelet
from tests.upstream.kube_proxy import serve_kube_proxy
from tests.upstream.kubelet import running
from tests.upstream.service_clients import FRESH, calling, only

GRAPH = (ROOT / "examples/08-unattended-canary/specs/chat.yaml").read_text(encoding="utf-8")
FIRST, GARBAGE, SECOND, ABORTED, THIRD = VERSIONS = "v1", "v2", "v3", "v4", "v5"


@pytest.fixture
def stage(tmp_path_factory):
    folder = tmp_path_factory.mktemp("service")
    with serve_dynamo(folder, "endpointslice") as server, serve_kube_proxy(server, folder):
        dynamo.install()
        for version in VERSIONS:
            prefix = "\ufffd" if version == GARBAGE else "it is the "
            dynamo.write_model(folder / "models" / f"chat-{version}", prefix)
        stage = new_stage(server, folder, "DynamoGraphDeployment", apply=True)
        stage.has_real_pods = True
        with running(ProcessKubelet(server, stage.namespace, folder=folder)) as kubelet:
            stage.players = [RealOperator(server, stage.namespace, kubelet)]
            yield stage


def commit(stage, version):
    text = GRAPH.replace("chat-v1", f"chat-{version}").replace("ratio=0.25", "ratio=10")
    stage.team.commit({"chat.yaml": text.replace("namespace: serving", f"namespace: {stage.namespace}")})


def roll_out(stage, clients, old, new):
    commit(stage, new)
    stage.until("WaitingForGate", merges=1)
    assert clients.sample(200)[FRESH] == {old, new}
    stage.until("Stable")
    assert clients.sample() == only(new)


@pytest.mark.slow
@pytest.mark.timeout(1500)
def test_clients_of_the_first_service_see_no_failure_and_no_garbage(stage):
    commit(stage, FIRST)
    stage.ran_before("chat.yaml")
    wait_until(lambda: "spec" in stage.live("Service", "chat-frontend"))
    stage.players[0].tick()
    with calling(stage, "chat-frontend", "example/chat") as clients:
        commit_policy(stage, "chat-frontend")
        stage.once()
        assert stage.typed("adopt", "--take").code == 0
        stage.until("Stable")

        commit(stage, GARBAGE)
        assert "probe" in status_of(stage.until("Failed")).message
        assert clients.sample() == only(FIRST)

        roll_out(stage, clients, FIRST, SECOND)
        assert stage.live("DynamoGraphDeployment", "chat")["code"] == 404

        commit(stage, ABORTED)
        stage.until("WaitingForGate", merges=1)
        assert clients.sample(200)[FRESH] == {SECOND, ABORTED}
        stage.run_command("abort")
        stage.until("Aborted")
        assert clients.sample() == only(SECOND)

        roll_out(stage, clients, SECOND, THIRD)

        pods, folder = set(stage.players[0].kubelet.pods), stage.team.folder
        exported = stage.typed("export", str(folder / "plain"))
        assert exported.code == 0, exported.err
        kubectl = [program("kubectl"), f"--kubeconfig={folder / 'kubeconfig'}", "--context=test"]
        subprocess.run(
            [*kubectl, "apply", "--server-side", "--force-conflicts", "-k", folder / "plain"], check=True
        )
        stage.players[0].tick()
        assert (folder / "plain" / stage.namespace / "chat/address-chat-frontend.yaml").is_file()
        assert (clients.sample(), set(stage.players[0].kubelet.pods)) == (only(THIRD), pods)
    assert GARBAGE not in {version for _, version in clients.answers}
