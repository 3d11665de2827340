"""One pod of a model server with continuous batching, chunked prefill and a prefix cache of unlimited size.

Each step generates one token for every running request, and processes waiting prompts in order of arrival. A
step takes a fixed time, plus a time for each running request and for each uncached prompt token. So prompts
queue, and they slow the streams beside them. The pod's series have vLLM's names and bucket edges.
"""

from bisect import bisect_left
from collections import deque
from dataclasses import dataclass
from heapq import heappop, heappush

from tests.bench.traffic import series
from tests.bench.traffic.requests import BLOCK

CHUNK_SECONDS, MAX_RUNNING = 0.2, 256
"""The most prompt work and the most running requests in one step."""


@dataclass(frozen=True)
class Speed:
    """The seconds that a step takes: in any case, for each running request, and for each prompt token."""

    step: float
    stream: float
    token: float


class Pod:
    def __init__(self, speed, recorder, now, *, caches=True):
        self.speed, self.recorder, self.caches = speed, recorder, caches
        self.clock, self.steps, self.cache = now, 0, set()
        self.waiting = deque()
        """[arrival, uncached tokens left, request, cached tokens] of each request without a first token."""
        self.running = []
        """A heap of the steps at which the generating requests end, and whether they are cancelled."""
        self.hung = deque()
        """The times at which the clients of hung requests leave."""
        self.backlog = 0
        """The uncached tokens of all waiting requests."""

    @property
    def in_flight(self):
        return len(self.waiting) + len(self.running) + len(self.hung)

    def cached_tokens(self, request):
        hits = 0
        for block in request.blocks:
            if block not in self.cache:
                break
            hits += BLOCK
        return min(hits, request.prompt - 1)

    def accept(self, request):
        self.advance(request.at)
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
            recorder.itl[bisect_left(series.ITL_EDGES, seconds)] += streams * steps
            recorder.itl_sum += seconds * streams * steps
            for arrival, _, request, hits in started:
                recorder.first_token(
                    self.clock - arrival, *((request.prompt, hits) if self.caches else (0, 0))
                )
                heappush(running, (self.steps + request.answer - 1, request.is_cancelled))
            while running and running[0][0] <= self.steps:
                recorder.end(is_finished=not heappop(running)[1])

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
