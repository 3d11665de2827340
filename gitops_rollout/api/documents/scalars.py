"""Interpret unquoted YAML scalars by the rules of `sigs.k8s.io/yaml` (go-yaml v2), not of YAML 1.2.

Kubernetes reads manifests by these rules, so `y` is a boolean, `012` is ten, `1:30` is a string and `1e3` is
a thousand. Numbers that JSON cannot represent exactly are rejected rather than rounded.
"""

import re
from datetime import datetime
from functools import lru_cache

from gitops_rollout.api.json_values import Json

_TRUE = ("y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON")
_FALSE = ("n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF")
_NULL = ("", "~", "null", "Null", "NULL")
WORDS: dict[str, Json] = (
    dict.fromkeys(_TRUE, True) | dict.fromkeys(_FALSE, False) | dict.fromkeys(_NULL, None)
)
"""The unquoted words that are booleans or null."""
FLUX_TEXT_WORDS = frozenset(word for word in (*_TRUE, *_FALSE) if word.lower() not in ("true", "false"))
"""The booleans, such as `yes`, that are strings for kustomize and therefore for Flux."""
NOT_FINITE = frozenset(
    sign + word
    for sign in ("", "+", "-")
    for word in (".inf", ".Inf", ".INF", ".nan", ".NaN", ".NAN")
    if word[1] in "iI" or not sign
)

_NUMBER_STARTS = frozenset("+-.0123456789")
_INTEGER = re.compile(
    r"([-+]?)(?:0[bB](?P<b>[01]+)|0[xX](?P<x>[0-9a-fA-F]+)|0[oO]?(?P<o>[0-7]+)|(?P<d>0|[1-9][0-9]*))"
)
"""Matches a sign (group 1) and digits, whose group is named after their notation in `_BASES`."""
_FLOAT = re.compile(r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?")
_BASES = {"b": 2, "x": 16, "o": 8, "d": 10}
_LOWEST, _HIGHEST_SIGNED, _HIGHEST = -(2**63), 2**63 - 1, 2**64 - 1
# Below this, whole floats and integers convert into each other exactly.
_EXACT = 2.0**53
_TIME = re.compile(
    r"""
    (\d{4})-(\d\d?)-(\d\d?)
    (?: (?P<separator>[Tt]|\ +) (\d\d?):(\d\d?):(\d\d?) (?:[.,](?P<fraction>\d+))?
        (?P<zone>Z|[-+]\d\d:\d\d)? )?
    """,
    re.ASCII | re.VERBOSE,
)


class NotJson(ValueError):
    """JSON cannot represent this scalar. The message explains why, and how to fix it."""


def parse_scalar(word: str) -> Json:
    """Return the value of an unquoted scalar. Raises NotJson."""
    return _parse_number(word) if word[:1] in _NUMBER_STARTS else WORDS.get(word, word)


@lru_cache(maxsize=1024)  # so that the states of all workloads share the strings of their keys
def parse_key(word: str) -> str:
    """Convert an unquoted key to a string as Go does: `0x10` → `16`, `y` → `true`.

    Raises NotJson for null, and for a fraction that would change when Go formats it.
    """
    if word[:1] not in _NUMBER_STARTS and word not in WORDS:
        return word
    match parse_scalar(word):
        case str(text):
            return text
        case bool(flag):
            return "true" if flag else "false"
        case int(number):
            return str(number)
        case float(number) if "e" not in f"{number:g}" and float(f"{number:g}") == number:
            return f"{number:g}"
        case None:
            raise NotJson("a key is null; write a name, or quote it")
        case _:
            raise NotJson("a key is a decimal number, which YAML parsers read differently; quote it")


def respell_time(word: str) -> str:
    """Spell an unquoted date or time as kustomize does: `2026-01-01` → `2026-01-01T00:00:00Z`."""
    match = _TIME.fullmatch(word)
    # A zone is required after a `T`, and not allowed after a space.
    if match is None or (match["separator"] in ("T", "t")) != bool(match["zone"]):
        return word
    year, month, day, hour, minute, second = (int(part or 0) for part in match.group(1, 2, 3, 5, 6, 7))
    try:
        time = datetime(year, month, day, hour, minute, second).isoformat()
    except ValueError:
        return word
    fraction = f".{match['fraction'] or ''}"[:10].rstrip("0").rstrip(".")
    zone = "Z" if match["zone"] in (None, "+00:00", "-00:00") else match["zone"]
    return time + fraction + zone


def int_if_whole(number: float) -> int | float:
    """Convert a whole float to an integer, because `1.0` and `1` are the same JSON number."""
    return int(number) if -_EXACT < number < _EXACT and number.is_integer() else number


@lru_cache(maxsize=256)
def _parse_number(word: str) -> Json:
    if word in NOT_FINITE:
        raise NotJson("a number is not finite; JSON has no such number")
    # Go removes underscores only from words that start with a digit or a sign.
    digits = word if word[0] == "." else word.replace("_", "")
    match = _INTEGER.fullmatch(digits)
    if match:
        return _parse_integer(word, match)
    if not _FLOAT.fullmatch(digits):
        return word
    value = float(digits)
    return word if value in (float("inf"), float("-inf")) else int_if_whole(value)


def _parse_integer(word: str, match: re.Match[str]) -> Json:
    notation = match.lastgroup or "d"
    digits = match[notation]
    # More than 64 digits overflow in any base, and Python refuses to parse very long decimals.
    value = int(match[1] + digits, _BASES[notation]) if len(digits.lstrip("0")) <= 64 else None
    highest = _HIGHEST_SIGNED if match[1] else _HIGHEST
    if value is not None and _LOWEST <= value <= highest:
        return value
    if notation in ("b", "x"):
        return word
    raise NotJson("a number has more than 64 bits and would be rounded; quote it")
