"""Fixtures: `diff` runs the diff command on two sources, and `world` is an empty World."""

import pytest

from tests.cli.shell import run
from tests.reconcile.conftest import world

__all__ = ["world"]


@pytest.fixture
def diff(tmp_path):
    def compare(old, new, *options):
        for name, text in (("old", old), ("new", new)):
            (tmp_path / name).mkdir(exist_ok=True)
            (tmp_path / name / "all.yaml").write_text(text)
        return run("diff", tmp_path / "old", tmp_path / "new", *options)

    return compare
