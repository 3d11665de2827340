"""Compare the form of simulated models' answers. test_reading.py has the sound and the broken ones."""

import json
from dataclasses import replace
from random import Random

import pytest

from gitops_rollout.api.policy.probe import AnswerChange, Api, Probe, ProbeRequest
from gitops_rollout.checks.probe.conversation import Stopped
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.replies import Ending, Reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import StableAnswers
from tests.bench.answers import CHANGED, CHAT, NO_TOOLS, REASONER, TAGGED, Model, connect, probe_models

pytestmark = pytest.mark.slow


class Spy:
    """A model that keeps the bodies of its requests. It stops serving once one has the field `dies_of`."""

    def __init__(self, model, dies_of=None):
        self.model = model
        self.dies_of = dies_of
        self.bodies = []

    def count(self, field):
        return sum(field in body for body in self.bodies)

    def reply(self, call, draw):
        self.bodies.append(call.body or {})
        return Reply(Ending.BROKEN, 0) if self.count(self.dies_of) else self.model.reply(call, draw)


def declare(names):
    return Probe(answer_changes=tuple(map(AnswerChange, names.split(", "))))


@pytest.mark.parametrize("stops_first", [False, True])
@pytest.mark.parametrize("name", CHANGED)
def test_change_fails_until_the_advised_line_is_written(name, stops_first):
    stable, candidate, names = CHANGED[name]
    result = probe_models(stable, candidate, 1, stops_first=stops_first)
    assert result.answer is Answer.NO, result
    assert result.description.endswith(f"if that is intended, write answerChanges: [{names}]")
    assert "candidate: " in result.samples[0]

    result = probe_models(stable, candidate, 1, stops_first=stops_first, probe=declare(names))
    assert result.answer is Answer.YES, result
    assert f"until answerChanges is removed: {names}" in result.description


@pytest.mark.parametrize(("tool_tokens", "asked"), [(0, 2), (60, 8)])
def test_a_template_that_drops_the_tool_ends_the_tries(tool_tokens, asked):
    stable, candidate = (Spy(Model(obeys=0, tool_tokens=tool_tokens)) for _ in range(2))
    assert (probe_models(stable, candidate, 1).answer, stable.count("tools")) == (Answer.YES, asked)


def test_leftover_declaration_allows_neither_the_reverse_nor_a_blank():
    result = probe_models(REASONER, CHAT, 1, probe=declare("newReasoning"))
    assert result.description.endswith("write answerChanges: [newReasoning, noReasoning]")
    everything = Probe(answer_changes=tuple(AnswerChange))
    assert probe_models(CHAT, Model(unstreamed=Model("")), 1, probe=everything).answer is Answer.NO


@pytest.mark.parametrize(
    "says",
    [
        "<|start_header_id|>assistant<|end_header_id|>ANSWER",
        "ANSWER<｜Assistant｜>",
        "<|channel>final<channel|>ANSWER",
        "◁think▷Easy◁/think▷ANSWER",
        "[THINK]Easy[/THINK]ANSWER",
        "Easy</seed:think>ANSWER",
        "<think>\n\n</think>\n\nANSWER",
        "<answer>ANSWER</answer>",
        "ANSWER<SPECIAL_12>",
        "[gMASK]ANSWER",
        "assistant\n\nANSWER",
    ],
)
def test_markup_of_any_family_fails_unless_stable_has_it(says):
    assert "in its content" in probe_models(CHAT, Model(says), 1).description
    assert probe_models(Model(says), Model(says), 1).answer is Answer.YES


def test_evidence_names_each_field():
    blank = probe_models(CHAT, Model("", thinks="It is ANSWER."), 1)
    assert blank.samples[0].endswith('candidate: reasoning "It is Paris.", content "", finish stop (empty)')
    lost = probe_models(CHAT, Model(obeys=0), 1)
    assert """tool call "get_weather {'city': 'Oslo'}", finish tool_calls, usage 67+2=69""" in lost.samples[1]


