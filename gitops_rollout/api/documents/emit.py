"""Write values as deterministic YAML that every parser reads alike.

The same value always produces the same bytes: LF line ends, block style, two-space indentation, list items at
the column of their key, no anchors and no line wrapping. A string is quoted if a YAML 1.1, YAML 1.2 or
Kubernetes parser could read it as another type. A multi-line string becomes a literal block, unless that
would lose a character.

LibYAML defines the bytes. Passing it an event for each value is slow, so mappings and lists are laid out
here, unless the document has something rare.
"""

import math
import re
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache

import yaml

from gitops_rollout.api.documents.scalars import int_if_whole
from gitops_rollout.api.json_values import Json, Object

_AMBIGUOUS = re.compile(
    r"""
      | ~ | = | << | null | true | false | yes | no | on | off | y | n
    | [-+]?\.(?:inf|nan)
    | [-+]?0b[01_]+ | [-+]?0x[0-9a-f_]+ | [-+]?0o[0-7_]+
    | [-+]?(?:[0-9][0-9_]*(?:\.[0-9_]*)? | \.[0-9_]+)(?:e[-+]?[0-9_]+)?
    | [-+]?[0-9][0-9_]*(?::[0-9_]+)+(?:\.[0-9_]*)?
    | [0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[t\ ].*)?
    """,
    re.IGNORECASE | re.VERBOSE,
)
"""Unquoted text that some parser reads as null, a boolean, a number (also base 60, `1:30`) or a date."""
_GO_NUMBER = re.compile(
    r"""
      [-+]?0(?:[bB][01]+ | [oO][0-7]+ | [xX][0-9a-fA-F]+) | 0b[-+][01]+ | 0o[-+][0-7]+
    | [-+]?(?:[0-9]+(?:\.[0-9]*)? | \.[0-9]+)(?:[eE][-+]?[0-9]+)?
    """,
    re.VERBOSE,
)
"""Go's parsers drop the underscores after a sign or digit first, and accept a sign after `0b` and `0o`."""
# The first characters of all ambiguous strings. Checking them first avoids the regex for most strings.
_AMBIGUOUS_STARTS = frozenset(["", *"~=<nNtTfFyYoO+-.0123456789"])
# Characters that need escaping: control characters, and line breaks of YAML 1.1 that YAML 1.2 lacks.
_ESCAPED = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")
_UNTAGGED = (True, True)
# An empty mapping or list comes out as {} or [] in any style.
_MAPPING_EVENTS = yaml.MappingStartEvent(None, None, True, flow_style=False), yaml.MappingEndEvent()
"""The start and the end event."""
_LIST_EVENTS = yaml.SequenceStartEvent(None, None, True, flow_style=False), yaml.SequenceEndEvent()
_UNLIMITED = -1
_WORD = re.compile(r"(?!---|\.\.\.|-$)[\w./-][\w./:=@-]*(?<!:)", re.ASCII)
"""Text without any YAML syntax, such as a name, a path, an image or a flag."""
_MAX_KEY_BYTES = 128
"""A longer key gets a line of its own."""


class _RareLayout(Exception):
    """A key or a string affects the lines around it."""


def emit(value: Json, *, sort: bool = True) -> str:
    """Return one YAML document, from which `load` reads the same value back.

    Keys are sorted unless `sort` is False. Whole floats are written as integers, because JSON has only one
    number type. Raises ValueError for a number that is not finite.
    """
    if value and isinstance(value, dict):
        with suppress(_RareLayout):
            parts: list[str] = []
            _add_block(parts, value, "", "\n", sort)
            return "".join(parts) + "\n"
    return _emit_with_libyaml(value, sort)


