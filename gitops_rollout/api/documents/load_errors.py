"""The `Unreadable` exception, and messages that explain why a file cannot be read.

Codes: NOT_TEXT (not UTF-8, or control characters), UNREADABLE (a syntax error or an invalid merge),
DUPLICATE_KEY, BAD_KEY, BAD_NUMBER, BAD_TAG, TEMPLATED (`{{ }}`) and LIMIT (size, depth, nodes, documents).
Messages never quote a value, because the file may be a Secret.
"""

import re

import yaml

from gitops_rollout.api.documents.templates import uses_helm
from gitops_rollout.api.problems import Problem

_CONTROL = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f\ufffe\uffff]")
_UNQUOTED_BRACES = re.compile(r"""[^#"']*(?<!\w)\{\{""")
_UNICODE_SPACE = re.compile("(?:^ *-?|:)([\xa0\u2000-\u200b\u202f\u3000])")
"""Matches a look-alike of a space where YAML needs a real one: in indentation, after `-` or after `:`."""
_ALIAS = re.compile(r"\*([^\s,\[\]{}]{1,60})")
TEMPLATED = "holds template braces `{{`; commit the rendered text instead"


class Unreadable(Exception):
    """The whole file is rejected. `problem` has the location and the reason, but no file name."""

    def __init__(self, document: int, code: str, message: str, *, line: int = 0) -> None:
        self.line = line
        self.problem = Problem(
            document=document, code=code, message=f"line {line}: {message}" if line else message
        )
        super().__init__(str(self.problem))


def encoding_error(error: UnicodeDecodeError) -> Unreadable:
    """Build the error for a file that is not text, with the offset of the first invalid byte."""
    return Unreadable(0, "NOT_TEXT", f"not {error.encoding.upper()} text (byte {error.start})")


def syntax_error(error: Exception, text: str, document: int) -> Unreadable:
    """Convert a PyYAML error. Tabs, templates and unknown anchors get their own messages."""
    control = _CONTROL.search(text) if isinstance(error, yaml.reader.ReaderError) else None
    if control:
        return Unreadable(0, "NOT_TEXT", f"control character at byte {len(text[: control.start()].encode())}")
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return template_error_or(text, document, Unreadable(document, "UNREADABLE", "not YAML"))
    mark, problem = error.problem_mark, str(error.problem)
    if "undefined alias" in problem:
        return _unknown_anchor_error(text, mark, document)
    if "\t" in problem or "\\t" in problem or _indented_by_tab(text, mark.line):
        problem = "a tab is used as indentation; use spaces"
    line, problem = _find_paste_damage(text, mark.line + 1) or (mark.line + 1, problem)
    return template_error_or(text, document, Unreadable(document, "UNREADABLE", problem, line=line))


def _find_paste_damage(text: str, error_line: int) -> tuple[int, str] | None:
    """Return the line and the cause, if pasted text left something at or just before the error."""
    first = max(1, error_line - 1)
    for number, line in enumerate(text.split("\n", error_line)[first - 1 : error_line], first):
        if line.startswith("```"):
            return number, "a Markdown code fence is not YAML; remove the lines with ```"
        if space := _UNICODE_SPACE.search(line):
            return (
                number,
                f"U+{ord(space[1]):04X} looks like a space but is another character; type a plain space",
            )
    return None


def template_error_or(text: str, document: int, otherwise: Unreadable) -> Unreadable:
    """Return `otherwise`, unless a template expression is the cause of the syntax error.

    Braces may be data, so they count only in Helm's syntax, or unquoted at or just before the error.
    """
    for number, line in enumerate(text.split("\n"), 1):
        nearby = otherwise.line - number in (0, 1)
        if uses_helm(line.partition("#")[0]) or (nearby and _UNQUOTED_BRACES.match(line)):
            return Unreadable(document, "TEMPLATED", TEMPLATED, line=number)
    return otherwise


def _unknown_anchor_error(text: str, mark: yaml.Mark, document: int) -> Unreadable:
    match = _ALIAS.match(text, mark.index)
    name = match[1] if match else "?"
    return Unreadable(
        document,
        "UNREADABLE",
        f"unknown anchor `{name}`; an anchor is valid only within its own document (this is document "
        f"{document})",
        line=mark.line + 1,
    )


def _indented_by_tab(text: str, line: int) -> bool:
    lines = text.splitlines()
    content = lines[line] if line < len(lines) else ""
    return "\t" in content[: len(content) - len(content.lstrip())]
