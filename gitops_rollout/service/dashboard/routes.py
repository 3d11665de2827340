"""The HTTP routes of the dashboard and its JSON API. All are read-only.

The list of rollouts comes from the `StatusBoard` in memory. The steps, revisions and events of a single
rollout are read on request from the output branch, at the commit that the last pass saw. `LiveData` adds
cached reads of the cluster and of Prometheus.
"""

import asyncio
import json
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from functools import cache
from typing import Any

from pydantic import TypeAdapter
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, JSONResponse, PlainTextResponse, Response, StreamingResponse
from starlette.routing import BaseRoute, Mount, Route
from starlette.staticfiles import StaticFiles

from gitops_rollout import __version__
from gitops_rollout.api.codes import EXPLANATION_SECTIONS, load_explanations
from gitops_rollout.api.errors import Refused, RolloutError
from gitops_rollout.api.json_values import Object, parse_natural
from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.reconcile.report.json_output import impact_json
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.service.dashboard.freshness import Freshness, read_freshness
from gitops_rollout.service.dashboard.live_data import CheckSeries, LiveData
from gitops_rollout.service.dashboard.overview import Filter, build_overview, group_rows
from gitops_rollout.service.dashboard.pages import render_page
from gitops_rollout.service.dashboard.rollout_detail import RolloutDetail, Stage, read_rollout_detail
from gitops_rollout.service.dashboard.rollout_page import RolloutPage
from gitops_rollout.service.dashboard.rows import Row
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.history.events import Event
from gitops_rollout.service.history.output_history import OutputHistory
from gitops_rollout.service.history.since import DEFAULT_LIMIT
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
_POLL_SECONDS = 1.0
_KEEPALIVE_POLLS = 15
"""After this many polls without a change, a comment is sent to keep the connection open."""
_MAX_EVENTS = 500
"""The most events on one page, which is rendered again at every refresh."""
IS_STOPPING = "gitops_rollout.is_stopping"
"""Key of the ASGI scope that holds a function which tells a long response to end."""
_PATH_PARAMETERS = ("pipeline", "namespace", "kind", "name")
_FAILURE_FIELDS = (
    "pipeline",
    "component",
    "code",
    "message",
    "file",
    "path",
    "namespace",
    "workload",
    "since",
)
_EVENTS_PARAMETER = {
    "description": f"The most events: {DEFAULT_LIMIT} unless it is a number, and {_MAX_EVENTS} at most",
    "schema": {"type": "string"},
}
_REVISION_PARAMETER = {
    "description": "A revision to compare; by default stable and the new or else the previous one",
    "schema": {"type": "string"},
}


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
            Route("/stamp", self.stamp),
            Route("/events", self.events),
            Route("/api/v1/rollouts", self.list_json),
            Route(f"/api/v1/rollouts/{rollout_path}", self.rollout_json),
            Route("/api/v1/openapi.json", self.openapi_json),
            Mount("/static", StaticFiles(packages=[("gitops_rollout.service.dashboard", "static")])),
        ]

    def list_page(self, request: Request) -> Response:
        """Render the rollouts that match the query parameters, failures first."""
        freshness = self._freshness("")
        overview = build_overview(self._rows(), Filter.from_query(request.query_params), self.board.after)
        context = {
            "freshness": freshness,
            "overview": overview,
            "failures": self.board.current_failures(),
            "notices": self.board.current_notices(),
        }
        return HTMLResponse(render_page("rollouts.html", context), headers=SECURITY_HEADERS)

    def rollout_page(self, request: Request) -> Response:
        """Render one rollout. The query parameters `from` and `to` select the revisions to compare."""
        freshness = self._freshness(_place(request))
        row, detail, error, status = self._load_row(request), None, "", 200
        try:
            detail = self._load_detail(request, row, forward=True)
        except HTTPException as failure:
            # The row's health and commands are needed most when the output branch is broken.
            # A blocked workload exists, although its record is refused.
            error, status = failure.detail, 200 if row.state == Reason.BLOCKED else failure.status_code
        shared = [failure for failure in self.board.failures.get(row.pipeline, ()) if not failure.workload]
        page = RolloutPage(
            row,
            detail,
            self._series(row, detail),
            self.board.cli_options.get(row.pipeline, ""),
            self._pull_requests_url(row),
        )
        is_ordered = any(self.board.after.values())
        context = {
            "freshness": freshness,
            "page": page,
            "notices": {row.pipeline: self.board.current_notices().get(row.pipeline, ())},
            "older_events_url": _older_events_url(request),
            "group": group_rows(self._rows(), self.board.after).get(row.place, ()) if is_ordered else (),
            "error": error,
            "shows_all_events": "events" in request.query_params,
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

    async def stamp(self, request: Request) -> Response:
        """Return the freshness that open pages poll for. It uses no thread, so slow pages cannot delay it."""
        stamp = self._freshness(request.query_params.get("place", "")).stamp
        return PlainTextResponse(stamp, headers=SECURITY_HEADERS)

    def _freshness(self, place: str) -> Freshness:
        if self.live is None:
            return read_freshness(self.board, None, place, datetime.now(UTC))
        return read_freshness(self.board, self.live.settings(), place, self.live.now())

    def _pull_requests_url(self, row: Row) -> str:
        pipelines = self.live.settings().pipelines if self.live else ()
        forge = next((pipeline.forge for pipeline in pipelines if pipeline.name == row.pipeline), None)
        if forge is None:
            return ""
        page = "-/merge_requests" if forge.kind is ForgeKind.GITLAB else "pulls"
        return f"{forge.url}/{forge.repository}/{page}"

    def events(self, request: Request) -> Response:
        """Stream the board's changes as server-sent events, resuming after `Last-Event-ID`."""
        since = request.headers.get("last-event-id", "")
        is_authorized = request.scope.get(STILL_AUTHORIZED, lambda: True)
        is_stopping = request.scope.get(IS_STOPPING, lambda: False)
        changes = _stream_changes(
            self.board, parse_natural(since), lambda: is_authorized() and not is_stopping()
        )
        return StreamingResponse(changes, media_type="text/event-stream", headers=SECURITY_HEADERS)

    def list_json(self, _request: Request) -> Response:
        rows = [row.to_json() for row in self._rows()]
        failures = {"failing": self.board.failure_summaries(), "failures": self._failures_json()}
        notices = self._notices_json()
        return _json_response({"version": self.board.version, **failures, **notices, "rollouts": rows})

    def _notices_json(self) -> dict[str, list[Object]]:
        listed: dict[str, list[Object]] = {"errors": [], "warnings": []}
        for pipeline, notices in self.board.current_notices().items():
            for notice in notices:
                entry: Object = {"pipeline": pipeline, **asdict(notice.problem)}
                listed["errors" if notice.is_refusal else "warnings"].append(entry)
        return listed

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
        return _json_response(_openapi_document())

    def _rows(self) -> tuple[Row, ...]:
        return self.board.sorted_rows(self.live.observed_rows([*self.board.heads]) if self.live else None)

    def _load_row(self, request: Request) -> Row:
        """Return the row of the rollout in the URL. Raises HTTPException with 404."""
        observed = self.live.observed_rows([request.path_params["pipeline"]]) if self.live else None
        row = self.board.row(_place(request), observed)
        if row is None:
            hint = "If it was deleted, `gitops-rollout history` still has its past"
            raise HTTPException(404, f"there is no such rollout. {hint}")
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
                detail = read_rollout_detail(
                    output_history, row.key, compared, forward=forward, event_limit=_event_limit(request)
                )
        except Refused as error:
            raise HTTPException(404, str(error)) from None
        except RolloutError as error:
            raise HTTPException(503, f"the output branch cannot be read: {error}") from None
        if detail is None or self.live is None:
            return detail
        reviewed = self.live.with_reviews(row.pipeline, detail.events.events)
        return replace(detail, events=replace(detail.events, events=reviewed))

    def _series(self, row: Row, detail: RolloutDetail | None) -> tuple[CheckSeries, ...]:
        attempt = detail.attempt if detail is not None else None
        return self.live.check_series(row, attempt) if self.live and attempt else ()


def _place(request: Request) -> str:
    return "/".join(request.path_params[name] for name in _PATH_PARAMETERS)


def _event_limit(request: Request) -> int:
    return min(parse_natural(request.query_params.get("events", "")) or DEFAULT_LIMIT, _MAX_EVENTS)


def _older_events_url(request: Request) -> str:
    """Return the link to this page with more events; empty if it has the most."""
    limit = _event_limit(request)
    url = request.url.include_query_params(events=min(4 * limit, _MAX_EVENTS))
    return f"?{url.query}#history" if limit < _MAX_EVENTS else ""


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
        return {"steps": [], "revisions": [], "events": [], "olderEvents": False, "comparison": None}
    compared = (
        {"from": details.old, "to": details.new, **impact_json(details.impact)} if details.impact else None
    )
    return {
        "steps": [asdict(stage) for stage in details.stages],
        "revisions": list(details.revisions),
        "events": [event.to_json() for event in details.events.events],
        "olderEvents": details.events.has_older,
        "comparison": compared,
    }


# Server-sent events for clients of the API. The stream polls the version of the `StatusBoard`. An event
# carries only the paths of the rollouts that changed, not their data.


def _stream_changes(board: StatusBoard, since: int | None, goes_on: Callable[[], bool]) -> AsyncIterator[str]:
    """Yield an event for each change after `since` (None: from now on)."""
    # Read the version before the response starts: a generator would read it after the headers are sent,
    # and miss a change in between.
    return _events_after(board, board.version if since is None else min(since, board.version), goes_on)


async def _events_after(
    board: StatusBoard, sent_version: int, goes_on: Callable[[], bool]
) -> AsyncIterator[str]:
    yield f"retry: 3000\nid: {sent_version}\n\n"
    idle = 0
    while goes_on():
        if board.version == sent_version:
            idle += 1
            if idle % _KEEPALIVE_POLLS == 0:
                yield ": nothing new\n\n"
            await asyncio.sleep(_POLL_SECONDS)
            continue
        idle, newest = 0, board.version
        changed_paths = sorted({path for version, path in tuple(board.changes) if version > sent_version})
        sent_version = newest
        yield f"id: {sent_version}\nevent: changed\ndata: {json.dumps(changed_paths)}\n\n"


# The OpenAPI description of the dashboard's JSON API. The schemas of rollouts, steps, events and series are
# generated from their dataclasses.


@cache
def _openapi_document() -> dict[str, Any]:
    """Build the document served at /api/v1/openapi.json."""
    nonempty = {"type": "string", "minLength": 1}
    return {
        "openapi": "3.1.0",
        "info": {"title": "gitops-rollout", "version": __version__, "license": {"name": "Apache-2.0"}},
        "paths": {
            "/api/v1/rollouts": {"get": _get_operation("Every rollout, blocked ones first", "Rollouts")},
            "/api/v1/rollouts/{pipeline}/{namespace}/{kind}/{name}": {
                "get": _get_operation(
                    "One rollout: its steps, revisions, events, pods and check series", "Detail"
                ),
                "parameters": [
                    *(
                        {"name": name, "in": "path", "required": True, "schema": nonempty}
                        for name in _PATH_PARAMETERS
                    ),
                    *({"name": name, "in": "query", **_REVISION_PARAMETER} for name in ("from", "to")),
                    {"name": "events", "in": "query", **_EVENTS_PARAMETER},
                ],
            },
        },
        "components": {
            "schemas": _schemas(),
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        },
        "security": [{}, {"token": []}],
    }


def _schemas() -> dict[str, Any]:
    schemas: dict[str, Any] = {
        "Error": _object({"error": {"type": "string"}}),
        "Failure": _object({name: {"type": "string"} for name in _FAILURE_FIELDS}),
        "Revision": _object(
            {
                "revision": {"type": "string"},
                "number": {"type": "integer"},
                "digest": {"type": "string"},
                "commit": {"type": "string"},
                "role": {"type": "string"},
                "object": {"type": "string"},
            }
        ),
    }
    for name, model in (("Rollout", Row), ("Step", Stage), ("Event", Event), ("CheckSeries", CheckSeries)):
        schema = TypeAdapter(model).json_schema(ref_template="#/components/schemas/{model}")
        schemas |= schema.pop("$defs", {})
        schemas[name] = schema
    schemas["Rollout"]["properties"]["href"] = {"type": "string"}
    schemas["Rollout"]["required"].append("href")
    strings = {"type": "object", "additionalProperties": {"type": "string"}}
    listed = {"version": {"type": "integer"}, "failing": strings, "rollouts": _array_of("Rollout")}
    located = {name: {"type": "string"} for name in ("pipeline", "file", "path", "code", "message")}
    problems = {"type": "array", "items": _object({**located, "document": {"type": "integer"}})}
    listed |= {"errors": problems, "warnings": problems}
    schemas["Rollouts"] = _object({**listed, "failures": _array_of("Failure")})
    detail = {"steps": _array_of("Step"), "revisions": _array_of("Revision"), "events": _array_of("Event")}
    detail |= {"failures": _array_of("Failure"), "series": _array_of("CheckSeries")}
    detail["olderEvents"] = {"type": "boolean"}
    detail |= {name: schemas["Rollout"]["properties"].pop(name) for name in ("pods", "output")}
    compared = {"type": ["object", "null"], "description": "The changes from revision `from` to `to`"}
    schemas["Detail"] = {"allOf": [_ref("Rollout"), _object({**detail, "comparison": compared})]}
    return schemas


def _get_operation(summary: str, schema_name: str) -> dict[str, Any]:
    errors = {
        str(status): {"description": why, "content": {"application/json": {"schema": _ref("Error")}}}
        for status, why in (
            (401, "A token is required"),
            (404, "There is no such rollout or revision"),
            (503, "The output branch cannot be read"),
        )
    }
    success = {"description": summary, "content": {"application/json": {"schema": _ref(schema_name)}}}
    return {"summary": summary, "responses": {"200": success, **errors}}


def _object(properties: dict[str, Any]) -> dict[str, Any]:
    return {"type": "object", "properties": properties, "required": [*properties]}


def _ref(name: str) -> dict[str, Any]:
    return {"$ref": f"#/components/schemas/{name}"}


def _array_of(name: str) -> dict[str, Any]:
    return {"type": "array", "items": _ref(name)}
