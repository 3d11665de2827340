"""Count the probe's verdicts on simulated models: `python -m tests.bench.answers FIRST_SEED RUNS [PATTERN]`.

The parser, the judge and the record of stable are the product's. Only a candidate that passes gets traffic.

Half of the runs compare with a record of stable. Report only seeds that were not used to develop the rules.

The arguments `940000 1000 'weaker|by luck|^leaks|^reasons in half|^calls tools'` select the seven sound kinds
whose answers vary. The one that fails by chance knows 70 % of the answers, where stable knows 95 %.
"""

import base64
import json
import math
import re
import string
import struct
import sys
from collections import Counter
from dataclasses import dataclass, field, replace
from itertools import chain
from random import Random

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.questions import QUESTIONS
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, parse_reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import StableAnswers

_ANSWERS = ("Paris", "12", "Tokyo", "4", "cold", "24", "Rome", "7", "Shakespeare", "Berlin")
_THOUGHT = "Okay, the user is asking a simple question. I should recall what I know and check it once more."


@dataclass(frozen=True)
class Model:
    """A simulated engine. In its texts, ANSWER, SALAD and MUSING are filled in."""

    says: str = "The answer is ANSWER."
    thinks: str = ""
    knows: float = 0.95
    """The chance of a right answer, drawn anew for each revision and question."""
    garbage: str | None = None
    """Replaces `says` from `breaks_at` words of prompt, in the last listed model, with chance `share`."""
    breaks_at: int = 0
    share: float = 1
    api: Api = Api.CHAT
    models: int = 1
    context: int = 8192
    token_seconds: float = 0.02
    spoil: object = list
    """Changes a vector, or the list of scores."""
    ponders: float = 1
    """The chance that it reasons."""
    reasoning_fields: tuple = ("reasoning",)
    finishes: tuple = ("stop", "tool_calls")
    tool_tokens: int = field(default=60, kw_only=True)
    """The tokens that its chat template adds for a tool."""
    usage: object = lambda prompt, completion: (prompt, completion, prompt + completion)
    obeys: float = 1
    """The chance that it calls an offered tool, or follows a schema."""
    call: str = '{"city": "Oslo"}'
    call_id: str = "call_1"
    call_in_content: bool = False
    json: str = '{"answer": "ANSWER"}'
    refuses: tuple = ()
    """Pairs of a field of the request and the status that it causes."""
    unstreamed: object = None
    """The model that answers requests without `stream`."""

    def reply(self, call, draw):
        if self.unstreamed and call.api.generates and not call.body.get("stream"):
            return self.unstreamed.reply(call, draw)
        if call.api is Api.MODELS:
            return Reply(models=tuple(map(str, range(self.models))))
        if call.api is not self.api:
            return Reply(status=404)
        if call.api.generates:
            return self._generate(call.body, draw)
        if call.api is Api.RERANK:
            scores = self.spoil([Random(text).random() for text in call.body["documents"]])
            entries = [{"relevance_score": score} for score in scores]
        else:
            texts = call.body["input"] if isinstance(call.body["input"], list) else [call.body["input"]]
            vectors = [[own.gauss() + draw.gauss(0, 0.1) for _ in range(384)] for own in map(Random, texts)]
            entries = [{"embedding": self.spoil(vector)} for vector in vectors]
        return parse_reply(call.api, 200, [(0, json.dumps({"data": entries}))], 0.1)

    def _generate(self, body, draw):
        limit = body.get("max_tokens", 264)  # the client hangs up on a longer stream
        prompt = body.get("prompt") or " ".join(str(message["content"]) for message in body["messages"])
        words = len(prompt.split())
        if words + limit > self.context:
            return Reply(status=400, error="exceeds the context length")
        if refusal := next((status for name, status in self.refuses if name in body), None):
            return Reply(status=refusal)
        known = zip(QUESTIONS, _ANSWERS, strict=True)
        answer = next((right for question, right in known if prompt.endswith(question[:2])), "one, two")
        answer = answer if draw.random() < self.knows else "unclear"
        is_hit = words >= self.breaks_at and int(body["model"]) == self.models - 1
        is_broken = self.garbage is not None and is_hit and draw.random() < self.share
        thinks = self.thinks if draw.random() < self.ponders else ""
        content = self.garbage if is_broken else self.says
        if "response_format" in body and self.json and draw.random() < self.obeys:
            content = self.json
        calls = "tools" in body and draw.random() < self.obeys
        if calls:
            content = self.call if self.call_in_content else ""
        deltas = [
            dict.fromkeys(names, token)
            for names, text in ((self.reasoning_fields, thinks), (("content",), content))
            for token in re.findall(r"\s?\S{1,8}|\s", _fill(text, answer, draw))
        ]
        if calls and not self.call_in_content:
            function = {"name": "get_weather", "arguments": self.call}
            deltas.append({"tool_calls": [{"id": self.call_id, "function": function}]})
        words += self.tool_tokens * ("tools" in body)
        return self._respond(body, deltas[:limit], words)

    def _respond(self, body, deltas, words):
        seconds = len(deltas) * self.token_seconds
        if seconds > Probe().timeout:
            return Reply(Ending.TIMED_OUT, seconds=Probe().timeout)
        finish = self.finishes[any("tool_calls" in delta for delta in deltas)]
        last = {"finish_reason": "length" if len(deltas) == body.get("max_tokens") else finish}
        counts = self.usage(words, len(deltas) + 1)
        usage = dict(zip(("prompt_tokens", "completion_tokens", "total_tokens"), counts, strict=False))
        if body.get("stream"):
            events = [{"choices": [choice]} for choice in (*({"delta": delta} for delta in deltas), last)]
            events += [{"choices": [], "usage": usage}] if "stream_options" in body else []
            return parse_reply(
                self.api, 200, [(0.1, f"data: {json.dumps(event)}") for event in events], seconds
            )
        message = {}
        for name, value in chain.from_iterable(map(dict.items, deltas)):
            message[name] = message[name] + value if name in message else value
        document = {"choices": [{"message": message, **last}], "usage": usage}
        return parse_reply(self.api, 200, [(0, json.dumps(document))], seconds)


