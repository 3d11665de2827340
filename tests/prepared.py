"""Cache expensive test setups: each is built once per process, and every test gets its own copy."""

from collections.abc import Callable
from copy import deepcopy
from functools import wraps
from pathlib import Path
from typing import Concatenate, Protocol


class Repositories(Protocol):
    @property
    def source(self) -> Path: ...
    @property
    def output(self) -> Path: ...
    def settle(self) -> object: ...


def built_once[**Arguments, Built](build: Callable[Arguments, Built]) -> Callable[Arguments, Built]:
    """Build a value in memory once for equal arguments. Not for tests that patch the planner."""
    built: dict[str, Built] = {}

    @wraps(build)
    def copy(*values: Arguments.args, **named: Arguments.kwargs) -> Built:
        key = repr((values, named))
        if key not in built:
            built[key] = deepcopy(build(*values, **named))
        return deepcopy(built[key])

    return copy


def committed_once[Owner: Repositories, **Arguments](
    play: Callable[Concatenate[Owner, Arguments], None],
) -> Callable[Concatenate[Owner, Arguments], None]:
    """Run a setup once for equal settings, repositories and arguments; later callers get its commits.

    `play` may change only the two repositories, and must end settled. A real pass then fills the caller's
    cache.
    """
    results: dict[str, dict[Path, bytes]] = {}

    def replay(owner: Owner, /, *values: Arguments.args, **named: Arguments.kwargs) -> None:
        folder, before = owner.source.parent, _files(owner)
        key = repr((owner, values, named, before)).replace(str(folder), "")
        if key not in results:
            play(owner, *values, **named)
            results[key] = _files(owner)
            return
        for path in before.keys() - results[key].keys():
            (folder / path).unlink()
        for path, content in results[key].items() - before.items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_bytes(content)
        owner.settle()

    return replay


def _files(owner: Repositories) -> dict[Path, bytes]:
    paths = (path for bare in (owner.source, owner.output) for path in sorted(bare.rglob("*")))
    return {path.relative_to(owner.source.parent): path.read_bytes() for path in paths if path.is_file()}
