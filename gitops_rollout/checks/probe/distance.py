"""Measure how far two revisions' answers to the `scored_prompts` are apart. It shows change, not harm.

A prompt's distance is from 0 to 1. With log-probabilities, it is the probability that moved between tokens,
averaged along the common start of both answers. Without them, it is the share of the text after that start.
The prompts are averaged in groups, each with its limit. After any edit, run `tests.bench.changed_answers` and
`tests.bench.probe_cases` again.
"""

import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile
from statistics import fmean
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.checks.probe.scored_prompts import MAX_TOKENS, PROMPTS, TOP, Prompt, Shape, build_body
from gitops_rollout.planner.state.stable_answers import fingerprint

LIMIT = 0.05
_TEXT_LIMIT = 0.35
_NOISE_FACTOR = 2
_SAMPLER_DISTANCE = 0.2
"""The least distance of an answer that changes although its probabilities do not."""
_SCALE = 1000
"""Probabilities are whole thousandths, so a stored answer compares exactly like a fresh one."""
_TIE = 20
_MANY = 8
"""The number of prompts whose mean evens out rounding."""
_MASKED = -9999
"""Engines send this log-probability in the place of minus infinity."""
_CONTROL_TOKEN = re.compile(r"<[^<>\s]+>")
_STORED = re.compile(r"(\w+)((?: \w+(?:,\w+:[0-9]{1,4})+)+);(.*)", re.DOTALL)
_STORED_TEXT = re.compile(r"(\w+)#([0-9]{1,6});(.*)", re.DOTALL)


class _Position(NamedTuple):
    """A generated token and the likeliest tokens in its place. Tokens are fingerprints."""

    token: str
    top: tuple[tuple[str, int], ...]


@dataclass(frozen=True, slots=True)
class ScoredAnswer:
    sample: str
    positions: tuple[_Position, ...]
    """Empty without log-probabilities."""
    prompt_tokens: int = 0


REFUSED = ScoredAnswer("", ())
"""Stands in a record for a request that stable did not serve."""
ScoredAnswers = Mapping[Prompt, ScoredAnswer | None]


class Difference(NamedTuple):
    """The distance for one prompt, with both samples."""

    distance: float
    prompt: Prompt
    stable: str
    candidate: str


class Group(NamedTuple):
    """The mean distance of some prompts."""

    distance: float
    limit: float
    label: str = ""
    """Completes "the answers differ …"."""


@dataclass(frozen=True, slots=True)
class Comparison:
    short: float | None
    long: float | None
    """Like `short`, None if under half of these prompts could be compared."""
    differences: tuple[Difference, ...]
    """One for each compared prompt, the largest first."""
    by_text: bool = False
    groups: tuple[Group, ...] = ()
    """A change that shows only in a few prompts would vanish in the mean of all."""

    @property
    def distance(self) -> float:
        """Return the larger mean, because some changes show only after a long prompt."""
        return max(self.short or 0, self.long or 0)


def read_answer(events: Iterable[Json], sample: str) -> ScoredAnswer | None:
    """Read an untrusted response, up to its first unusable token. None means that it holds no evidence.

    A plain response is a single event. `sample` is its text, which the caller has made safe to publish.
    """
    positions: list[_Position] = []
    for token, top in _list_tokens(events):
        position = _read_position(token, top)
        if position is None or len(positions) == MAX_TOKENS:
            break
        positions.append(position)
    return ScoredAnswer(sample, tuple(positions)) if positions else None


def compare(stable: ScoredAnswers, candidate: ScoredAnswers, *, by_text: bool = False) -> Comparison | None:
    """Return None if too few prompts have evidence from both revisions."""
    differences = []
    recounted = []
    usual = min(_find_largest_detour(stable), _find_largest_detour(candidate))
    for prompt in PROMPTS:
        old = stable.get(prompt)
        new = candidate.get(prompt)
        if not old or not new or not (old.sample if by_text else old.positions and new.positions):
            continue
        distance = _measure_text(old, new) if by_text else _measure(old, new, usual)
        differences.append(Difference(distance, prompt, old.sample, new.sample))
        if 0 != old.prompt_tokens != new.prompt_tokens != 0:
            recounted.append(distance)
    short = _average(differences, is_long=False)
    long = _average(differences, is_long=True)
    if short is None and long is None:
        return None
    groups = (_group_texts if by_text else _group_probabilities)(short, long, differences, recounted)
    return Comparison(short, long, tuple(sorted(differences, reverse=True)), by_text, tuple(groups))


