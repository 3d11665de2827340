"""Test the `Parallel` strategy on a real API server: each revision is a separate ModelServing."""

from pathlib import Path

from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import KthenaPlayers
from tests.servers.api_server import ApiServer


def test_a_parallel_rollout_needs_one_merge_per_step(server: ApiServer, tmp_path: Path) -> None:
    stage = stage_example(server, tmp_path, "07-parallel")
    stage.players = [KthenaPlayers(stage)]
    stage.until("Stable")
    stage.change("0.10.1", "0.10.2")
    stage.until("Stable")
    # `capacity` is too small for the whole last step at once. The rest follows without another gate.
    assert stage.merged == ["1", "50pct", "100pct"]
    assert list(stage.images()) == ["registry.example.com/vllm:0.10.2"]
