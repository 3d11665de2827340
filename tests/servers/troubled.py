"""An HTTP server that hangs or refuses. It stands in for Prometheus, a Git server, a forge or a receiver."""

import json
from collections.abc import Callable
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Event, Thread
from urllib.parse import parse_qs

HANGS, REFUSES, WORKS = "hangs", "refuses", "works"


@dataclass
class Troubled:
    """While it works, it accepts every POST, and every query has the value 1 unless it mentions `slow`."""

    mode: str
    witness: Callable[[], object] = lambda: None
    url: str = ""
    witnessed: list = field(default_factory=list)
    """The result of `witness` at the arrival of each request."""
    accepted: list[bytes] = field(default_factory=list)
    holding: Event = field(default_factory=Event)
    """Set once a request hangs."""
    released: Event = field(default_factory=Event)
    """Ends all hanging requests with a refusal."""

    def answer(self, body):
        self.witnessed.append(self.witness())
        if self.mode == HANGS or b"slow" in body:
            self.holding.set()
            self.released.wait()
        elif self.mode == WORKS:
            self.accepted.append(body)
            return 200, json.dumps({"status": "success", "data": _matrix(parse_qs(body.decode()))}).encode()
        return 503, b"unavailable"

    def events(self, kind):
        """Return the accepted CloudEvents whose type ends with `kind`."""
        return [event for event in map(json.loads, [*self.accepted]) if event["type"].endswith(kind)]


def _matrix(form):
    if "step" not in form or "vector(1)" not in form["query"][0]:
        return {"resultType": "matrix", "result": []}
    start, end, step = (float(form[name][0]) for name in ("start", "end", "step"))
    values = [[start + step * index, "1"] for index in range(int((end - start) / step + 0.001) + 1)]
    return {"resultType": "matrix", "result": [{"metric": {}, "values": values}]}


@contextmanager
def serve_troubled(mode, witness=lambda: None):
    troubled = Troubled(mode, witness)

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            status, body = troubled.answer(self.rfile.read(int(self.headers.get("Content-Length", 0))))
            with suppress(OSError):
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        do_GET = do_POST  # noqa: N815

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        troubled.url = f"http://127.0.0.1:{server.server_port}"
        try:
            yield troubled
        finally:
            troubled.released.set()
            server.shutdown()
