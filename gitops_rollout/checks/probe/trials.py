"""Try whether one server keeps a promise of the API, such as a stop sequence. No I/O.

A trial compares a server only with itself, so it needs no particular wording and works across weights. Its
trigger comes from the server's own answer. Rounding changes answers even at temperature 0, so a difference
counts only if the answer that it is compared with can be repeated.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.probe import Api, Expectation
from gitops_rollout.checks.probe.conversation import FILLER, rejects_api
from gitops_rollout.checks.probe.form import EXCEEDS_CONTEXT
from gitops_rollout.checks.probe.grading import find_garbage, is_garbled
from gitops_rollout.checks.probe.markup import find_tokens, has_reasoning
from gitops_rollout.checks.probe.questions import NAME_QUESTIONS
from gitops_rollout.checks.probe.reading import MIN_TOKENS, build_body
from gitops_rollout.checks.probe.replies import Reply, describe_fault, quote

SUBJECTS = ("fruits", "birds", "rivers", "tools", "games", "colors", "trees", "cities")
"""Each trial of one promise has another subject."""
ANSWER_TOKENS = 40
_SAMPLED_TOKENS = 8
_SAMPLES = 3
_LATE_TOKENS = 24
_MIN_REPEATS = 3
_EXCHANGES = 5
_ALL_TURNS = 0.92
"""The share of the added words that must become tokens. One lost turn in ten leaves 0.9."""
_MOSTLY_INTACT = 0.7
_UNUSED_STOP = "@@@"


class Result(Enum):
    KEPT = auto()
    BROKEN = auto()
    UNCLEAR = auto()
    """The trial could not have shown a broken promise."""


class _Unanswered(Exception):
    def __init__(self, *, is_refusal: bool) -> None:
        super().__init__()
        self.is_refusal = is_refusal


@dataclass(slots=True)
class Respondent:
    """One revision's model."""

    api: Api
    send: Callable[[Object], Reply]
    max_tokens: int
    shown: str = ""
    """The evidence of the latest trial, as plain text."""
    _plain: dict[str, Reply] = field(default_factory=dict)
    _conversations: dict[int, Reply] = field(default_factory=dict)

    def run(self, trial: Trial, number: int) -> Result:
        try:
            return trial(self, number)
        except _Unanswered as error:
            return Result.BROKEN if error.is_refusal else Result.UNCLEAR

    def ask(self, prompt: str, tokens: int = 0, **fields: Json) -> Reply:
        """End the trial unless the request is served. It is broken if `fields` were refused."""
        reply = self.send(
            {**build_body(self.api, prompt, tokens or self.max_tokens), "stream": False, **fields}
        )
        fault = describe_fault(reply, Expectation())
        self.shown = quote(fault) or reply.sample
        if fault:
            is_refusal = (rejects_api(reply) or reply.status == 500) and not reply.withheld
            raise _Unanswered(
                is_refusal=is_refusal and bool(fields) and not EXCEEDS_CONTEXT.search(reply.error)
            )
        return reply

    def ask_plainly(self, prompt: str) -> Reply:
        """Return the answer without streaming or options, which several trials share."""
        if prompt not in self._plain:
            self._plain[prompt] = self.ask(prompt)
        return self._plain[prompt]

    def converse(self, number: int) -> Reply:
        """Return the answer to the last of many turns. A refusal counts only if a single turn is served."""
        self.ask_plainly(_ask_for_list(number))
        if number not in self._conversations:
            tokens = min(_LATE_TOKENS, self.max_tokens)
            self._conversations[number] = self.ask("", tokens, messages=_build_conversation(number, ""))
        self.shown = self._conversations[number].sample
        return self._conversations[number]


Trial = Callable[[Respondent, int], Result]


def try_stream(model: Respondent, number: int) -> Result:
    """A stream may lose its end only at the token limit, or only where the model ends it."""
    result = _compare_stream(model, _ask_for_list(number))
    if result is Result.BROKEN or not model.ask_plainly(_ask_for_list(number)).is_cut_off:
        return result
    brief = _compare_stream(model, NAME_QUESTIONS[number % len(NAME_QUESTIONS)].prompt(model.api))
    return result if brief is Result.UNCLEAR else brief


def _compare_stream(model: Respondent, prompt: str) -> Result:
    reply = model.ask_plainly(prompt)
    stream = model.ask(prompt, stream=True)
    # The comparison of forms names these faults better, and lets a user declare them.
    if find_garbage(reply) or _list_markup(reply) != _list_markup(stream):
        return Result.UNCLEAR
    whole, streamed = _read(reply), _read(stream)
    if streamed == whole:
        return Result.KEPT
    # Pieces may be lost at random, so that no two streams agree. Any other difference must be steady.
    for is_streamed in (False,) if _differs_by_pieces(whole, streamed) else (False, True) * 2:
        own, other = (streamed, whole) if is_streamed else (whole, streamed)
        if (again := _read(model.ask(prompt, stream=is_streamed))) != own:
            return Result.KEPT if again == other else Result.UNCLEAR
    common = next((n for n, pair in enumerate(zip(whole, streamed, strict=False)) if len({*pair}) > 1), None)
    start = max(0, (min(len(whole), len(streamed)) if common is None else common) - 20)
    model.shown = f'whole "{quote(whole[start:], 50)}", streamed "{quote(streamed[start:], 50)}"'
    return Result.BROKEN


