"""The `Metrics` implementation: a client for the Prometheus HTTP API.

It also works with Thanos, Mimir and VictoriaMetrics. Each request has a deadline, and a failed one is left to
the next pass. Credentials are read anew for every request. A partial result is an error, so that missing data
cannot pass a check. Every query gets the settings' `matchLabels` here, so that no caller can forget them.
"""

import base64
import re
import string
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from operator import lt
from pathlib import Path
from typing import Any, Literal

from pydantic import BaseModel, Field

from gitops_rollout.api.errors import BadSettings, CredentialsRefused, MetricsUnavailable, NoAnswer
from gitops_rollout.api.json_values import Json, sequence, text
from gitops_rollout.api.metrics.scoping import scope_query
from gitops_rollout.api.settings.credentials import Secret as SecretSetting
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.infra.net.http import (
    HttpResponse,
    PostEndpoint,
    TooMuch,
    Unanswered,
    open_session,
    sanitize_server_text,
)
from gitops_rollout.infra.net.retry_after import Pauses, parse_retry_after
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.infra.ports import Series

_QUERY_ERROR_TYPES = {"bad_data", "execution", "timeout", "canceled", "unprocessable"}
"""The `errorType` values that concern only one query, so that other queries may still succeed."""
_QUERY_ERROR_STATUSES = {400, 413, 414, 422, 500}
"""The same for statuses. Query frontends report some exceeded limits with 500, as `internal` errors."""
_VICTORIA_PREAMBLE = re.compile(r'\Aerror when executing query="(?:[^"\\]|\\.)*+"[^:]*: ')
_QUOTED = re.compile(r'(?<!\\)"(?:[^"\\]|\\.)*+"')
_MAX_QUOTED = 60
_HEAD = 100
_TAIL = 100
"""The characters kept from each end of a long message. Servers put the cause first or last."""
_NOT_PROMETHEUS = "its response is not from Prometheus"
_UNRESERVED = f"{string.ascii_letters}{string.digits}_.-~".encode()
PAUSES = Pauses()
"""Retry-After pauses. All clients of the process share them, because each pass opens a new client."""


@dataclass(slots=True)
class _Series:
    metric: dict[str, str] | None = None
    values: tuple[tuple[float, float], ...] | None = None
    histograms: Any = None


class _Matrix(BaseModel):
    result_type: Literal["matrix"] = Field(alias="resultType")
    result: list[_Series] | None = None


class _Response(BaseModel, extra="allow"):
    data: _Matrix | Any = Field(None, union_mode="left_to_right")


