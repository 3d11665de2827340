"""Optional OpenTelemetry tracing of passes (poll-and-reconcile runs).

The standard variables, such as OTEL_EXPORTER_OTLP_ENDPOINT, configure the exporter. If no endpoint is set,
nothing is traced and OpenTelemetry is not imported.
"""

import logging
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from gitops_rollout import __version__
from gitops_rollout.api.errors import BadSettings

log = logging.getLogger("gitops_rollout")
_ENDPOINT_VARIABLES = ("OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
_SESSION_VARIABLES = (
    "OTEL_PYTHON_EXPORTER_OTLP_HTTP_CREDENTIAL_PROVIDER",
    "OTEL_PYTHON_EXPORTER_OTLP_HTTP_TRACES_CREDENTIAL_PROVIDER",
)
"""They name a plugin with a session of its own, which the exporter would ignore if it got ours."""
_ACTIVE_TRACER: list[Any] = []
"""Holds the tracer while tracing is on, and is empty otherwise."""


def start_tracing() -> Callable[[], None]:
    """Start tracing if an endpoint is configured. Return a function that flushes the spans and stops.

    Raises BadSettings if the OpenTelemetry packages are not installed.
    """
    if not any(os.environ.get(name) for name in _ENDPOINT_VARIABLES):
        return lambda: None
    try:
        from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter  # noqa: PLC0415
        from opentelemetry.sdk.resources import Resource  # noqa: PLC0415
        from opentelemetry.sdk.trace import TracerProvider  # noqa: PLC0415
        from opentelemetry.sdk.trace.export import BatchSpanProcessor  # noqa: PLC0415
    except ImportError:
        raise BadSettings(f"{_ENDPOINT_VARIABLES[0]}: install gitops-rollout[otel], or unset it") from None
    from gitops_rollout.infra.net.http import open_session  # noqa: PLC0415  # requests is slow to load

    session = None if any(os.environ.get(name) for name in _SESSION_VARIABLES) else open_session()
    otel_log = logging.getLogger("opentelemetry")
    otel_log.propagate = False
    otel_log.addHandler(_WarnOnceHandler())
    attributes = {"service.name": "gitops-rollout", "service.version": __version__}
    provider = TracerProvider(resource=Resource.create(attributes), shutdown_on_exit=False)
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(session=session)))
    _ACTIVE_TRACER.append(provider.get_tracer("gitops_rollout", __version__))

    def stop() -> None:
        _ACTIVE_TRACER.clear()
        provider.shutdown()

    return stop


@contextmanager
def span(name: str, **details: str) -> Iterator[None]:
    """Trace the block as a child of the current span. An error is recorded by type, without its message."""
    if not _ACTIVE_TRACER:
        yield
        return
    attributes = {f"rollout.{key}": value for key, value in details.items()}
    from opentelemetry.trace import StatusCode  # noqa: PLC0415

    no_error_details = {"record_exception": False, "set_status_on_exception": False}
    with _ACTIVE_TRACER[0].start_as_current_span(name, attributes=attributes, **no_error_details) as current:
        try:
            yield
        except Exception as error:
            current.set_status(StatusCode.ERROR)
            current.set_attribute("error.type", getattr(error, "reason", type(error).__name__))
            raise


class _WarnOnceHandler(logging.Handler):
    """Logs the exporter's first warning and drops the rest, which would repeat for every export."""

    has_warned = False
    """A warning has been logged."""

    def emit(self, record: logging.LogRecord) -> None:
        if not self.has_warned and record.levelno >= logging.WARNING:
            self.has_warned = True
            log.warning("traces do not arrive: %s", record.getMessage())
