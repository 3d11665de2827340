"""The `repo` fixture: a source repository that tests commit to and read from."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.source.source_repo import SourceRepo


@pytest.fixture
def repo(tmp_path: Path) -> Iterator[SourceRepo]:
    repo = SourceRepo(tmp_path)
    yield repo
    repo.close()
