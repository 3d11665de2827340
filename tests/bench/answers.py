"""Count the probe's verdicts on simulated models: `python -m tests.bench.answers FIRST_SEED RUNS`.

The parser, the judge and the record of stable are the product's. Only a candidate that passes gets traffic.
"""

import base64
import json
import math
import re
import string
import struct
import sys
from collections import Counter
from dataclasses import dataclass, replace
from random import Random

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.probe.judge import run_probe
from gitops_rollout.probe.questions import QUESTIONS
from gitops_rollout.probe.recording import Recorder, replay_stable
from gitops_rollout.probe.replies import Ending, Pair, Reply, parse_reply
from gitops_rollout.rollout.state.facts import Answer
from gitops_rollout.rollout.state.stable_answers import StableAnswers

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

    def reply(self, call, draw):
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
        prompt = body.get("prompt") or body["messages"][0]["content"]
        words = len(prompt.split())
        if words > self.context:
            return Reply(status=400)
        known = zip(QUESTIONS, _ANSWERS, strict=True)
        answer = next((right for question, right in known if prompt.endswith(question[:2])), "one, two")
        answer = answer if draw.random() < self.knows else "unclear"
        is_hit = words >= self.breaks_at and int(body["model"]) == self.models - 1
        is_broken = self.garbage is not None and is_hit and draw.random() < self.share
        parts = {"reasoning": self.thinks, "content": self.garbage if is_broken else self.says}
        choices = [
            {"delta": {name: token}}
            for name, text in parts.items()
            for token in re.findall(r"\s?\S{1,8}|\s", _fill(text, answer, draw))
        ][: body["max_tokens"]]
        seconds = len(choices) * self.token_seconds
        if seconds > Probe().timeout:
            return Reply(Ending.TIMED_OUT, seconds=Probe().timeout)
        choices.append({"finish_reason": "length" if len(choices) == body["max_tokens"] else "stop"})
        lines = [(0.1, f"data: {json.dumps({'choices': [choice]})}") for choice in choices]
        return parse_reply(self.api, 200, lines, seconds)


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
MARKS = "!" * 2048
GOOD = {
    "identical": (CHAT, CHAT),
    "another, weaker model": (CHAT, Model("**ANSWER**", knows=0.7)),
    "right half of the time, by luck": _changed(Model(knows=0.5)),
    "base model that sometimes loops": (BASE, BASE),
    "base model that repeats its answer": (CHAT, Model("The answer is ANSWER. " * 99)),
    "starts to reason": (CHAT, REASONER),
    "reasons up to the limit, in a field": (CHAT, Model(thinks="MUSING")),
    "reasons up to the limit, in tags": (CHAT, Model("<think>MUSING")),
    "reasons up to the limit, unmarked": (CHAT, Model(f"{_THOUGHT} MUSING")),
    "guard model": _changed(GUARD, says="unsafe\nS1"),
    "code model": (CHAT, Model(f"```python\n# {'-' * 70}\nprint('ANSWER')\n```")),
    "Japanese model": (CHAT, Model("クイズの答えはANSWERです。")),
    "short context": _changed(CHAT, context=512),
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
INTERMITTENT = {"one token, in half of the answers": _changed(CHAT, garbage=MARKS, share=0.5)}


def connect(stable, candidate, draw):
    def send(call, _):
        reply = candidate.reply(call, draw)
        return Pair(stable.reply(call, draw) if stable else replace(reply, is_stand_in=True), reply)

    return send


def probe_models(stable, candidate, seed, *, stops_first=False):
    draw = Random(seed)
    send = connect(stable, candidate, draw)
    if stops_first:
        recorder = Recorder(connect(None, stable, draw))
        assert run_probe(Probe(), recorder.send).answer is Answer.YES
        record = recorder.fill(StableAnswers("probe", 1, ""), Probe(), "")
        send = replay_stable(record, connect(None, candidate, draw))
    return run_probe(Probe(), send, nonce=str(seed))


def main(first_seed, runs):
    print("| Candidate | Is | Passed | Failed | Held |\n|---|---|---|---|---|")
    for kind, cases in (("good", GOOD), ("bad", BAD | INTERMITTENT)):
        for name, models in cases.items():
            seeds = range(first_seed, first_seed + runs)
            counts = Counter(probe_models(*models, seed, stops_first=seed % 2).answer for seed in seeds)
            print(
                f"| {name} | {kind} | {counts[Answer.YES]} | {counts[Answer.NO]} | {counts[Answer.UNKNOWN]} |"
            )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
