"""Test that `run` exports a trace of each pass over OTLP/HTTP, and loads OpenTelemetry only if a collector is
set.
"""

import subprocess
import sys
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from tests.cli.shell import Team, start_process
from tests.cli.support.processes import read_log_until_published, wait_for_exit, write_settings
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow


@pytest.fixture
def collector() -> Iterator[tuple[str, list[Any]]]:
    """The URL of a local OTLP collector, and the spans that it has received."""
    spans: list[Any] = []

    class Collector(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            sent = self.rfile.read(int(self.headers["Content-Length"]))
            request = ExportTraceServiceRequest.FromString(sent)
            spans.extend(
                span
                for resource in request.resource_spans
                for scope in resource.scope_spans
                for span in scope.spans
            )
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Collector) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", spans
        server.shutdown()


def test_collector_receives_a_span_per_pass_with_git_calls_as_children(
    team: Team, collector: tuple[str, list[Any]], tmp_path: Path
) -> None:
    url, spans = collector
    team.commit({"chat.yaml": serving()})
    path = write_settings(team, tmp_path / "nowhere")
    service = start_process("run", "--config", path, OTEL_EXPORTER_OTLP_ENDPOINT=url)
    log = read_log_until_published(service, team, "engine:1")
    assert service.stderr is not None
    while "RemoteUnavailable" not in log:
        log += service.stderr.readline()
    service.terminate()
    assert wait_for_exit(service)[0] == 0
    passes = [span for span in spans if span.name == "pass"]
    pushed = next(span for span in spans if span.name == "git push")
    assert pushed.parent_span_id in {span.span_id for span in passes}
    attributes = {item.value.string_value for span in passes for item in span.attributes}
    assert {"good", "bad0", "RemoteUnavailable"} <= attributes


def test_opentelemetry_is_not_imported_without_a_collector() -> None:
    program = (
        "import sys; from gitops_rollout.infra.net import tracing; "
        "tracing.start_tracing()(); print(*sys.modules)"
    )
    result = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True, env={}
    )
    assert "opentelemetry" not in result.stdout
