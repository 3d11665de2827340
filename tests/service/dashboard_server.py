"""Serve the dashboard on a loopback port, showing the state of a team's real repositories."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from copy import replace
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import urlopen

from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.service.dashboard.live_data import LiveData
from gitops_rollout.service.dashboard.routes import Dashboard
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.history.output_history import open_output_history
from gitops_rollout.service.http.probes import HealthProbes
from gitops_rollout.service.http.server import serve_http
from gitops_rollout.service.liveness import Liveness
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests.cli.shell import Team


@dataclass(frozen=True)
class HttpResponse:
    status: int
    text: str
    headers: dict[str, str]

    @property
    def json(self) -> Any:
        return json.loads(self.text)


@dataclass(frozen=True)
class DashboardServer:
    """A running dashboard. Calling it fetches a path."""

    url: str
    board: StatusBoard
    liveness: Liveness

    def __call__(self, path: str) -> HttpResponse:
        try:
            with urlopen(self.url + quote(path, safe="/?=&")) as answer:
                return HttpResponse(answer.status, answer.read().decode(), dict(answer.headers))
        except HTTPError as error:
            with error:
                return HttpResponse(error.code, error.read().decode(), dict(error.headers))


def team_settings(team: Team) -> Settings:
    """Build settings for the team's repositories, with a separate cache."""
    config = settings_from_urls(str(team.source), str(team.output), {"kthena": "v1.1"})
    return Settings(pipelines=config.pipelines, cache=str(team.folder / "page"))


@contextmanager
def serve_dashboard(team: Team) -> Iterator[DashboardServer]:
    """Serve the dashboard and the health probes for the team's pipeline."""
    config = team_settings(team)
    (pipeline,) = config.pipelines
    board, liveness = StatusBoard(), Liveness()
    with open_pipeline(config, pipeline) as runner:
        board.record_pass(runner.status(datetime.now(UTC)))
    config = replace(config, interval=3600)  # no further pass runs
    dashboard = Dashboard(
        board, lambda _, head: open_output_history(config, pipeline, head), LiveData(board, lambda: config)
    )
    routes = [*HealthProbes([pipeline.name], board, liveness).routes(), *dashboard.routes()]
    with serve_http(("127.0.0.1", 0), routes) as url:
        yield DashboardServer(url, board, liveness)
