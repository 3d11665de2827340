"""Measure how far two revisions' token probabilities are apart on fixed prompts. It shows change, not harm.

The distance is the probability that moved between tokens, from 0 to 1. It is averaged along the common start
of two answers, and then over the prompts. After any edit, run `tests.bench.changed_answers` again.
"""

import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.rollout.state.stable_answers import fingerprint

LIMIT = 0.05
_NOISE_FACTOR = 2
_MAX_TOKENS = 8
_TOP = 5
_SCALE = 1000
"""Probabilities are whole thousandths, so a stored answer compares exactly like a fresh one."""
_MASKED = -9999
"""Engines send this log-probability in the place of minus infinity."""
_CONTROL_TOKEN = re.compile(r"<[^<>\s]+>")
_STORED = re.compile(r"(\w+)((?: \w+(?:,\w+:[0-9]{1,4})+)+);(.*)", re.DOTALL)

_PEOPLE = ("the cook", "a sailor", "the mayor", "a student", "the baker", "a nurse", "the tailor")
_DEEDS = ("repaired", "borrowed", "measured", "delivered", "inspected")
_THINGS = ("a ladder", "the fence", "a basket", "the clock", "a wagon", "the roof", "a barrel", "the gate")
_DIARY = (
    "Captain Mirela Voss came from Lisbon with a parrot named Biscuit. She hid a silver key under the piano, "
    "because she feared her cousin. She planned to open a school for divers.\n\n"
    + " ".join(f"On day {n}, {_PEOPLE[n % 7]} {_DEEDS[n % 5]} {_THINGS[n % 8]}." for n in range(1, 71))
    + "\n\n"
)
"""About 900 tokens, with the facts first. The long prompts share it, so an engine can cache it."""


class Prompt(NamedTuple):
    """A request for a chat model, and the start of a text for a base model."""

    chat: str
    completion: str
    is_long: bool = False

    def question(self, api: Api) -> str:
        """Return the prompt without the long text before it."""
        return self.chat if api is Api.CHAT else self.completion


PROMPTS = (
    Prompt("Suggest a name for a bakery.", "A good name for a bakery is"),
    Prompt("Why do leaves fall in autumn?", "Leaves fall in autumn because"),
    Prompt("Write the first line of a ghost story.", "The ghost story began:"),
    Prompt("Who are you?", "Let me introduce myself."),
    Prompt("Translate into French: The train is late.", "English: The train is late.\nFrench:"),
    Prompt("What is 17 times 23?", "To multiply 17 by 23,"),
    Prompt("Reverse a string in Python.", "def reverse(text):"),
    Prompt("Give me one tip for better sleep.", "One tip for better sleep is"),
    Prompt("Describe the sea in five words.", "That morning, the sea was"),
    Prompt("Tea or coffee? Choose one.", "Between tea and coffee, I"),
    Prompt("Invent a customer record in JSON.", '{"customer": {'),
    Prompt("Write a short poem about snow.", "A poem about snow:"),
    Prompt("My laptop does not start. Help!", "If a laptop does not start,"),
    Prompt("¿Qué puedo cocinar hoy?", "Hoy voy a cocinar"),
    Prompt("Say this politely: Go away.", 'A polite way to say "go away" is'),
    Prompt("Name three unusual animals.", "Three unusual animals are"),
    Prompt("What did the captain hide, and where?", "The captain had hidden", is_long=True),
    Prompt("Who is Biscuit?", "Biscuit was", is_long=True),
    Prompt("Name the captain and her home town.", "The captain's name was", is_long=True),
    Prompt("Guess what the captain does next.", "At last, the captain opened", is_long=True),
)
"""Most have many good answers, because a token that is certain hides a change."""


class _Position(NamedTuple):
    """A generated token and the likeliest tokens in its place. Tokens are fingerprints."""

    token: str
    top: tuple[tuple[str, int], ...]


@dataclass(frozen=True, slots=True)
class ScoredAnswer:
    sample: str
    positions: tuple[_Position, ...]


ScoredAnswers = Mapping[Prompt, ScoredAnswer | None]


class Difference(NamedTuple):
    """The distance for one prompt, with both samples."""

    distance: float
    prompt: Prompt
    stable: str
    candidate: str


@dataclass(frozen=True, slots=True)
class Comparison:
    short: float | None
    long: float | None
    """Like `short`, None if under half of these prompts could be compared."""
    differences: tuple[Difference, ...]
    """One for each compared prompt, the largest first."""

    @property
    def distance(self) -> float:
        """Return the larger mean, because some changes show only after a long prompt."""
        return max(self.short or 0, self.long or 0)


def build_body(api: Api, prompt: Prompt) -> Object:
    """Return a request without its model. Never add `echo` or `prompt_logprobs`: they crash some engines."""
    content = (_DIARY if prompt.is_long else "") + prompt.question(api)
    body: Object = {"temperature": 0, "max_tokens": _MAX_TOKENS}
    if api is Api.CHAT:
        message: Object = {"role": "user", "content": content}
        return {**body, "messages": [message], "logprobs": True, "top_logprobs": _TOP}
    return {**body, "prompt": content, "logprobs": _TOP}


