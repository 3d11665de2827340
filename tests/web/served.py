"""The page over a real server on loopback, and over what a real pass has published."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import urlopen

from gitops_rollout.api.settings import Settings
from gitops_rollout.api.settings_document import settings_from_urls
from gitops_rollout.records.past import published
from gitops_rollout.web.app import Site
from gitops_rollout.web.board import Board
from gitops_rollout.web.health import Health
from gitops_rollout.web.listener import listening
from gitops_rollout.web.liveness import Liveness
from gitops_rollout.wiring import opened
from tests.cli.shell import Team


@dataclass(frozen=True)
class Got:
    """One answer."""

    status: int
    text: str
    headers: dict[str, str]

    @property
    def json(self) -> Any:
        return json.loads(self.text)


@dataclass(frozen=True)
class Served:
    """A page that is up."""

    url: str
    board: Board
    liveness: Liveness

    def __call__(self, path: str) -> Got:
        """Get a path."""
        try:
            with urlopen(self.url + quote(path, safe="/?=&")) as answer:
                return Got(answer.status, answer.read().decode(), dict(answer.headers))
        except HTTPError as error:
            return Got(error.code, error.read().decode(), dict(error.headers))


def settings(team: Team) -> Settings:
    """Give the team's settings."""
    told = settings_from_urls(str(team.source), str(team.output), {"kthena": "main"})
    return Settings(told.pipelines, cache=str(team.folder / "page"))


@contextmanager
def serving_page(team: Team) -> Iterator[Served]:
    """Put all that a team has on a page."""
    told = settings(team)
    (pipeline,) = told.pipelines
    board, liveness = Board(), Liveness()
    with opened(told, pipeline) as found:
        board.passed(found.status(datetime.now(UTC)))
    site = Site(board, lambda _, head: published(told, pipeline, head))
    routes = [*Health([pipeline.name], board, liveness).routes(), *site.routes()]
    with listening(("127.0.0.1", 0), routes) as url:
        yield Served(url, board, liveness)