def _add_block(parts: list[str], block: Object | list[Json], start: str, newline: str, sort: bool) -> None:
    """Add a mapping or list that is not empty. Its first line follows `start`, and the others `newline`."""
    deeper = newline + "  "
    if isinstance(block, list):
        for item in block:
            if item and isinstance(item, (dict, list)):
                _add_block(parts, item, f"{start}- ", deeper, sort)
            else:
                parts.append(f"{start}- {_format_leaf(item, deeper)}")
            start = newline
        return
    for key in sorted(block) if sort else block:
        member = block[key]
        if isinstance(member, str) and "\n" not in member:  # fast path: half of all values
            parts.append(f"{start}{_format_key(key)}: {_format_string(member)}")
        elif member and isinstance(member, (dict, list)):
            below = deeper if isinstance(member, dict) else newline
            _add_block(parts, member, f"{start}{_format_key(key)}:{below}", below, sort)
        else:
            parts.append(f"{start}{_format_key(key)}: {_format_leaf(member, deeper)}")
        start = newline


def _format_leaf(value: Json, newline: str) -> str:
    if isinstance(value, str):
        return _format_string(value).replace("\n  ", newline)
    return str(value) if isinstance(value, (dict, list)) else _format_scalar(value)


@lru_cache(maxsize=1024)
def _format_key(key: str) -> str:
    if len(key.encode()) > _MAX_KEY_BYTES or not key.isprintable():
        raise _RareLayout
    return _format_string(key)


@lru_cache(maxsize=1024)  # most strings repeat across workloads
def _format_string(text: str) -> str:
    """Format a string. The lines of a literal block are indented by two spaces."""
    if _WORD.fullmatch(text) and not is_ambiguous_scalar(text):
        return text
    if text == "\n" or text.endswith("\n\n"):  # the document may then need an end marker
        raise _RareLayout
    return _emit_with_libyaml([text], sort=False).removeprefix("- ").removesuffix("\n")


def _emit_with_libyaml(value: Json, sort: bool) -> str:
    events: list[yaml.Event] = [yaml.StreamStartEvent(), yaml.DocumentStartEvent()]
    _add_events(value, sort, events.append)
    events += [yaml.DocumentEndEvent(), yaml.StreamEndEvent()]
    return str(
        yaml.emit(
            events, None, yaml.CSafeDumper, indent=2, width=_UNLIMITED, allow_unicode=True, line_break="\n"
        )
    )


def _add_events(value: Json, sort: bool, add: Callable[[yaml.Event], None]) -> None:
    """Pass the emitter events of a value to `add`. Unlike nodes, reused events never become anchors."""
    if isinstance(value, str):
        add(yaml.ScalarEvent(None, None, _UNTAGGED, value, style=_scalar_style(value)))
    elif isinstance(value, dict):
        add(_MAPPING_EVENTS[0])
        for key in sorted(value) if sort else value:
            add(_key_event(key))
            _add_events(value[key], sort, add)
        add(_MAPPING_EVENTS[1])
    elif isinstance(value, list):
        add(_LIST_EVENTS[0])
        for item in value:
            _add_events(item, sort, add)
        add(_LIST_EVENTS[1])
    else:
        add(yaml.ScalarEvent(None, None, _UNTAGGED, _format_scalar(value)))


def _key_event(key: str) -> yaml.Event:
    style = _scalar_style(key)
    return yaml.ScalarEvent(None, None, _UNTAGGED, key, style='"' if style == "|" else style)


def _scalar_style(text: str) -> str | None:
    """Return the style that a string needs. With None, PyYAML leaves it plain or single-quotes it."""
    if _ESCAPED.search(text):
        return '"'
    if "\n" in text:
        return "|"
    return '"' if is_ambiguous_scalar(text) else None


def is_ambiguous_scalar(text: str) -> bool:
    """Return whether some parser would read this unquoted string as another type."""
    if text[:1] not in _AMBIGUOUS_STARTS:
        return False
    return bool(
        _AMBIGUOUS.fullmatch(text) or (text[0] != "." and _GO_NUMBER.fullmatch(text.replace("_", "")))
    )


def _format_scalar(value: bool | int | float | None) -> str:
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "true" if value else "false"
    number = int_if_whole(value) if isinstance(value, float) else value
    if isinstance(number, int):
        return str(number)
    if not math.isfinite(number):
        raise ValueError("a number that is not finite cannot be written")
    digits, exponent, power = repr(number).partition("e")
    # Without a decimal point, YAML 1.1 parsers read 1e-07 as a string.
    return f"{digits}.0e{power}" if exponent and "." not in digits else digits + exponent + power
