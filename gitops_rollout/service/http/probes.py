"""The service's own Kubernetes liveness and readiness probes, /livez and /readyz.

Both are judged by passes, the poll-and-reconcile runs of each pipeline. /livez fails if a pass hangs, or if
none starts. /readyz fails only until the first pass has ended; later errors are listed in its body but leave
the service ready.
"""

import time
from collections.abc import Callable, Collection
from dataclasses import dataclass

from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import BaseRoute, Route

from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.http.authentication import is_local
from gitops_rollout.service.liveness import Liveness


@dataclass(frozen=True, slots=True)
class HealthProbes:
    """Answers /livez and /readyz for all pipelines."""

    pipelines: Collection[str]
    """The names of all pipelines."""
    board: StatusBoard
    """Holds the current failures of each pipeline."""
    liveness: Liveness
    """Tracks which passes are running and which have ended."""
    settings_error: Callable[[], str] = lambda: ""
    """Returns why the latest settings file was refused, or an empty string."""
    may_show_messages: Callable[[], bool] = lambda: True
    """Returns whether error messages may be shown on loopback.

    If not, only error codes are, because probes need no token.
    """

    def routes(self) -> list[BaseRoute]:
        return [Route("/livez", self.answer_livez), Route("/readyz", self.answer_readyz)]

    async def answer_livez(self, _request: Request) -> Response:
        """Fail if a pass hangs or none starts. A restart would not help with an unreachable remote."""
        now = time.monotonic()
        faults = {
            "hangs": self.liveness.hung_pipelines(now),
            "no pass starts": self.liveness.stalled_pipelines(now),
        }
        lines = [f"{fault}: {', '.join(names)}\n" for fault, names in faults.items() if names]
        return PlainTextResponse("".join(lines) or "ok\n", 503 if lines else 200)

    async def answer_readyz(self, request: Request) -> Response:
        """List the state of each pipeline, and answer 503 until at least one has finished a pass.

        Waiting for all of them would let one hanging pipeline make the dashboard of the others unreachable.
        """
        pipelines, detailed = sorted(self.pipelines), self.may_show_messages() and is_local(request.scope)
        awaiting_first_pass = self.liveness.awaiting_first_pass(pipelines)
        failures = self.board.failure_summaries(detailed=detailed)
        lines = [
            f"{name}: {'no pass yet' if name in awaiting_first_pass else failures.get(name, 'ok')}\n"
            for name in pipelines
        ]
        if settings_error := self.settings_error():
            reason = settings_error if detailed else "see the log"
            lines.append(f"the new settings were refused, and the previous ones stay in effect: {reason}\n")
        no_pass_finished = bool(pipelines) and awaiting_first_pass == pipelines
        return PlainTextResponse("".join(lines), 503 if no_pass_finished else 200)
