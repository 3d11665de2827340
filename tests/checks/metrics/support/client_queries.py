"""Send one query through the Prometheus client."""

import json

import pytest

from gitops_rollout.api.errors import MetricsUnavailable
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from tests.checks.metrics.support.canned_server import canned_server
from tests.checks.metrics.support.vllm_history import after_noon


def ask(settings: MetricsSettings, query: str = "up", seconds: float = 20) -> object:
    return PrometheusClient(settings, seconds).at(query, [after_noon(0)])


def error_for_response(body: object, status: int = 200, secret: Secret | None = None) -> MetricsUnavailable:
    """Return the error that the client raises for this response."""
    with (
        canned_server(status, json.dumps(body).encode()) as server,
        pytest.raises(MetricsUnavailable) as raised,
    ):
        ask(MetricsSettings(url=server.url, token_file=secret and secret.file))
    return raised.value
