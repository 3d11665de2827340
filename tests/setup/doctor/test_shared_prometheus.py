"""`doctor` and `status` report series that may be another cluster's. Uses a real Prometheus."""

import json
import time

import pytest
import yaml

from tests.cli.shell import create_team, run
from tests.cluster.support.applying import MERGE, create_applying_pipeline
from tests.reconcile.support.specs import policy, serving
from tests.servers import prometheus
from tests.servers.kthena import KthenaPlayer

pytestmark = [pytest.mark.real, pytest.mark.slow]


def test_only_workloads_that_can_collide_need_the_setting(tmp_path):
    teams = {}
    for name, workloads in (("staging", ["chat"]), ("prod", ["chat", "pooled", "alone"])):
        (tmp_path / name).mkdir()
        team = teams[name] = create_team(tmp_path / name)
        specs = {f"{each}.yaml": serving(each, "vllm:1", policy="errors") for each in workloads}
        team.commit({"errors.yaml": policy("errors", "{checks: [errors]}"), **specs})
    now = time.time()
    history = {
        f'{metric}cluster="{cluster}",namespace="serving",pod="{workload}-3-decode-0-0"}}': [
            (now - 600 + second, rate * second + 1) for second in range(0, 601, 30)
        ]
        for workload, cluster in (("chat", "us"), ("pooled", "us"), ("pooled", "eu"), ("alone", "eu"))
        for metric, rate in (
            ("up{", 0),
            ('vllm:request_success_total{finished_reason="stop",', 1),
            ('vllm:request_success_total{finished_reason="error",', 0),
        )
    }

    def call(*command, pipeline="prod", **labels):
        pipelines = [
            {
                "name": name,
                "kthena": "v1.1",
                "source": {"url": str(team.source)},
                "output": {"url": str(team.output)},
                "metrics": {"url": url, "matchLabels": labels if name == "prod" else {}},
            }
            for name, team in teams.items()
        ]
        settings = tmp_path / "settings.yaml"
        settings.write_text(json.dumps({"cache": str(tmp_path / "cache"), "pipelines": pipelines}))
        return run(*command, "--config", settings, "--pipeline", pipeline)

    def faults(**labels):
        rows = call("doctor", "-o", "json", **labels).json["checks"]
        return {row["check"]: row["what"] for row in rows if row["fine"] == "no"}

    with prometheus.serve(tmp_path, history) as url:
        assert [call("once", pipeline=name).code for name in teams] == [0, 0]
        found = faults()
        assert found.keys() == {"series: ms/chat -n serving", "series: ms/pooled -n serving"}
        assert "pipeline staging has the same workload" in found["series: ms/chat -n serving"]
        assert 'cluster="eu" and cluster="us"' in found["series: ms/pooled -n serving"]
        assert faults(cluster="eu").keys() == {"check errors: ms/chat -n serving"}
        assert "matchLabels matches nothing" in faults(cluster="typo")["metrics"]

        teams["prod"].commit({"chat.yaml": serving("chat", "vllm:2", policy="errors")})
        assert call("once").code == 0
        assert call("gate", "approve", "ms/chat", "-n", "serving").code == 0
        status = call("status", "ms/chat", "-n", "serving")
        assert "metrics.matchLabels" in status.out
        assert call("abort", "ms/chat", "-n", "serving").code == 0


@pytest.mark.parametrize("proof", ["Cluster", "Manual"])
def test_an_observed_pod_proves_its_series(server, tmp_path, proof):
    pipeline = create_applying_pipeline(server, tmp_path)
    kthena = KthenaPlayer(server, pipeline.namespace, "chat")
    pipeline.overrides["cluster"] = {
        "context": "test",
        "kubeconfig": str(tmp_path / "kubeconfig"),
        "namespace": pipeline.namespace,
    }
    for image in ("vllm:1", "vllm:2"):
        spec = serving("chat", image, policy="own", replicas=1)
        pipeline.commit(
            {"own.yaml": policy("own", f"{{proof: {proof}, checks: [errors]}}"), "chat.yaml": spec}
        )
        assert pipeline("once").code == 0
        kthena.settle()
    assert pipeline("once").code == 0
    assert pipeline("gate", "approve", "ms/chat", "-n", pipeline.namespace).code == 0
    kthena.settle()
    path = f"/api/v1/namespaces/{pipeline.namespace}/pods"
    pods = [pod["metadata"] for pod in server.ask("GET", path).body["items"]]
    now = time.time()
    history = {
        f'up{{namespace="{pipeline.namespace}",pod="{pod["name"]}",instance="10.1.0.1:8000",'
        f'gitops_rollout_io_revision="{pod["labels"]["gitops-rollout.io/revision"]}"}}': [
            (now + second, 1.0) for second in range(-300, 1, 15)
        ]
        for pod in pods
    }

    def is_doubted(address):
        for pod in pods:
            status = {"status": {"podIP": address, "podIPs": [{"ip": address}]}}
            assert server.ask("PATCH", f"{path}/{pod['name']}/status", status, MERGE).status == 200
        pipeline.overrides["metrics"] = {"url": url}
        settings = yaml.safe_load(pipeline.settings().read_text())
        (own,) = settings["pipelines"]
        unreadable = {"url": str(tmp_path / "missing.git")}
        settings["pipelines"].append(
            {"name": "staging", "source": own["source"], "output": unreadable, "metrics": own["metrics"]}
        )
        (tmp_path / "both.yaml").write_text(yaml.safe_dump(settings))
        options = ("--config", tmp_path / "both.yaml", "--pipeline", own["name"], "-o", "json")
        return ["another cluster's" in run(command, *options).out for command in ("status", "doctor")]

    with prometheus.serve(tmp_path, history) as url:
        assert is_doubted("10.2.0.1") == [True, True]
        assert is_doubted("10.1.0.1") == [False, False]
