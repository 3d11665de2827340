"""Test whole rollouts and aborts while webhooks, operators and users change the live objects."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.reconcile.report.pass_report import Report
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.applying import MERGE
from tests.cluster.support.stage import Stage
from tests.servers.api_server import ApiServer
from tests.servers.crds import DYNAMO, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.webhook import MIRROR, REGISTRY, RespellingOperator, mutating

OLD = f"{REGISTRY}vllm:0.10.1"


def manifest(stage: Stage, file: str) -> Any:
    return yaml.safe_load(gitrepo.read(stage.team.source, "main", f"specs/{file}"))


def edit(stage: Stage, path: str, change: Any, manager: str = "kubectl-edit") -> None:
    answer = stage.server.ask("PATCH", f"{path}?fieldManager={manager}", change, MERGE)
    assert answer.status == 200, answer.message


def scale(stage: Stage, replicas: int) -> None:
    edit(stage, f"{stage.player.path}/scale", {"spec": {"replicas": replicas}}, "kubectl")


def set_image(stage: Stage, image: str) -> None:
    template = stage.live("ModelServing", "chat")["spec"]["template"]
    template["roles"][0]["entryTemplate"]["spec"]["containers"][0]["image"] = image
    edit(stage, stage.player.path, {"spec": {"template": template}})


def codes(report: Report) -> tuple[list[str], list[str]]:
    """Return the codes of the apply's errors and warnings."""
    assert report.apply_result is not None
    return [problem.code for problem in report.apply_result.problems], [
        warning.code for warning in report.apply_result.warnings
    ]


@pytest.mark.parametrize(("apply", "respeller"), [(True, "operator"), (True, "webhook"), (False, "operator")])
def test_a_mutated_workload_is_rolled_out_and_aborted(
    server: ApiServer, tmp_path: Path, apply: bool, respeller: str
) -> None:
    stage = stage_example(server, tmp_path, "14-in-place", apply=apply)
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    stage.change("          containers:", "          tolerations: []\n          containers:")
    stage.change("nvidia.com/gpu: 1", 'nvidia.com/gpu: 1\n                cpu: "0.5"')
    operator = RespellingOperator(server, stage.player.path.rpartition("/")[0])
    stage.players.insert(0, operator)
    if not apply:
        stage.as_shipped("gitops-rollout-observe")  # this role may not do a dry run
    with mutating(server, manifest(stage, "chat.yaml"), "modelservings", respelling=respeller == "webhook"):
        stage.until("Stable")
        stage.change("0.10.1", "0.10.2")
        stage.until("Stable")
        assert (stage.merged, stage.images()) == (["1", "50pct", "100pct"], {f"{MIRROR}vllm:0.10.2": 4})
        stage.change("0.10.2", "0.10.3")
        stage.until("WaitingForGate", merges=1)
        stage.run_command("abort")
        stage.until("Aborted", merges=0)
        assert stage.images() == {f"{MIRROR}vllm:0.10.2": 4}
        assert bool(operator.writes) == (respeller == "operator")

        before = stage.live("ModelServing", "chat")["metadata"]["generation"]
        stage.turn(), stage.turn()
        assert stage.live("ModelServing", "chat")["metadata"]["generation"] == before

        set_image(stage, f"{MIRROR}vllm:hotfix")
        (workload,) = stage.typed("status", "-o", "json").json["workloads"]
        assert [
            condition["reason"] for condition in workload["conditions"] if condition["type"] == "Applied"
        ] == ["Drifted"]


def test_a_respelled_graph_with_edited_weights_is_aborted(server: ApiServer, tmp_path: Path) -> None:
    install_crds(server, DYNAMO)
    stage = stage_example(server, tmp_path, "06-graph-by-requests", apply=True)
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    stage.pace, stage.workload = 120, ("DynamoGraphDeployment", "assist")
    create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
    plural = "dynamographdeployments"
    operator = RespellingOperator(server, f"/apis/nvidia.com/v1beta1/namespaces/{stage.namespace}/{plural}")
    stage.players = [operator, DynamoPlayer(server, stage.namespace), GatewayPlayer(server, stage.namespace)]
    with mutating(server, manifest(stage, "assist.yaml"), plural, respelling=False):
        stage.until("Stable")
        stage.change("1.1.0", "1.2.0", "assist.yaml")
        stage.until("WaitingForGate", merges=1)
        (name,) = stage.routes()
        rules = stage.live("HTTPRoute", name)["spec"]["rules"]
        for backend in rules[-1]["backendRefs"]:
            backend["weight"] = 37
        path = f"/apis/gateway.networking.k8s.io/v1/namespaces/{stage.namespace}/httproutes/{name}"
        edit(stage, path, {"spec": {"rules": rules}})
        stage.run_command("abort")
        stage.until("Aborted", merges=0)
        assert (stage.images(), codes(stage.once())) == ({f"{MIRROR}dynamo:1.1.0": 8}, ([], []))
    (backend,) = stage.live("HTTPRoute", name)["spec"]["rules"][-1]["backendRefs"]
    assert backend["weight"] != 37
    assert operator.writes > 1


@pytest.fixture
def canary(server: ApiServer, tmp_path: Path) -> Stage:
    """One of four groups runs the candidate, applied by the pipeline itself."""
    stage = stage_example(server, tmp_path, "14-in-place", apply=True)
    stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
    stage.until("Stable")
    stage.change("0.10.1", "0.10.2")
    stage.until("WaitingForGate", merges=1)
    return stage


def test_an_abort_keeps_a_scaled_count_and_overwrites_other_edits(canary: Stage) -> None:
    scale(canary, 6)
    set_image(canary, "hotfix:1")
    canary.player.settle()
    frozen = {"rolloutStrategy": {"rollingUpdateConfiguration": {"partition": 6}}}
    edit(canary, canary.player.path, {"spec": frozen})
    assert canary.until("WaitingForProof", merges=0).state is not None
    assert codes(canary.once()) == (["FIELD_OWNED"], [])
    aborted = canary.typed("abort", "ms/chat", "-n", canary.namespace)
    assert aborted.code == 0, aborted.err
    assert "FIELD_OVERWRITTEN" in aborted.out + aborted.err
    canary.until("Aborted", merges=0)
    assert (canary.images(), codes(canary.once())) == ({OLD: 6}, ([], ["SCALE_KEPT"]))


def test_a_reverted_source_is_restored_after_scaling_down(canary: Stage) -> None:
    scale(canary, 2)
    canary.change("0.10.2", "0.10.1")
    canary.until("Stable", merges=0)
    assert (canary.images(), codes(canary.once())) == ({OLD: 2}, ([], ["SCALE_KEPT"]))
    canary.change("replicas: 4", "replicas: 2")
    assert codes(canary.once()) == ([], [])


def test_a_rollback_after_completion_is_not_blocked_by_a_scaled_count(canary: Stage) -> None:
    state = canary.until("Stable").state
    assert state is not None
    scale(canary, 6)
    canary.typed("rollback", "ms/chat", "-n", canary.namespace, "--to", state.stables[0])
    canary.until("Held")
    assert (canary.images(), codes(canary.once())) == ({OLD: 6}, ([], ["SCALE_KEPT"]))