def _fill(text, answer, draw):
    def random_word():
        return "".join(draw.choices(string.ascii_letters + "_(12", k=draw.randint(2, 12)))

    text = re.sub("SALAD", lambda _: " ".join(random_word() for _ in range(256)), text)
    text = re.sub("MUSING", lambda _: " ".join(f"is it {random_word()}?" for _ in range(99)), text)
    return text.replace("ANSWER", answer)


def _encode(vector):
    return base64.b64encode(struct.pack(f"<{len(vector)}f", *vector)).decode()


def _changed(stable, **changes):
    return stable, replace(stable, **changes)


CHAT = Model()
BASE = Model(
    " ANSWER. MUSING", api=Api.COMPLETIONS, knows=0.7, garbage=" one of the best in town," * 20, share=0.3
)
REASONER = Model(thinks=_THOUGHT)
GUARD = Model("safe")
EMBEDDER = Model(api=Api.EMBEDDINGS)
RERANKER = Model(api=Api.RERANK)
TAGGED = Model(f"<think>{_THOUGHT}</think>The answer is ANSWER.")
NO_TOOLS = Model(refuses=(("tools", 400),))
MARKS = "!" * 2048
ENDLESS = "It is ANSWER." + " So MUSING" * 5
GOOD = {
    "identical": (CHAT, CHAT),
    "another, weaker model": (CHAT, Model("**ANSWER**", knows=0.7)),
    "right half of the time, by luck": _changed(Model(knows=0.5)),
    "base model that sometimes loops": (BASE, BASE),
    "base model that repeats its answer": (CHAT, Model("The answer is ANSWER. " * 99)),
    "reasons beyond 256 tokens, in a field": (REASONER, Model(thinks="MUSING")),
    "reasons beyond 256 tokens, in tags": (TAGGED, Model("<think>MUSING</think>It is ANSWER.")),
    "reasons beyond 256 tokens, unmarked": (CHAT, Model(f"{_THOUGHT} MUSING It is ANSWER.")),
    "reasons beyond a short context": (REASONER, Model(thinks="MUSING MUSING", context=600)),
    "reasons for longer than a slow engine allows": _changed(
        Model(thinks=_THOUGHT, token_seconds=0.2), thinks="MUSING"
    ),
    "reasons in half of the answers": _changed(replace(REASONER, ponders=0.5)),
    "reasons under both names": _changed(REASONER, reasoning_fields=("reasoning", "reasoning_content")),
    "has reasoning in its content, like stable": (TAGGED, TAGGED),
    "leaks a token in half of the answers, like stable": _changed(
        Model(garbage="ANSWER<|im_end|>", share=0.5)
    ),
    "never stops in half of the answers, like stable": _changed(Model(garbage=ENDLESS, share=0.5)),
    "answers in HTML": (CHAT, Model("<p>It is <b>ANSWER</b>.</p>")),
    "calls tools half of the time, like stable": _changed(Model(obeys=0.5)),
    "calls tools rarely, like stable": _changed(Model(obeys=0.25)),
    "calls tools less often than stable": (Model(obeys=0.95), Model(obeys=0.6)),
    "refuses tools, like stable": (NO_TOOLS, NO_TOOLS),
    "refuses tools that stable ignores": (Model(obeys=0), NO_TOOLS),
    "gains tools and usage counts": (replace(NO_TOOLS, usage=lambda *_: ()), CHAT),
    "guard model": _changed(GUARD, says="unsafe\nS1"),
    "code model": (CHAT, Model(f"```python\n# {'-' * 70}\nprint('ANSWER')\n```")),
    "Japanese model": (CHAT, Model("クイズの答えはANSWERです。")),
    "short context": _changed(CHAT, context=600),
    "one token a second": _changed(Model("Sure, MUSING", token_seconds=1)),
    "32 adapters": _changed(Model(models=32)),
    "repair of a garbled stable": (Model(MARKS), CHAT),
    "noisy vectors, in base64": _changed(EMBEDDER, spoil=_encode),
    "reranker": (RERANKER, RERANKER),
}
BAD = {
    "one token": (CHAT, Model(MARKS)),
    "one token after the right answer": (CHAT, Model(f"ANSWER{MARKS}")),
    "one token, base model": _changed(BASE, garbage=" the" * 99, share=1),
    "one token, one a second": _changed(Model(token_seconds=1), says=MARKS),
    "one phrase": (GUARD, Model("I am a person who is here. " * 99)),
    "blanks": (CHAT, Model("\n" * 256)),
    "no token": (CHAT, Model("")),
    "answer in the reasoning": (CHAT, Model("", thinks="The answer is ANSWER.")),
    "answer in the reasoning, and a blank": _changed(REASONER, says="\n\n", thinks="It is ANSWER."),
    "answer in long reasoning": _changed(Model(thinks="MUSING It is ANSWER."), says=""),
    "blank, unstreamed": (CHAT, Model(unstreamed=Model(""))),
    "garbled, unstreamed": (CHAT, Model(unstreamed=Model("The \ufffd\ufffd is ANSWER."))),
    "server error, unstreamed": (CHAT, Model(unstreamed=Model(refuses=(("messages", 500),)))),
    "undecodable": (CHAT, Model("The \ufffd\ufffd is ANSWER.")),
    "random tokens": (CHAT, Model("SALAD")),
    "random tokens, guard model": (GUARD, Model("SALAD")),
    "random scripts": (GUARD, Model("tion数据 прав ال getId 했다")),
    "fluent and wrong": _changed(CHAT, knows=0),
    "only after a long prompt": _changed(CHAT, garbage="SALAD", breaks_at=2048),
    "only after a long prompt, short context": _changed(Model(context=2048), garbage=MARKS, breaks_at=512),
    "one token in the reasoning": _changed(REASONER, thinks="!" * 99),
    "random tokens in the reasoning": (REASONER, Model("<think>SALAD")),
    "one of 32 adapters": _changed(Model(models=32), garbage="SALAD"),
    "null vectors": _changed(EMBEDDER, spoil=lambda _: [None] * 384),
    "one NaN, in base64": _changed(EMBEDDER, spoil=lambda vector: _encode([math.nan, *vector[1:]])),
    "zero vectors": _changed(EMBEDDER, spoil=lambda _: [0] * 384),
    "one vector for every text": _changed(EMBEDDER, spoil=lambda _: [*range(384)]),
    "half the length": _changed(EMBEDDER, spoil=lambda vector: vector[:192]),
    "constant scores": _changed(RERANKER, spoil=lambda scores: [0.5] * len(scores)),
    "NaN scores": _changed(RERANKER, spoil=lambda scores: [math.nan] * len(scores)),
}
RAW_CALL = {"call_in_content": True, "call": '<tool_call>{"name": "get_weather"}</tool_call>'}
CHANGED = {
    "starts to reason": (CHAT, REASONER, "newReasoning"),
    "stops reasoning": (REASONER, CHAT, "noReasoning"),
    "lost reasoning parser": (REASONER, TAGGED, "noReasoning, reasoningInContent"),
    "lost parser, cut off before the tag": (REASONER, Model(f"{_THOUGHT} MUSING ANSWER"), "noReasoning"),
    "reasoning in both fields": (*_changed(REASONER, says=f"{_THOUGHT} ANSWER"), "reasoningInContent"),
    "Harmony without its tokens": (
        CHAT,
        Model("analysisEasy.assistantfinalIt is ANSWER"),
        "reasoningInContent",
    ),
    "renamed reasoning field": (
        replace(REASONER, reasoning_fields=("reasoning", "reasoning_content")),
        REASONER,
        "renamedToReasoning",
    ),
    "template token": (CHAT, Model("It is ANSWER.<|im_end|>"), "templateTokens"),
    "template token beside stable's tags": (*_changed(TAGGED, says=f"{TAGGED.says}</s>"), "templateTokens"),
    "template token, unstreamed": (CHAT, Model(unstreamed=Model("ANSWER<end_of_turn>")), "templateTokens"),
    "template token in one of 32 adapters": (
        *_changed(Model(models=32), garbage="ANSWER[/INST]"),
        "templateTokens",
    ),
    "never stops": (CHAT, Model(ENDLESS), "noStop"),
    "never stops reasoning": (
        REASONER,
        Model(thinks=ENDLESS, token_seconds=0.01),
        "noStop",
    ),
    "tool call ends with stop": (CHAT, Model(finishes=("stop", "stop")), "otherFinishReason"),
    "no usage": (CHAT, Model(usage=lambda *_: ()), "noUsage"),
    "no usage in streams": (CHAT, Model(usage=lambda *_: (), unstreamed=CHAT), "noUsage"),
    "no prompt tokens": (CHAT, Model(usage=lambda _, count: (0, count, count)), "noUsage"),
    "inflated usage": (CHAT, Model(usage=lambda own, count: (own, 50 * count, own + 50 * count)), "noUsage"),
    "refuses tools": (CHAT, NO_TOOLS, "noTools"),
    "refuses tools that stable often calls": (Model(obeys=0.9), NO_TOOLS, "noTools"),
    "ignores tools": (CHAT, Model(obeys=0), "noJsonSchema, noTools"),
    "lost tool parser": (CHAT, Model(**RAW_CALL), "noTools"),
    "lost tool parser in streams": (CHAT, Model(**RAW_CALL, unstreamed=CHAT), "noTools"),
    "broken arguments": (CHAT, Model(call='{"city": "Oslo"}}'), "noTools"),
    "no arguments": (CHAT, Model(call="{}"), "noTools"),
    "no id of the call": (CHAT, Model(call_id=""), "noTools"),
    "fails on a schema": (CHAT, Model(refuses=(("response_format", 500),)), "noJsonSchema"),
    "JSON in a code block": (CHAT, Model(json=f"```json\n{CHAT.json}\n```"), "noJsonSchema"),
    "other JSON": (CHAT, Model(json='{"capital": "ANSWER"}'), "noJsonSchema"),
}
"""Changes of form, with the declarations that the failure must advise."""
INTERMITTENT = {
    "one token, in half of the answers": _changed(CHAT, garbage=MARKS, share=0.5),
    "template token in 80 % of the answers": _changed(CHAT, garbage="ANSWER<|im_end|>", share=0.8),
    "lost tool parser, where stable calls 80 % of the time": _changed(Model(obeys=0.8), **RAW_CALL),
}


