"""Check the harness that follows pages, and that every command of the guides has a test."""

import importlib
import os
from pathlib import Path

import pytest

from tests.manual.guide import DOCS, Guide, is_under, missing_lines, read_commands

GUIDES = sorted(page for part in ("start", "guides", "operate") for page in (DOCS / part).glob("*.md"))


def followed_sections():
    """Yield the arguments of every `@follows` in this folder."""
    for file in Path(__file__).parent.glob("test_*.py"):
        for value in vars(importlib.import_module(f"tests.manual.{file.stem}")).values():
            yield from (mark.args for mark in getattr(value, "pytestmark", ()) if mark.name == "follows")


@pytest.mark.parametrize("page", GUIDES, ids=lambda page: str(page.relative_to(DOCS)))
def test_every_command_of_a_guide_is_run_by_a_test(page):
    followed = [headings for name, *headings in followed_sections() if DOCS / name == page]
    commands = read_commands(page.read_text(encoding="utf-8"))
    assert [c.text for c in commands if not any(is_under(c, headings) for headings in followed)] == []


def follow(markdown, tmp_path, *headings):
    return Guide(markdown, headings, tmp_path, {"PATH": os.environ["PATH"]})


@pytest.mark.parametrize("command", ["false && true", "false | cat", "echo $UNSET", "true # exits with 1"])
def test_a_command_with_another_exit_code_fails(command, tmp_path):
    with pytest.raises(AssertionError, match="exited with"):
        follow(f"```sh\n{command}\ntrue\n```\n", tmp_path).run()


def test_folder_and_variables_carry_over_and_long_commands_stay_whole(tmp_path):
    page = (
        "# Title\n## One\n```sh\nmkdir a && cd a\nword=hello\ncat > file <<EOF\n# kept\n$word\nEOF\n```\n"
        "### Below\n1. Then:\n   ```console\n   $ cat \\\n     file\n   hello\n   ```\n"
        "## Two\n```sh\nfalse\n```\n"
    )
    assert follow(page, tmp_path, "One").run() == "# kept\nhello\n"
    assert (tmp_path / "work/a/file").exists()


def test_output_that_differs_from_the_page_fails(tmp_path):
    with pytest.raises(AssertionError, match="also shows: two of four"):
        follow("```console\n$ echo one of four\ntwo of four\n```\n", tmp_path).run()


@pytest.mark.parametrize(
    ("shown", "missing"),
    [
        (["stable  rdd9ece0818  5/5 for 12m", "last"], []),
        (["stable … 5/5 …"], ["stable … 5/5 …"]),
        (["first", "…"], ["…"]),
        (["stable"], ["stable"]),
        (["stable rdd9ece0818 4/5 for 12m"], ["stable rdd9ece0818 4/5 for 12m"]),
        (["last", "first"], ["first"]),
    ],
)
def test_only_hashes_and_times_are_wildcards(shown, missing):
    assert missing_lines(shown, "first\nstable r0123456789 5/5 for 3s\nlast\n") == missing
