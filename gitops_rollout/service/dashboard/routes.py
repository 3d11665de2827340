"""The HTTP routes of the dashboard and its JSON API. All are read-only.

The list of rollouts comes from the `StatusBoard` in memory. The steps, revisions and events of a single
rollout are read on request from the output branch, at the commit that the last pass saw. `LiveData` adds
cached reads of the cluster and of Prometheus.
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, JSONResponse, Response, StreamingResponse
from starlette.routing import BaseRoute, Mount, Route
from starlette.staticfiles import StaticFiles

from gitops_rollout.api.codes import EXPLANATION_SECTIONS, load_explanations
from gitops_rollout.api.json_values import Object, parse_natural
from gitops_rollout.errors import Refused, RolloutError
from gitops_rollout.history.output_history import OutputHistory
from gitops_rollout.report.json_output import impact_json
from gitops_rollout.report.reasons import Reason
from gitops_rollout.service.dashboard.event_stream import stream_changes
from gitops_rollout.service.dashboard.live_data import CheckSeries, LiveData
from gitops_rollout.service.dashboard.openapi import openapi_document
from gitops_rollout.service.dashboard.overview import Filter, build_overview, group_rows
from gitops_rollout.service.dashboard.pages import render_page
from gitops_rollout.service.dashboard.rollout_detail import RolloutDetail, read_rollout_detail
from gitops_rollout.service.dashboard.rollout_page import RolloutPage
from gitops_rollout.service.dashboard.rows import Row
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.http.authentication import STILL_AUTHORIZED

OpenHistory = Callable[[str, str], AbstractContextManager[OutputHistory]]
"""Opens the output history of a pipeline, given its name and a commit."""

SECURITY_HEADERS = {
    "Content-Security-Policy": "default-src 'none'; style-src 'self' 'unsafe-inline'; script-src 'self'; "
    "img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}
"""Security headers. Pages show untrusted text from specs, which must never run as a script."""


@dataclass(frozen=True, slots=True)
class Dashboard:
    """The request handlers of the dashboard and its JSON API."""

    board: StatusBoard
    open_history: OpenHistory
    live: LiveData | None = None
    """Reads the pods and plots that no pass provides; None to show the board and Git only."""

    def routes(self) -> list[BaseRoute]:
        """Return the routes of the pages, the event stream, the API and the static files."""
        rollout_path = "{pipeline}/{namespace}/{kind}/{name}"
        return [
            Route("/", self.list_page),
            Route(f"/rollouts/{rollout_path}", self.rollout_page),
            Route("/codes/{code}", self.explanation_page),
            Route("/events", self.events),
            Route("/api/v1/rollouts", self.list_json),
            Route(f"/api/v1/rollouts/{rollout_path}", self.rollout_json),
            Route("/api/v1/openapi.json", self.openapi_json),
            Mount("/static", StaticFiles(packages=[("gitops_rollout.service.dashboard", "static")])),
        ]

    def list_page(self, _request: Request) -> Response:
        """Render the rollouts that match the query parameters, failures first."""
        overview = build_overview(self._rows(), Filter.from_query(_request.query_params), self.board.after)
        context = {
            "overview": overview,
            "failures": self.board.current_failures(),
            "unowned_roots": self.board.list_unowned_roots(),
        }
        return HTMLResponse(render_page("rollouts.html", context), headers=SECURITY_HEADERS)

    def rollout_page(self, request: Request) -> Response:
        """Render one rollout. The query parameters `from` and `to` select the revisions to compare."""
        row, detail, error, status = self._load_row(request), None, "", 200
        try:
            detail = self._load_detail(request, row, forward=True)
        except HTTPException as failure:
            # The row's health and commands are needed most when the output branch is broken.
            # A blocked workload exists, although its record is refused.
            error, status = failure.detail, 200 if row.state == Reason.BLOCKED else failure.status_code
        shared = [failure for failure in self.board.failures.get(row.pipeline, ()) if not failure.workload]
        page = RolloutPage(
            row, detail, self._series(row, detail), self.board.cli_options.get(row.pipeline, "")
        )
        is_ordered = any(self.board.after.values())
        context = {
            "page": page,
            "group": group_rows(self._rows(), self.board.after).get(row.place, ()) if is_ordered else (),
            "error": error,
            "failures": {row.pipeline: shared},
            "has_cluster": row.pipeline in self.board.unobserved,
        }
        return HTMLResponse(render_page("rollout.html", context), status, SECURITY_HEADERS)

    def explanation_page(self, request: Request) -> Response:
        """Render the documentation of a code or a state, like the `explain` command."""
        code = request.path_params["code"]
        if code not in load_explanations():
            raise HTTPException(404, "there is no such code or state")
        context = {"code": code, "entry": load_explanations()[code], "parts": EXPLANATION_SECTIONS}
        return HTMLResponse(render_page("code.html", context), headers=SECURITY_HEADERS)

    def events(self, request: Request) -> Response:
        """Stream the board's changes as server-sent events, resuming after `Last-Event-ID`."""
        since = request.headers.get("last-event-id", "")
        changes = stream_changes(self.board, parse_natural(since), request.scope.get(STILL_AUTHORIZED))
        return StreamingResponse(changes, media_type="text/event-stream", headers=SECURITY_HEADERS)

    def list_json(self, _request: Request) -> Response:
        rows = [row.to_json() for row in self._rows()]
        failures = {"failing": self.board.failure_summaries(), "failures": self._failures_json()}
        return _json_response({"version": self.board.version, **failures, "rollouts": rows})

    def rollout_json(self, request: Request) -> Response:
        """Return one rollout as JSON, with its steps, revisions, events, pods and check series."""
        row = self._load_row(request)
        detail = self._load_detail(request, row)
        observed = {
            "pods": None if row.pods is None else [asdict(pod) for pod in row.pods],
            "output": asdict(row.output) if row.output else None,
            "series": [asdict(series) for series in self._series(row, detail)],
        }
        failures = self._failures_json(row)
        return _json_response({**row.to_json(), **_detail_json(detail), **observed, "failures": failures})

    def _failures_json(self, row: Row | None = None) -> list[Object]:
        """Return all failures, or those that affect one workload."""
        return [
            {"pipeline": pipeline, **failure.to_json()}
            for pipeline, failures in self.board.current_failures().items()
            for failure in failures
            if row is None or (pipeline == row.pipeline and failure.affects(row.namespace, row.name))
        ]

    def openapi_json(self, _request: Request) -> Response:
        return _json_response(openapi_document())

    def _rows(self) -> tuple[Row, ...]:
        return self.board.sorted_rows(self.live.observed_rows([*self.board.heads]) if self.live else None)

    def _load_row(self, request: Request) -> Row:
        """Return the row of the rollout in the URL. Raises HTTPException with 404."""
        parameters = request.path_params
        place = "/".join(parameters[name] for name in ("pipeline", "namespace", "kind", "name"))
        observed = self.live.observed_rows([parameters["pipeline"]]) if self.live else None
        row = self.board.row(place, observed)
        if row is None:
            raise HTTPException(404, "there is no such rollout")
        return row

    def _load_detail(self, request: Request, row: Row, *, forward: bool = False) -> RolloutDetail | None:
        """Read a rollout from the output branch. Raises HTTPException with 404 or 503."""
        head = self.board.heads.get(row.pipeline)
        if head is None:
            return None
        old, new = request.query_params.get("from"), request.query_params.get("to")
        compared = (old, new) if old and new else None
        try:
            with self.open_history(row.pipeline, head) as output_history:
                return read_rollout_detail(output_history, row.key, compared, forward=forward)
        except Refused as error:
            raise HTTPException(404, str(error)) from None
        except RolloutError as error:
            raise HTTPException(503, f"the output branch cannot be read: {error}") from None

    def _series(self, row: Row, detail: RolloutDetail | None) -> tuple[CheckSeries, ...]:
        attempt = detail.attempt if detail is not None else None
        return self.live.check_series(row, attempt) if self.live and attempt else ()


