"""Test what `init` learns from a cluster."""

import json
import re

import pytest
import yaml

from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.workloads.dynamograph.observation.observer import GROVE_CRD
from tests.cli.shell import run
from tests.project.checkout import build_kustomization
from tests.reconcile.support import services
from tests.servers import canned_http
from tests.servers.gateways import create_gateway
from tests.setup.cluster import (
    create,
    namespace,
)
from tests.setup.specs import AUTOSCALER, GRAPH, serving

__all__ = ["namespace"]


@pytest.fixture
def prometheus_and_operator(server, namespace):
    """A Prometheus Service and Dynamo's operator. They are removed because `init` lists all namespaces."""
    labels = {"app": "operator"}
    container = {"name": "manager", "image": "example.com/ai-dynamo/kubernetes-operator:1.6.1"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    objects = {
        f"/api/v1/namespaces/{namespace}/services/stack-prometheus": {"ports": [{"port": 9090}]},
        f"/apis/apps/v1/namespaces/{namespace}/deployments/operator": {
            "selector": {"matchLabels": labels},
            "template": template,
        },
    }
    for path, spec in objects.items():
        collection, _, name = path.rpartition("/")
        assert server.ask("POST", collection, {"metadata": {"name": name}, "spec": spec}).status == 201
    yield
    for path in objects:
        server.ask("DELETE", path)


def test_running_workload_reveals_its_namespace_and_is_adopted(server, user, namespace):
    manifest = serving(namespace).replace("  namespace: serving\n", "")
    create(server, namespace, manifest)
    user.has({"specs/chat.yaml": manifest})
    (workload,) = user.init("--kubeconfig", "../kubeconfig")["workloads"]
    (pipeline,) = user.pipelines
    assert (pipeline["defaultNamespace"], pipeline["kthena"], pipeline["cluster"]["context"]) == (
        namespace,
        "v1.1",
        "test",
    )
    assert "without a restart" in workload["notes"][0]
    # Without Prometheus, metric checks would hold every rollout, and Manual proof would roll back no crash.
    assert "proof" not in user.policy(workload)
    assert user.policy(workload)["checks"] == ["probe"]


def test_autoscaler_outside_the_source_rules_out_a_rename(server, user, namespace):
    create(server, namespace, AUTOSCALER)
    user.has({"specs/chat.yaml": serving().replace("namespace: serving", f"namespace: {namespace}")})
    (workload,) = user.init("--kubeconfig", "../kubeconfig", "--kthena", "v1.0")["workloads"]
    assert (workload["canary"], user.policy(workload)["replicasFrom"]) == (False, "Cluster")
    assert "HorizontalPodAutoscaler chat exists only in the cluster" in workload["notes"][0]


def test_gateway_class_names_the_implementation(server, user, namespace):
    create_gateway(server, "traefik.io/gateway-controller", namespace, "edge")
    user.has({"specs/chat.yaml": GRAPH.replace("namespace: serving", f"namespace: {namespace}")})
    (workload,) = user.init("--kubeconfig", "../kubeconfig", "--gateway", "edge")["workloads"]
    assert user.policy(workload)["gateway"]["implementation"] == "traefik"
    assert user.pipelines[0]["dynamo"] == "managed"


def test_probe_is_proposed_and_the_network_policy_opened_for_it(user, namespace):
    user.has({"specs/chat.yaml": GRAPH.replace("namespace: serving", f"namespace: {namespace}")})
    options = "--kubeconfig", "../kubeconfig", "--gateway", "edge", "--deploy", "install"
    (workload,) = user.init(*options)["workloads"]
    assert user.policy(workload)["checks"] == ["probe"]
    objects = build_kustomization(user.checkout / "install/service")
    (policy,) = (value for value in objects if value["kind"] == "NetworkPolicy")
    assert policy["spec"]["egress"][-1]["ports"] == [{"protocol": "TCP"}]


@pytest.mark.parametrize(
    ("args", "setting"), [("[--api-key, a]", "probeKeys"), ("[--ssl-certfile, a]", "probeTls")]
)
def test_settings_that_the_probe_needs_are_named(user, namespace, args, setting):
    spec = yaml.safe_load(serving().replace("namespace: serving", f"namespace: {namespace}"))
    (engine,) = spec["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"]
    engine |= {"args": yaml.safe_load(args), "ports": [{"containerPort": 8000}]}
    engine["env"] = [{"name": "VLLM_ALLOW_RUNTIME_LORA_UPDATING", "value": "True"}]
    user.has({"specs/chat.yaml": yaml.dump(spec)})
    (workload,) = user.init("--kubeconfig", "../kubeconfig", "--gateway", "edge")["workloads"]
    assert "gateway" in user.policy(workload)
    assert user.policy(workload)["checks"] == ["probe"]
    assert re.findall(r"cluster\.(probe\w+)", str(workload["notes"])) == [setting]
    assert "ignoredModels" in str(workload)


@pytest.mark.usefixtures("prometheus_and_operator")
def test_prometheus_and_the_operator_are_detected(user, namespace):
    user.has({"specs/chat.yaml": GRAPH.replace("namespace: serving", f"namespace: {namespace}")})
    user.init("--kubeconfig", "../kubeconfig", "--gateway", "edge", "--automatic")
    (pipeline,) = user.pipelines
    assert pipeline["metrics"] == {"url": f"http://stack-prometheus.{namespace}.svc:9090"}
    assert pipeline["dynamoVersion"] == "v1.6"


def test_apply_creates_the_workload(server, user, namespace):
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "gitops-rollout"}})
    user.has({"specs/chat.yaml": serving().replace("namespace: serving", f"namespace: {namespace}")})
    assert "create namespace" in user("init", "--commit", "--kubeconfig", "../kubeconfig", "--apply").out
    user.git("push", "origin", "HEAD")
    user("once")
    path = f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/{namespace}/modelservings/chat"
    assert server.ask("GET", path).status == 200


