"""Build the service's kustomizations in deploy/ with kubectl, and check their security, settings and
consistency.
"""

import re
from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout import __version__
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.workloads.revisions.history import REVISION_LABEL, ROLE_LABEL
from tests.project.checkout import ROOT, build_kustomization, checkout_files, path_id, read_yaml_documents
from tests.project.overlays import OVERLAYS, SERVICES

CLUSTER_OVERLAYS = {"observe", "apply", "replicas"}
"""Overlays whose pod calls the Kubernetes API."""
FOLDERS = sorted(path.parent for path in checkout_files("deploy/*/kustomization.yaml"))
KUSTOMIZATIONS = [folder for folder in FOLDERS if folder.parent.name != "components"]


@pytest.fixture(params=SERVICES, ids=path_id)
def service(request: pytest.FixtureRequest) -> dict[str, Any]:
    """The objects of the base or an overlay by kind, without roles and bindings."""
    objects = [
        obj for obj in build_kustomization(request.param) if not obj["kind"].endswith(("Role", "RoleBinding"))
    ]
    by_kind = {o["kind"]: o for o in objects}
    assert len(by_kind) == len(objects)
    return by_kind


def is_git_only(service: dict[str, Any]) -> bool:
    """Check whether this installation runs without access to the Kubernetes API."""
    config = settings(service)
    return config.pipelines[0].cluster is None and config.replicas is None


def pod(service: dict[str, Any]) -> Any:
    return service["Deployment"]["spec"]["template"]["spec"]


@pytest.mark.parametrize("folder", KUSTOMIZATIONS, ids=path_id)
def test_a_kustomization_builds(folder: Path) -> None:
    assert all(o["metadata"]["name"] for o in build_kustomization(folder))


def test_every_manifest_is_part_of_a_kustomization_or_a_patch() -> None:
    # Users add these files of deploy/flux/aggregates once the output has the corresponding folder.
    optional = {"traffic.yaml", "cluster.yaml"}
    named = {"kustomization.yaml", "gitops-rollout.yaml", "argocd-cm.yaml"}
    for folder in FOLDERS:
        listed = read_yaml_documents(folder / "kustomization.yaml")[0].get("resources", [])
        present = {p.name for p in folder.glob("*.yaml")} - named
        parts = {n for n in listed if n.endswith(".yaml")}
        assert present - parts <= (optional if folder.name == "aggregates" else set())
        assert parts <= present


def test_deployment_runs_a_single_pod_unless_replicas_are_configured(service: dict[str, Any]) -> None:
    spec, single = service["Deployment"]["spec"], settings(service).replicas is None
    assert (spec["replicas"], spec["strategy"]["type"]) == (
        (1, "Recreate") if single else (3, "RollingUpdate")
    )
    assert ("PodDisruptionBudget" in service) is not single


def test_the_pod_fits_the_restricted_profile_that_its_namespace_demands(service: dict[str, Any]) -> None:
    (container,) = pod(service)["containers"]
    assert service["Namespace"]["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "restricted"
    assert pod(service)["securityContext"]["runAsNonRoot"] is True
    assert pod(service)["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    assert container["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }


def test_service_account_token_is_mounted_only_for_cluster_access(service: dict[str, Any]) -> None:
    assert service["ServiceAccount"]["automountServiceAccountToken"] is False
    assert pod(service)["automountServiceAccountToken"] is not is_git_only(service)
    assert pod(service)["serviceAccountName"] == service["ServiceAccount"]["metadata"]["name"]


@pytest.mark.parametrize("folder", SERVICES, ids=path_id)
def test_only_overlays_with_cluster_access_have_rbac(folder: Path) -> None:
    rbac = [obj for obj in build_kustomization(folder) if obj["kind"].endswith(("Role", "RoleBinding"))]
    assert bool(rbac) is (folder.name in CLUSTER_OVERLAYS)


def test_the_image_is_this_version(service: dict[str, Any]) -> None:
    (container,) = pod(service)["containers"]
    assert container["image"].endswith(f"/gitops-rollout:{__version__}")


def test_the_pod_may_only_reach_dns_git_and_pods(service: dict[str, Any]) -> None:
    policy = service["NetworkPolicy"]["spec"]
    *listed, pods = policy["egress"]
    outside = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["kube-system"]}
    assert pods == {
        "to": [{"namespaceSelector": {"matchExpressions": [outside]}}],
        "ports": [{"protocol": "TCP"}],
    }
    ports = {(port["protocol"], port["port"]) for rule in listed for port in rule["ports"]}
    of_the_cluster = set() if is_git_only(service) else {("TCP", 6443)}
    dns = {(protocol, port) for protocol in ("UDP", "TCP") for port in (53, 5353)}
    assert ports == {*dns, ("TCP", 443), ("TCP", 22), ("TCP", 9090)} | of_the_cluster
    assert sorted(policy["policyTypes"]) == ["Egress", "Ingress"]
    assert "ingress" not in policy


def settings(service: dict[str, Any]) -> Settings:
    return read_settings(yaml.safe_load(service["ConfigMap"]["data"]["gitops-rollout.yaml"]))


def test_mount_paths_match_the_settings(service: dict[str, Any]) -> None:
    (container,) = pod(service)["containers"]
    mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    assert container["args"][-1] == f"{mounts['settings']}/gitops-rollout.yaml"
    assert settings(service).cache == mounts["cache"]
    assert {str(Path(place).parent) for place in secret_files(settings(service))} == {mounts["git"]}