def _group_probabilities(
    short: float | None, long: float | None, differences: Sequence[Difference], recounted: Sequence[float]
) -> Iterator[Group]:
    yield Group(max(short or 0, long or 0), LIMIT)
    for shape in Shape:
        if shape and (distances := [found.distance for found in differences if found.prompt.shape is shape]):
            yield Group(fmean(distances), (3 if len(distances) > 1 else 6) * LIMIT, shape)
    if recounted:  # the model gets other input, so rounding is not the only explanation
        limit = LIMIT / 2 if len(recounted) >= _MANY else 2 * LIMIT
        yield Group(fmean(recounted), limit, "where prompt_tokens have changed")


def _group_texts(
    short: float | None, long: float | None, _: Sequence[Difference], recounted: Sequence[float]
) -> Iterator[Group]:
    yield Group(short or 0, _TEXT_LIMIT)
    yield Group(long or 0, 2 * _TEXT_LIMIT, "after a long text")
    if len(recounted) > 1:
        limit = _TEXT_LIMIT if len(recounted) >= _MANY else 2 * _TEXT_LIMIT
        yield Group(fmean(recounted), limit, "where prompt_tokens have changed")


def choose_limit(noise: Comparison | None = None) -> float:
    """Return the distance above which answers have changed. `noise` compares stable with itself."""
    if noise is None:
        return LIMIT
    if noise.by_text:
        return max(_TEXT_LIMIT, _NOISE_FACTOR * (noise.short or 0))
    return max(LIMIT, _NOISE_FACTOR * noise.distance)


def find_worst_group(comparison: Comparison, noise: Comparison | None = None) -> Group:
    """Return the first group above its limit, or else that of all prompts. Noise raises all limits alike."""
    overall = comparison.groups[0]
    factor = choose_limit(noise) / overall.limit if noise else 1
    groups = [group._replace(limit=group.limit * factor) for group in comparison.groups]
    if noise is not None:
        floors = {group.label: _NOISE_FACTOR * group.distance for group in noise.groups}
        groups = [
            group._replace(limit=max(group.limit, floors.get(group.label, floors[""]))) for group in groups
        ]
    return next((group for group in groups if group.distance > group.limit), groups[0])


def encode_answers(api: Api, answers: ScoredAnswers) -> tuple[str, ...]:
    """Return a string for each answer with scores: `request token,token:thousandths,... ...;sample`."""
    lines = []
    for prompt, answer in answers.items():
        if answer and answer.positions:
            words = [fingerprint(build_body(api, prompt))]
            for token, top in answer.positions:
                words.append(token + "".join(f",{name}:{share}" for name, share in top))
            lines.append(f"{' '.join(words)};{answer.sample}")
    return tuple(lines)


def encode_texts(api: Api, answers: Mapping[Prompt, ScoredAnswer]) -> tuple[str, ...]:
    """Return a string for each answer: `request#prompt_tokens;sample`."""
    return tuple(
        f"{fingerprint(build_body(api, prompt))}#{answer.prompt_tokens};{answer.sample}"
        for prompt, answer in answers.items()
    )