def test_doctor_checks_the_service_of_a_route(server, user, namespace):
    manifests = (
        services.model_serving(app="chat"),
        services.service({"app": "chat"}),
        services.rollout(services.SERVING, "Service/chat"),
    )
    user.has(
        {"specs/chat.yaml": "---\n".join(manifests).replace("namespace: serving", f"namespace: {namespace}")}
    )
    user("init", "--commit", "--kubeconfig", "../kubeconfig")
    user.git("push", "origin", "HEAD")
    user("once")
    assert "Service chat is not in the cluster" in " ".join(run("doctor").out.split())
    value = yaml.safe_load(manifests[1])
    value["metadata"]["namespace"] = namespace
    server.ask("POST", f"/api/v1/namespaces/{namespace}/services", value)
    printed = " ".join(run("doctor").out.split())
    assert "Service chat is in the cluster" in printed
    assert "HTTPRoute" not in printed


def test_cluster_is_read_only_if_named_and_must_then_answer(user, monkeypatch):
    user.has({"specs/chat.yaml": serving()})
    with canned_http.serve() as broken:
        broken.reply = canned_http.Reply(500)
        kubeconfig = {
            "current-context": "test",
            "clusters": [{"name": "it", "cluster": {"server": broken.url}}],
            "contexts": [{"name": "test", "context": {"cluster": "it"}}],
        }
        (user.folder / "kubeconfig").write_text(json.dumps(kubeconfig))
        monkeypatch.setenv("KUBECONFIG", str(user.folder / "kubeconfig"))
        user("init", "--dry-run")
        assert broken.asked == []
        assert run("init", "--kubeconfig", "../kubeconfig").code == 1
    assert not (user.checkout / "gitops-rollout.yaml").exists()


def deployment(image):
    return {"kind": "Deployment", "spec": {"template": {"spec": {"containers": [{"image": image}]}}}}


def service(name, *ports):
    return {
        "kind": "Service",
        "metadata": {"name": name, "namespace": "monitoring"},
        "spec": {"ports": [*ports]},
    }


def test_images_and_crds_reveal_the_controllers():
    images = (
        "example.com/kthena-controller-manager:v1.1.2",
        "example.com:5000/ai-dynamo/kubernetes-operator:1.6.1",
    )
    facts = ClusterFacts(
        tuple(map(deployment, images)), {"dynamographdeployments.nvidia.com": {}, GROVE_CRD: {}}
    )
    assert facts.controller_settings == {"kthena": "v1.1", "dynamoVersion": "v1.6", "dynamo": "grove"}


def test_prometheus_is_told_from_the_services_around_it():
    web = {"name": "http-web", "port": 9090}
    services = (
        service("stack-prometheus", {"name": "reloader-web", "port": 8080}, web),
        service("prometheus-operated", web),
        service("stack-prometheus-node-exporter", {"port": 9100}),
    )
    assert ClusterFacts(services).prometheus_urls == ["http://stack-prometheus.monitoring.svc:9090"]
