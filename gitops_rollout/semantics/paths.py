"""Paths of values in a document, as people write them."""

import re
from typing import TypeAlias

Path: TypeAlias = "tuple[Path, str | int] | None"
"""A path while it is walked: the way to the parent, then the own step. Written out only when needed."""

_PLAIN_KEY = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_")


def written(path: Path) -> str:
    """Write a path: `containers[0].env[1].value`, `labels[example.com/tier]`."""
    steps: list[str] = []
    while path is not None:
        path, step = path
        plain = isinstance(step, str) and step != "" and _PLAIN_KEY.issuperset(step)
        steps.append(f".{step}" if plain else f"[{step}]")
    return "".join(reversed(steps)).removeprefix(".")


def without_places(path: str) -> str:
    """Give a written path without places in lists: `containers[0].env[1].value` is `containers.env.value`."""
    return _PLACE.sub("", path)


_PLACE = re.compile(r"\[\d*\]")


def below(path: str, key: str) -> str:
    """Write one more step; keys that hold a slash themselves (annotations) go into brackets."""
    if "/" in key:
        return f"{path}[{key}]"
    return f"{path}/{key}" if path else key
