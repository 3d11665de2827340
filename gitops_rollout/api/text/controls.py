"""Remove control characters from text that is about to be shown.

Commit subjects, file names and the messages of servers can contain anything. The log formatters, the console,
Markdown escaping, commit messages and notifications call these functions, so a message's author need not.
"""

import json
import re

_CONTROL = re.compile(
    r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028\u2029\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069\ud800-\udfff]"
)
"""Controls other than tab and newline, line separators, marks of text direction, and invalid UTF-8."""
_LINE_BREAK = re.compile(r"\r\n|[\n\r\x85\u2028\u2029]")


def replace_controls(text: str) -> str:
    """Replace the characters that could drive a terminal or reorder a line. Newlines stay."""
    return _CONTROL.sub("\N{REPLACEMENT CHARACTER}", text)


def single_line(text: str) -> str:
    """Replace control characters and join the lines, so that no part can pass for a line of ours."""
    return replace_controls(_LINE_BREAK.sub(" ", text))


def printable_json(value: object, indent: int | None = None) -> str:
    """Encode a value as JSON that keeps letters readable, and escapes every control character."""
    encoded = json.dumps(value, indent=indent, ensure_ascii=False)
    return _CONTROL.sub(lambda control: f"\\u{ord(control[0]):04x}", encoded)
