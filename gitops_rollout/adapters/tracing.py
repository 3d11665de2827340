"""Traces of passes for whoever collects them by OpenTelemetry.

Its own environment variables say where they go (OTEL_EXPORTER_OTLP_ENDPOINT and the like). Where they name
nobody, nothing is traced and nothing of it is imported.
"""

import logging
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from gitops_rollout import __version__
from gitops_rollout.errors import BadSettings

log = logging.getLogger("gitops_rollout")
_WHERE = ("OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
_ON: list[Any] = []
"""The tracer, while there is one."""


def begin() -> Callable[[], None]:
    """Trace from now on, where somebody collects; gives what sends the rest and ends it.

    Raises BadSettings where the packages for it are not installed.
    """
    if not any(os.environ.get(name) for name in _WHERE):
        return lambda: None
    try:
        from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter  # noqa: PLC0415
        from opentelemetry.sdk.resources import Resource  # noqa: PLC0415
        from opentelemetry.sdk.trace import TracerProvider  # noqa: PLC0415
        from opentelemetry.sdk.trace.export import BatchSpanProcessor  # noqa: PLC0415
    except ImportError:
        raise BadSettings(f"{_WHERE[0]}: install gitops-rollout[otel], or unset it") from None
    theirs = logging.getLogger("opentelemetry")
    theirs.propagate = False
    theirs.addHandler(_Once())
    about = {"service.name": "gitops-rollout", "service.version": __version__}
    provider = TracerProvider(resource=Resource.create(about), shutdown_on_exit=False)
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter()))
    _ON.append(provider.get_tracer("gitops_rollout", __version__))

    def stop() -> None:
        _ON.clear()
        provider.shutdown()

    return stop


@contextmanager
def span(name: str, **about: str) -> Iterator[None]:
    """Trace what is done in this context, beside what it is part of; an error is told by its name alone."""
    if not _ON:
        yield
        return
    attributes = {f"rollout.{key}": value for key, value in about.items()}
    from opentelemetry.trace import StatusCode  # noqa: PLC0415

    quiet = {"record_exception": False, "set_status_on_exception": False}
    with _ON[0].start_as_current_span(name, attributes=attributes, **quiet) as one:
        try:
            yield
        except Exception as error:
            one.set_status(StatusCode.ERROR)
            one.set_attribute("error.type", getattr(error, "reason", type(error).__name__))
            raise


class _Once(logging.Handler):
    """Says once that traces do not arrive, and not with each of them."""

    said = False

    def emit(self, record: logging.LogRecord) -> None:
        if not self.said and record.levelno >= logging.WARNING:
            self.said = True
            log.warning("traces do not arrive: %s", record.getMessage())