class PrometheusClient:
    """A client for the server in a pipeline's `metrics` settings."""

    def __init__(
        self, settings: MetricsSettings, timeout_seconds: float, pauses: Pauses | None = None
    ) -> None:
        """Check the settings without sending a request. The timeout applies to each request.

        A client with its own `pauses` does not pause the others when the server sends it a Retry-After.
        """
        if settings.ca_file is not None and not Path(settings.ca_file).is_file():
            raise BadSettings(f"metrics.caFile: {settings.ca_file} is not a file")
        self._settings, self._timeout_seconds = settings, timeout_seconds
        self._session, self._pauses = open_session(), pauses or PAUSES
        self._tenant = f"{settings.url} {settings.headers}"
        self._endpoints: dict[str, PostEndpoint] = {}
        self._is_victoria = False

    def at(self, query: str, moments: Sequence[datetime]) -> tuple[Series, ...]:
        first, last = moments[0], moments[-1]
        step = (last - first) / (len(moments) - 1) if len(moments) > 1 else timedelta(seconds=1)
        time_range = {
            "start": _unix_seconds(first),
            "end": _unix_seconds(last),
            "step": f"{step.total_seconds():.3f}",
        }
        if not self._is_victoria:
            result = self._query("query_range", {"query": query, **time_range})
            if not self._is_victoria:  # the first response reveals it
                return result
        # VictoriaMetrics fills the last 30 seconds with copies of an older value, which would count a failure
        # three times. It does not if the range ends in the future. Its cache would move the moments.
        time_range["end"] = _unix_seconds(last + 2 * step + timedelta(minutes=2))
        result = self._query("query_range", {"query": query, **time_range, "nocache": "1"})
        return tuple(_cut_after(result, (last + step / 2).timestamp()))

    def samples(self, selector: str, at: datetime) -> tuple[Series, ...]:
        return self._query("query", {"query": selector, "time": _unix_seconds(at)})

    def close(self) -> None:
        self._session.close()

    def _query(self, endpoint: str, arguments: Mapping[str, str]) -> tuple[Series, ...]:
        """Send a query to an API endpoint and parse the result. Raises NoAnswer or MetricsUnavailable."""
        self._raise_if_paused()
        query = self._scope(arguments["query"])
        # The server gets 90 % of our timeout, so that a slow query fails alone instead of making the server
        # count as unavailable. It is in milliseconds because Prometheus does not accept fractions such as
        # `4.5s`.
        form = _encode_form({**arguments, "query": query, "timeout": f"{int(900 * self._timeout_seconds)}ms"})
        try:
            response = self._get_endpoint(endpoint).post(form, self._request_headers(), self._timeout_seconds)
            self._obey_retry_after(response)
            self._is_victoria |= "X-Server-Hostname" in response.headers
            parsed = _Response.model_validate_json(response.body)
        except TooMuch as error:
            raise NoAnswer(f"{error}: sum it up in the query") from None
        except (CredentialsRefused, Unanswered) as error:
            raise MetricsUnavailable(str(error)) from None
        except ValueError:
            if response.status in _QUERY_ERROR_STATUSES:  # from a proxy or a query frontend
                page = re.sub(r"<[^<>]*>", " ", response.body.decode(errors="replace"))
                cause = self._sanitize(page) or "no reason is given"
                raise NoAnswer(f"it answers with {response.status}: {cause}") from None
            raise MetricsUnavailable(
                f"it answers with {response.status}, and not as Prometheus does"
            ) from None
        body = parsed.model_extra or {}
        if body.get("status") != "success":
            message = self._sanitize(body.get("error")) or f"it answers with {response.status}"
            error_type = text(body.get("errorType"))
            is_outage = error_type == "internal" and "limit" not in message
            is_refused = response.status in _QUERY_ERROR_STATUSES and not is_outage
            if is_refused or error_type in _QUERY_ERROR_TYPES:
                raise NoAnswer(message)
            raise MetricsUnavailable(message)
        if body.get("isPartial") is True:  # VictoriaMetrics
            raise NoAnswer("it gives a partial result")
        for warning in sequence(body.get("warnings")):
            # Thanos passes on PromQL's notes as warnings, although no data is missing.
            if "PromQL info:" not in text(warning):
                raise NoAnswer(f"it gives a partial result: {self._sanitize(warning)}")
        return tuple(_to_series(parsed.data))

    def _scope(self, query: str) -> str:
        try:
            return scope_query(query, self._settings.match_labels)
        except ValueError as error:
            raise NoAnswer(f"it was not asked, as metrics.matchLabels cannot be added: {error}") from None

    def _get_endpoint(self, name: str) -> PostEndpoint:
        if name not in self._endpoints:
            url = f"{self._settings.url}/api/v1/{name}"
            self._endpoints[name] = PostEndpoint(self._session, url, self._settings.ca_file)
        return self._endpoints[name]

    def _obey_retry_after(self, response: HttpResponse) -> None:
        seconds = parse_retry_after(response.headers.get("Retry-After", ""), response.headers.get("Date", ""))
        if response.status in (429, 503) and seconds:
            self._pauses.start(self._tenant, seconds)
            self._raise_if_paused()

    def _raise_if_paused(self) -> None:
        if not self._pauses.wait(self._tenant, deadline=self._pauses.clock()):
            raise MetricsUnavailable("it is overloaded; queries pause until its Retry-After has passed")

    def _request_headers(self) -> dict[str, str]:
        """Build the request headers: the credentials, and the configured ones such as the tenant."""
        settings = self._settings
        headers = {"Accept": "application/json", "Content-Type": "application/x-www-form-urlencoded"}
        headers.update(settings.headers)
        if settings.token is not None:
            headers["Authorization"] = f"Bearer {_read_secret(settings.token)}"
        elif settings.username is not None and settings.password is not None:
            pair = f"{_read_secret(settings.username)}:{_read_secret(settings.password)}".encode()
            headers["Authorization"] = f"Basic {base64.b64encode(pair).decode()}"
        return headers

    def _sanitize(self, message: Json) -> str:
        """Shorten a message from the server to its cause, without our credentials or an echoed query."""
        cause = text(message)
        for secret in (self._settings.token, self._settings.password):
            if secret is not None:  # before any cut, which could leave a part of it
                cause = cause.replace(_read_secret(secret), "***")
        cause = _VICTORIA_PREAMBLE.sub("", cause)
        cause = _QUOTED.sub(lambda quoted: quoted[0] if len(quoted[0]) <= _MAX_QUOTED else '"..."', cause)
        cause = " ".join(cause.split())
        parts = [cause] if len(cause) <= _HEAD + _TAIL else [cause[:_HEAD], cause[-_TAIL:]]
        return " ... ".join(sanitize_server_text(part, ()) for part in parts)


def _to_series(matrix: _Matrix | Json) -> Iterator[Series]:
    if not isinstance(matrix, _Matrix):
        raise MetricsUnavailable(_NOT_PROMETHEUS)
    for series in matrix.result or ():
        if series.histograms is not None:
            raise NoAnswer("it answers with histograms: write a query that gives numbers")
        samples = series.values or ()
        times = [time for time, _ in samples]
        if not all(map(lt, times, times[1:])):
            raise MetricsUnavailable(_NOT_PROMETHEUS)
        yield Series(series.metric or {}, samples)


def _cut_after(result: Sequence[Series], end: float) -> Iterator[Series]:
    for series in result:
        if samples := tuple(sample for sample in series.samples if sample[0] <= end):
            yield Series(series.labels, samples)


def _encode_form(fields: Mapping[str, str]) -> bytes:
    """Encode a form as `urlencode` does. That loops over the bytes, and a query has thousands."""
    pairs = []
    for name, value in fields.items():
        raw = value.encode()
        special = set(raw.translate(None, _UNRESERVED + b"% "))
        for byte in (ord("%"), *special):
            raw = raw.replace(bytes([byte]), b"%%%02X" % byte)
        pairs.append(name.encode() + b"=" + raw.replace(b" ", b"+"))
    return b"&".join(pairs)


def _read_secret(secret: SecretSetting) -> str:
    return SecretReader(Path(secret.file) if secret.file else None, secret.env).read()


def _unix_seconds(moment: datetime) -> str:
    return f"{moment.timestamp():.3f}"
