"""A stand-in for an OpenAI-style inference server, and for the pods that run one.

Its events and errors follow llama.cpp's server; tests/checks/probe/test_engines.py runs both.
"""

import json
import math
import secrets
import time
from collections.abc import Callable
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from random import Random
from ssl import PROTOCOL_TLS_SERVER, SSLContext
from threading import Event, Thread
from unittest.mock import patch

import trustme

from gitops_rollout.checks.probe.client import PodClient
from tests.servers.kthena import MERGE

PORT = 8000
GENERATING = ("/v1/chat/completions", "/v1/completions")


@dataclass
class Engine:
    """The behaviour of one server, and the requests that it has received."""

    models: tuple[str, ...] = ("chat",)
    paths: tuple[str, ...] = GENERATING
    key: str = ""
    fault: int | str | bytes = ""
    """A status, `loading`, `silent`, `tls`, `headers` (and then nothing), `cut`, `error` (inside the stream),
    or bytes that it repeats for ever."""
    deltas: tuple[dict, ...] = ({"content": " one"}, {"content": " two"})
    vector_length: int = 8
    spoil: Callable = lambda value: value
    """Changes each value of a vector, and each score."""
    delay: float = 0
    fails_every: int = 0
    """If set, one of this many requests gets status 500."""
    context: int = 4096
    received: list = field(default_factory=list)
    released: Event = field(default_factory=Event)
    """Ends every hung request."""
    keeps_alive: bool = False
    """Whether a connection stays open after a JSON answer. Its first answer after `released` closes it."""
    confidence: Callable[[], float] | None = lambda: 0.8
    """The probability of an answer's first token. None makes a request for it fail."""
    tls: SSLContext | None = None
    owner: str = ""
    pages: dict = field(default_factory=dict)
    """The status and the text of further paths. They may replace the list of models."""
    prefix: str = ""
    """The part of every path before `/v1`."""


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.engine.received.append((self.path, None, self.headers["Authorization"]))
        if self.server.engine.fault == "loading":
            return self._error(503, "Loading model")
        engine = self.server.engine
        if not self.path.startswith(engine.prefix):
            return self._error(404, "Not Found")
        if self.path in engine.pages:
            status, page = engine.pages[self.path]
            self._start(status, "text/plain")
            return self.wfile.write(page.encode())
        # llama.cpp lists its model without a key.
        owner = {"owned_by": engine.owner} if engine.owner else {}
        return self._json(200, {"object": "list", "data": [{"id": name, **owner} for name in engine.models]})

    def do_POST(self):
        engine, body = self.server.engine, json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        engine.received.append((self.path, body, self.headers["Authorization"]))
        self.path = self.path.removeprefix(engine.prefix)
        refusals = (
            (engine.key and self.headers["Authorization"] != f"Bearer {engine.key}", 401, "Invalid API Key"),
            (isinstance(engine.fault, int), engine.fault, f"no, {self.headers['Authorization']}"),
            ("logprobs" in body and engine.confidence is None, 500, "The engine has died"),
            (engine.fails_every and len(engine.received) % engine.fails_every == 0, 500, "Out of memory"),
            (self.path not in engine.paths, 501, "This server does not support it"),
            (body["model"] not in engine.models, 404, "The model does not exist"),
            (
                len(json.dumps(body).split()) > engine.context,
                400,
                "request exceeds the available context size",
            ),
        )
        if refusal := next((refusal[1:] for refusal in refusals if refusal[0]), None):
            self._error(*refusal)
        elif engine.fault == "silent":
            engine.released.wait()
        elif "rerank" in self.path:
            scores = [engine.spoil(Random(text).random()) for text in body["documents"]]
            self._json(200, {"results": [{"relevance_score": score} for score in scores]})
        elif self.path not in GENERATING:
            draws = map(Random, body["input"] if isinstance(body["input"], list) else [body["input"]])
            vectors = [[engine.spoil(draw.gauss()) for _ in range(engine.vector_length)] for draw in draws]
            self._json(200, {"data": [{"embedding": vector} for vector in vectors]})
        else:
            time.sleep(engine.delay)
            self._generate(engine, body)

    def _generate(self, engine, body):
        scores = {}
        if "logprobs" in body:
            shares = {"one": (share := engine.confidence()), "two": 1 - share}
            top = [{"token": token, "logprob": math.log(share)} for token, share in shares.items()]
            scores["logprobs"] = {"content": [{**top[0], "top_logprobs": top}]}
        if not body.get("stream"):
            fields = ("content", "reasoning", "reasoning_content")
            message = {name: "".join(delta.get(name, "") for delta in engine.deltas) for name in fields}
            self._json(200, {"choices": [{"message": message, "finish_reason": "length", **scores}]})
            return
        self._start(200, "text/event-stream")
        self._event({"delta": {"role": "assistant", "content": None}, **scores})
        while isinstance(engine.fault, bytes):
            self.wfile.write(engine.fault * 2**16)
        if engine.fault == "headers":
            engine.released.wait()
            return
        for delta in engine.deltas:
            self._event({"delta": delta} if "messages" in body else {"text": delta.get("content", "")})
        if engine.fault == "error":
            self.wfile.write(b'data: {"error": {"message": "engine died"}}\n\ndata: [DONE]\n\n')
        elif engine.fault != "cut":
            self._event({"delta": {}, "finish_reason": "length"})
            self.wfile.write(b"data: [DONE]\n\n")

    def _event(self, choice):
        self.wfile.write(f"data: {json.dumps({'choices': [{'finish_reason': None, **choice}]})}\n\n".encode())

    def _error(self, status, message):
        self._json(status, {"error": {"code": status, "message": message}})

    def _json(self, status, body):
        raw, engine = json.dumps(body).encode(), self.server.engine
        stays = (
            engine.keeps_alive and self.headers["Connection"] == "keep-alive" and not engine.released.is_set()
        )
        self._start(status, "application/json", len(raw) if stays else None)
        self.wfile.write(raw)

    def _start(self, status, content_type, length=None):
        self.send_response(status)
        if length is not None:
            self.send_header("Content-Length", str(length))
            self.send_header("Connection", "keep-alive")
        self.send_header("Content-Type", content_type)
        self.send_header("Location", "/redirected")
        self.end_headers()

    def handle(self):
        with suppress(ConnectionError):
            if self.server.engine.fault != "tls":  # a TLS server hangs up on plain HTTP
                super().handle()

    def log_message(self, *_):
        """Keep the test's output clean."""


