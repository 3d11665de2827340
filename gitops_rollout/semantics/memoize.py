"""Memoise pure functions of a JSON object, which `lru_cache` cannot do because dicts are unhashable."""

import pickle
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache, wraps
from typing import Any, TypeVar, cast

_Result = TypeVar("_Result")
_Value = TypeVar("_Value")
CACHE_SIZE = 64
"""Enough for a few workloads: a pass uses one workload's values many times, then moves to the next."""


@dataclass(frozen=True, slots=True)
class _CacheKey:
    """A value that is compared by its serialised `form`, so 1 differs from true and key order matters."""

    form: bytes
    value: Any = field(compare=False)


def memoize_by_value(function: Callable[[_Value], _Result]) -> Callable[[_Value], _Result]:
    """Cache a function's results by the value of its argument. Callers must not mutate a result."""

    @lru_cache(maxsize=CACHE_SIZE)
    def cached(key: _CacheKey) -> _Result:
        return function(key.value)

    @wraps(function)
    def wrapper(value: _Value) -> _Result:
        # The pickle is only a cache key and is never loaded. It takes a third of the time of JSON.
        return cached(_CacheKey(pickle.dumps(value), value))

    return wrapper


@memoize_by_value
def shared_copy(value: _Value) -> _Value:
    """Return an equal value that was seen recently, or else this one. Callers must not mutate the result.

    A pass keeps a report for each workload, and most workloads have the same policy.
    """
    return value


def shared_value(value: _Value) -> _Value:
    """Do the same as `shared_copy`, but faster, for a hashable value."""
    return cast(_Value, _recent_values(value))


_recent_values = lru_cache(maxsize=1024, typed=True)(lambda value: value)
