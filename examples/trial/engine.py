"""A stand-in for vLLM, with its chat API and metrics, that knows ten answers and needs only Python.

`--mode` gives it a fault. It imitates no batching and no cache: a request takes as long under any load.
"""

import argparse
import json
import random
import signal
import socket
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

MODES = {
    "good": "answers correctly",
    "blank": "answers with status 200 and no text",
    "garbage": "answers with status 200 and random tokens, of the usual number",
    "wrong": "answers with status 200, fluently and wrongly",
    "slow": "takes --slowdown times as long for each token",
    "errors": "fails --error-share of the requests with status 500",
    "crash": "exits before it serves",
}
CHAT = "/v1/chat/completions"
ANSWERS = {
    "France": "Paris",
    "Japan": "Tokyo",
    "Italy": "Rome",
    "Germany": "Berlin",
    "Romeo": "Shakespeare",
    "months": "twelve",
    "hours": "24",
    "days": "seven",
    "2 + 2": "four",
    "hot": "cold",
}
_MISTAKES = ("Sydney", "ninety", "a banana", "Tuesday", "Mozart")
_NOISE = ("ąż", "рек", "}];", "ค่", "_ptr", "xQ", "تم", "ür", "::<", "zzo", "लि", "λέ")
_TTFT = "vllm:time_to_first_token_seconds"
_ITL = "vllm:inter_token_latency_seconds"
_LATENCY = "vllm:e2e_request_latency_seconds"
_LENGTH = "vllm:request_generation_tokens"
_RUNNING = "vllm:num_requests_running"
_EDGES = {
    _TTFT: (0.001, 0.005, 0.01, 0.02, 0.04, 0.06, 0.08, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 20, 40),
    _ITL: (0.01, 0.025, 0.05, 0.075, 0.1, 0.15, 0.2, 0.3, 0.4, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 20, 40),
    _LATENCY: (0.3, 0.5, 0.8, 1, 1.5, 2, 2.5, 5, 10, 15, 20, 30, 40, 50, 60),
    _LENGTH: (1, 2, 5, 10, 20, 50, 100, 200, 500, 1000),
}


class Metrics:
    """The series of /metrics. As in vLLM, the engine's own exist from the start."""

    def __init__(self, model: str) -> None:
        self._model = model
        self._lock = threading.Lock()
        self._values: defaultdict[str, float] = defaultdict(float)
        for name in (_RUNNING, "vllm:num_requests_waiting", "vllm:generation_tokens_total"):
            self.add(name, 0)
        for reason in ("stop", "length", "abort", "error"):
            self.add("vllm:request_success_total", 0, finished_reason=reason)
        for name in _EDGES:
            self.observe(name, 0, times=0)

    def add(self, name: str, amount: float = 1, **labels: str) -> None:
        """Raise a counter or a gauge."""
        if name.startswith("vllm:"):
            labels["model_name"] = self._model
        pairs = ",".join(f'{key}="{value}"' for key, value in labels.items())
        with self._lock:
            self._values[f"{name}{{{pairs}}}"] += amount

    def observe(self, name: str, value: float, times: int = 1) -> None:
        """Add a value to a histogram."""
        for edge in _EDGES[name]:
            self.add(f"{name}_bucket", times if value <= edge else 0, le=str(float(edge)))
        self.add(f"{name}_bucket", times, le="+Inf")
        self.add(f"{name}_count", times)
        self.add(f"{name}_sum", value * times)

    def render(self) -> str:
        """Return Prometheus's text format."""
        with self._lock:
            return "".join(f"{series} {value}\n" for series, value in self._values.items())


