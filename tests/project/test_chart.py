"""The Helm chart must install the same objects as the kustomize overlays."""

import json
import os
import re
import subprocess

import pytest
import yaml

from gitops_rollout.api.settings.parsing import read_settings
from tests.programs import program
from tests.project.checkout import ROOT, build_kustomization, path_id
from tests.project.overlays import SERVICES

pytestmark = pytest.mark.slow

NAME = "gitops-rollout"
IMAGE = {"repository": "registry.example.com/gitops-rollout"}
ANY_PORT = [{"protocol": "TCP"}]


def helm_template(namespace=NAME, **values):
    command = [program("helm"), "template", NAME, ROOT / "deploy/chart", "-n", namespace, "-f", "-"]
    text = json.dumps({"image": IMAGE, **values})
    return subprocess.run(command, input=text, capture_output=True, text=True, check=False)


def render(**values):
    result = helm_template(**values)
    assert result.returncode == 0, result.stderr
    return comparable(list(yaml.safe_load_all(result.stdout)))


def comparable(objects):
    """Index objects, without the Namespace and the hash by which each tool restarts the pod."""
    objects = json.loads(re.sub(r'"gitops-rollout-[2-9bcdfghkmt]{10}"', f'"{NAME}"', json.dumps(objects)))
    found = {(value["kind"], value["metadata"]["name"]): value for value in objects}
    assert len(found) == len(objects)
    found.pop(("Namespace", NAME), None)
    found["Deployment", NAME]["spec"]["template"]["metadata"].pop("annotations", None)
    found["settings"] = read_settings(yaml.safe_load(found["ConfigMap", NAME]["data"].pop(f"{NAME}.yaml")))
    # kustomize leaves the selector empty, but the chart may share its namespace with other pods.
    policy = found["NetworkPolicy", NAME]["spec"]
    policy.pop("podSelector")
    return found


def settings_of(overlay):
    return yaml.safe_load((ROOT / "deploy/overlays" / overlay / f"{NAME}.yaml").read_text())


@pytest.mark.parametrize("folder", SERVICES, ids=path_id)
def test_the_chart_renders_each_overlay(folder):
    settings, replicas = (folder / f"{NAME}.yaml").read_text(), 3 if folder.name == "replicas" else 1
    rendered = render(settings=settings, replicaCount=replicas, rbac={"dryRun": folder.name != "observe"})
    assert rendered == comparable(build_kustomization(folder))


@pytest.mark.parametrize(
    ("namespaces", "expected"), [([], ("NotIn", ["kube-system"])), (["serving"], ("In", ["serving"]))]
)
def test_the_network_policy_admits_the_probe(namespaces, expected):
    result = helm_template(settings=settings_of("observe"), networkPolicy={"probeNamespaces": namespaces})
    (policy,) = (value for value in yaml.safe_load_all(result.stdout) if value["kind"] == "NetworkPolicy")
    (rule,) = (rule for rule in policy["spec"]["egress"] if rule["ports"] == ANY_PORT)
    (selector,) = rule["to"][0]["namespaceSelector"]["matchExpressions"]
    assert (selector["operator"], selector["values"]) == expected


def test_the_chart_renders_the_optional_components_and_monitoring(tmp_path):
    deploy = os.path.relpath(ROOT / "deploy", tmp_path)
    overlay = {
        "resources": [f"{deploy}/overlays/observe", f"{deploy}/monitoring"],
        "components": [f"{deploy}/components/{name}" for name in ("dry-run", "status")],
    }
    (tmp_path / "kustomization.yaml").write_text(json.dumps(overlay))
    settings = settings_of("observe")
    settings["pipelines"][0] |= {"cluster": {"inCluster": "yes", "status": True}, "apply": "false"}
    expected = comparable(build_kustomization(tmp_path)) | {"settings": read_settings(settings)}
    assert render(settings=settings, monitoring={"enabled": True}) == expected


@pytest.mark.parametrize("overlay", ["observe", "apply", "replicas"])
def test_everything_follows_the_release_to_another_namespace(overlay):
    rendered = repr(render(namespace="platform", settings=settings_of(overlay), monitoring={"enabled": True}))
    assert set(re.findall(r"(?:'namespace': '|\bnamespace='|serviceaccount:)([-\w]+)", rendered)) == {
        "platform"
    }


def test_numbers_in_the_settings_keep_their_meaning():
    settings = settings_of("observe") | {"limits": {"fileBytes": 20_000_000}}
    settings["pipelines"][0] |= {"kthena": 1.0, "dynamoVersion": 1.0}
    assert render(settings=yaml.safe_dump(settings))["settings"] == read_settings(settings)


def test_the_values_reach_the_pod_and_the_network_policy():
    scheduling = {"nodeSelector": {"pool": "cpu"}, "tolerations": [{"key": "a"}], "priorityClassName": "high"}
    rule, variable = {"ports": [{"port": 8000}]}, {"name": "HTTPS_PROXY", "value": "proxy"}
    rendered = render(
        settings=settings_of("gitea"),
        image={"repository": "ours", "digest": "sha256:12"},
        networkPolicy={"extraEgress": [rule], "ingress": [rule]},
        extraEnv=[variable],
        cache={"existingClaim": "kept"},
        **scheduling,
    )
    pod, network = rendered["Deployment", NAME]["spec"]["template"]["spec"], rendered["NetworkPolicy", NAME]
    assert scheduling.items() <= pod.items()
    assert (pod["containers"][0]["image"], pod["containers"][0]["env"][-1]) == ("ours@sha256:12", variable)
    assert {"name": "cache", "persistentVolumeClaim": {"claimName": "kept"}} in pod["volumes"]
    assert network["spec"]["egress"][-1:] == network["spec"]["ingress"] == [rule]


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"settings": None}, "settings is required"),
        ({"settings": "pipelines: ["}, "settings: error converting YAML"),
        ({"image": {}}, "image.repository is required"),
        ({"replicaCount": 2}, "needs `replicas: {inCluster: true}`"),
        ({"monitoring": {"enable": True}}, "'enable' not allowed"),
    ],
)
def test_bad_values_are_refused(values, words):
    result = helm_template(**{"settings": settings_of("gitea"), **values})
    assert (result.returncode, words in result.stderr) == (1, True), result.stderr


def test_the_user_id_can_be_left_to_the_cluster():
    pod = render(settings=settings_of("observe"), assignedUser=True)["Deployment", NAME]["spec"]["template"]
    assert pod["spec"]["securityContext"].keys() == {"runAsNonRoot", "seccompProfile"}
