"""An HTTP server that answers every POST with a canned response, and records the request headers."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@dataclass
class CannedServer:
    """The response to send, and the requests received. With `body` None, the server hangs."""

    status: int = 200
    body: bytes | None = b""
    location: str = ""
    url: str = ""
    retry_after: str = ""
    cookie: str = ""
    drip: float = 0
    """The seconds to wait before each byte."""
    asked: list[dict[str, str]] = field(default_factory=list)
    """The headers of each request, with lower-case names."""
    stopped: threading.Event = field(default_factory=threading.Event)


@contextmanager
def canned_server(status: int = 200, body: bytes | None = b"", location: str = "") -> Iterator[CannedServer]:
    """Run the server for the duration of the block."""
    canned = CannedServer(status, body, location)

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:  # http.server looks it up by this name
            canned.asked.append({name.lower(): value for name, value in self.headers.items()})
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if canned.body is None:
                canned.stopped.wait()
                return
            self.send_response(canned.status)
            self.send_header("Content-Length", str(len(canned.body)))
            if canned.location:
                self.send_header("Location", canned.location)
            if canned.retry_after:
                self.send_header("Retry-After", canned.retry_after)
            if canned.cookie:
                self.send_header("Set-Cookie", canned.cookie)
            self.end_headers()
            for at in range(0, len(canned.body), 1 if canned.drip else len(canned.body)):
                if canned.stopped.wait(canned.drip):
                    return
                self.wfile.write(canned.body[at : at + 1] if canned.drip else canned.body)

        def log_message(self, format: str, *args: object) -> None:  # noqa: A002
            """Keep the test's output clean."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    canned.url = f"http://127.0.0.1:{server.server_address[1]}"
    serving = threading.Thread(target=server.serve_forever, daemon=True)
    serving.start()
    try:
        yield canned
    finally:
        canned.stopped.set()
        server.shutdown()
        server.server_close()
