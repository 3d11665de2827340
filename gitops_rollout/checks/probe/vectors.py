"""Read the embeddings or scores of a response, and reduce them to a summary that can be stored."""

import base64
import math
import struct
from collections.abc import Sequence
from hashlib import shake_128
from itertools import chain, combinations
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.planner.state.stable_answers import Vectors

_SKETCH_LENGTH = 128
_TEXT_SKETCH_LENGTH = 64
REPEATED_INDEX = "several vectors with the same index"
_MAX_ENTRIES = 16
_MIN_SIMILARITY = 0.95
"""A sound quantisation stays above this cosine, and another model or pooling falls below it."""
_MIN_TEXT_SIMILARITY = 0.9
"""The same for the worst single text, whose shorter sketch is less exact."""
_MAX_SHIFT = 0.15
"""How far a score may move, as a share of the range of stable's scores."""
_CLEAR_LEAD = 0.05
"""By the same measure, the lead that decides the order of two texts."""


class Drift(NamedTuple):
    description: str
    text: int | None = None
    """The index of the worst text, if it alone decides."""


def read_embeddings(entries: Sequence[Json]) -> Vectors:
    vectors = [_decode(at(entry, "embedding")) for entry in _in_order(entries)]
    length = len(vectors[0])
    flaw = ""
    if not all(vectors):
        flaw = "no vector"
    elif 1 < len({str(at(entry, "index")) for entry in entries}) < len(entries):  # some servers count none
        flaw = REPEATED_INDEX
    elif not all(map(math.isfinite, chain(*vectors))):
        flaw = "vectors with null, NaN or infinite values"
    elif any(len(vector) != length for vector in vectors):
        flaw = "vectors of different lengths"
    elif any(map(_is_constant, vectors)):
        flaw = "zero or constant vectors"
    elif sum(_cosine(*pair) > 1 - 1e-6 for pair in combinations(vectors, 2)) > len(vectors) ** 2 / 10:
        flaw = "the same vector for different texts"  # a few may be alike, as in an unknown script
    if flaw:
        return Vectors(len(entries), length, flaw, "")
    sketches = tuple(_format(_sketch([vector], _TEXT_SKETCH_LENGTH), digits=2) for vector in vectors)
    return Vectors(len(entries), length, "", _format(_sketch(vectors, _SKETCH_LENGTH)), sketches)


def read_scores(entries: Sequence[Json]) -> Vectors:
    fields = map(mapping, _in_order(entries))
    scores = [_number(entry.get("relevance_score", entry.get("score"))) for entry in fields]
    flaw = ""
    if not all(map(math.isfinite, scores)):
        flaw = "null, NaN or infinite scores"
    elif _is_constant(scores):
        flaw = "the same score for different texts"
    return Vectors(len(entries), 1, flaw, _format(scores))


def find_drift(stable: Vectors, candidate: Vectors) -> Drift | None:
    if stable.length != candidate.length:
        return Drift(f"length {candidate.length} instead of {stable.length}")
    sketches = zip(stable.sketches, candidate.sketches, strict=False)
    similarities = [_cosine(parse_sketch(first), parse_sketch(second)) for first, second in sketches]
    if (worst := min(similarities, default=1)) < _MIN_TEXT_SIMILARITY:
        return Drift(f"cosine similarity about {worst:.2f}", similarities.index(worst))
    old = parse_sketch(stable.sketch)
    new = parse_sketch(candidate.sketch)
    if (similarity := _cosine(old, new)) < _MIN_SIMILARITY:
        return Drift(f"cosine similarity about {similarity:.2f}")
    scale = math.hypot(*new) / math.hypot(*old)
    return None if 0.8 < scale < 1.25 else Drift(f"{scale:.2g} times the norm")


def find_score_drift(stable: Vectors, candidate: Vectors) -> Drift | None:
    """Compare order and scale, because clients sort by the scores and also cut them at a threshold."""
    pairs = [*zip(parse_sketch(stable.sketch), parse_sketch(candidate.sketch), strict=False)]
    span = max(old for old, _ in pairs) - min(old for old, _ in pairs)
    for (old, new), (other_old, other_new) in combinations(pairs, 2):
        leads = (old - other_old, new - other_new)
        if min(leads) < -_CLEAR_LEAD * span and max(leads) > _CLEAR_LEAD * span:
            is_first = best_document(stable) != best_document(candidate)
            return Drift("it ranks another document first" if is_first else "another order")
    worst = max(pairs, key=lambda pair: abs(pair[0] - pair[1]))
    if abs(worst[0] - worst[1]) > _MAX_SHIFT * span:
        return Drift(f"score {worst[1]:g} instead of {worst[0]:g}", pairs.index(worst))
    return None


def best_document(scores: Vectors) -> int:
    values = parse_sketch(scores.sketch)
    return values.index(max(values))


def _in_order(entries: Sequence[Json]) -> list[Json]:
    return sorted(entries[:_MAX_ENTRIES], key=lambda entry: _number(at(entry, "index")))


def _decode(embedding: Json) -> list[float]:
    if isinstance(embedding, str):
        try:
            return [value for (value,) in struct.iter_unpack("<f", base64.b64decode(embedding))]
        except ValueError, struct.error:
            return []
    values = sequence(embedding)
    # Without pooling, there is a vector for each token.
    return [*map(_number, values[-1] if values and isinstance(values[-1], list) else values)]


def _number(value: Json) -> float:
    return float(value) if isinstance(value, int | float) and abs(value) < 1e39 else math.nan


def _is_constant(values: Sequence[float]) -> bool:
    return len(values) > 1 and math.isclose(min(values), max(values), rel_tol=1e-6)


def _cosine(first: Sequence[float], second: Sequence[float]) -> float:
    norms = math.hypot(*first) * math.hypot(*second)
    return norms and sum(left * right for left, right in zip(first, second, strict=False)) / norms


def _sketch(vectors: Sequence[Sequence[float]], length: int) -> list[float]:
    """Fold the values into a few sums with fixed random signs, which roughly keeps angles and norms."""
    signs = shake_128().digest(sum(map(len, vectors)))
    sums = [0.0] * length
    for index, value in enumerate(chain(*vectors)):
        sums[index % length] += value if signs[index] % 2 else -value
    return sums


def _format(values: Sequence[float], digits: int = 3) -> str:
    return " ".join(f"{value:.{digits}g}" for value in values)


def parse_sketch(sketch: str) -> list[float]:
    return [*map(float, sketch.split())]