def connect(stable, candidate, draw):
    def send(call, _):
        reply = candidate.reply(call, draw)
        is_called = stable and not call.is_skipped
        return Pair(stable.reply(call, draw) if is_called else replace(reply, is_stand_in=True), reply)

    return send


def probe_models(stable, candidate, seed, *, stops_first=False, probe=None):
    draw = Random(seed)
    send = connect(stable, candidate, draw)
    if stops_first:
        recorder = Recorder(connect(None, stable, draw))
        assert run_probe(Probe(), recorder.send).answer is Answer.YES
        record = recorder.fill(StableAnswers("probe", 1, ""), Probe(), "")
        send = replay_stable(record, connect(None, candidate, draw))
    return run_probe(probe or Probe(), send, nonce=str(seed))


def main(first_seed, runs, pattern=""):
    print("| Candidate | Is | Passed | Failed | Held |\n|---|---|---|---|---|")
    for kind, cases in (("good", GOOD), ("bad", BAD), ("changed", CHANGED), ("intermittent", INTERMITTENT)):
        for name, models in cases.items():
            if not re.search(pattern, name):
                continue
            seeds = range(first_seed, first_seed + runs)
            counts = Counter(probe_models(*models[:2], seed, stops_first=seed % 2).answer for seed in seeds)
            print(
                f"| {name} | {kind} | {counts[Answer.YES]} | {counts[Answer.NO]} | {counts[Answer.UNKNOWN]} |"
            )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:3]), *sys.argv[3:])