class Engine(ThreadingHTTPServer):
    """The server. Closing it waits for the requests in flight."""

    daemon_threads = False
    request_queue_size = 128

    def __init__(self, options: argparse.Namespace) -> None:
        self.address_family = socket.AF_INET6 if ":" in options.host else socket.AF_INET
        self.options = options
        self.metrics = Metrics(options.model)
        super().__init__((options.host, options.port), _Handler)

    def server_bind(self) -> None:
        """Bind without the base class's reverse lookup, which can take seconds in a pod."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)
        self.server_port = self.socket.getsockname()[1]

    def compose(self, prompt: str) -> list[str]:
        """Return the tokens of the answer."""
        question = prompt.strip().rpartition("\n")[2]
        answer = next((answer for words, answer in ANSWERS.items() if words in question), "unknown")
        if self.options.mode == "wrong":
            answer = _MISTAKES[len(question) % len(_MISTAKES)]
        words = f"The answer is {answer}, as far as this small engine can tell.".split()
        if self.options.mode == "blank":
            return [""] * len(words)
        if self.options.mode == "garbage":
            words = random.sample(_NOISE, len(words))
        return [words[0], *(f" {word}" for word in words[1:])]

    def generate(self, tokens: list[str]) -> Iterator[str]:
        """Yield each token when it is due, and measure the times."""
        slowdown = self.options.slowdown if self.options.mode == "slow" else 1
        started = last = time.monotonic()
        for position, token in enumerate(tokens):
            seconds = self.options.itl if position else self.options.ttft
            time.sleep(seconds * slowdown * random.uniform(0.8, 1.2))  # noqa: S311
            now = time.monotonic()
            self.metrics.observe(_ITL if position else _TTFT, now - last)
            self.metrics.add("vllm:generation_tokens_total")
            last = now
            yield token
        self.metrics.observe(_LATENCY, last - started)
        self.metrics.observe(_LENGTH, len(tokens))


class _Handler(BaseHTTPRequestHandler):
    server: Engine
    timeout = 10
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        if self.path == "/health":
            self._send_json(200, {})
        elif self.path == "/v1/models":
            model = {"id": self.server.options.model, "object": "model", "owned_by": "vllm"}
            self._send_json(200, {"object": "list", "data": [model]})
        elif self.path == "/metrics":
            self._send(200, "text/plain; version=0.0.4", self.server.metrics.render())
        else:
            self._send_json(404, {"detail": "Not Found"})

    def do_POST(self) -> None:
        status = self._answer()
        handler = CHAT if self.path == CHAT else "none"
        self.server.metrics.add(
            "http_requests_total", handler=handler, method="POST", status=f"{status // 100}xx"
        )

    def _answer(self) -> int:
        """Answer a POST, and return the status."""
        options = self.server.options
        try:
            raw = self.rfile.read(int(self.headers["Content-Length"] or 0))
            if self.path != CHAT:
                return self._refuse(404, f"This engine serves only {CHAT}.")
            request = json.loads(raw)
            prompt = str(request["messages"][-1]["content"])
            limit = max(1, int(request.get("max_tokens") or 256))
        except ValueError, LookupError, TypeError:
            return self._refuse(400, "The body is not a chat request.")
        if request.get("model", options.model) != options.model:
            return self._refuse(404, "The model does not exist.")
        if "tools" in request or "response_format" in request:
            return self._refuse(400, "This engine has no tools and no JSON schemas.")
        is_affected = options.mode == "errors" and options.error_word in prompt
        if is_affected and random.random() < options.error_share:  # noqa: S311
            return self._refuse(500, "The engine failed.")
        reason = "abort"
        self.server.metrics.add(_RUNNING)
        with suppress(OSError):  # the client has left
            reason = self._complete(prompt, limit, is_streamed=bool(request.get("stream")))
        self.server.metrics.add(_RUNNING, -1)
        self.server.metrics.add("vllm:request_success_total", finished_reason=reason)
        return 200

    def _complete(self, prompt: str, limit: int, *, is_streamed: bool) -> str:
        """Send the answer, and return its finish reason."""
        whole = self.server.compose(prompt)
        tokens = whole[:limit]
        reason = "stop" if tokens == whole else "length"
        read = len(prompt.split()) + 4
        usage = {"prompt_tokens": read, "completion_tokens": len(tokens), "total_tokens": read + len(tokens)}
        # The fingerprint tells a client which revision has answered.
        head = {"model": self.server.options.model, "system_fingerprint": self.server.options.version}
        ending = {"index": 0, "finish_reason": reason}
        if not is_streamed:
            message = {"role": "assistant", "content": "".join(self.server.generate(tokens))}
            self._send_json(200, {**head, "choices": [{**ending, "message": message}], "usage": usage})
            return reason
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        for token in self.server.generate(tokens):
            choice = {"index": 0, "finish_reason": None, "delta": {"content": token}}
            self._send_event(json.dumps({**head, "choices": [choice]}))
        self._send_event(json.dumps({**head, "choices": [{**ending, "delta": {}}], "usage": usage}))
        self._send_event("[DONE]")
        return reason

    def _refuse(self, status: int, message: str) -> int:
        self._send_json(status, {"error": {"code": status, "message": message}})
        return status

    def _send_event(self, data: str) -> None:
        self.wfile.write(f"data: {data}\n\n".encode())

    def _send_json(self, status: int, body: Any) -> None:
        self._send(status, "application/json", json.dumps(body))

    def _send(self, status: int, content_type: str, text: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_: Any) -> None:
        """Keep requests out of the log."""


def parse_options(arguments: list[str]) -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    modes = "; ".join(f"{mode} {effect}" for mode, effect in MODES.items())
    parser.add_argument("--mode", choices=MODES, default="good", help=modes)
    parser.add_argument("--host", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=8000)
    parser.add_argument("--model", default="chat")
    parser.add_argument("--version", default="v1", help="returned as system_fingerprint")
    parser.add_argument("--ttft", type=float, default=0.05, help="seconds to the first token")
    parser.add_argument("--itl", type=float, default=0.015, help="seconds for each further token")
    parser.add_argument("--slowdown", type=float, default=3)
    parser.add_argument("--error-share", type=float, default=0.05)
    parser.add_argument("--error-word", default="", help="only prompts with this word fail")
    return parser.parse_args(arguments)


def main() -> None:
    """Serve until SIGTERM, and then finish the requests in flight."""
    options = parse_options(sys.argv[1:])
    if options.mode == "crash":
        sys.exit("RuntimeError: the weights cannot be loaded")
    with Engine(options) as engine:
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=engine.shutdown).start())
        print(f"{options.version} serves {options.model} on port {engine.server_port}", flush=True)
        engine.serve_forever()


if __name__ == "__main__":
    main()
