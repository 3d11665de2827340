"""`init` names every model server, and proposes a canary for each Deployment that runs a known engine."""

import json
import shlex

import pytest

from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.model_servers import find_server
from gitops_rollout.source.parsed_source import ObjectKey
from tests.cli.shell import run
from tests.setup.manifests import VLLM, deployment, service


def documents(*values):
    return "---\n".join(f"{json.dumps(value)}\n" for value in values)


def judge(image, command="", args=""):
    container = {"image": image, "command": shlex.split(command), "args": shlex.split(args)}
    server = find_server(ObjectKey("serving", "apps", "Deployment", "chat"), deployment(container=container))
    return server and ("named" if server.obstacle else "proposed")


@pytest.mark.parametrize(
    ("container", "expected"),
    [
        (("vllm/vllm-openai:v0.11.0", "", "--model a"), "proposed"),
        (("vllm/vllm-openai@sha256:0a", "", "Qwen/Qwen3-8B"), "proposed"),
        (("registry.test:5000/own:1", "sh -c", "'pip list && exec /opt/bin/vllm \\\n  serve a'"), "proposed"),
        (("own", "python3 -m sglang.launch_server"), "proposed"),
        (("nvcr.io/nvidia/tensorrt-llm/release:1.3", "trtllm-serve a"), "proposed"),
        (("ghcr.io/ggml-org/llama.cpp:server-cuda", "", "-m /a.gguf"), "proposed"),
        (("own", "/app/llama-server -m /a.gguf"), "proposed"),
        (("ollama/ollama",), "proposed"),
        (("ollama/ollama:0.12", "", "serve"), "proposed"),
        (("vllm/vllm-openai", "/start.sh"), "named"),
        (("own", "vllm serve a", """--kv-transfer-config '{"kv_role":"kv_producer"}'"""), "named"),
        (("nginx",), None),
        (("ghcr.io/open-webui/open-webui:ollama", "", "--url http://ollama:11434"), None),
        (("ghcr.io/ollama-webui/ollama-webui",), None),
        (("ghcr.io/berriai/litellm", "", "--api_base http://llama-server:8080 --model vllm/a"), None),
        (("own", "ui --url http://llama-server"), None),
        (("own", "proxy --upstream llama-server"), None),
        (("own", "sh -c", "'until nc -z llama-server 80; do sleep 1; done; app'"), None),
        (("vllm/vllm-router", "", "--port 80"), None),
        (("lmsysorg/sglang", "python3 -m sglang_router.launch_router"), None),
        (("lmcache/vllm-openai", "/opt/venv/bin/lmcache_server 0.0.0.0 81"), None),
        (("vllm/vllm-openai", "vllm launch render a"), None),
        (("vllm/vllm-openai", "vllm serve a --headless"), None),
        (("vllm/vllm-openai", "sleep infinity"), None),
        (("ollama/ollama", "", "pull a"), None),
        (("nvcr.io/nvidia/tensorrt-llm/release:1.3", "trtllm-serve disaggregated -c a"), None),
    ],
)
def test_only_a_container_that_serves_a_model_counts(container, expected):
    assert judge(*container) == expected


def test_servers_of_other_kinds_are_named_and_nothing_is_written(user):
    kserve = {
        "apiVersion": "serving.kserve.io/v1beta1",
        "kind": "InferenceService",
        "metadata": {"name": "ranker"},
        "spec": {"predictor": {}},
    }
    web = deployment("web", {"image": "nginx"})
    user.has({"specs/all.yaml": documents(deployment(kind="StatefulSet"), kserve, web)})
    left_out = user.init("--dry-run")["leftOut"]
    assert [(found["kind"], found["name"]) for found in left_out] == [
        ("StatefulSet", "chat"),
        ("InferenceService", "ranker"),
    ]
    assert all(found["kind"] in found["reason"] and "without a gate" in found["reason"] for found in left_out)
    result = run("init")
    assert (result.code, "ranker" in result.out) == (2, True)
    assert not (user.checkout / "gitops-rollout.yaml").exists()


