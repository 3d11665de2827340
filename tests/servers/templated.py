"""Stand-ins whose answers depend on every part of a request. They follow llama.cpp, and a word is a token."""

import json
import math
import time
import zlib
from collections.abc import Callable
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from random import Random
from threading import Thread

_WORDS = (
    "the",
    "of",
    "a",
    "and",
    "to",
    "in",
    "river",
    "garden",
    "window",
    "letter",
    "finds",
    "opens",
    "quiet",
)
_FACTS = {"France": "Paris", "months": "12", "Japan": "Tokyo", "Italy": "Rome"}
_NAMES = ("Bolt", "Anna", "Denver")
_OTHERS = ("rather", "somewhat")
_LENGTH = 300


def refuse(status, message):
    return status, {"error": {"message": message}}


@dataclass
class Server:
    name: str = "chat"
    owner: str = "llamacpp"
    api_path: str = "/v1"
    context: int = 8192
    reported_context: int | None = None
    intercept: Callable = lambda _body: None
    """Returns a status and a document in the place of the answer, or None."""
    retry_after: str = "0"
    received: list = field(default_factory=list)
    pause: float = 0
    """The seconds for each event of a stream."""
    compresses: bool = False
    has_usage: bool = True


@dataclass
class Chat(Server):
    weights: int = 0
    template: Callable = list
    """Returns the messages that reach the model."""
    sampler: Callable = list
    """Changes the words, but not the probabilities that it reports."""
    temperature: float = 0.8
    token_limit: int = 10**6
    has_logprobs: bool = True
    obeys_stop: bool = True
    obeys_temperature: bool = True
    is_steady: bool = True
    tool_tokens: int = 0

    def answer(self, path, body):
        if path != "/chat/completions":
            return refuse(501, "not supported")
        prompt = " ".join(f"{turn['role']}: {turn['content']}" for turn in self.template(body["messages"]))
        likeliest = self._write(prompt, body)
        limit = body.get("max_tokens") or body.get("max_completion_tokens") or self.token_limit
        words = self.sampler(likeliest[:limit])
        tokens = len(prompt.split()) + 5 + self.tool_tokens * ("tools" in body)
        if tokens > self.context:
            return refuse(400, "the request exceeds the context size")
        usage = {"prompt_tokens": tokens, "completion_tokens": len(words)}
        counts = {"usage": {**usage, "total_tokens": sum(usage.values())}} if self.has_usage else {}
        ending = {"finish_reason": "length" if len(likeliest) > limit else "stop"}
        if body.get("logprobs") and self.has_logprobs:
            ending["logprobs"] = {"content": [*map(_score, words, likeliest)]}
        if body.get("stream"):
            events = [{"choices": [{"delta": {"content": f"{word} "}}]} for word in words]
            return 200, [*events, {"choices": [{"delta": {}, **ending}], **counts}]
        return 200, {"choices": [{"message": {"content": " ".join(words)}, **ending}], **counts}

    def _write(self, prompt, body):
        is_sampled = body.get("temperature") == 1 and self.obeys_temperature
        draw = Random(f"{self.weights} {prompt}" if self.is_steady and not is_sampled else None)
        if body.get("temperature", self.temperature) > 1.5:
            return [f"w{Random().random()}" for _ in range(_LENGTH)]
        facts = [fact for key, fact in _FACTS.items() if key in prompt[-40:]]
        facts += [name for name in _NAMES if name in prompt]
        words = (
            ["It", "is", facts[0]]
            if facts
            else draw.choices(_WORDS, k=_LENGTH if "story of" in prompt else 12)
        )
        text = "The capital of Spain is Madrid" if "Spain" in prompt else " ".join(words)
        stops = body.get("stop", []) if self.obeys_stop else []
        for stop in [stops] if isinstance(stops, str) else stops:
            text = text.partition(stop)[0]
        return text.split()


def _score(word, best):
    shares = {best: 0.7, _OTHERS[0]: 0.2, _OTHERS[1]: 0.05}
    top = [{"token": token, "logprob": math.log(share)} for token, share in shares.items()]
    return {"token": word, "top_logprobs": top}


@dataclass
class Encoder(Server):
    """A vector is the sum of a random one for each word. A score rises with the words of the query."""

    context: int = 512
    path: str = "/embeddings"
    split: Callable = str.split
    head: Callable = float
    number: Callable = int
    also_reranks: bool = False
    """As vLLM's embedders do."""

    def answer(self, path, body):
        if path != self.path and not (self.also_reranks and "query" in body):
            return refuse(501, "not supported")
        given = body.get("documents") or body["input"]
        texts = [self.split(text)[: self.context] for text in ([given] if isinstance(given, str) else given)]
        usage = {"prompt_tokens": sum(map(len, texts))}
        if "query" in body:
            scores = [
                len({*body["query"].split()} & {*words}) + Random(str(words)).random() for words in texts
            ]
            return 200, {
                "results": [{"relevance_score": self.head(score)} for score in scores],
                "usage": usage,
            }
        rows = ([[draw.gauss() for _ in range(96)] for draw in map(Random, words)] for words in texts)
        vectors = [[*map(sum, zip(*row, strict=True))] for row in rows]
        data = [{"embedding": vector, "index": self.number(index)} for index, vector in enumerate(vectors)]
        return 200, {"data": data, "usage": usage}


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        engine = self.server.engine
        meta = {"n_ctx": engine.reported_context or engine.context}
        listing = {"data": [{"id": engine.name, "owned_by": engine.owner, "meta": meta}]}
        self._reply(*((200, listing) if self.path == f"{engine.api_path}/models" else refuse(404, "no")))

    def do_POST(self):
        engine = self.server.engine
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        engine.received.append(body)
        self._reply(*(engine.intercept(body) or engine.answer(self.path.removeprefix(engine.api_path), body)))

    def _reply(self, status, document):
        engine = self.server.engine
        is_stream = isinstance(document, list)
        is_compressed = is_stream and engine.compresses and "gzip" in self.headers["Accept-Encoding"]
        self.send_response(status)
        self.send_header("Retry-After", engine.retry_after)
        self.send_header("Content-Encoding", "gzip" if is_compressed else "identity")
        self.end_headers()
        if not is_stream:
            self.wfile.write(json.dumps(document).encode())
            return
        events = [f"data: {json.dumps(event)}\n\n".encode() for event in document]
        if is_compressed:
            time.sleep(engine.pause * len(events))
            events = [zlib.compress(b"".join(events), wbits=31)]
        with suppress(ConnectionError):
            for event in events:
                time.sleep(engine.pause)
                self.wfile.write(event)

    def log_message(self, *_):
        """Keep the test's output clean."""


@contextmanager
def serve(engine, address="127.0.0.1", port=0):
    """Serve a stand-in on loopback, and yield its URL."""
    with ThreadingHTTPServer((address, port), _Handler) as server:
        server.engine = engine
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"http://{address}:{server.server_port}{engine.api_path}"
        finally:
            server.shutdown()