def try_stop(model: Respondent, number: int, *, is_streamed: bool) -> Result:
    """A whole answer gets one word as the last of a list, and a stream gets two words as a string."""
    prompt = _ask_for_list(number)
    plain = _read(model.ask_plainly(prompt))
    words = [*re.finditer(r"\w+", plain)]
    ends = words[1:] if is_streamed else words
    spans = ((first.start(), last.end()) for first, last in zip(words[:-3], ends, strict=False))
    # An engine may return an empty answer in another form, so some text must come first.
    start, end = next(
        ((a, b) for a, b in spans if a > 2 and b - a > 2 and plain.find(plain[a:b]) == a), (0, 0)
    )
    if not (stop := plain[start:end]):
        return Result.UNCLEAR
    answer = _read(model.ask(prompt, stream=is_streamed, stop=stop if is_streamed else [_UNUSED_STOP, stop]))
    model.shown = f'{model.shown}, with stop "{quote(stop)}"'
    # Some engines stop in time, but keep the sequence.
    if len(re.findall(r"\w+", answer.partition(stop)[2])) > 1:
        return Result.BROKEN
    return Result.KEPT if plain[:end].startswith(answer) and len(answer) > start / 2 else Result.UNCLEAR


def try_many_turns(model: Respondent, number: int) -> Result:
    """Words are added to every turn, so the prompt grows less if any turn is dropped."""
    brief = model.converse(number).usage[0]
    full = model.ask("", 1, messages=_build_conversation(number, f"{FILLER} ")).usage[0] if brief else 0
    added = 2 * _EXCHANGES * len(FILLER.split())
    model.shown = f"{added} more words add {full - brief} prompt_tokens"
    if not 0 < brief < full:
        return Result.UNCLEAR
    return Result.KEPT if full - brief >= added * _ALL_TURNS else Result.BROKEN


def try_late_turn(model: Respondent, number: int) -> Result:
    if find_garbage(model.ask_plainly(_ask_for_list(number))):
        return Result.UNCLEAR
    return Result.BROKEN if is_garbled(model.converse(number)) else Result.KEPT


def try_token_limit(model: Respondent, number: int) -> Result:
    reply = model.ask(_ask_for_list(number), 2)
    # Unlike the usage counts, the words are not the server's own claim.
    if len(_read(reply).split()) > 4:
        return Result.BROKEN
    return Result.KEPT if reply.is_cut_off else Result.UNCLEAR


def try_repeatable(model: Respondent, number: int, *, fields: Object) -> Result:
    """The `fields` must make sampled answers equal that differ without them."""

    def sample(options: Object) -> str:
        prompt = f"Write one line of a surreal poem about {SUBJECTS[number]}."
        return _read(model.ask(prompt, _SAMPLED_TOKENS, **options))

    seen: set[str] = set()
    for _ in range(_SAMPLES):
        if (answer := sample({"temperature": 1, **fields})) in seen:
            return Result.UNCLEAR if sample({"temperature": 1}) == answer else Result.KEPT
        seen.add(answer)
    is_steady = len({sample({}) for _ in range(_SAMPLES)}) == 1
    return Result.BROKEN if is_steady else Result.UNCLEAR


def try_penalty(model: Respondent, number: int) -> Result:
    """A model is sure to go on with this repetition, so rounding rarely ends it."""
    prompt = "Repeat this exactly:" + f" {SUBJECTS[number]}," * 12

    def ask(**options: Json) -> str:
        return _read(model.ask(prompt, MIN_TOKENS, **options))

    words = re.findall(r"\w+", plain := ask())
    if len(words) - len({*words}) < _MIN_REPEATS:
        return Result.UNCLEAR
    if (penalised := ask(frequency_penalty=2)) == plain:
        return Result.BROKEN
    return Result.KEPT if ask(frequency_penalty=2) == penalised and ask() == plain else Result.UNCLEAR


def try_choices(model: Respondent, number: int) -> Result:
    try:
        reply = model.ask(_ask_for_list(number), 2, temperature=1, n=2)
    except _Unanswered:  # llama.cpp refuses more choices than it has slots
        return Result.UNCLEAR
    model.shown = f"{reply.choices} of 2 choices"
    return Result.KEPT if reply.choices == 2 else Result.BROKEN


def _ask_for_list(number: int) -> str:
    return f"List ten {SUBJECTS[number]}, each on its own line:"


def _build_conversation(number: int, filler: str) -> Json:
    """Each has another beginning, because some engines do not count the tokens that they have cached."""
    turns = [
        (role, f"{filler}{text} {day}.")
        for day in range(number + 1, number + 1 + _EXCHANGES)
        for role, text in (("user", "I walked on day"), ("assistant", "I have noted day"))
    ]
    turns.append(("user", f"What do you like about {SUBJECTS[number]}?"))
    return [{"role": role, "content": text} for role, text in turns]


def _read(reply: Reply) -> str:
    """Parsers trim a stream in other places, and the token limit may cut the last character in two."""
    return " ".join(filter(None, map(str.strip, (reply.reasoning, reply.content)))).rstrip("\ufffd").rstrip()


def _list_markup(reply: Reply) -> tuple[object, ...]:
    return has_reasoning(reply.content), find_tokens(reply.content, any_tag=True)


def _differs_by_pieces(first: str, second: str) -> bool:
    """Return whether one text is the other with a few pieces removed."""
    shorter, longer = sorted((first, second), key=len)
    remaining = iter(longer)
    return len(shorter) >= len(longer) * _MOSTLY_INTACT and all(char in remaining for char in shorter)
