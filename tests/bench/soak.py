"""Compare a pass over soaking rollouts with one over waiting ones: `python -m tests.bench.soak [WORKLOADS]`.

The API server and Prometheus are real, and the checks are those that `init` writes. Each workload sends its
own queries. The series have no pod name, so that all workloads find the same ones and the backfill is small.
"""

import json
import sys
from contextlib import contextmanager
from datetime import timedelta

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import REVISION_LABEL, ROLE_LABEL
from gitops_rollout.source.derivation.checks import Checks
from tests.bench.cluster import open_fleet, run_pods
from tests.bench.measuring import print_comparison, print_comparison_header
from tests.gitrepo import commit_files, git
from tests.reconcile.support.specs import policy
from tests.servers import prometheus

CHECKS = Checks(Engine.VLLM).to_json()
POLICY = {"steps": [1, "100%"], "soak": "10m", "checks": CHECKS}
EDGES = [*(round(0.001 * 2**power, 3) for power in range(19)), "+Inf"]
SCRAPE, REQUESTS = 15, 60


def growth_per_scrape():
    """Yield the counters of a healthy vLLM pod as (name, further labels, growth)."""
    yield "vllm:request_success_total", ',finished_reason="stop"', REQUESTS
    yield "vllm:request_success_total", ',finished_reason="error"', 0
    yield "http_requests_total", ',method="POST",status="2xx",handler="/v1/completions"', REQUESTS
    yield "vllm:prefix_cache_hits_total", "", 100 * REQUESTS
    yield "vllm:prefix_cache_queries_total", "", 400 * REQUESTS
    for name, count in (("time_to_first_token", REQUESTS), ("inter_token_latency", 100 * REQUESTS)):
        yield f"vllm:{name}_seconds_sum", "", count / 10
        for edge in EDGES:
            yield f"vllm:{name}_seconds_bucket", f',le="{edge}"', int(count * min(1, float(edge) / 0.2))


def build_history(fleet):
    """Return the samples of both revisions, from before the step until the end of its soak."""
    start, history = int(fleet.now.timestamp()) - 2400, {}
    for group in range(2):
        pod = fleet.server.ask("GET", f"/api/v1/namespaces/serving/pods/{fleet.names[0]}-{group}").body
        revision, role = (
            pod["metadata"]["labels"].get(f"gitops-rollout.io/{name}", "")
            for name in ("revision", "role-revision")
        )
        labels = f'namespace="serving",{REVISION_LABEL}="{revision}",{ROLE_LABEL}="{role}"'
        for name, more, growth in growth_per_scrape():
            history[f"{name}{{{labels}{more}}}"] = [(start + SCRAPE * n, growth * n) for n in range(220)]
    return history


def merge_gates(fleet):
    """Squash all gates into one commit."""
    index, output = fleet.folder / "index", fleet.output
    patches = git(output, "log", "--patch", "--format=", "--branches=gitops-rollout/gate/*", "^main")
    git(output, "read-tree", "main", index=index)
    git(output, "apply", "--cached", stdin=f"{patches}\n".encode(), index=index)
    commit = git(output, "commit-tree", "-m", "merge", "-p", "main", git(output, "write-tree", index=index))
    git(output, "update-ref", "refs/heads/main", commit)


def open_gates(fleet):
    commit_files(fleet.source, "main", {"specs/steps.yaml": policy(spec=json.dumps(POLICY))})
    fleet.commit("vllm:1", replicas=2, policy="steps")
    fleet.once()
    for group in range(2):
        run_pods(fleet.server, fleet.names, group)
    fleet.commit("vllm:2", replicas=2, policy="steps")
    fleet.once()
    fleet.once(at_gates=len(fleet.names))


@contextmanager
def halfway_through_soak(fleet):
    merge_gates(fleet)
    fleet.once()
    run_pods(fleet.server, fleet.names, group=1)
    with prometheus.serve(fleet.folder, build_history(fleet)) as url:
        fleet.pipeline["metrics"] = {"url": url}
        fleet.once()
        fleet.now += timedelta(minutes=6)
        yield


def assert_all_checks_measure(fleet):
    assert len(fleet.workloads) == len(fleet.names)
    for workload in fleet.workloads:
        results = workload.metric_checks.values()
        assert sum("requests in" in str(finding) for finding in results) == len(CHECKS), workload.seen
        assert workload.state.since.proven, workload.seen
        assert not workload.change_summary


def print_rows(many=1_000):
    with open_fleet(many) as fleet:
        open_gates(fleet)
        waiting = fleet.best(at_gates=many).cost
        with halfway_through_soak(fleet):
            fleet.once(at_gates=0)  # the checks give their first answers, so each rollout is planned
            soaking = fleet.once(at_gates=0).cost
        assert_all_checks_measure(fleet)
    subject = f"a pass, {many:,} rollouts soak with {len(CHECKS)} checks"
    print_comparison(subject, soaking, "they wait at a gate", waiting, 30)


if __name__ == "__main__":
    print_comparison_header()
    print_rows(*map(int, sys.argv[1:]))