def read_answer(events: Iterable[Json], sample: str) -> ScoredAnswer | None:
    """Read an untrusted response, up to its first unusable token. None means that it holds no evidence.

    A plain response is a single event. `sample` is its text, which the caller has made safe to publish.
    """
    positions: list[_Position] = []
    for token, top in _list_tokens(events):
        position = _read_position(token, top)
        if position is None or len(positions) == _MAX_TOKENS:
            break
        positions.append(position)
    return ScoredAnswer(sample, tuple(positions)) if positions else None


def compare(stable: ScoredAnswers, candidate: ScoredAnswers) -> Comparison | None:
    """Return None if too few prompts have evidence from both revisions."""
    differences = []
    for prompt in PROMPTS:
        if (old := stable.get(prompt)) and (new := candidate.get(prompt)):
            differences.append(Difference(_measure(old, new), prompt, old.sample, new.sample))
    short = _average(differences, is_long=False)
    long = _average(differences, is_long=True)
    if short is None and long is None:
        return None
    return Comparison(short, long, tuple(sorted(differences, reverse=True)))


def choose_limit(noise: Comparison | None = None) -> float:
    """Return the distance above which answers have changed. `noise` compares stable with itself."""
    return max(LIMIT, _NOISE_FACTOR * noise.distance) if noise else LIMIT


def encode_answers(api: Api, answers: ScoredAnswers) -> tuple[str, ...]:
    """Return a string for each answer with evidence: `request token,token:thousandths,... ...;sample`."""
    lines = []
    for prompt, answer in answers.items():
        if answer:
            words = [fingerprint(build_body(api, prompt))]
            for token, top in answer.positions:
                words.append(token + "".join(f",{name}:{share}" for name, share in top))
            lines.append(f"{' '.join(words)};{answer.sample}")
    return tuple(lines)


def decode_answers(api: Api, lines: Iterable[str]) -> dict[Prompt, ScoredAnswer]:
    """Skip damaged lines, and answers to requests that this release does not send."""
    prompts = {fingerprint(build_body(api, prompt)): prompt for prompt in PROMPTS}
    answers = {}
    for line in lines:
        if (match := _STORED.fullmatch(line)) and match[1] in prompts:
            positions = []
            for word in match[2].split():
                top = tuple((name, int(share)) for name, share in re.findall(r",(\w+):(\d+)", word))
                positions.append(_Position(word.partition(",")[0], top))
            answers[prompts[match[1]]] = ScoredAnswer(match[3], tuple(positions))
    return answers


def _list_tokens(events: Iterable[Json]) -> Iterator[tuple[Json, Sequence[tuple[Json, Json]]]]:
    for event in events:
        scores = at(next(iter(sequence(at(event, "choices"))), None), "logprobs")
        if entries := sequence(at(scores, "content")):  # chat, and llama.cpp's completions
            for entry in entries:
                options = sequence(at(entry, "top_logprobs"))
                yield at(entry, "token"), [(at(option, "token"), at(option, "logprob")) for option in options]
        else:
            tokens = sequence(at(scores, "tokens"))
            for token, top in zip(tokens, sequence(at(scores, "top_logprobs")), strict=False):
                yield token, list(mapping(top).items())


def _read_position(token: Json, top: Sequence[tuple[Json, Json]]) -> _Position | None:
    shares: Counter[str] = Counter()
    for name, logprob in top[: _TOP + 1]:  # vLLM may add the generated token
        if not isinstance(name, str) or not isinstance(logprob, int | float) or not logprob < 1 / _SCALE:
            return None
        if logprob > _MASKED:
            shares[_identify(name)] += round(math.exp(logprob) * _SCALE)
    # A lone token shows the sampler's choice, not the model's. Zeros, as under speculation, sum to over 1.
    if not isinstance(token, str) or len(shares) < 2 or not 0 < shares.total() < 1.05 * _SCALE:
        return None
    return _Position(_identify(token), tuple(shares.most_common(_TOP)))


def _identify(token: str) -> str:
    """Some engines spell out a control token, such as the end of an answer, and others leave it empty."""
    return fingerprint("" if _CONTROL_TOKEN.fullmatch(token) else token)[:4]


def _measure(stable: ScoredAnswer, candidate: ScoredAnswer) -> float:
    moved = []
    for old, new in zip(stable.positions, candidate.positions, strict=False):
        moved.append(max(_lost_probability(old, new), _lost_probability(new, old)))
        if old.token != new.token:  # from here on, they continue different texts
            break
    return fmean(moved)


def _lost_probability(before: _Position, after: _Position) -> float:
    """Return a lower bound: a token that is no longer listed may be just below the last listed one."""
    listed = dict(after.top)
    unlisted = max(0, min(*listed.values(), _SCALE - sum(listed.values())))
    return min(1, sum(max(0, share - listed.get(token, unlisted)) for token, share in before.top) / _SCALE)


def _average(differences: Sequence[Difference], *, is_long: bool) -> float | None:
    distances = [found.distance for found in differences if found.prompt.is_long == is_long]
    asked = sum(prompt.is_long == is_long for prompt in PROMPTS)
    return fmean(distances) if 2 * len(distances) >= asked else None