def decode_answers(api: Api, lines: Iterable[str], texts: Iterable[str] = ()) -> dict[Prompt, ScoredAnswer]:
    """Skip damaged lines, and answers to requests that this release does not send."""
    prompts = {fingerprint(build_body(api, prompt)): prompt for prompt in PROMPTS}
    answers = {}
    for line in texts:
        if (match := _STORED_TEXT.fullmatch(line)) and match[1] in prompts:
            answers[prompts[match[1]]] = ScoredAnswer(match[3], (), int(match[2]))
    for line in lines:
        if (match := _STORED.fullmatch(line)) and match[1] in prompts:
            positions = []
            for word in match[2].split():
                top = tuple((name, int(share)) for name, share in re.findall(r",(\w+):(\d+)", word))
                positions.append(_Position(word.partition(",")[0], top))
            prompt = prompts[match[1]]
            answers[prompt] = ScoredAnswer(
                match[3], tuple(positions), answers.get(prompt, REFUSED).prompt_tokens
            )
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
    for name, logprob in top[: TOP + 1]:  # vLLM may add the generated token
        if not isinstance(name, str) or not isinstance(logprob, int | float) or not logprob < 1 / _SCALE:
            return None
        if logprob > _MASKED:
            shares[_identify(name)] += round(math.exp(logprob) * _SCALE)
    # A lone token shows the sampler's choice, not the model's. Zeros, as under speculation, sum to over 1.
    if not isinstance(token, str) or len(shares) < 2 or not 0 < shares.total() < 1.05 * _SCALE:
        return None
    return _Position(_identify(token), tuple(shares.most_common(TOP)))


def _identify(token: str) -> str:
    """Some engines spell out a control token, such as the end of an answer, and others leave it empty."""
    return fingerprint("" if _CONTROL_TOKEN.fullmatch(token) else token)[:4]


def _measure(stable: ScoredAnswer, candidate: ScoredAnswer, usual_detour: float) -> float:
    moved = []
    for old, new in zip(stable.positions, candidate.positions, strict=False):
        moved.append(max(_lost_probability(old, new), _lost_probability(new, old)))
        if old.token != new.token:  # from here on, they continue different texts
            is_unexplained = _has_other_sampler(old, new, usual_detour)
            break
    else:  # the same tokens may be decoded differently
        is_unexplained = len(moved) == MAX_TOKENS and _measure_text(stable, candidate) > _TEXT_LIMIT
    return max(fmean(moved), _SAMPLER_DISTANCE * is_unexplained)


def _has_other_sampler(old: _Position, new: _Position, usual_detour: float) -> bool:
    """Return whether two tokens differ despite one clear favourite. Some engines report before sampling.

    If both samplers pass over favourites, as with a repeat penalty, rounding decides their close calls.
    """
    favourites = {position.top[0][0] for position in (old, new)}
    return len(favourites) == 1 and max(_measure_detour(old), _measure_detour(new)) > 2 * usual_detour


def _measure_detour(position: _Position) -> float:
    """Return how much likelier the favourite was than the generated token, as a logarithm; 0 for a tie."""
    best = position.top[0][1]
    chosen = dict(position.top).get(position.token, 0)
    return math.log(best / max(1, chosen)) if best - chosen > _TIE else 0


def _find_largest_detour(answers: ScoredAnswers) -> float:
    """An unlisted token is left out, because it may only be spelled differently."""
    positions = (position for answer in answers.values() if answer for position in answer.positions)
    return max((_measure_detour(each) for each in positions if each.token in dict(each.top)), default=0)


def _measure_text(stable: ScoredAnswer, candidate: ScoredAnswer) -> float:
    # The token limit may cut the last character in two.
    texts = [answer.sample.rstrip("\ufffd") for answer in (stable, candidate)]
    longest = max(map(len, texts))
    common = [*takewhile(lambda pair: pair[0] == pair[1], zip(*texts, strict=False))]
    return 1 - len(common) / longest if longest else 0


def _lost_probability(before: _Position, after: _Position) -> float:
    """Return a lower bound: a token that is no longer listed may be just below the last listed one."""
    listed = dict(after.top)
    unlisted = max(0, min(*listed.values(), _SCALE - sum(listed.values())))
    return min(1, sum(max(0, share - listed.get(token, unlisted)) for token, share in before.top) / _SCALE)


def _average(differences: Sequence[Difference], *, is_long: bool) -> float | None:
    distances = [found.distance for found in differences if found.prompt.is_long == is_long]
    asked = sum(prompt.is_long == is_long for prompt in PROMPTS)
    return fmean(distances) if 2 * len(distances) >= asked else None
