"""Build and format the paths that identify a field in messages and diffs."""

import re
from collections.abc import Container, Iterator

from gitops_rollout.api.json_values import Json

type Path = tuple[Path, str | int] | None
"""A path as a linked list of (parent, key or index). It is cheap to extend, and formatted only on demand."""

_PLAIN_KEY = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_")


def format_path(path: Path) -> str:
    """Format a path: `containers[0].env[1].value`, `labels[example.com/tier]`."""
    steps: list[str] = []
    while path is not None:
        path, step = path
        plain = isinstance(step, str) and step != "" and _PLAIN_KEY.issuperset(step)
        steps.append(f".{step}" if plain else f"[{step}]")
    return "".join(reversed(steps)).removeprefix(".")


def iter_scalars(value: Json, path: Path = None) -> Iterator[tuple[Path, Json]]:
    """Yield each value that is neither a mapping nor a list, with its path."""
    if isinstance(value, dict):
        for key, member in value.items():
            yield from iter_scalars(member, (path, key))
    elif isinstance(value, list):
        for index, member in enumerate(value):
            yield from iter_scalars(member, (path, index))
    else:
        yield path, value


def strip_indices(path: str) -> str:
    """Remove the list indices from a path: `containers[0].env[1].value` becomes `containers.env.value`."""
    return _INDEX.sub("", path)


_INDEX = re.compile(r"\[\d*\]")


def join_change_path(path: str, key: str) -> str:
    """Append a key to the slash-separated path of a `FieldChange`. A key with a slash goes in brackets."""
    if "/" in key:
        return f"{path}[{key}]"
    return f"{path}/{key}" if path else key


def find_fields(value: Json, names: Container[str], *, nested: bool = True) -> list[tuple[str, Json]]:
    """Return the name and value of every field with one of these names, at any depth, in document order.

    Without `nested`, the values that are found are not searched.
    """
    found = []
    if isinstance(value, dict):
        for name, member in value.items():
            if name in names:
                found.append((name, member))
            if not isinstance(member, str) and (nested or name not in names):
                found += find_fields(member, names, nested=nested)
    elif isinstance(value, list):
        for member in value:
            found += find_fields(member, names, nested=nested)
    return found
