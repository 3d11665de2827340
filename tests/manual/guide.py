"""Run the commands of a manual page as a reader would type them, and check what they print.

    @follows("guides/helm.md", "Migrate a HelmRelease")  # without headings: the whole page
    def test_migration_keeps_the_pods(guide, team):
        guide.replace("https://git.example.com/team/specs", team.source)
        guide.run(until="git push")
        ...
        guide.run()
        assert ...

A block marked `sh` holds commands. In a block marked `console` each command starts with `$ `, and the lines
after it must be whole lines of its output, in that order. Other lines may be left out. A hash matches any
hash, a time or duration matches any other, and the amount of white space does not matter.

Each command must exit with 0, unless it ends with a comment such as `# exits with 3`. The working directory
and variables carry over to the next command. The test fails if it leaves a command of its sections unrun.
"""

import os
import re
import signal
import subprocess
import textwrap
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.project.checkout import ROOT

DOCS = ROOT / "docs"
_HEADING_OR_BLOCK = re.compile(
    r"^(?P<level>#+) (?P<heading>[^\n]*)$|^(?P<indent> *)```(?P<language>\w*)\n(?P<body>.*?)^(?P=indent)```",
    re.MULTILINE | re.DOTALL,
)
_HASH = r"\br?(?=[0-9a-f]{7})[0-9a-f]{7,64}\b"
_TIME = r"\d{4}-\d\d-\d\d[T ][\d:]+Z?|\b\d\d:\d\d(?::\d\d)?\b|\b(?:\d+[dhms])+\b"


@dataclass(frozen=True)
class Block:
    """A fenced code block, with the headings that it is under."""

    headings: tuple[str, ...]
    language: str
    text: str


@dataclass(frozen=True)
class Command:
    """A shell command of a page, with the output that the page shows."""

    headings: tuple[str, ...]
    text: str
    shown: tuple[str, ...] = ()

    @property
    def exit_code(self) -> int:
        stated = re.search(r"# exits with (\d+)", self.text)
        return int(stated[1]) if stated else 0


def follows(page, *headings):
    """Give a test the `guide` fixture for these sections of a page below docs/."""
    return pytest.mark.follows(page, *headings)


def read_blocks(markdown: str) -> Iterator[Block]:
    open_headings: dict[int, str] = {}
    for match in _HEADING_OR_BLOCK.finditer(markdown):
        if match["level"]:
            level = len(match["level"])
            open_headings = {outer: text for outer, text in open_headings.items() if outer < level}
            open_headings[level] = match["heading"]
        else:
            yield Block(tuple(open_headings.values()), match["language"], textwrap.dedent(match["body"]))


def read_commands(markdown: str) -> list[Command]:
    blocks = (block for block in read_blocks(markdown) if block.language in ("sh", "console"))
    return [command for block in blocks for command in _split_commands(block)]


def _split_commands(block: Block) -> Iterator[Command]:
    prompt = "$ " if block.language == "console" else ""
    lines = block.text.splitlines()
    while lines:
        line = lines.pop(0)
        assert line.startswith(prompt), f"output without a command: {line}"
        text = line.removeprefix(prompt)
        while lines and not _is_complete(text):
            text += "\n" + lines.pop(0)
        shown = []
        while lines and not lines[0].startswith(prompt):
            shown.append(lines.pop(0))
        if text.strip() and not text.lstrip().startswith("#"):
            yield Command(block.headings, text, tuple(line for line in shown if line.strip()))


def _is_complete(text: str) -> bool:
    """Ask bash whether a command is whole. It only warns about an unfinished here-document."""
    if text.endswith("\\"):
        return False
    return not subprocess.run(["bash", "-n"], input=text, capture_output=True, text=True, check=False).stderr


def is_under(item: Block | Command, headings) -> bool:
    return not headings or not set(headings).isdisjoint(item.headings)