def error_response(request: Request, error: Exception) -> Response:
    """Render an error as JSON for API paths, and as HTML otherwise."""
    status, why = 500, "unexpected error; see the log"
    if isinstance(error, HTTPException):
        status, why = error.status_code, error.detail
    if request.url.path.startswith("/api/"):
        response: Response = _json_response({"error": why}, status)
    else:
        response = HTMLResponse(
            render_page("error.html", {"why": why, "status": status}), status, SECURITY_HEADERS
        )
    # Keep the exception's own headers, such as `Allow` on a 405.
    response.headers.update(getattr(error, "headers", None) or {})
    return response


def _json_response(value: Mapping[str, object], status: int = 200) -> Response:
    """Build a JSON response, without the Content-Security-Policy and Cache-Control headers."""
    return JSONResponse(
        value, status, {name: text for name, text in SECURITY_HEADERS.items() if name[0] != "C"}
    )


def _detail_json(details: RolloutDetail | None) -> dict[str, object]:
    if details is None:
        return {"steps": [], "revisions": [], "events": [], "comparison": None}
    compared = (
        {"from": details.old, "to": details.new, **impact_json(details.impact)} if details.impact else None
    )
    return {
        "steps": [asdict(stage) for stage in details.stages],
        "revisions": list(details.revisions),
        "events": [event.to_json() for event in details.events],
        "comparison": compared,
    }
