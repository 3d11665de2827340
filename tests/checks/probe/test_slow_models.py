"""Models that are slow and never stop get their verdict in one run. The clock is simulated."""

from dataclasses import dataclass, field, replace
from random import Random

import pytest

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe.client import _STREAM_SECONDS, _is_out_of_time
from gitops_rollout.checks.probe.conversation import Call, Stopped
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import StableAnswers
from tests.bench.answers import BASE, CHAT, MARKS, Model, connect

RAMBLING = Model("It is ANSWER. So MUSING", obeys=0, knows=0.7)
REPEATING = Model(" word" * 999, obeys=0)
SOUND = {
    "base model": BASE,
    "base model with a chat template": RAMBLING,
    "often repeats a word": replace(RAMBLING, garbage=REPEATING.says, share=0.5),
    "always repeats a word": REPEATING,
    "finishes only streams": replace(REPEATING, unstreamed=Model(finishes=("", ""))),
    "serves only streams": Model(unstreamed=Model(refuses=(("messages", 500),))),
}


@dataclass
class SlowPods:
    """Engines that read ten times as fast as they generate."""

    stable: Model | None
    candidate: Model
    tokens_a_second: float
    timeout: float
    seconds: float = 0
    extra_seconds: float = 0
    """The part that tests with a budget of their own have taken."""
    draw: Random = field(default_factory=lambda: Random(1))

    def send(self, _, call):
        if _is_out_of_time(call, self.seconds):
            raise Stopped
        self.extra_seconds = max(self.extra_seconds, call.extra_seconds)
        replies = connect(self.stable, self.candidate, self.draw)(call, call)
        pair = Pair(*(self.delay(reply, call) for reply in replies))
        self.seconds += max(reply.seconds for reply in pair)
        return pair

    def delay(self, reply, call):
        if not reply.tokens:
            return reply
        first_token = (30 + call.request.padding) / (10 * self.tokens_a_second)
        seconds = first_token + reply.tokens / self.tokens_a_second
        if call.max_events:  # the client hangs up
            seconds = min(seconds, first_token + _STREAM_SECONDS)
        if seconds > self.timeout:
            return Reply(Ending.TIMED_OUT, seconds=self.timeout, is_stand_in=reply.is_stand_in)
        return replace(reply, seconds=seconds, first_token=reply.first_token and first_token)

    def probe(self, *, stops_first=False):
        probe = Probe(timeout=self.timeout)
        if not stops_first:
            return run_probe(probe, self.send)
        recorder = Recorder(replace(self, stable=None, candidate=self.stable).send)
        assert run_probe(probe, recorder.send).answer is Answer.YES
        record = recorder.fill(StableAnswers("probe", 1, ""), probe, "")
        return run_probe(probe, replay_stable(record, replace(self, stable=None).send))


@pytest.mark.parametrize("stops_first", [False, True])
@pytest.mark.parametrize(("speed", "timeout"), [(10, 30), (2, 120), (0.5, 120)])
@pytest.mark.parametrize("name", SOUND)
def test_slow_model_passes_against_itself(name, speed, timeout, stops_first):
    result = SlowPods(SOUND[name], SOUND[name], speed, timeout).probe(stops_first=stops_first)
    assert result.answer is Answer.YES, result


@pytest.mark.parametrize("name", SOUND)
def test_ten_tokens_a_second_use_at_most_half_of_the_probes_time(name):
    pods = SlowPods(SOUND[name], SOUND[name], 10, 30)
    pods.probe()
    assert pods.seconds - pods.extra_seconds <= 300
    assert pods.extra_seconds <= 120


def test_longer_timeout_does_not_delay_the_verdict_on_garbage():
    short, long = (SlowPods(RAMBLING, REPEATING, 10, timeout) for timeout in (30, 120))
    assert short.probe().answer is long.probe().answer is Answer.NO
    assert short.seconds == long.seconds


def test_candidate_that_slows_down_is_not_taken_for_crashed():
    class Throttled(SlowPods):
        def delay(self, reply, call):
            if "tools" in (call.body or {}):
                self.tokens_a_second = 1
            return super().delay(reply, call)

    assert Throttled(RAMBLING, RAMBLING, 10, 30).probe().answer is Answer.YES


@pytest.mark.parametrize(
    ("stable", "candidate", "speed"),
    [(RAMBLING, replace(RAMBLING, garbage=MARKS, breaks_at=200), 0.5), (CHAT, Model(thinks="MUSING"), 2)],
    ids=["garbage after a long prompt", "new reasoning"],
)
def test_suspect_is_questioned_until_its_verdict(stable, candidate, speed):
    pods = SlowPods(stable, candidate, speed, 120)
    assert pods.probe().answer is Answer.NO
    assert pods.seconds > 600 + pods.timeout


def test_time_for_a_suspect_is_limited_too():
    assert _is_out_of_time(Call(Api.CHAT, is_for_suspect=True), 1801)


@pytest.mark.parametrize("stops_first", [False, True])
def test_template_token_of_a_model_that_never_stops_fails(stops_first):
    leaking = replace(RAMBLING, says=f"<|im_end|>{RAMBLING.says}")
    result = SlowPods(RAMBLING, leaking, 10, 30).probe(stops_first=stops_first)
    assert (result.answer, "templateTokens" in result.description) == (Answer.NO, True)