def missing_lines(shown, output: str) -> list[str]:
    """Return the lines of `shown` from the first one that `output` lacks at its place."""
    printed = (" ".join(line.split()) for line in output.splitlines())
    for index, line in enumerate(shown):
        pattern = _line_pattern(line)
        if not any(pattern.fullmatch(candidate) for candidate in printed):
            return list(shown[index:])
    return []


def _line_pattern(line: str) -> re.Pattern[str]:
    def translate(part: str) -> str:
        return next((f"(?:{form})" for form in (_HASH, _TIME) if re.fullmatch(form, part)), re.escape(part))

    return re.compile("".join(map(translate, re.split(f"({_HASH}|{_TIME})", " ".join(line.split())))))


class Guide:
    """A shell session that follows a page. It starts in the empty folder `folder`, with `environment`."""

    def __init__(self, markdown: str, headings, scratch: Path, environment: dict[str, str]):
        self._blocks = [block for block in read_blocks(markdown) if is_under(block, headings)]
        self.remaining = [command for command in read_commands(markdown) if is_under(command, headings)]
        self._scratch = scratch
        self._replacements: dict[str, str] = {}
        self._processes: list[subprocess.Popen] = []
        self.folder = scratch / "work"
        (scratch / "bin").mkdir(parents=True)
        self.folder.mkdir()
        self.environment = {**environment, "PATH": f"{scratch / 'bin'}:{environment['PATH']}"}

    def replace(self, written: str, actual) -> None:
        """Use `actual` wherever the page has the placeholder `written`."""
        self._replacements[written] = str(actual)

    def stand_in(self, program: str, script: str = "") -> Path:
        """Put a shell script in place of a program that cannot run here. Return the log of its arguments."""
        executable, log = self._scratch / "bin" / program, self._scratch / f"{program}.calls"
        executable.write_text(f'#!/bin/bash\necho "$*" >> {log}\n{script}\n', encoding="utf-8")
        executable.chmod(0o755)
        return log

    def block(self, containing: str, language: str = "yaml") -> str:
        """Return the only block of the followed sections that contains a text, with placeholders replaced."""
        (text,) = (b.text for b in self._blocks if b.language == language and containing in b.text)
        return self._substitute(text)

    def run(self, until: str | None = None) -> str:
        """Run the remaining commands, or those before the one that contains `until`. Return their output."""
        assert until is None or any(until in command.text for command in self.remaining), f"no {until!r} left"
        output = ""
        while self.remaining and (until is None or until not in self.remaining[0].text):
            output += self.step()
        return output

    def step(self) -> str:
        """Run the next command and return its output."""
        command = self.remaining.pop(0)
        output = self.shell(self._substitute(command.text), command.exit_code)
        missing = missing_lines([self._substitute(line) for line in command.shown], output)
        assert not missing, f"$ {command.text}\n{output}\nThe page also shows: {missing[0]}"
        return output

    def shell(self, script: str, exit_code: int = 0) -> str:
        """Run any command in this session. Return its standard output and standard error, interleaved."""
        state, log = self._scratch / "environment", self._scratch / f"output-{len(self._processes)}"
        preamble = f"set -aeuo pipefail; trap 'env -0 > {state}' EXIT\n"
        with log.open("ab") as file:
            process = subprocess.Popen(
                ["bash", "-c", preamble + script],
                cwd=self.folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        self._processes.append(process)
        code, output = process.wait(), log.read_text(encoding="utf-8", errors="replace")
        assert code == exit_code, f"$ {script}\n{output}\nexited with {code}"
        entries = os.fsdecode(state.read_bytes()).split("\0")[:-1]
        self.environment = dict(entry.split("=", 1) for entry in entries)
        self.folder = Path(self.environment["PWD"])
        return output

    def close(self) -> None:
        """End whatever the page's commands left running in the background."""
        for process in self._processes:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    def _substitute(self, text: str) -> str:
        if not self._replacements:
            return text
        longest_first = sorted(self._replacements, key=len, reverse=True)
        return re.sub("|".join(map(re.escape, longest_first)), lambda m: self._replacements[m[0]], text)
