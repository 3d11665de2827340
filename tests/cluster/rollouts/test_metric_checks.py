"""Test metric checks under `proof: Cluster`, with a real API server and a real Prometheus."""

from pathlib import Path

from tests.checks.metrics.support.vllm_history import Minutes, Pod, after_noon
from tests.cluster.support.first_step import OLD
from tests.cluster.support.stage import Stage
from tests.servers.prometheus import serve


def test_a_passing_step_advances_and_a_failing_step_rolls_back(groups: Stage, tmp_path: Path) -> None:
    groups.now, groups.pace = after_noon(0), 120
    groups.change(
        "[1, 50%, 100%]",
        "[1, 50%, 100%]\n  soak: 20m\n  checks: [{preset: errors, onFailure: Rollback}]",
        "policy.yaml",
    )
    groups.until("Stable")
    groups.change("0.10.1", "0.10.2")
    offered = groups.until("WaitingForGate", merges=0).state
    assert offered is not None
    pod = Pod(str(offered.offered), groups.namespace, "chat-3-decode-0-0", failing=Minutes(50, 180))
    (tmp_path / "prometheus").mkdir()
    with serve(tmp_path / "prometheus", pod.history(180)) as url:
        groups.settings["pipelines"][0]["metrics"] = {"url": url}
        report = groups.until("Failed")
    assert (groups.merged, groups.images()) == (["1", "50pct"], {OLD: 4})
    assert report.state is not None
    assert report.state.rejected is not None
    assert "errors" in report.state.rejected.said
