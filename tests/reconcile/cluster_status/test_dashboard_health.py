"""Test that the dashboard calls a workload healthy only after a recent look at its pods."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.service.dashboard.live_data import BackgroundCache, LiveData
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.pipeline.runner import open_pipeline

pytestmark = pytest.mark.slow


def test_a_stable_workload_is_healthy_until_its_reading_is_old(groups):
    groups.until("Stable")
    groups.turn()
    settings, board, now = read_settings(groups.settings), StatusBoard(), datetime.now(UTC)
    with open_pipeline(settings, settings.pipelines[0]) as runner:
        board.record_pass(runner.status(now), has_cluster=True)

    def shown(live):
        return [row.shown_health for row in board.sorted_rows(live.observed_rows(board.heads))]

    live = LiveData(board, lambda: settings, lambda: now, wait=600, _pods=BackgroundCache(3600))
    assert shown(live) == ["healthy"]
    assert shown(replace(live, now=lambda: now + timedelta(minutes=6))) == ["not-observed"]
