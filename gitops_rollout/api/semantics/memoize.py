"""Memoise pure functions of a JSON object, which `lru_cache` cannot do because dicts are unhashable."""

import pickle
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache, wraps
from typing import Any, cast

CACHE_SIZE = 64
"""Enough for a few workloads: a pass uses one workload's values many times, then moves to the next."""


@dataclass(frozen=True, slots=True)
class _CacheKey:
    """A value that is compared by its serialised `form`, so 1 differs from true and key order matters."""

    form: bytes
    value: Any = field(compare=False)


def memoize_by_value[Value, Result](function: Callable[[Value], Result]) -> Callable[[Value], Result]:
    """Cache a function's results by the value of its argument. Callers must not mutate a result."""

    @lru_cache(maxsize=CACHE_SIZE)
    def cached(key: _CacheKey) -> Result:
        return function(key.value)

    @wraps(function)
    def wrapper(value: Value) -> Result:
        # The pickle is only a cache key and is never loaded. It takes a third of the time of JSON.
        return cached(_CacheKey(pickle.dumps(value), value))

    return wrapper


@memoize_by_value
def shared_copy[Value](value: Value) -> Value:
    """Return an equal value that was seen recently, or else this one. Callers must not mutate the result.

    A pass keeps a report for each workload, and most workloads have the same policy.
    """
    return value


def shared_value[Value](value: Value) -> Value:
    """Do the same as `shared_copy`, but faster, for a hashable value."""
    return cast(Value, _recent_values(value))


_recent_values = lru_cache(maxsize=1024, typed=True)(lambda value: value)
