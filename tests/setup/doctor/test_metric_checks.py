"""Test that `doctor` runs each metric check against a real Prometheus and distinguishes the causes of missing
data.
"""

import json
import re
import time
from pathlib import Path

import pytest

from tests.cli.shell import create_team, run
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import policy, serving
from tests.servers import prometheus

pytestmark = pytest.mark.real

GRAPH = (ROOT / "examples/06-graph-by-requests/specs/assist.yaml").read_text(encoding="utf-8")
CUSTOM = {
    "typo": "sum(rate(vllm:sucess_total{{pods}}[{window}])) or vector(0)",
    "value": 'sum(vllm:request_success_total{{pods},finished_reason="eror"})',
    "refused": "vllm:request_success_total{{pods}} / on() vllm:request_success_total{{pods}}",
}


def counter_samples(rate: float):
    now = time.time()
    return [(now - 600 + second, rate * second) for second in range(0, 601, 30)]


def engine_series(workload: str, rate: float = 1.0, revision: str = ""):
    labels = f'namespace="serving",pod="{workload}-3-decode-0-0"'
    labels += f',gitops_rollout_io_revision="{revision}"' if revision else ""
    return {
        f'vllm:request_success_total{{{labels},finished_reason="{reason}"}}': counter_samples(rate * share)
        for reason, share in (("stop", 0.75), ("error", 0.25))
    }


def test_each_cause_of_missing_data_is_named(tmp_path: Path) -> None:
    team = create_team(tmp_path)
    custom = [{"name": name, "query": query, "max": 1} for name, query in CUSTOM.items()]
    team.commit(
        {
            "errors.yaml": policy("errors", "{checks: [errors]}"),
            "more.yaml": policy("more", json.dumps({"checks": ["errors", "ttft", *custom]})),
            "tokens.yaml": policy("tokens", "{checks: [{preset: itl, maxRatio: 2}]}"),
            "embed.yaml": serving("embed", "vllm:1", policy="tokens"),
            "busy.yaml": serving("busy", "vllm:1", policy="more"),
            "off.yaml": serving("unused", "vllm:1", policy="errors", replicas=0),
            **{
                f"{name}.yaml": GRAPH.replace("assist", name).replace(
                    "spec:", "  annotations: {gitops-rollout.io/policy: errors}\nspec:", 1
                )
                for name in ("assist", "old", "new")
            },
            **{
                f"{name}.yaml": serving(name, "vllm:1", policy="errors")
                for name in ("idle", "unscraped", "kept", "dropped")
            },
        }
    )
    team.settle()
    team.commit({f"{name}.yaml": serving(name, "vllm:2", policy="errors") for name in ("kept", "dropped")})
    team.settle()
    for name in ("kept", "dropped"):
        assert team("gate", "approve", f"ms/{name}", "-n", "serving").code == 0
    (revision,) = set(re.findall(r"gitops-rollout.io/revision: (\w+)", team.published("kept")))
    history = (
        engine_series("busy")
        | engine_series("idle", 0.0)
        | engine_series("kept", revision=revision)
        | engine_series("dropped")
    )
    history['dynamo_frontend_model_ready{namespace="serving",pod="assist-frontend-6d5f7c9b8-x2x4z"}'] = (
        counter_samples(0.0)
    )
    for name in ("old", "new"):
        labels = f'namespace="serving",pod="{name}-frontend-6d5f7c9b8-x2x4z"'
        for status, rate in (("success", 0.97), ("error", 0.03)):
            history[f'dynamo_frontend_requests_total{{{labels},status="{status}"}}'] = counter_samples(rate)
    history[f"dynamo_frontend_failures_total{{{labels}}}"] = counter_samples(0.03)
    for edge in ("1.0", "+Inf"):
        labels = f'namespace="serving",pod="embed-3-decode-0-0",le="{edge}"'
        history[f"vllm:time_to_first_token_seconds_bucket{{{labels}}}"] = counter_samples(1.0)

    with prometheus.serve(tmp_path, history) as url:
        places = {"source": str(team.source), "output": str(team.output), "metrics": url}
        pipeline = {"kthena": "v1.1", **{name: {"url": place} for name, place in places.items()}}
        settings = tmp_path / "settings.yaml"
        settings.write_text(json.dumps({"cache": str(tmp_path / "cache"), "pipelines": [pipeline]}))
        result = run("doctor", "--config", settings, "-o", "json")

    assert result.code == 3, result.err
    rows = {row["check"]: row for row in result.json["checks"]}
    for name, fine, words in (
        ("errors: ms/busy", "unknown", "stable itself has 25% (limit 1%), so a candidate like it would fail"),
        ("errors: dgd/old", "unknown", "3% (limit 1%). Before runtime 1.6 that includes clients' mistakes"),
        ("errors: dgd/new", "unknown", "3% (limit 1%), so a candidate like it would fail"),
        ("errors: ms/kept", "yes", f"candidate {revision}: its query returns 0.25"),
        ("errors: ms/dropped", "no", "add gitops-rollout.io/revision to podTargetLabels"),
        ("errors: ms/unscraped", "no", 'but not with pod=~"unscraped'),
        ("errors: ms/idle", "unknown", "no traffic"),
        ("errors: ms/unused", "unknown", "scaled to zero"),
        ("errors: dgd/assist", "unknown", "no traffic"),
        ("ttft: ms/busy", "no", 'but not with pod=~"busy'),
        ("itl: ms/embed", "unknown", "no later ones"),
        ("typo: ms/busy", "no", "Prometheus has no vllm:sucess_total"),
        ("value: ms/busy", "no", 'not with finished_reason="eror"'),
        ("refused: ms/busy", "no", "cannot answer its query"),
    ):
        row = rows[f"check {name} -n serving"]
        assert (row["fine"].lower(), words in row["what"]) == (fine, True), row
    assert rows["labels: ms/kept -n serving"]["fine"] == "yes"
    assert rows["labels: ms/busy -n serving"]["fine"] == "unknown"
    assert "untested: no cluster" in rows["labels: ms/busy -n serving"]["what"]
