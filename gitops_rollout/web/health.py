"""What Kubernetes asks: is a new process needed, and does this one know anything yet."""

import time
from collections.abc import Callable, Collection
from dataclasses import dataclass

from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import BaseRoute, Route

from gitops_rollout.web.board import Board
from gitops_rollout.web.liveness import Liveness


@dataclass(frozen=True, slots=True)
class Health:
    """Answers /livez and /readyz for all pipelines."""

    pipelines: Collection[str]
    board: Board
    liveness: Liveness
    refused: Callable[[], str] = str
    """Gives what is wrong with new settings, while former ones are in force."""

    def routes(self) -> list[BaseRoute]:
        """Give both routes."""
        return [Route("/livez", self.live), Route("/readyz", self.ready)]

    def live(self, _request: Request) -> Response:
        """Fail where a pass hangs; a remote that is away is no reason to start again."""
        hung = self.liveness.hangs(time.monotonic())
        return PlainTextResponse(f"hangs: {', '.join(hung)}\n" if hung else "ok\n", 503 if hung else 200)

    def ready(self, _request: Request) -> Response:
        """Fail until every pipeline was looked at once; then say how each stands."""
        missing = self.liveness.missing(self.pipelines)
        failing = self.board.failing
        lines = [
            f"{name}: {'not looked at yet' if name in missing else failing.get(name, 'ok')}\n"
            for name in sorted(self.pipelines)
        ]
        if wrong := self.refused():
            lines.append(f"new settings are refused, the former ones are in force: {wrong}\n")
        return PlainTextResponse("".join(lines), 503 if missing else 200)
