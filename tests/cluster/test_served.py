"""A canary by requests, behind a real gateway: nobody who asks notices anything."""

import random
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.cluster.served import NEW, OLD, Served, served
from tests.servers.api_server import ApiServer

STEPS = ["canary", "tenth-traffic", "half", "all"]


def test_no_request_fails_while_four_gates_let_a_revision_in(server: ApiServer, tmp_path: Path) -> None:
    with served(server, tmp_path) as it, server.collecting(tmp_path):
        it.stage.until("Stable")
        assert it.answering() == ({OLD}, {OLD})
        it.let_in("0.10.1", "0.10.2")
        assert it.answering() == ({NEW}, {NEW})
        assert it.stage.merged == STEPS
        assert (it.requests.failed, it.violations) == ([], [])


@dataclass
class Killer:
    """Kills the service again and again, each time somewhere in a pass."""

    it: Served
    chance: random.Random

    def tick(self) -> None:
        if self.chance.random() < 0.3:
            self.it.stage.killed(self.chance.uniform(0, 2))


@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_nobody_notices_what_goes_wrong(
    server: ApiServer, tmp_path: Path, record_property: Callable[..., None]
) -> None:
    with served(server, tmp_path) as it, server.collecting(tmp_path):
        it.pause, it.stage.pace, controller = 1_500, 300, it.stage.player.controller
        it.stage.until("Stable")
        it.stage.players.append(Killer(it, random.Random(13)))
        it.let_in("0.10.1", "0.10.2", merges=3)
        controller.die(controller.groups[0].uid)  # one that the partition protects
        controller.upgrade()
        with server.away():
            it.stage.once()
        it.stage.until("Stable")
        it.let_in("0.10.2", "0.10.3", merges=1)
        it.stage.order("abort")
        it.stage.until("Aborted")
        assert it.answering() == ({NEW}, {NEW})
        assert it.stage.merged == [*STEPS, STEPS[0]]
        record_property("explored", f"{len(it.requests.answers)} requests, {len(it.requests.failed)} failed")
        assert (it.requests.failed, it.violations) == ([], [])
        assert len(it.requests.answers) > 50_000
