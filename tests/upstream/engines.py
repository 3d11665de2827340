"""Stand-ins for OpenAI-compatible engines. Each answers with the image of its pod.

Only a streamed completion runs to its token limit, so that clients can hold a request open.
"""

import asyncio
import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count
from typing import Any

from aiohttp import web

DEFAULT_PORT = 8000
FAULT = "engine fault"


@dataclass(frozen=True)
class Served:
    pod: str
    image: str
    body: Any
    """The request. Prefill and decode get the same prompt, which pairs them."""


@dataclass
class Engines:
    """A runtime for the kubelet. Engines listen on the first port of their pod."""

    loop: asyncio.AbstractEventLoop
    latency_seconds: float = 0.02
    metrics: str = "vllm:num_requests_waiting 0\n"
    """The text that every engine serves at /metrics."""
    served: list[Served] = field(default_factory=list)
    models: tuple[str, ...] = ()
    failing: dict[str, int] = field(default_factory=dict)
    """For a faulty image, every how many streams one reports an error."""
    answers: dict[str, str] = field(default_factory=dict)
    """The text of the images that do not answer with their name."""

    @contextmanager
    def __call__(self, pod: Any, address: str) -> Iterator[None]:
        runner = asyncio.run_coroutine_threadsafe(self._start(pod, address), self.loop).result()
        try:
            yield
        finally:
            asyncio.run_coroutine_threadsafe(runner.cleanup(), self.loop).result()

    async def _start(self, pod: Any, address: str) -> web.AppRunner:
        name, container = pod["metadata"]["name"], pod["spec"]["containers"][0]
        image = container["image"]
        answer, numbers = self.answers.get(image, image), count()

        async def complete(request: web.Request) -> web.StreamResponse:
            body = await request.json()
            self.served.append(Served(name, image, body))
            if body.get("stream"):
                fails = image in self.failing and next(numbers) % self.failing[image] == 0
                if "messages" in body:
                    return await _stream(request, [answer], "stop", fails=fails)
                return await _stream(request, [" word"] * body["max_tokens"], "length", fails=fails)
            await asyncio.sleep(self.latency_seconds)
            message = {"role": "assistant", "content": answer}
            choice = {"text": answer, "message": message, "finish_reason": "stop"}
            usage = {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}
            return web.json_response(
                {"id": name, "model": body["model"], "choices": [choice], "usage": usage}
            )

        async def list_models(_: web.Request) -> web.Response:
            return web.json_response({"data": [{"id": model} for model in self.models]})

        async def export(_: web.Request) -> web.Response:
            return web.Response(text=self.metrics)

        app = web.Application()
        app.router.add_post("/v1/completions", complete)
        app.router.add_post("/v1/chat/completions", complete)
        app.router.add_get("/v1/models", list_models)
        app.router.add_get("/metrics", export)
        # A deleted pod cuts its open requests, so a rollout that does not drain it shows failures.
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.001)
        await runner.setup()
        port = next((port["containerPort"] for port in container.get("ports", ())), DEFAULT_PORT)
        await web.TCPSite(runner, address, port).start()
        return runner


async def _stream(request: web.Request, tokens: list[str], finish: str, *, fails: bool) -> web.StreamResponse:
    """Send ten tokens a second."""
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
    await response.prepare(request)
    for token in tokens:
        await response.write(_event({"text": token, "delta": {"content": token}}))
        await asyncio.sleep(0.1)
    if fails:
        await response.write(b'data: {"error": {"message": "%s"}}\n\n' % FAULT.encode())
    else:
        await response.write(_event({"finish_reason": finish}))
    await response.write(b"data: [DONE]\n\n")
    return response


def _event(choice: Any) -> bytes:
    return f"data: {json.dumps({'choices': [choice]})}\n\n".encode()
