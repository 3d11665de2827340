"""A chat model that applies every option of a request, and a probe of two of them without HTTP."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from random import Random

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.replies import Pair, Reply, parse_reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import ModelReport, StableAnswers, fingerprint

_COMMON = ("the", "of", "a", "and", "to", "in")
_NOUNS = ("river", "garden", "window", "letter", "market", "winter", "bridge", "kitchen", "teacher", "night")
_FACTS = {
    "France": "Paris",
    "months": "12",
    "Japan": "Tokyo",
    "Italy": "Rome",
    "Romeo": "Shakespeare",
    "dog called": "Biscuit",
}
_EVENTS = 264


@dataclass
class Writer:
    """A word is a token."""

    edit_body: Callable = dict
    edit_words: Callable = lambda words, _body: words
    edit_stream: Callable = list
    refuse: Callable = lambda _tokens: None
    """Returns a status for a prompt of this length, or None."""
    story_lengths: tuple = ()
    """Those of its first stories. Later ones have 400 words."""
    token_limit: int = 10**6
    context: int = 8192
    tokens_a_second: float = 20_000
    noise: float = 0
    """The chance that rounding changes an answer from each token on."""
    draw: Random = field(default_factory=lambda: Random(1))
    prompts: list = field(default_factory=list)
    """The tokens of each prompt that it has received."""

    def reply(self, call):
        if call.api is Api.MODELS:
            return Reply(models=("chat",), reports=(ModelReport(fingerprint("chat"), self.context),))
        if call.api is not Api.CHAT:
            return Reply(status=404)
        body = self.edit_body(call.body)
        prompt = " ".join(f"{turn['role']}: {turn['content']}" for turn in body["messages"])
        self.prompts.append(tokens := len(prompt.split()))
        if status := self.refuse(tokens):
            return Reply(status=status)
        words = self.edit_words(self._write(prompt, body), body)
        limit = body.get("max_tokens", self.token_limit)
        text = full = " ".join(words[:limit])
        stops = body.get("stop", [])
        for stop in [stops] if isinstance(stops, str) else stops:
            text = text.partition(stop)[0]
        ending = {"finish_reason": "length" if len(words) > limit and text == full else "stop"}
        pieces = re.findall(r"\s*\S+", text)
        usage = {
            "prompt_tokens": tokens,
            "completion_tokens": len(pieces),
            "total_tokens": tokens + len(pieces),
        }
        seconds = tokens / self.tokens_a_second
        if not body.get("stream"):
            choices = [{"message": {"content": text}, **ending}] * body.get("n", 1)
            return parse_reply(
                call.api, 200, [(0, json.dumps({"choices": choices, "usage": usage}))], seconds
            )
        events = [{"choices": [{"delta": {"content": piece}}]} for piece in self.edit_stream(pieces)]
        events.append({"choices": [ending], "usage": usage})
        lines = [*(f"data: {json.dumps(event)}" for event in events[:_EVENTS]), "data: [DONE]"]
        return parse_reply(call.api, 200, [(seconds, line) for line in lines], seconds)

    def _write(self, prompt, body):
        if fact := next((fact for key, fact in _FACTS.items() if key in prompt[-40:]), None):
            return ["It", "is", fact, "."]
        if "Repeat this" in prompt:
            return [prompt.split()[-1]] * (3 if body.get("frequency_penalty") else 12)
        length = 60
        if "story of" in prompt:
            length, *later = self.story_lengths or (400,)
            self.story_lengths = tuple(later)
        is_sampled = body.get("temperature") == 1 and body.get("top_p", 1) > 0.1
        draw = Random(f"{prompt} {body.get('seed', self.draw.random()) if is_sampled else ''}")
        words = []
        for position in range(length):
            draw = self.draw if self.noise and self.draw.random() < self.noise else draw
            words.append(draw.choice(_NOUNS if position % 2 else _COMMON))
        return words


def connect(stable, candidate):
    def send(stable_call, call):
        reply = candidate.reply(call)
        is_called = stable and not stable_call.is_skipped
        return Pair(stable.reply(stable_call) if is_called else replace(reply, is_stand_in=True), reply)

    return send


def record(stable, probe):
    recorder = Recorder(connect(None, stable))
    assert run_probe(probe, recorder.send).answer is Answer.YES
    return recorder.fill(StableAnswers("probe", 1, ""), probe, "")


def probe_writers(stable, candidate, *, stops_first=False, circumstances=None, **settings):
    probe = Probe(**settings)
    send = connect(stable, candidate)
    if stops_first:
        send = replay_stable(record(stable, probe), connect(None, candidate))
    return run_probe(probe, send, circumstances=circumstances or Circumstances())
