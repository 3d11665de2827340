"""Scale property tests and parameter lists: a sample in normal runs, everything in the long test suite."""

import os
from collections.abc import Iterable
from typing import Any

import pytest
from hypothesis import settings

LONG = os.environ.get("GITOPS_ROLLOUT_LONG") == "1"
SEED = int(os.environ.get("GITOPS_ROLLOUT_SEED") or 0)
"""Selects other examples for the property tests and the simulator. With 0, they are the fixed ones."""


def drawn(most: int, **more: Any) -> settings:
    """Return Hypothesis settings with `most` examples in the long suite, and a quarter of that otherwise."""
    return settings(max_examples=most if LONG else max(2, most // 4), **more)


def slow_except(values: Iterable[str], *quick: str) -> list[Any]:
    """Turn `values` into pytest parameters, marking all but those in `quick` as slow."""
    return [pytest.param(value, marks=() if value in quick else pytest.mark.slow) for value in values]
