"""Send the candidate a bounded, concurrent load of short requests, and judge its failures. No I/O.

The probe's other requests show a fault only if most of them meet it. A few hundred also show one that is
rare, or that needs a batch. Stable gets none, because a fault that it shares would then hit its users.

Each request has a question of its own, and `load_answers` judges its answer.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from gitops_rollout.api.failure_odds import has_odds
from gitops_rollout.api.policy.probe import Api, Expectation
from gitops_rollout.api.text.wording import plural
from gitops_rollout.checks.probe.conversation import Call, Conversation, Judgement
from gitops_rollout.checks.probe.left_out import OptionalTest
from gitops_rollout.checks.probe.load_answers import AnswerJudge, build_call
from gitops_rollout.checks.probe.replies import Ending, Reply, describe_fault
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.load_test_record import LoadTest

SendBatch = Callable[[Sequence[Call]], Sequence[Reply]]
"""Sends the calls to the candidate at the same time. Raises Stopped."""

_REQUESTS = 300
_SECONDS = 120
_IN_DOUBT = 3
"""Both bounds are this many times as high while the failures are above the limit."""
_CONCURRENCY = 8
_FACTOR = 3
_ODDS = 200
_BUSY_STATUSES = (429, 503)


def add_load_test(
    passed: Finding, conversation: Conversation, answered: Mapping[str, Judgement], send: SendBatch
) -> Finding:
    """Load the first model that generates, or else the first, and add the outcome to a probe's result."""
    circumstances = conversation.circumstances
    if obstacle := circumstances.load_obstacle or ("" if answered else "no model is in use"):
        return replace(passed, description=f"{passed.description}; no load test: {obstacle}")
    model = min(answered, key=lambda name: not answered[name].api.generates)
    name = conversation.new_name(model)

    def send_addressed(calls: Sequence[Call]) -> Sequence[Reply]:
        bodies = (conversation.translate({**(call.body or {}), "model": name}, model) for call in calls)
        return send([replace(call, body=body) for call, body in zip(calls, bodies, strict=True)])

    found = run_load(
        answered[model].api,
        send_addressed,
        timeout=conversation.probe.timeout,
        limit=circumstances.error_limit,
    )
    conversation.left_out.update((OptionalTest(test), reason) for test, reason in found.left_out)
    test = LoadTest(passed=found.requests if found.answer is Answer.YES else 0)
    if found.answer is Answer.NO:
        return replace(found, load_test=test)
    return replace(passed, description=f"{passed.description}; {found}", load_test=test)


def run_load(api: Api, send: SendBatch, *, timeout: float, limit: float) -> Finding:
    """Send short requests to an API that the candidate has served, and limit the share that fails.

    The answer is UNKNOWN if the load proves nothing either way. `timeout` is that of one answer.
    """
    load = _Load(AnswerJudge(api), timeout, limit)
    while not load.is_over:
        replies = send(load.next_batch())
        obstacles = [reply for reply in replies if reply.withheld or reply.ending is Ending.UNREACHABLE]
        obstacles += [reply for reply in replies if reply.status == 429 and len(replies) == 1]
        if obstacle := next(iter(obstacles), None):
            return Finding(
                Answer.UNKNOWN, f"no load test: the candidate {describe_fault(obstacle, Expectation())}"
            )
        load.add(replies, send)
        if has_odds(load.batches, limit, _FACTOR, _ODDS):
            return Finding(Answer.NO, f"{load}; the candidate {load.faults[-1]}")
    answer = Answer.UNKNOWN if load.is_in_doubt else Answer.YES
    left_out = ((OptionalTest.LOAD_ANSWERS, gap),) if (gap := load.judge.describe_gap()) else ()
    return Finding(answer, str(load), requests=load.requests, left_out=left_out)


@dataclass(slots=True)
class _Load:
    judge: AnswerJudge
    timeout: float
    limit: float
    size: int = 1
    """The size of the next batch. It doubles for as long as the engine keeps up."""
    max_size: int = _CONCURRENCY
    seconds: float = 0
    batches: list[tuple[int, int]] = field(default_factory=list)
    """The numbers of failed and of all requests."""
    faults: list[str] = field(default_factory=list)

    @property
    def requests(self) -> int:
        return sum(total for _, total in self.batches)

    @property
    def is_in_doubt(self) -> bool:
        return len(self.faults) > self.limit * self.requests

    @property
    def is_over(self) -> bool:
        factor = _IN_DOUBT if self.is_in_doubt else 1
        return self.requests >= factor * _REQUESTS or self.seconds >= factor * _SECONDS

    def next_batch(self) -> list[Call]:
        first = self.requests
        size = min(self.size, _REQUESTS - first % _REQUESTS)
        return [build_call(self.judge.api, first + index) for index in range(size)]

    def add(self, replies: Sequence[Reply], send: SendBatch) -> None:
        slowest = max(
            self.timeout if reply.ending is Ending.TIMED_OUT else reply.seconds for reply in replies
        )
        self.seconds += slowest
        if len(replies) > 1 and any(reply.status in _BUSY_STATUSES for reply in replies):
            # A limit on concurrent requests is no fault.
            self.max_size = self.size = len(replies) // 2
            return
        faults = [fault for reply in replies if (fault := describe_fault(reply, Expectation()))]
        numbered = dict(enumerate(replies, self.requests))
        faults += self.judge.list_faults(numbered, partial(self._repeat_alone, send))
        self.faults += faults
        self.batches.append((len(faults), len(replies)))
        # An engine without batching answers one after another, and must not time out for that.
        if 4 * slowest <= self.timeout:
            self.size = min(2 * self.size, self.max_size)

    def _repeat_alone(self, send: SendBatch, number: int) -> Reply:
        """It counts towards the bounds, and its flaw is not counted again."""
        (reply,) = send([build_call(self.judge.api, number)])
        self.seconds += self.timeout if reply.ending is Ending.TIMED_OUT else reply.seconds
        self.batches.append((0, 1))
        return reply

    def __str__(self) -> str:
        at_once = max(total for _, total in self.batches)
        return (
            f"load test: {len(self.faults)} of {plural(self.requests, 'request')} failed, {at_once} at a time"
        )
