"""The trial's users. They run in the cluster, ask the Service one question, and count what comes back."""

import json
import socket
import sys
import threading
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

REQUESTS_PER_SECOND = 10
_BODY = json.dumps({"model": "chat", "messages": [{"role": "user", "content": "The capital of France?"}]})
_received: dict[str, dict[str, float]] = {}
"""The count and the total seconds of the requests, by outcome."""
_lock = threading.Lock()


def ask(host: str, port: int = 8000) -> str:
    """Send a request on a new connection. Return the version that answered it well, `wrong` or `failed`."""
    try:
        with closing(HTTPConnection(host, port, timeout=10)) as connection:
            connection.request("POST", "/v1/chat/completions", _BODY, {"Content-Type": "application/json"})
            answer = json.load(connection.getresponse())
        is_right = "Paris" in answer["choices"][0]["message"]["content"]
        return str(answer["system_fingerprint"]) if is_right else "wrong"
    except OSError, HTTPException, ValueError, LookupError:
        return "failed"


def _ask_and_count(host: str) -> None:
    started = time.monotonic()
    outcome = ask(host)
    with _lock:
        total = _received.setdefault(outcome, {"count": 0, "seconds": 0})
        total["count"] += 1
        total["seconds"] += time.monotonic() - started


class _Report(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response_only(200)
        self.end_headers()
        with _lock:
            report = json.dumps(_received)
        self.wfile.write(report.encode())


def main() -> None:
    """Wait until the Service answers, and then send requests at a steady rate, however long they take."""
    service, own_address = sys.argv[1:]
    while ask(service) == "failed":
        time.sleep(1)
    ThreadingTCPServer.address_family = socket.AF_INET6 if ":" in own_address else socket.AF_INET
    server = ThreadingTCPServer((own_address, 8080), _Report)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    while True:
        threading.Thread(target=_ask_and_count, args=(service,), daemon=True).start()
        time.sleep(1 / REQUESTS_PER_SECOND)


if __name__ == "__main__":
    main()
