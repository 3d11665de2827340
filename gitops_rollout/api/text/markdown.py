"""Escape untrusted text for pull requests, comments and commit messages.

A spec, a commit subject or a name may contain Markdown, HTML, an @mention, or a keyword such as "fixes" that
closes an issue when the commit is merged. These functions keep such text readable and stop the forge from
acting on it.
"""

import re

from gitops_rollout.api.text.controls import replace_controls, single_line

_JOINER = "\N{WORD JOINER}"
"""An invisible character that every forge treats as the end of a word."""
_CLOSING_KEYWORD = re.compile(
    r"\b(clos(?:e|es|ed|ing)|fix(?:es|ed|ing)?|resolv(?:e|es|ed|ing)|implement(?:s|ed|ing)?)(?=[:\s])", re.I
)
_ISSUE_REFERENCE = re.compile(r"#\d|\bGH-\d|/(?:issues|pull|pulls|merge_requests)/\d", re.I)
_CODE_SPAN = re.compile(r"(?<!`)(`+)(?!`).+?(?<!`)\1(?!`)")
_AUTOLINK = re.compile(r"(?<!\w)@(?=\w)|[#!](?=\d)|:(?=//)|\b(?:GH|www)(?=[-.])")
"""Matches the start of what a forge turns into a link: `@user`, `#1`, `!1`, `://`, `GH-1` or `www.`."""
_ESCAPES = str.maketrans({"<": "&lt;", "&": "&amp;", "`": "\\`", "[": "\\[", "]": "\\]", "\\": "\\\\"})
_CODE_INDENT = "    "


def code_span(line: str, max_length: int = 200) -> str:
    """Format untrusted text as a one-line code span, in which markup, mentions and links have no effect."""
    shown = line if len(line) <= max_length else f"{line[: max_length - 1]}…"
    plain = break_closing_keywords(replace_controls(re.sub(r"\s", " ", shown))) or " "
    ticks = "`" * (1 + max((len(run) for run in re.findall("`+", plain)), default=0))
    padding = " " if plain.startswith("`") or plain.endswith("`") else ""
    return f"{ticks}{padding}{plain}{padding}{ticks}"


def break_autolinks(line: str) -> str:
    """Disable mentions, issue references and URLs. In a commit message they work even inside code spans."""
    return _AUTOLINK.sub(rf"\g<0>{_JOINER}", line)


def break_closing_keywords(line: str) -> str:
    """Disable keywords that close an issue. In a merged commit they work even inside code spans."""
    return _CLOSING_KEYWORD.sub(rf"\1{_JOINER}", line) if _ISSUE_REFERENCE.search(line) else line


def escape_markdown(text: str) -> str:
    """Escape Markdown so that links, HTML and mentions have no effect; code and lists still render."""
    lines, previous = [], ""
    for line in map(single_line, text.removesuffix("\n").split("\n")):
        is_code = line.startswith(_CODE_INDENT) and (not previous or previous.startswith(_CODE_INDENT))
        lines.append(line if is_code else _escape_outside_code(line))
        previous = line
    return "\n".join(lines)


def _escape_outside_code(line: str) -> str:
    parts, position = [], 0
    for span in _CODE_SPAN.finditer(line):
        parts += [_escape(line[position : span.start()]), span[0]]
        position = span.end()
    return "".join([*parts, _escape(line[position:])])


def _escape(text: str) -> str:
    return break_autolinks(text).translate(_ESCAPES)
