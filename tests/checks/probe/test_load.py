"""The load test, on scripted replies and on local engines."""

from random import Random

import pytest

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.load_requests import run_load
from gitops_rollout.checks.probe.pod_calls import probe_candidate
from gitops_rollout.checks.probe.replies import Ending, Reply
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.checks.probe.vectors import read_embeddings
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import EMBEDS
from tests.servers.engine import Engine, serve_engine

GOOD = Reply(seconds=0.5, content="So.")
ERROR = Reply(status=500)
HANG = Reply(Ending.TIMED_OUT, 0)


def load(answer, limit=0.01):
    """`answer` gets a request's position in its batch, and the batch's number."""
    sizes = []

    def send(calls):
        sizes.append(len(calls))
        return [answer(position, len(sizes)) for position in range(len(calls))]

    return run_load(Api.COMPLETIONS, send, timeout=30, limit=limit), sizes


def count_stopped(fault, share, limit=0.01):
    random = Random(0)
    runs = (load(lambda *_: fault if random.random() < share else GOOD, limit) for _ in range(40))
    return sum(found.answer is Answer.NO for found, _ in runs)


def test_sound_candidate_gets_300_requests_and_at_most_8_at_a_time():
    found, sizes = load(lambda *_: GOOD)
    assert (found.answer, found.requests, sum(sizes), max(sizes)) == (Answer.YES, 300, 300, 8)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault", [ERROR, HANG, Reply(status=503), Reply(defect="does not finish its answer")]
)
def test_one_failure_in_twenty_is_stopped(fault):
    assert count_stopped(fault, 0.05) >= 38


@pytest.mark.parametrize(("share", "limit"), [(0.003, 0.01), (0.05, 0.1)])
def test_failures_within_the_limit_are_not(share, limit):
    assert count_stopped(ERROR, share, limit) == 0


def test_fault_that_needs_a_batch_is_stopped():
    found, _ = load(lambda position, _: ERROR if position else GOOD)
    assert found.answer is Answer.NO
    assert "answers with status 500" in found.description


def test_one_short_outage_is_not():
    assert load(lambda _, batch: ERROR if batch == 4 else GOOD)[0].answer is Answer.YES


@pytest.mark.parametrize("status", [429, 503])
def test_limit_on_concurrent_requests_is_kept_to(status):
    found, sizes = load(lambda position, _: GOOD if position < 3 else Reply(status=status))
    assert (found.answer, max(sizes[3:])) == (Answer.YES, 2)


def test_slow_engine_without_batching_is_not_driven_into_the_timeout():
    found, sizes = load(
        lambda position, _: Reply(seconds=5 * (position + 1), content="So.") if position < 5 else HANG
    )
    assert (found.answer, max(sizes), sum(sizes)) == (Answer.YES, 2, 25)


def test_blocked_network_proves_nothing():
    assert load(lambda *_: Reply(Ending.UNREACHABLE, 0))[0].answer is Answer.UNKNOWN


def answer_question(call):
    subject = call.body["prompt"].partition("\n")[2]
    return Reply(seconds=0.5, tokens=8, content=f"{subject} known to all.")


def load_answers(spoil, api=Api.COMPLETIONS, answer=answer_question):
    """`spoil` changes the replies of a batch."""
    return run_load(api, lambda calls: spoil([*map(answer, calls)]), timeout=30, limit=0.01)


def in_batches(content):
    return lambda replies: [Reply(content=content)] * len(replies) if len(replies) > 1 else replies


def swap_two(replies):
    return [*replies[1::-1], *replies[2:]]


@pytest.mark.parametrize(
    ("spoil", "words"),
    [
        (swap_two, "mixes up the answers"),
        (lambda replies: replies[:1] * len(replies), "mixes up the answers"),
        (in_batches("!" * 16), "garbles answers under load"),
        (in_batches("It is a fine day."), "misses the question"),
    ],
)
def test_each_answer_is_judged_against_its_own_question(spoil, words):
    found = load_answers(spoil)
    assert (found.answer, words in found.description) == (Answer.NO, True), found.description


def test_engine_that_a_batch_damages_for_good_is_stopped():
    sizes = []

    def spoil(replies):
        sizes.append(len(replies))
        return [Reply(content="!" * 16)] * len(replies) if max(sizes) > 2 else replies

    assert load_answers(spoil).answer is Answer.NO


@pytest.mark.parametrize("habit", ["", "!" * 16, "It is not Tokyo."])
def test_models_own_habit_is_no_fault_but_is_listed(habit):
    def answer(call):
        return Reply(content=habit) if habit and "Italy" in call.body["prompt"] else answer_question(call)

    found = load_answers(list, answer=answer)
    assert (found.answer, found.requests, bool(found.left_out)) == (Answer.YES, 300, bool(habit))


@pytest.mark.parametrize(("spoil", "expected"), [(list, Answer.YES), (swap_two, Answer.NO)])
def test_swapped_embeddings_are_stopped(spoil, expected):
    def embed(call):
        number, _, text = call.body["input"].partition(" ")
        own, noise = Random(text), Random(number)
        entry = {"embedding": [own.gauss() + noise.gauss(0, 0.2) for _ in range(64)]}
        return Reply(tokens=1, vectors=read_embeddings([entry]))

    assert load_answers(spoil, Api.EMBEDDINGS, embed).answer is expected


def probe(kind, circumstances=None, **settings):
    engines = Engine(**kind), Engine(**kind)
    with serve_engine(engines[0]) as old, serve_engine(engines[1]) as new:
        client = PodClient(*(Target("pod", "uid", "127.0.0.1", port) for port in (old, new)), 10)
        found = probe_candidate(
            Probe(**settings), client, None, may_be_loading=False, circumstances=circumstances
        )
    return found, len(engines[1].received) - len(engines[0].received)


@pytest.mark.slow
@pytest.mark.parametrize("kind", [{}, EMBEDS])
def test_only_the_candidate_gets_the_load(kind):
    found, extra = probe(kind, load_test=True)
    assert (found.answer, found.load_test.passed) == (Answer.YES, 300)
    assert extra - probe(kind)[1] == 300


def test_result_names_the_obstacle():
    found, extra = probe(EMBEDS, Circumstances(load_obstacle="nothing would serve meanwhile"), load_test=True)
    assert (found.answer, found.load_test, extra) == (Answer.YES, None, 0)
    assert found.description.endswith("no load test: nothing would serve meanwhile")
