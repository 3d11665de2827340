"""Test that no request through a real gateway fails during a canary rollout, even when components crash."""

import random
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.cluster.support.canary_under_load import NEW, OLD, CanaryUnderLoad, canary_under_load
from tests.drawn import LONG
from tests.servers.api_server import ApiServer

STEPS = ["canary", "tenth-traffic", "half", "all"]


@dataclass
class Killer:
    """Starts extra passes at random, and kills each at a random moment."""

    it: CanaryUnderLoad
    chance: random.Random

    def tick(self) -> None:
        if self.chance.random() < 0.3:
            self.it.stage.killed(self.chance.uniform(0, 2))


@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_no_request_fails_despite_crashes_outages_and_an_abort(
    server: ApiServer, tmp_path: Path, record_property: Callable[..., None]
) -> None:
    with canary_under_load(server, tmp_path) as canary, server.collecting(tmp_path):
        canary.pause = 1_500 if LONG else 200
        canary.stage.pace, controller = 300, canary.stage.player.controller
        canary.stage.until("Stable")
        assert canary.answering() == ({OLD}, {OLD})
        canary.stage.players.append(Killer(canary, random.Random(13)))
        canary.let_in("0.10.1", "0.10.2", merges=3)
        controller.die(controller.groups[0].uid)  # a group below the partition
        controller.upgrade()
        with server.away():
            canary.stage.once()
        canary.stage.until("Stable")
        assert canary.answering() == ({NEW}, {NEW})
        canary.let_in("0.10.2", "0.10.3", merges=1)
        canary.stage.run_command("abort")
        canary.stage.until("Aborted")
        assert canary.answering() == ({NEW}, {NEW})
        assert canary.stage.merged == [*STEPS, STEPS[0]]
        record_property(
            "explored", f"{len(canary.requests.answers)} requests, {len(canary.requests.failed)} failed"
        )
        assert (canary.requests.failed, canary.violations) == ([], [])
        assert len(canary.requests.answers) > (50_000 if LONG else 5_000)
