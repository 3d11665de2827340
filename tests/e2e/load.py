"""Streaming chat requests at a constant rate. None is retried, and every stream is read to its end."""

import asyncio
import json
import time
from dataclasses import dataclass, field

import aiohttp

REQUESTS_PER_SECOND = 20
TOKENS = 8
BODY = {
    "model": "example/chat",
    "messages": [{"role": "user", "content": "Hello"}],
    "max_tokens": TOKENS,
    "stream": True,
}


@dataclass(frozen=True)
class Result:
    sent: float
    model: str = ""
    error: str = ""


@dataclass
class Load:
    port: int
    results: list[Result] = field(default_factory=list)
    stopping: bool = False

    async def run(self) -> None:
        """Send requests until `stopping` is set, then wait for the open streams."""
        async with self._session() as session, asyncio.TaskGroup() as streams:
            while not self.stopping:
                stream = streams.create_task(_chat(session))
                stream.add_done_callback(lambda done: self.results.append(done.result()))
                await asyncio.sleep(1 / REQUESTS_PER_SECOND)

    async def is_served(self) -> bool:
        async with self._session() as session:
            return not (await _chat(session)).error

    async def send_with_canary_header(self, count: int) -> list[Result]:
        async with self._session() as session:
            session.headers["x-canary"] = "true"
            return await asyncio.gather(*(_chat(session) for _ in range(count)))

    def _session(self) -> aiohttp.ClientSession:
        return aiohttp.ClientSession(
            f"http://127.0.0.1:{self.port}",
            headers={"Host": "chat.example.com"},
            connector=aiohttp.TCPConnector(limit=0),
            timeout=aiohttp.ClientTimeout(total=60),
        )


async def _chat(session: aiohttp.ClientSession) -> Result:
    sent, text = time.time(), ""
    try:
        # With a Content-Length, Go's reverse proxy reads the request body once more after forwarding it. On a
        # busy machine the response can begin first, which closes that body, and Traefik then cuts the stream.
        async with session.post("/v1/chat/completions", json=BODY, chunked=True) as response:
            text = await response.text()
            response.raise_for_status()
        return Result(sent, model=read_stream(text))
    except (aiohttp.ClientError, TimeoutError, ValueError, KeyError) as error:
        return Result(sent, error=f"{type(error).__name__}: {error}: {text[-300:]}")


def read_stream(text: str) -> str:
    """Return the model whose tokens a complete stream holds; raise for any other stream."""
    *events, last = [line.removeprefix("data: ") for line in text.splitlines() if line.startswith("data: ")]
    choices = [choice for event in events for choice in json.loads(event)["choices"]]
    tokens = "".join(choice["delta"].get("content") or "" for choice in choices).split()
    if last != "[DONE]" or len(tokens) != TOKENS or choices[-1]["finish_reason"] != "length":
        raise ValueError(f"the stream was cut after {len(tokens)} tokens")
    (model,) = {token.partition(":")[0] for token in tokens}
    return model