@pytest.mark.parametrize(("status", "refusals"), [(400, 2), (500, 4)])
@pytest.mark.parametrize("stops_first", [False, True])
def test_stable_gets_few_requests_that_it_refuses(status, refusals, stops_first):
    model = Model(models=8, refuses=(("tools", status),))
    stable = Spy(model)
    assert probe_models(stable, model, 1, stops_first=stops_first).answer is Answer.YES
    assert stable.count("tools") == refusals


def test_stable_gets_no_grammar_if_the_candidate_does_well():
    stable = Spy(CHAT)
    assert probe_models(stable, CHAT, 1).answer is Answer.YES
    assert stable.count("tools") == stable.count("response_format") == 0


def test_request_that_ends_the_candidate_is_not_sent_to_stable():
    stable = Spy(CHAT)
    result = probe_models(stable, Spy(CHAT, dies_of="response_format"), 1)
    assert (result.answer, stable.count("response_format")) == (Answer.UNKNOWN, 0)
    assert result.description.endswith("write answerChanges: [noJsonSchema]")
    spared = probe_models(stable, Spy(CHAT, dies_of="response_format"), 1, probe=declare("noJsonSchema"))
    assert spared.answer is Answer.YES


def test_request_that_ended_the_recorded_stable_is_not_sent_to_the_candidate():
    stable, candidate = (Spy(CHAT, dies_of="response_format") for _ in range(2))
    assert probe_models(stable, candidate, 1, stops_first=True).answer is Answer.YES
    assert candidate.count("response_format") == 0


def test_record_of_an_earlier_release_fails_only_what_it_can_show():
    recorder = Recorder(connect(None, REASONER, Random(1)))
    run_probe(Probe(), recorder.send)
    record = recorder.fill(StableAnswers("probe", 1, ""), Probe(), "")
    readings = (replace(old, samples=("Paris",) * 10) for old in record.readings if not old.forms)
    record = replace(record, readings=tuple(readings))

    def judge(candidate):
        return run_probe(Probe(), replay_stable(record, connect(None, candidate, Random(1))))

    result = judge(replace(NO_TOOLS, says=TAGGED.says))
    assert (result.answer, "which stable's record lacks" in result.description) == (Answer.YES, True)
    assert 'stable: "Paris" (right)' in result.samples[0]
    assert judge(Model("", thinks="It is ANSWER.")).answer is Answer.NO


def test_slow_engine_that_never_ends_its_reasoning_is_reported():
    slow = replace(REASONER, token_seconds=0.2)
    result = probe_models(slow, replace(slow, thinks="MUSING"), 1)
    assert (result.answer, "ended in time" in result.description) == (Answer.YES, True)


def test_lack_of_time_does_not_pass_a_suspect():
    budget = iter(range(16 + 2 * 8 + 10 + 2))  # the shapes, to each revision in turn; trials and stories

    def send(*calls):
        if next(budget, None) is None:
            raise Stopped
        return connect(CHAT, REASONER, Random(1))(*calls)

    with pytest.raises(Stopped):
        run_probe(Probe(), send)


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"says": " ", "thinks": "It is so."}, "request mine: the candidate gives empty answers"),
        ({"says": TAGGED.says}, "write answerChanges: [reasoningInContent]"),
        ({"says": "Done.<|im_end|>"}, "write answerChanges: [templateTokens]"),
        ({"says": "Use List<String> or <vector>."}, "passes 1 request"),
        ({"thinks": "MUSING"}, "passes 1 request"),
    ],
)
def test_answer_to_a_users_request_is_judged_as_its_client_sees_it(changes, words):
    body = json.dumps({"messages": [{"role": "user", "content": "Hello"}]})

    def send(call, _):
        candidate = Model(**changes) if call.request.name == "request mine" else CHAT
        return connect(CHAT, candidate, Random(1))(call, call)

    assert words in run_probe(Probe(requests=(ProbeRequest("mine", Api.CHAT, body),)), send).description