def secret_files(config: Settings) -> set[str]:
    """Return the secret files that the settings refer to."""
    sides = [side.credentials for p in config.pipelines for side in (p.source, p.output) if side.credentials]
    places = {place for side in sides for place in (side.ssh_key_file, side.known_hosts_file)}
    for secret in (secret for side in sides for secret in (side.username, side.password) if secret):
        places.add(secret.file if isinstance(secret, Secret) else secret.key_file)
    return {place for place in places if place}


@pytest.mark.parametrize("folder", SERVICES, ids=path_id)
def test_documented_secret_command_includes_every_file_the_settings_read(folder: Path) -> None:
    text = (folder / "gitops-rollout.yaml").read_text(encoding="utf-8")
    created = set(re.findall(r"--from-file=(\S+)", text.partition("pipelines:")[0]))
    assert created == {Path(place).name for place in secret_files(read_settings(yaml.safe_load(text)))}


def variables(container: Any) -> dict[str, str]:
    return {variable["name"]: variable["value"] for variable in container["env"]}


def test_probes_and_commands_work_whatever_the_settings_say(service: dict[str, Any]) -> None:
    (container,) = pod(service)["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    assert settings(service).listen == ("127.0.0.1", ports["http"])
    (probed,) = {container[probe]["httpGet"]["port"] for probe in ("livenessProbe", "readinessProbe")}
    assert variables(container) == {
        "GITOPS_ROLLOUT_METRICS_LISTEN": f"0.0.0.0:{ports[probed]}",
        "GITOPS_ROLLOUT_CONFIG": container["args"][-1],
    }


def test_monitoring_reaches_the_metrics_port_and_no_other(service: dict[str, Any]) -> None:
    (container,) = pod(service)["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    (monitor,), (policy,) = (
        read_yaml_documents(ROOT / f"deploy/monitoring/{name}.yaml")
        for name in ("podmonitor", "networkpolicy")
    )
    opened = [port for rule in policy["spec"]["ingress"] for port in rule["ports"]]
    (name,) = {entry["port"] for entry in (*monitor["spec"]["podMetricsEndpoints"], *opened)}
    assert variables(container)["GITOPS_ROLLOUT_METRICS_LISTEN"] == f"0.0.0.0:{ports[name]}"
    assert ports[name] != settings(service).listen[1]


def test_configured_forge_has_an_overlay_of_its_name(service: dict[str, Any]) -> None:
    (pipeline,) = settings(service).pipelines
    assert pipeline.source.credentials == pipeline.output.credentials
    assert pipeline.forge is None or pipeline.forge.kind.value in {overlay.name for overlay in OVERLAYS}


def test_a_cold_start_over_10_000_specs_fits_into_the_request(service: dict[str, Any]) -> None:
    page = (ROOT / "docs/reference/performance.md").read_text(encoding="utf-8")
    (peak,) = re.findall(r"peak memory with git, 10,000 specs \| (\d+) MB", page)
    (container,) = pod(service)["containers"]
    request, limit = (container["resources"][section]["memory"] for section in ("requests", "limits"))
    assert int(peak) <= int(request.removesuffix("Mi")) <= int(limit.removesuffix("Mi")) / 2


def test_credentials_are_files_of_a_secret_that_is_not_in_git(service: dict[str, Any]) -> None:
    volumes = {volume["name"]: volume for volume in pod(service)["volumes"]}
    assert volumes["git"]["secret"] == {"secretName": "gitops-rollout-git", "defaultMode": 0o440}
    assert "Secret" not in service
    (container,) = pod(service)["containers"]
    assert "envFrom" not in container
    assert list(variables(container)) == ["GITOPS_ROLLOUT_CONFIG", "GITOPS_ROLLOUT_METRICS_LISTEN"]


def test_changed_settings_change_the_config_map_name() -> None:
    first, second = ({o["kind"]: o for o in build_kustomization(folder)} for folder in SERVICES[:2])
    assert first["ConfigMap"]["metadata"]["name"] != second["ConfigMap"]["metadata"]["name"]
    volumes = {volume["name"]: volume for volume in pod(second)["volumes"]}
    assert volumes["settings"]["configMap"]["name"] == second["ConfigMap"]["metadata"]["name"]


def test_the_deployment_guide_lists_every_overlay_and_component() -> None:
    page = (ROOT / "docs/operate/deploy.md").read_text(encoding="utf-8")
    for heading, folder in (("| overlay |", "overlays"), ("| component | allows |", "components")):
        rows = page.partition(heading)[2].partition("\n\n")[0].splitlines()[2:]
        listed = {name for row in rows for name in re.findall(r"`(.*?)`", row.split("|")[1])}
        assert listed == {
            path.parent.name for path in checkout_files(f"deploy/{folder}/*/kustomization.yaml")
        }


def test_every_monitor_of_serving_pods_keeps_the_revision_labels() -> None:
    folder = ROOT / "deploy/checks"
    monitors = [
        *build_kustomization(folder / "kthena"),
        *build_kustomization(folder / "dynamo"),
        *read_yaml_documents(folder / "keep-labels.yaml"),
    ]
    monitors = [
        monitor for monitor in monitors if not monitor.get("metadata", {}).get("name", "").endswith("-router")
    ]
    assert [monitor["spec"]["podTargetLabels"] for monitor in monitors] == [[REVISION_LABEL, ROLE_LABEL]] * 3
