"""`doctor` and `status` report series that may be another cluster's. Uses a real Prometheus."""

import json
import time

import pytest

from tests.cli.shell import create_team, run
from tests.reconcile.support.specs import policy, serving
from tests.servers import prometheus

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
                "kthena": "main",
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