FLUX = """\
apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata: {name: app-template}
spec: {url: "oci://registry.test/charts/app-template", ref: {tag: 4.2.0}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: chat, namespace: ai}
spec:
  targetNamespace: ml
  chartRef: {kind: OCIRepository, name: app-template}
  values: {controllers: {main: {containers: {app: {image: {repository: %s, tag: "1"}}}}}}
"""
ARGO_CD = """\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: chat}
spec: {source: {repoURL: "https://charts.test/$(id)", chart: vllm-stack, targetRevision: ">=0.1"}}
"""
KUSTOMIZE = "helmCharts: [{name: ollama, repo: 'https://charts.test', version: 1.0.0}]\n"
FETCH = ["gitops-rollout init --fetch-charts"]


@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize(
    ("file", "content", "reason", "commands"),
    [
        ("chat.yaml", FLUX % "ollama/ollama", "needs oci://registry.test/charts", FETCH),
        ("chat.yaml", ARGO_CD, "address cannot be used", []),
        ("chat.yaml", ARGO_CD.replace("/$(id)", ""), "not an exact version", []),
        ("kustomization.yaml", KUSTOMIZE, "entry of helmCharts", []),
    ],
    ids=["flux", "bad-url", "range", "kustomize"],
)
def test_remote_chart_gets_the_command_that_fetches_it_or_a_reason(user, file, content, reason, commands):
    user.has({f"apps/chat/{file}": content, "apps/web/web.yaml": FLUX % "nginx"})
    (server,) = user.init("--dry-run")["leftOut"]
    assert (server["path"], server.get("commands", [])) == (f"apps/chat/{file}", commands)
    assert reason in server["reason"]
    result = run("init")
    assert result.code == 2
    assert [line.strip() for line in result.out.splitlines() if line.startswith("  gitops-")] == commands


def test_only_the_engine_gets_a_policy_and_a_second_run_revises_it(user):
    web = deployment("web", {"image": "nginx"})
    user.has({"apps/chat/all.yaml": documents(deployment(), service()), "apps/web/all.yaml": documents(web)})
    (workload,) = user.init()["workloads"]
    assert user.pipelines[0]["source"]["paths"] == ["apps/chat"]
    assert "kthena" not in user.pipelines[0]
    assert (user.policy(workload)["workload"], "gateway" in user.policy(workload)) == (
        "Deployment/chat",
        False,
    )
    (revised,) = user.init("--gateway", "gateways/edge")["workloads"]
    assert (revised["file"], "gateway" in user.policy(revised)) == (workload["file"], True)


def test_deployment_with_its_own_policy_keeps_it(user):
    user.has({"apps/chat.yaml": documents(deployment(), service())})
    user.init()
    (user.checkout / "gitops-rollout.yaml").unlink()
    user.write({"apps/chat.yaml": documents(deployment(container={"image": "own"}), service())})
    proposal = user.init()
    assert ([found["name"] for found in proposal["workloads"]], proposal["files"]) == (["chat"], {})


@pytest.mark.slow
@pytest.mark.usefixtures("tools")
@pytest.mark.parametrize(
    "files",
    [
        {
            "base/all.yaml": documents(deployment(), service()),
            "base/kustomization.yaml": "resources: [all.yaml]",
            "overlays/prod/kustomization.yaml": "resources: [../../base]\nnamespace: prod",
        },
        {"all.yaml": documents(deployment(), service()), "kustomization.yaml": "resources: [all.yaml]"},
        {
            "charts/chat/Chart.yaml": "{apiVersion: v2, name: chat, version: 0.1.0}",
            "charts/chat/templates/all.yaml": documents(deployment(), service()),
        },
    ],
    ids=["overlay", "root", "chart"],
)
def test_built_deployment_gets_a_canary_without_an_edit(user, files):
    user.has(files)
    proposal = user.init("--commit")
    assert proposal["files"].keys().isdisjoint(files)
    assert [workload["canary"] for workload in proposal["workloads"]] == [True]
    user.git("push", "--quiet", "origin", "HEAD")
    user("once")
    assert "deploy/chat" in user("status").out


