"""Clients of the example workload, which send their requests through the real Kthena router."""

import threading
from collections import Counter
from contextlib import contextmanager

import requests

from tests.upstream.engines import FAULT

IMAGE = "registry.example.com/vllm:"
MARK = {"x-canary": "true"}


@contextmanager
def constant_requests(kthena):
    """Send requests for the model and its adapter, with and without the header, and count the answers."""
    answers, stopped = Counter(), threading.Event()

    def send(model, headers):
        while not stopped.is_set():
            try:
                answer = kthena.complete(model, headers)
            except requests.RequestException as error:
                answer = repr(error)
            answers[model, bool(headers), answer.removeprefix(IMAGE)] += 1

    senders = (("chat", None), ("chat", MARK), ("chat-legal", None))
    threads = [threading.Thread(target=send, args=sender) for sender in senders]
    for thread in threads:
        thread.start()
    try:
        yield answers
    finally:
        stopped.set()
        for thread in threads:
            thread.join()


@contextmanager
def constant_streams(kthena, model="chat", clients=24, seconds=3):
    """Keep streams open, and count them as `whole`, `cut`, `faulty` (by the engine) or `refused`."""
    ended = Counter()
    stopped = threading.Event()
    body = {"model": model, "prompt": "Hello", "stream": True, "max_tokens": 10 * seconds}

    def stream():
        try:
            response = requests.post(f"{kthena.router_url}/v1/completions", json=body, timeout=60)
        except requests.RequestException:
            return "cut"
        if not response.ok:
            stopped.wait(seconds)
            return "refused"
        if FAULT in response.text:
            return "faulty"
        return "whole" if "[DONE]" in response.text else "cut"

    def send(delay):
        stopped.wait(delay)
        while not stopped.is_set():
            ended[stream()] += 1

    threads = [threading.Thread(target=send, args=(number * seconds / clients,)) for number in range(clients)]
    for thread in threads:
        thread.start()
    try:
        yield ended
    finally:
        stopped.set()
        for thread in threads:
            thread.join()
