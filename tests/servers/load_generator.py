"""Send continuous concurrent requests through a gateway, some of them with the canary header."""

import asyncio
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import aiohttp

from tests.drawn import LONG
from tests.servers.api_server import wait_until

_AT_ONCE = 8
_EVERY = 5
"""Every fifth request has the canary header."""
_SECONDS = 60
_THINK_SECONDS = 0 if LONG else 0.04
"""Each client's pause while no test waits for answers. At full speed, the clients take a whole core."""


@dataclass
class Requests:
    """A load generator. `answers` holds (had the canary header, response body) for each request."""

    url: str
    host: str
    mark: dict[str, str]
    answers: list[tuple[bool, str]] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    body: object = None
    """JSON to POST. Without it, the requests are GETs."""
    _news: threading.Condition = field(default_factory=threading.Condition)
    _awaited: int = 0
    """The number of answers at which `next` returns."""

    def next(self, count: int) -> Counter[tuple[bool, str]]:
        """Wait for `count` responses to requests that have not been sent yet, and tally them."""
        first = len(self.answers) + _AT_ONCE
        with self._news:
            self._awaited = first + count
            assert self._news.wait_for(lambda: len(self.answers) >= self._awaited, _SECONDS), self.failed
        return Counter(self.answers[first : first + count])

    def wait_until_served(self) -> None:
        """Wait until the gateway has loaded its first route."""
        request = Request(self.url, headers={"Host": self.host})

        def answered() -> bool:
            try:
                with urlopen(request) as answer:
                    return bool(answer.status == 200)
            except HTTPError as error:
                error.close()
                return False

        wait_until(answered)

    async def keep_asking(self) -> None:
        """Send requests until cancelled."""
        limit = aiohttp.TCPConnector(limit=_AT_ONCE)
        async with aiohttp.ClientSession(connector=limit) as session:
            await asyncio.gather(*(self._ask(session) for _ in range(_AT_ONCE)))

    async def _ask(self, session: aiohttp.ClientSession) -> None:
        number, method = 0, "GET" if self.body is None else "POST"
        while True:
            number += 1
            marked = number % _EVERY == 0
            headers = {"Host": self.host, **(self.mark if marked else {})}
            try:
                async with session.request(method, self.url, headers=headers, json=self.body) as answer:
                    body = await answer.text()
                    if answer.status != 200:
                        self.failed.append(f"{answer.status} {body}")
            except aiohttp.ClientError as error:
                body = ""
                self.failed.append(repr(error))
            with self._news:
                self.answers.append((marked, body))
                if len(self.answers) == self._awaited:
                    self._news.notify_all()
            if len(self.answers) >= self._awaited:
                await asyncio.sleep(_THINK_SECONDS)


@contextmanager
def background_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """Run an event loop in a background thread."""
    event_loop = asyncio.new_event_loop()
    thread = threading.Thread(target=event_loop.run_forever, daemon=True)
    thread.start()
    try:
        yield event_loop
    finally:
        asyncio.run_coroutine_threadsafe(_end(), event_loop).result()
        event_loop.call_soon_threadsafe(event_loop.stop)
        thread.join()
        event_loop.close()


async def _end() -> None:
    others = asyncio.all_tasks() - {asyncio.current_task()}
    for task in others:
        task.cancel()
    await asyncio.gather(*others, return_exceptions=True)


@contextmanager
def sending_requests(requests: Requests, beside: asyncio.AbstractEventLoop) -> Iterator[Requests]:
    """Send requests for the duration of the block."""
    task = asyncio.run_coroutine_threadsafe(requests.keep_asking(), beside)
    try:
        yield requests
    finally:
        beside.call_soon_threadsafe(task.cancel)
        with suppress(CancelledError):
            task.result()