def test_obstacles_to_a_second_pod_are_named_if_downtime_is_refused(user):
    container = {**VLLM, "ports": [{"containerPort": 8000, "hostPort": 8000}]}
    server = deployment(container=container, strategy={"type": "Recreate"})
    server["spec"]["template"]["spec"]["volumes"] = [
        {"name": "a", "persistentVolumeClaim": {"claimName": "chat"}}
    ]
    claim = {**service(), "kind": "PersistentVolumeClaim", "spec": {"accessModes": ["ReadWriteOnce"]}}
    user.has({"specs/chat.yaml": documents(server, service(), claim)})
    (workload,) = user.init("--no-accept-downtime")["workloads"]
    warnings = [warning["message"] for warning in user("validate", "specs", "-o", "json").json["warnings"]]
    for lines in (workload["notes"], warnings):
        offers = " ".join(line for line in lines if "downtime: Accepted" in line)
        assert all(obstacle in offers for obstacle in ("Recreate", "ReadWriteOnce", "hostPort 8000"))
    assert user.policy(workload)["capacity"] == {}


@pytest.mark.usefixtures("tools")
def test_server_in_a_kustomization_that_cannot_be_built_is_named(user):
    user.has(
        {
            "apps/kustomization.yaml": "resources: [chat, missing]",
            "apps/chat/kustomization.yaml": "resources: [all.yaml]",
            "apps/chat/all.yaml": documents(deployment(), service()),
        }
    )
    (server,) = user.init("--dry-run")["leftOut"]
    assert (server["name"], "apps cannot be built" in server["reason"]) == ("chat", True)
    assert run("init").code == 2
    assert [workload["canary"] for workload in user.init("--path", "apps/chat")["workloads"]] == [True]


@pytest.mark.usefixtures("tools")
def test_chart_whose_defaults_render_no_server_is_named(user):
    template = """\
{{- if .Values.model }}
containers:
- command:
  {{- if .Values.venv }}
  - "/opt/venv/bin/vllm"
  {{- else }}
  - "vllm"
  {{- end }}
  - "serve"
{{- end }}
"""
    chart = "{apiVersion: v2, name: chat, version: 0.1.0}"
    user.has({"charts/chat/Chart.yaml": chart, "charts/chat/templates/server.yaml": template})
    (found,) = user.init("--dry-run")["leftOut"]
    assert (found["path"], "ChartRelease" in found["reason"]) == ("charts/chat", True)


def test_running_server_counts_as_a_workload_of_its_sync_tool():
    cluster = ClusterFacts((deployment(), deployment("web", {"image": "nginx"})))
    found = [cluster.is_workload("apps", "Deployment", "serving", name) for name in ("chat", "web")]
    assert found == [True, False]


def test_repeated_object_is_refused_once(user):
    user.has({f"specs/{number}.yaml": documents(service()) for number in range(8)})
    assert user("init", "--dry-run").err.count("[DUPLICATE]") == 1


def test_deployments_behind_one_service_are_left_out(user):
    servers = [deployment(name) for name in ("first", "second")]
    for server in servers:
        server["spec"]["template"]["metadata"]["labels"]["pool"] = "chat"
    shared = service()
    shared["spec"]["selector"] = {"pool": "chat"}
    user.has({"specs/chat.yaml": documents(*servers, shared)})
    proposal = user.init("--dry-run")
    assert (proposal["files"], [found["name"] for found in proposal["leftOut"]]) == ({}, ["first", "second"])
    assert "second" in proposal["leftOut"][0]["reason"]
    assert run("init").code == 2
