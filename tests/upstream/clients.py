"""Clients of the example workload, which send their requests through the real Kthena router."""

import threading
from collections import Counter
from contextlib import contextmanager

import requests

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
