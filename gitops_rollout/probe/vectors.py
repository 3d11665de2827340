"""Read the embeddings or scores of a response, and reduce them to a summary that can be stored."""

import base64
import math
import struct
from collections.abc import Sequence
from hashlib import shake_128
from itertools import chain, combinations

from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.rollout.state.stable_answers import Vectors

_SKETCH_LENGTH = 128
_MAX_ENTRIES = 8
_MIN_SIMILARITY = 0.95
"""A sound quantisation stays above this cosine, and another model or pooling falls below it."""


def read_embeddings(entries: Sequence[Json]) -> Vectors:
    vectors = [_decode(at(entry, "embedding")) for entry in _in_order(entries)]
    length = len(vectors[0])
    flaw = ""
    if not all(vectors):
        flaw = "no vector"
    elif not all(map(math.isfinite, chain(*vectors))):
        flaw = "vectors with null, NaN or infinite values"
    elif any(len(vector) != length for vector in vectors):
        flaw = "vectors of different lengths"
    elif any(map(_is_constant, vectors)):
        flaw = "zero or constant vectors"
    elif any(_cosine(*pair) > 1 - 1e-6 for pair in combinations(vectors, 2)):
        flaw = "the same vector for different texts"
    return Vectors(len(entries), length, flaw, "" if flaw else _format(_sketch(vectors)))


def read_scores(entries: Sequence[Json]) -> Vectors:
    fields = map(mapping, _in_order(entries))
    scores = [_number(entry.get("relevance_score", entry.get("score"))) for entry in fields]
    flaw = ""
    if not all(map(math.isfinite, scores)):
        flaw = "null, NaN or infinite scores"
    elif _is_constant(scores):
        flaw = "the same score for different texts"
    return Vectors(len(entries), 1, flaw, _format(scores))


def describe_drift(stable: Vectors, candidate: Vectors) -> str:
    """Describe how the candidate's vectors differ from stable's; empty if one index can hold both."""
    if stable.length != candidate.length:
        return f"length {candidate.length} instead of {stable.length}"
    old = _parse(stable)
    new = _parse(candidate)
    if (similarity := _cosine(old, new)) < _MIN_SIMILARITY:
        return f"cosine similarity about {similarity:.2f}"
    scale = math.hypot(*new) / math.hypot(*old)
    return "" if 0.8 < scale < 1.25 else f"{scale:.2g} times the norm"


def best_document(scores: Vectors) -> int:
    values = _parse(scores)
    return values.index(max(values))


def _in_order(entries: Sequence[Json]) -> list[Json]:
    return sorted(entries[:_MAX_ENTRIES], key=lambda entry: _number(at(entry, "index")))


def _decode(embedding: Json) -> list[float]:
    if isinstance(embedding, str):
        try:
            return [value for (value,) in struct.iter_unpack("<f", base64.b64decode(embedding))]
        except (ValueError, struct.error):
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
    return norms and sum(left * right for left, right in zip(first, second, strict=True)) / norms


def _sketch(vectors: Sequence[Sequence[float]]) -> list[float]:
    """Fold the values into a few sums with fixed random signs, which roughly keeps angles and norms."""
    signs = shake_128().digest(sum(map(len, vectors)))
    sums = [0.0] * _SKETCH_LENGTH
    for index, value in enumerate(chain(*vectors)):
        sums[index % _SKETCH_LENGTH] += value if signs[index] % 2 else -value
    return sums


def _format(values: Sequence[float]) -> str:
    return " ".join(f"{value:.3g}" for value in values)


def _parse(vectors: Vectors) -> list[float]:
    return [*map(float, vectors.sketch.split())]