def issue_certificate(authority_file, *names):
    """Write a new authority's certificate, and return the context of a server with these names."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(authority_file)
    context = SSLContext(PROTOCOL_TLS_SERVER)
    authority.issue_cert(*names).configure_cert(context)
    return context


@contextmanager
def serve_engine(engine, address="127.0.0.1", port=0):
    """Serve an engine on loopback, and yield its port."""
    with ThreadingHTTPServer((address, port), _Handler) as server:
        server.socket.listen(64)  # a load test opens more connections at once than the default allows
        server.engine = engine
        if engine.tls:
            server.socket = engine.tls.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            engine.released.set()
            server.shutdown()


def loopback_address():
    """Return an address of its own for a pod, so that every pod can use the same port."""
    return "127." + ".".join(str(1 + secrets.randbelow(250)) for _ in range(3))


@dataclass
class Engines:
    """Lets the pods of a namespace answer on loopback, with one engine for each image."""

    server: object
    namespace: str
    choose: Callable[[str], Engine] = lambda _image: Engine()
    by_image: dict[str, Engine] = field(default_factory=dict)
    _addresses: dict[str, str] = field(default_factory=dict)

    @contextmanager
    def answering(self):
        """Serve the current pods. One without an address gets its engine's; a made-up one is redirected."""
        path, by_pod = f"/api/v1/namespaces/{self.namespace}/pods", {}
        for pod in self.server.ask("GET", path).body["items"]:
            name, image = pod["metadata"]["name"], pod["spec"]["containers"][0]["image"]
            by_pod[name] = address = self._addresses.setdefault(image, loopback_address())
            self.by_image.setdefault(image, self.choose(image))
            if "podIP" not in pod["status"]:
                status = {"podIP": address, "podIPs": [{"ip": address}]}
                self.server.ask("PATCH", f"{path}/{name}/status", {"status": status}, MERGE)
        call = PodClient._call

        def redirected(client, session, target, request):
            assert target.address == by_pod[target.pod] or target.address.startswith("10.")
            client = replace(client, proxy=None)  # the API server's tunnel does not lead to these engines
            return call(client, session, replace(target, address=by_pod[target.pod]), request)

        with ExitStack() as stack, patch.object(PodClient, "_call", redirected):
            for image, engine in self.by_image.items():
                engine.released.clear()
                stack.enter_context(serve_engine(engine, self._addresses[image], PORT))
            yield
