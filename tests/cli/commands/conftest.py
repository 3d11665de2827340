import pytest

from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.local_files import commit, write


@pytest.fixture
def edit(tmp_path, monkeypatch):
    """Commit some files, change some in the working tree, and compare."""
    root = tmp_path / "fleet"
    root.mkdir()
    gitrepo.git(root, "init", "--quiet")
    monkeypatch.chdir(root)

    def compare(before, after, *options):
        commit(root, before)
        write(root, {path: content for path, content in after.items() if content is not None})
        for path in (path for path, content in after.items() if content is None):
            (root / path).unlink()
        return run("diff", "--exit-code", "-o", "json", *options)

    return compare


@pytest.fixture
def headline(edit):
    """Return the exit code and the first line of the comment."""

    def compare(before, after):
        code = edit(before, after).code
        return code, run("diff", "-o", "markdown").out.splitlines()[0].removeprefix("## ")

    return compare
