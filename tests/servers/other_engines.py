"""Stand-ins for the engines that a careless request can harm: SGLang, its router, and Ollama."""

import json
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from random import Random
from threading import Thread

_SOUND = "It is Paris, and 12, Tokyo, 4, cold, 24, Rome, 7, Shakespeare or Berlin."
_NOT_FOUND = 404, {"error": {"message": "not found"}}
_ARCHITECTURES = {"chat": "LlamaForCausalLM", "embed": "BertModel", "rank": "BertForSequenceClassification"}


def _answer(path, body, is_broken):
    if "rerank" in path:
        return 200, [{"score": Random(text).random()} for text in body["documents"]]
    if "embeddings" in path:
        draws = map(Random, body["input"] if isinstance(body["input"], list) else [body["input"]])
        return 200, {"data": [{"embedding": [draw.gauss() for _ in range(8)]} for draw in draws]}
    message = {"content": "!" * 40 if is_broken else _SOUND}
    return 200, {"choices": [{"message": message, "finish_reason": "stop"}]}


@dataclass
class SGLang:
    """One server. It answers any name with its base model, unless the name has an adapter after a colon."""

    name: str = "/models/v1"
    kind: str = "chat"
    adapters: tuple = ()
    broken: tuple = ()
    """The adapters that answer with garbage; "" is the base model."""
    info_path: str = "/model_info"
    """Only the newer path comes with the architecture."""
    owner: str = "sglang"
    key: str = ""
    harm: list = field(default_factory=list)

    def get(self, path):
        if path == self.info_path:
            more = {"architectures": [_ARCHITECTURES[self.kind]]} if path == "/model_info" else {}
            return 200, {"model_path": self.name, "is_generation": self.kind == "chat", **more}
        if path != "/v1/models":
            return _NOT_FOUND if self.info_path else (503, {})
        cards = [{"id": self.name}, *({"id": name, "parent": self.name} for name in self.adapters)]
        return 200, {"data": [{**card, "owned_by": self.owner} for card in cards]}

    def post(self, path, body):
        kind = "chat" if "completions" in path else "rank" if "rerank" in path else "embed"
        if self.kind == "chat" != kind:
            return 400, {"message": "Not an embedding model. Please add `--is-embedding`."}
        if self.kind != kind:
            self.harm.append(path)
            return 500, {}
        adapter = "" if body["model"] == self.name else body["model"].partition(":")[2]
        if adapter and adapter not in self.adapters:
            return 400, {"message": "no such adapter"}
        return _answer(path, body, adapter in self.broken)


@dataclass
class Ollama:
    """It loads a model at its first request, and has room for `slots` of them."""

    models: tuple = ("new:latest", "chat:latest", "old:7b")
    loaded: list = field(default_factory=list)
    slots: int = 1
    broken: tuple = ()
    owner: str = "library"
    tells_loaded: bool = True
    key: str = ""
    harm: list = field(default_factory=list)
    unloadable: tuple = ()
    context: int = 4096
    """In words. It cuts the beginning off a longer prompt, without an error."""
    tells: tuple = ("context_length", "usage")
    template_tokens: int = 10
    gpu_percent: int = 100
    loads: list = field(default_factory=list)

    def get(self, path):
        if path == "/api/ps" and self.tells_loaded:
            numbers = {"size": 100, "size_vram": self.gpu_percent}
            numbers |= {"context_length": self.context} if "context_length" in self.tells else {}
            return 200, {"models": [{"name": name, **numbers} for name in self.loaded]}
        listing = {"data": [{"id": name, "owned_by": self.owner} for name in self.models] or None}
        return (200, listing) if path == "/v1/models" else _NOT_FOUND

    def post(self, path, body):
        model = body["model"] if ":" in body["model"] else f"{body['model']}:latest"
        if model not in self.models or "rerank" in path:
            return _NOT_FOUND
        if path == "/api/generate" and body["keep_alive"] == 0:
            self.loaded.remove(model)
            return 200, {"done_reason": "unload"}
        if "embed" in model and "completions" in path:
            return 400, {"error": {"message": "does not support chat"}}
        if model in self.unloadable:
            return 500, {"error": {"message": "llama runner process has terminated"}}
        if model not in self.loaded:
            self.loaded.append(model)
            self.loads.append(model)
        if len(self.loaded) > self.slots:
            self.harm.append(self.loaded.pop(0))
        status, answer = _answer(path, body, model in self.broken)
        if "messages" in body and model not in self.broken:
            words = body["messages"][-1]["content"].split()[-self.context :]
            answer["choices"][0]["message"]["content"] += " " + " ".join(words[:30])
            if "usage" in self.tells:
                answer["usage"] = {"prompt_tokens": len(words) + self.template_tokens}
        return status, answer


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self._reply(lambda: self.server.engine.get(self.path))

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self._reply(lambda: self.server.engine.post(self.path, body))

    def _reply(self, respond):
        key = self.server.engine.key
        status, body = (401, {}) if key and self.headers["Authorization"] != f"Bearer {key}" else respond()
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_):
        """Keep the test's output clean."""


@contextmanager
def serve(engine):
    """Serve a stand-in on loopback, and yield its port."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.engine = engine
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
