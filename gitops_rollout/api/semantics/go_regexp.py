r"""Check the syntax of a regular expression as Go's `regexp.Compile` does.

Python's `re` cannot judge it: it accepts look-arounds and back-references, and refuses `\pL` or `\z`. The
long names of Unicode classes, which vary with Go's version, and the size of the program are not checked.
"""

import re
import sys

_MAX_REPEAT = 1000
_REPEAT = re.compile(r"(?:[*+?]|\{(0|[1-9][0-9]*)(?:,(0|[1-9][0-9]*)?)?\})\??")
_FLAGS = r"\?[imsU]*(?:-[imsU]+)?"
_NO_OPERAND = re.compile(rf"\({_FLAGS}\)|\\Q(?:\\E|\Z)")
_GROUP = re.compile(rf"\((?:{_FLAGS}:|\?P?<\w+>|(?!\?))", re.ASCII)
_NAMED_CLASS = r"\\[dDsSwW]|\\[pP](?:[CLMNPSZclmnpsz]|\{\^?[-\w ]+\})"
_SPECIAL = re.compile(rf"{_NAMED_CLASS}|\\[AbBz]|\\Q.*?(?:\\E|\Z)", re.DOTALL)
_POSIX = "alnum|alpha|ascii|blank|cntrl|digit|graph|lower|print|punct|space|upper|word|xdigit"
_INNER_CLASS = re.compile(rf"{_NAMED_CLASS}|\[:\^?(?:{_POSIX}):\]")
_ESCAPE = re.compile(r"\\(?:(0[0-7]{0,2}|[1-7][0-7]{1,2})|x([0-9a-fA-F]{2}|\{[0-9a-fA-F]+\})|([\0-\x7f]))")
_CONTROLS = dict(zip("afnrtv", "\a\f\n\r\t\v", strict=True))


def go_regexp_error(pattern: str) -> str:
    """Return why Go refuses a pattern, or an empty string."""
    parser = _Parser(pattern)
    try:
        parser.parse()
    except ValueError as error:
        return f"{error} near character {min(parser.position + 1, len(pattern))}"
    return ""


class _Parser:
    """Reads one pattern. Its methods raise ValueError."""

    def __init__(self, pattern: str) -> None:
        self.pattern, self.position = pattern, 0

    def parse(self) -> None:
        # The operands of each open group, as the product of their nested repeat counts. 0 marks a branch.
        groups = [[0]]
        while self.position < len(self.pattern):
            if repeat := self._take(_REPEAT):
                groups[-1][-1] = self._repeat(groups[-1][-1], repeat)
            elif self._take(_GROUP):
                groups.append([0])
            elif self._take(r"\|"):
                groups[-1].append(0)
            elif len(groups) > 1 and self._take(r"\)"):
                closed = groups.pop()
                groups[-1].append(max(1, *closed))
            elif not self._take(_NO_OPERAND):
                self._read_operand()
                groups[-1].append(1)
        if len(groups) > 1:
            raise ValueError("missing closing )")

    def _take(self, token: str | re.Pattern[str]) -> re.Match[str] | None:
        found = re.compile(token).match(self.pattern, self.position)
        self.position = found.end() if found else self.position
        return found

    def _repeat(self, operand: int, repeat: re.Match[str]) -> int:
        if not operand or self._take(_REPEAT):
            raise ValueError("a repetition has nothing to repeat")
        least, most = int(repeat[1] or 1), int(repeat[2] or repeat[1] or 1)
        if least > most or most * operand > _MAX_REPEAT:
            raise ValueError(f"a repeat count is reversed or above {_MAX_REPEAT}")
        return operand if repeat[0].startswith("{0,}") else max(1, most * operand)

    def _read_operand(self) -> None:
        if self._take(r"\("):
            raise ValueError("unsupported group, such as a look-around,")
        if self._take(r"\)"):
            raise ValueError("unexpected )")
        if self._take(r"\[\^?"):
            self._read_class_member()  # even a ]
            while not self._take(r"\]"):
                self._read_class_member()
        elif not self._take(_SPECIAL):
            self._read_character()

    def _read_class_member(self) -> None:
        if self.position == len(self.pattern):
            raise ValueError("missing closing ]")
        if self._take(_INNER_CLASS):
            return
        if self._take(r"(?s)\[:.{0,100}?:\]"):
            raise ValueError("unknown character class")
        lowest = self._read_character()
        if self._take(r"-(?=[^\]])") and self._read_character() < lowest:
            raise ValueError("reversed character range")

    def _read_character(self) -> int:
        if plain := self._take(r"[^\\]"):
            return ord(plain[0])
        escape = self._take(_ESCAPE)
        octal, hexadecimal, sign = escape.groups("") if escape else ("", "", "")
        if octal:
            return int(octal, 8)
        if hexadecimal and (code := int(hexadecimal.strip("{}"), 16)) <= sys.maxunicode:
            return code
        if sign in _CONTROLS or (sign and not sign.isalnum()):
            return ord(_CONTROLS.get(sign, sign))
        raise ValueError("invalid escape sequence")
