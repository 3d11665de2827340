"""One pod of a model server with continuous batching, chunked prefill and a prefix cache of unlimited size.

Each step generates tokens for every running request, and processes waiting prompts in order of arrival. A
step takes a fixed time, plus a time for each running request and for each uncached prompt token. So prompts
queue, and they slow the streams beside them. The pod's series have vLLM's names and bucket edges.
"""

from collections import deque
from dataclasses import dataclass, replace
from heapq import heappop, heappush
from math import ceil
from random import Random

from tests.bench.traffic.requests import BLOCK

CHUNK_SECONDS, MAX_RUNNING = 0.2, 256
"""The most prompt work and the most running requests in one step."""


@dataclass(frozen=True)
class Speed:
    """The seconds that a step takes: in any case, for each running request, and for each prompt token."""

    step: float
    stream: float
    token: float


@dataclass(frozen=True)
class Model:
    """The options of a pod. The defaults are a sound chat model without speculation."""

    base_latency: float = 1
    """A factor for the fixed time of a step. It moves the latencies, but not the utilisation."""
    stretch: float = 1
    """A factor for every measured latency. Unlike a slower `Speed`, it does not lengthen the queue."""
    step_cost: float = 1
    """The factor by which drafting lengthens a decode step."""
    tokens_per_step: float = 1
    """Above 1 if drafts are accepted."""
    inputs: int = 0
    """If set, each request asks for this many embeddings. The engine counts each as a request."""
    refused: float = 0
    failed: float = 0
    """The shares of the requests that get 4xx and 5xx."""
    token_limit: int = 4096
    broken_answer: int = 0
    """If set, the tokens of each answer that begins beside at least `breaks_beside` running requests."""
    breaks_beside: int = 2


class Pod:
    def __init__(self, speed, recorder, now, *, caches=True, model=None, random=None):
        self.model = model = model or Model()
        self.speed = replace(
            speed,
            step=speed.step * model.base_latency * model.step_cost,
            stream=speed.stream * model.step_cost,
        )
        self.recorder = recorder
        self.caches = caches and not model.inputs
        self.random = random or Random(0)
        self.clock, self.steps, self.cache = now, 0, set()
        self.waiting = deque()
        """[arrival, uncached tokens left, request, cached tokens] of each request without a first token."""
        self.running = []
        """A heap of the generating requests: (last step, is cancelled, tokens, time of the first token)."""
        self.hung = deque()
        """The times at which the clients of hung requests leave."""
        self.backlog = 0
        """The uncached tokens of all waiting requests."""

    @property
    def in_flight(self):
        return (len(self.waiting) + len(self.running) + len(self.hung)) * (self.model.inputs or 1)

    def cached_tokens(self, request):
        hits = 0
        for block in request.blocks:
            if block not in self.cache:
                break
            hits += BLOCK
        return min(hits, request.prompt - 1)

    def accept(self, request):
        self.advance(request.at)
        faulty = self.model.refused + self.model.failed
        if faulty and (draw := self.random.random()) < faulty:
            self.recorder.counts["refused" if draw < self.model.refused else "http_bad"] += 1
            return
        hits = self.cached_tokens(request)
        if self.caches:
            self.cache.update(request.blocks)
        self.waiting.append([request.at, request.prompt - hits, request, hits])
        self.backlog += request.prompt - hits

    def advance(self, until):
        """Run the steps that begin before `until`."""
        speed, running, waiting, recorder = self.speed, self.running, self.waiting, self.recorder
        while self.hung and self.hung[0] < until:
            self.hung.popleft()
            recorder.end(is_finished=False)
        while self.clock < until:
            streams = len(running)
            seconds, steps, started = speed.step + speed.stream * streams, 1, ()
            if waiting and streams < MAX_RUNNING:
                tokens, started = self._take_prompts()
                seconds += speed.token * tokens
            elif running:
                steps = min(running[0][0] - self.steps, 1 + int((until - self.clock) / seconds))
            else:
                self.clock = until
                return
            self.clock += seconds * steps
            self.steps += steps
            recorder.decode(seconds * self.model.stretch, streams * steps, self.model.tokens_per_step)
            for arrival, _, request, hits in started:
                self._begin_answer(arrival, request, hits)
            while running and running[0][0] <= self.steps:
                self._end_answer(*heappop(running)[1:])

    def _begin_answer(self, arrival, request, hits):
        model = self.model
        cache = (request.prompt, hits) if self.caches else (0, 0)
        self.recorder.first_token((self.clock - arrival) * model.stretch, *cache, inputs=model.inputs)
        if model.inputs:
            self.recorder.embed(model.inputs)
            return
        is_broken = model.broken_answer and len(self.running) >= model.breaks_beside
        tokens = min(model.token_limit, model.broken_answer if is_broken else request.answer)
        steps = ceil((tokens - 1) / model.tokens_per_step)
        heappush(self.running, (self.steps + steps, request.is_cancelled, tokens, self.clock))

    def _end_answer(self, is_cancelled, tokens, began):
        self.recorder.end(is_finished=not is_cancelled)
        if not is_cancelled:
            reason = "length" if tokens == self.model.token_limit else "stop"
            self.recorder.finish(reason, tokens, (self.clock - began) * self.model.stretch)

    def abandon(self, arrived_before):
        """Drop the requests whose clients have given up waiting for a first token."""
        while self.waiting and self.waiting[0][0] < arrived_before:
            self.backlog -= self.waiting.popleft()[1]
            self.recorder.end(is_finished=False)

    def _take_prompts(self):
        """Process one chunk. Return its tokens, and the requests whose prompts it completes."""
        chunk = left = int(CHUNK_SECONDS / self.speed.token)
        started = []
        while self.waiting and left:
            first = self.waiting[0]
            tokens = min(left, first[1])
            left, first[1] = left - tokens, first[1] - tokens
            if not first[1]:
                started.append(self.waiting.popleft())
        self.backlog -= chunk - left
        return chunk - left, started
