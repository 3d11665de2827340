"""The `golden` fixture, which compares a file tree with a checked-in copy. Missing and extra files fail."""

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

type Golden = Callable[[str, Mapping[str, bytes]], None]


def read_tree(folder: Path) -> dict[str, bytes]:
    files = (path for path in sorted(folder.rglob("*")) if path.is_file())
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in files}


@pytest.fixture
def golden(request: pytest.FixtureRequest) -> Golden:
    """Compare a tree with the named folder beside the test; with --update-golden, rewrite the folder."""

    def compare(name: str, tree: Mapping[str, bytes]) -> None:
        folder = request.path.parent / name
        if request.config.getoption("--update-golden"):
            shutil.rmtree(folder, ignore_errors=True)
            for path, content in tree.items():
                (folder / path).parent.mkdir(parents=True, exist_ok=True)
                (folder / path).write_bytes(content)
        assert read_tree(folder) == dict(tree)

    return compare
