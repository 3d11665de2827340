"""The `Metrics` implementation: a client for the Prometheus HTTP API.

It also works with Thanos, Mimir and VictoriaMetrics. Each request has a deadline, and a failed one is left to
the next pass. Credentials are read anew for every request. A partial result is an error, so that missing data
cannot pass a check.
"""

import base64
import json
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from pathlib import Path

from requests import Session

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.settings import MetricsSettings
from gitops_rollout.api.settings.settings import Secret as SecretSetting
from gitops_rollout.errors import BadSettings, CredentialsRefused, MetricsUnavailable, NoAnswer
from gitops_rollout.net.http import (
    HttpRequest,
    HttpResponse,
    TooMuch,
    Unanswered,
    sanitize_server_text,
    send_request,
)
from gitops_rollout.net.retry_after import Pauses, parse_retry_after
from gitops_rollout.net.secrets import SecretReader
from gitops_rollout.ports import Series

_QUERY_ERROR_TYPES = {"bad_data", "execution", "timeout", "canceled", "unprocessable"}
"""The `errorType` values that concern only one query, so that other queries may still succeed."""
PAUSES = Pauses()
"""Retry-After pauses. All clients of the process share them, because each pass opens a new client."""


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
        self._session, self._pauses = Session(), pauses or PAUSES
        self._tenant = f"{settings.url} {settings.headers}"

    def at(self, query: str, moments: Sequence[datetime]) -> tuple[Series, ...]:
        first, last = moments[0], moments[-1]
        step = (last - first) / (len(moments) - 1) if len(moments) > 1 else timedelta(seconds=1)
        time_range = {
            "start": _unix_seconds(first),
            "end": _unix_seconds(last),
            "step": f"{step.total_seconds():.3f}",
        }
        return self._query("query_range", {"query": query, **time_range})

    def samples(self, selector: str, at: datetime) -> tuple[Series, ...]:
        return self._query("query", {"query": selector, "time": _unix_seconds(at)})

    def close(self) -> None:
        self._session.close()

    def _query(self, endpoint: str, arguments: Mapping[str, str]) -> tuple[Series, ...]:
        """Send a query to an API endpoint and parse the result. Raises NoAnswer or MetricsUnavailable."""
        self._raise_if_paused()
        # The server gets 90 % of our timeout, so that a slow query fails alone instead of making the server
        # count as unavailable. It is in milliseconds because Prometheus does not accept fractions such as
        # `4.5s`.
        parameters = {
            **arguments,
            "timeout": f"{int(900 * self._timeout_seconds)}ms",
        }
        url = f"{self._settings.url}/api/v1/{endpoint}"
        try:
            request = HttpRequest(
                "POST", url, parameters, headers=self._request_headers(), ca_file=self._settings.ca_file
            )
            response = send_request(self._session, request, self._timeout_seconds)
            self._obey_retry_after(response)
            body = mapping(json.loads(response.body))
        except TooMuch as error:
            raise NoAnswer(f"{error}: sum it up in the query") from None
        except (CredentialsRefused, Unanswered) as error:
            raise MetricsUnavailable(str(error)) from None
        except (ValueError, RecursionError):
            raise MetricsUnavailable(
                f"it answers with {response.status}, and not as Prometheus does"
            ) from None
        if body.get("status") != "success":
            message = self._sanitize(body.get("error")) or f"it answers with {response.status}"
            raise (NoAnswer if body.get("errorType") in _QUERY_ERROR_TYPES else MetricsUnavailable)(message)
        if body.get("isPartial") is True:  # VictoriaMetrics
            raise NoAnswer("it gives a partial result")
        for warning in sequence(body.get("warnings")):
            # Thanos passes on PromQL's notes as warnings, although no data is missing.
            if "PromQL info:" not in text(warning):
                raise NoAnswer(f"it gives a partial result: {self._sanitize(warning)}")
        return _parse_matrix(body)

    def _obey_retry_after(self, response: HttpResponse) -> None:
        seconds = parse_retry_after(response.headers.get("Retry-After", ""))
        if response.status in (429, 503) and seconds:
            self._pauses.start(self._tenant, seconds)
            self._raise_if_paused()

    def _raise_if_paused(self) -> None:
        if not self._pauses.wait(self._tenant, deadline=self._pauses.clock()):
            raise MetricsUnavailable("it is overloaded; queries pause until its Retry-After has passed")

    def _request_headers(self) -> dict[str, str]:
        """Build the request headers: the credentials, and the configured ones such as the tenant."""
        settings, headers = self._settings, {"Accept": "application/json", **dict(self._settings.headers)}
        if settings.token is not None:
            headers["Authorization"] = f"Bearer {_read_secret(settings.token)}"
        elif settings.username is not None and settings.password is not None:
            pair = f"{_read_secret(settings.username)}:{_read_secret(settings.password)}".encode()
            headers["Authorization"] = f"Basic {base64.b64encode(pair).decode()}"
        return headers

    def _sanitize(self, message: Json) -> str:
        """Sanitize a message from the server, masking our credentials."""
        secrets = (self._settings.token, self._settings.password)
        return sanitize_server_text(
            text(message), [_read_secret(secret) for secret in secrets if secret is not None]
        )


def _parse_matrix(value: Object) -> tuple[Series, ...]:
    if at(value, "data", "resultType") != "matrix":
        raise MetricsUnavailable("its response is not from Prometheus")
    try:
        return tuple(_parse_series(mapping(series)) for series in sequence(at(value, "data", "result")))
    except ValueError:
        raise MetricsUnavailable("its response is not from Prometheus") from None


def _parse_series(value: Object) -> Series:
    if "histograms" in value:
        raise NoAnswer("it answers with histograms: write a query that gives numbers")
    labels = {name: text(label) for name, label in mapping(value.get("metric")).items()}
    samples = tuple(_parse_sample(sample) for sample in sequence(value.get("values")))
    times = [when for when, _ in samples]
    if times != sorted(set(times)):
        raise ValueError("not in the order of time")
    return Series(labels, samples)


def _parse_sample(value: Json) -> tuple[float, float]:
    when, number = sequence(value)
    return float(str(when)), float(text(number))


def _read_secret(secret: SecretSetting) -> str:
    return SecretReader(Path(secret.file) if secret.file else None, secret.env).read()


def _unix_seconds(moment: datetime) -> str:
    return f"{moment.timestamp():.3f}"
