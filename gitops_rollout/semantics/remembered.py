"""Pure functions of whole values, computed once for equal ones."""

import pickle
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache, wraps
from typing import TypeVar

from gitops_rollout.api.values import Object

_Result = TypeVar("_Result")
MOST = 64
"""Values that are remembered: those of a few workloads. A pass asks many times for one, then for the next."""


@dataclass(frozen=True, slots=True)
class _Written:
    """A value that is told from others as it is written: 1 is not true, and order counts."""

    form: bytes
    value: Object = field(compare=False)


def remembered(function: Callable[[Object], _Result]) -> Callable[[Object], _Result]:
    """Compute once for equal values. The result is shared: nobody may change it."""

    @lru_cache(maxsize=MOST)
    def once(written: _Written) -> _Result:
        return function(written.value)

    @wraps(function)
    def ask(value: Object) -> _Result:
        return once(_Written(pickle.dumps(value), value))  # never loaded; a third of what JSON takes

    return ask
