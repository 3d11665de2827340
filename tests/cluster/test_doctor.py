"""Test `doctor` on a real API server: permissions, CRDs, controller versions and gateways."""

from pathlib import Path
from typing import Any

from gitops_rollout.api.policy.crds import build_crds
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import Stage, failed_checks
from tests.servers.api_server import ApiServer
from tests.servers.crds import DYNAMO, install_crds
from tests.servers.gateways import create_gateway


def test_each_shipped_role_fixes_its_permission_check(canary: Stage) -> None:
    canary.server.define(build_crds()[1])
    (pipeline,) = canary.settings["pipelines"]
    pipeline["apply"] = pipeline["cluster"]["status"] = True
    canary.as_shipped()
    assert f"get, list pods in {canary.namespace}" in failed_checks(canary)["rights: observe"]
    canary.as_shipped("gitops-rollout-observe")
    assert failed_checks(canary).keys() == {"rights: apply", "rights: status"}
    canary.as_shipped("gitops-rollout-status", "gitops-rollout-apply", "gitops-rollout-records")
    assert failed_checks(canary) == {}


def test_missing_permission_to_see_the_room_is_a_warning(canary: Stage) -> None:
    def check() -> Any:
        checks = canary.typed("doctor", "-o", "json").json["checks"]
        return next(found for found in checks if found["check"] == "rights: room")

    canary.as_shipped()
    assert check()["fine"] == "unknown"
    assert "list nodes in the whole cluster" in str(check())
    canary.as_shipped("gitops-rollout-observe")
    assert check()["fine"] == "yes"


def test_graphs_need_pod_proxy_permission_and_a_gateway(server: ApiServer, tmp_path: Path) -> None:
    install_crds(server, DYNAMO)
    stage = stage_example(server, tmp_path, "06-graph-by-requests")
    stage.as_shipped("gitops-rollout-observe")
    rights, gateway = failed_checks(stage).values()
    assert ("may not get pods/proxy" in rights, "there is no Gateway" in gateway) == (True, True)


def test_a_gateway_without_a_required_feature_is_reported(server: ApiServer, tmp_path: Path) -> None:
    stage = stage_example(server, tmp_path, "05-canary-by-requests")
    create_gateway(server, "traefik.io/another", stage.namespace, "inference-gateway")
    (message,) = failed_checks(stage).values()
    assert (
        f"it is traefik: ms/chat -n {stage.namespace}: this gateway does not support InferencePools"
        in message
    )


def test_a_kthena_version_that_differs_from_the_settings_is_reported(groups: Stage) -> None:
    groups.settings["pipelines"][0]["kthena"] = "v1.0"
    assert "write `kthena: v1.1`" in failed_checks(groups)["controller: ModelServing"]


def test_a_field_and_a_kind_that_the_cluster_does_not_know_are_named(groups: Stage) -> None:
    groups.settings["pipelines"][0]["knownFields"] = ["spec.fancy"]
    groups.change("\nspec:\n", "\nspec:\n  fancy: true\n")
    groups.team.commit(
        {"x.yaml": "{apiVersion: example.com/v2, kind: Scaler, metadata: {name: x, namespace: y1}}"}
    )
    failures = failed_checks(groups)
    assert "does not know spec.fancy" in failures["CRD: ModelServing v1alpha1"]
    assert "install its CRD" in failures["CRD: Scaler v2"]


def test_an_unreachable_cluster_is_a_single_finding(groups: Stage) -> None:
    groups.unplug()
    assert failed_checks(groups).keys() == {"cluster"}


def test_pod_proxy_in_every_namespace_is_a_warning(canary: Stage) -> None:
    def warns() -> bool:
        return "kubectl delete clusterrolebinding" in canary.typed("doctor", "-o", "json").out

    assert not warns()
    canary.as_shipped("gitops-rollout-observe", "gitops-rollout-ask-frontends")
    assert warns()
