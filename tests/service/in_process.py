"""Run the service in the test process, with real listeners and passes but no scheduler, and fake the servers
it calls.
"""

import json
import re
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import requests

from gitops_rollout.service.http.endpoints import Endpoints
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings

ANY_PORT = ("127.0.0.1", 0)


@dataclass
class InProcessService:
    """A service whose passes run only when the test calls `tick`."""

    passes: ServiceJobs
    endpoints: Endpoints
    caplog: object

    def url(self, announced="the dashboard is at"):
        """Return the address in the latest log line that contains `announced`."""
        records = [*self.caplog.get_records("setup"), *self.caplog.records]
        log = "\n".join(record.getMessage() for record in records)
        return re.findall(rf"{announced} (http://[\d.:]+)", log)[-1]

    def get(self, path, **options):
        return requests.get(self.url() + path, timeout=30, **options)

    def tick(self):
        """Run every pipeline once, then every receiver."""
        for name in self.passes.active_settings.pipelines:
            self.passes.poll_pipeline(name)
        for receiver in self.passes.active_settings.settings.notify:
            self.passes.notify(receiver.name)

    def failures(self):
        """Return the failures as the API lists them, after checking that dashboard and metrics agree."""
        listed = self.get("/api/v1/rollouts").json()["failures"]
        page, metrics = self.get("/").text, self.get("/metrics").text
        codes = {failure["code"] for failure in listed}
        assert set(re.findall(r'rollout_failure\{.*reason="(\w+)"', metrics)) == codes
        assert page.count('class="failing"') == len(listed)
        assert all(code in page for code in codes)
        return [(failure["pipeline"], failure["component"], failure["code"]) for failure in listed]


@contextmanager
def run_service(settings, caplog):
    caplog.set_level("INFO", "gitops_rollout")
    passes = ServiceJobs(ActiveSettings(settings))
    with closing(Endpoints(passes, passes.woken.add)) as endpoints:
        endpoints.open(settings)
        try:
            yield InProcessService(passes, endpoints, caplog)
        finally:
            for name in passes.active_settings.pipelines:
                passes.forget(name)


@contextmanager
def serve_post_handler(answer):
    """Serve `answer(body) -> (status, JSON)` to every POST; yields the URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            status, value = answer(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(value).encode())

        def log_message(self, *_):
            pass

    with HTTPServer(ANY_PORT, Handler) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
