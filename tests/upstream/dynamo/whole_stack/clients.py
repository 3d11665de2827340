"""Streaming requests through the gateway, and the pods that took part in each. None is retried."""

import itertools
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass

import requests

from tests.e2e.load import BODY, read_stream
from tests.servers.sync_tools import repeating

REQUESTS_PER_SECOND = 8
HEADER = "X-Request-Number"


@dataclass(frozen=True)
class Answer:
    number: str
    sent: float
    model: str = ""
    workers: tuple[str, ...] = ()
    """The instance ids of its prefill and decode workers."""
    error: str = ""


class Clients:
    def __init__(self, port):
        self.answers, self._port, self._numbers = [], port, itertools.count()

    def ask(self):
        number, sent, text = str(next(self._numbers)), time.time(), ""
        body = json.dumps(BODY | {"nvext": {"extra_fields": ["worker_id"]}}).encode()
        headers = {"Host": "chat.example.com", "Content-Type": "application/json", HEADER: number}
        try:
            url = f"http://127.0.0.1:{self._port}/v1/chat/completions"
            response = requests.post(url, iter([body]), headers=headers, timeout=60)  # chunked, as in `Load`
            text = response.text
            response.raise_for_status()
            workers = dict(re.findall(r'"(prefill|decode)_worker_id":(\d+)', text))
            return Answer(number, sent, read_stream(text), (workers["prefill"], workers["decode"]))
        except (requests.RequestException, ValueError, KeyError) as error:
            return Answer(number, sent, error=f"{type(error).__name__}: {error}: {text[-300:]}")

    @contextmanager
    def sending(self):
        def send():
            pool.submit(self.ask).add_done_callback(lambda done: self.answers.append(done.result()))

        with ThreadPoolExecutor(64) as pool, repeating(send, 1 / REQUESTS_PER_SECOND):
            yield
