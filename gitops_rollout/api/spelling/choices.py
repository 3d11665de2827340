"""Match a word against the values of an enum, whatever its case and its word separators."""

import re
from collections.abc import Iterable

_WORD_BOUNDARY = re.compile(r"[-_ ]|(?<=[a-z])(?=[A-Z])")
_FLAGS = dict.fromkeys(("true", "yes", "on"), True) | dict.fromkeys(("false", "no", "off"), False)


def match_choice[Choice: str](word: str, choices: Iterable[Choice]) -> Choice | None:
    """Return the choice that `word` spells, such as `InPlace` for `in-place`; None if there is none."""
    return next((choice for choice in choices if re.fullmatch(choice_pattern(choice), word.strip())), None)


def parse_choice[Choice: str](word: str, choices: Iterable[Choice]) -> Choice:
    """Like `match_choice`, but raise a ValueError that lists the choices."""
    known = tuple(choices)
    choice = match_choice(word, known)
    if choice is None:
        raise ValueError(f"{word[:40]} is not known; write {' or '.join(known)}")
    return choice


def choice_pattern(choice: str) -> str:
    """Return a regular expression for all spellings of a choice.

    It is also written into the CRDs, so it uses no flags: Go and JavaScript have none in common.
    """
    words = ("".join(map(_either_case, word)) for word in _WORD_BOUNDARY.split(choice))
    return "[-_ ]?".join(words)


def parse_flag(value: object) -> bool | None:
    """Read a value that is on or off, such as `"true"`, `"Yes"` or `true`; None for anything else."""
    return _FLAGS.get(str(value).strip().lower()) if isinstance(value, str | bool) else None


def _either_case(letter: str) -> str:
    return f"[{letter.upper()}{letter.lower()}]" if letter.isalpha() else re.escape(letter)
