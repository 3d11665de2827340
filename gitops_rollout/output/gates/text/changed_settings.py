"""Name the flag, argument, variable or field that sets one revision apart from another, for titles."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from itertools import takewhile

from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.api.text.masking import mask_pair

_NAME = r"[A-Za-z][\w.-]{0,47}"
_FLAG = re.compile(rf"(?!-[a-z]?c$)(--?{_NAME})(?:=(.*))?", re.ASCII)
"""Matches a flag, except the `-c` of a shell."""
_VARIABLE = re.compile(r"([A-Z][A-Z\d_]{0,47})=(.*)")
_PLAIN_VALUE = re.compile(r"[\w.,:/+-]+", re.ASCII)
"""Values that a title shows. That leaves out masked credentials, markup and mentions."""
_MAX_VALUE = 40
_SHELL_WORD = re.compile(r"[;&|<>]+|[^\s;&|<>\\]+")


def describe_changed_setting(own: Json, other: Json) -> str:
    """Return `--flag value`, `NAME=value` `without --flag` or a new argument; empty if there is none."""
    new, old = (Counter(_list_settings(spec)) for spec in mask_pair(own, other))
    added = [(name, value) for name, value in new - old if name]
    names = {name for name, _ in added}
    phrases = [_describe(name, value) for name, value in added]
    phrases += dict.fromkeys(f"without {name}" for name, _ in old - new if name and name not in names)
    # Such as the model of `vllm serve`.
    phrases = phrases or list(filter(None, (_shorten(value) for _, value in new - old)))
    if len(phrases) > 1:
        return f"{phrases[0]} and {len(phrases) - 1} more"
    return "".join(phrases)


def describe_changed_field(path: str, new: Json) -> str:
    """Return a field's name without list positions, and its masked new value if a title can show that."""
    name = re.sub(r"\[\d+\]", "", re.split(r"/(?![^[]*\])", path)[-1])
    value = _shorten(str(new)) if isinstance(new, str | int | float) else ""
    return f"{name} {value}" if value else name


def _shorten(value: str) -> str:
    """Return a value, or the end of a long path; empty if a title cannot show it."""
    if not _PLAIN_VALUE.fullmatch(value):
        return ""
    return next(
        (text for text in (value, value.rstrip("/").rpartition("/")[2]) if len(text) <= _MAX_VALUE), ""
    )


def _describe(name: str, value: str) -> str:
    if shown := _shorten(value):
        return f"{name} {shown}" if name.startswith("-") else f"{name}={shown}"
    return f"{name} changed" if value else name


def _list_settings(value: Json) -> Iterator[tuple[str, str]]:
    fields = mapping(value)
    command = " ".join(map(str, (*sequence(fields.get("command")), *sequence(fields.get("args")))))
    yield from _parse_command([word.strip("\"'") for word in _SHELL_WORD.findall(command)])
    for entry in (*sequence(fields.get("env")), *sequence(fields.get("envs"))):
        if re.fullmatch(_NAME, name := text(at(entry, "name")), re.ASCII):
            source = at(entry, "valueFrom")
            yield name, json.dumps(source, sort_keys=True) if source else str(at(entry, "value") or "")
    for member in (*fields.values(), *sequence(value)):
        if isinstance(member, dict | list):
            yield from _list_settings(member)


def _parse_command(words: list[str]) -> Iterator[tuple[str, str]]:
    for index, word in enumerate(words):
        if flag := _FLAG.fullmatch(word):
            values = takewhile(_is_value, words[index + 1 :])
            yield flag[1], " ".join(values) if flag[2] is None else flag[2].strip("\"'")
        elif variable := _VARIABLE.fullmatch(word):
            yield variable[1], variable[2].strip("\"'")
        else:
            yield "", word


def _is_value(word: str) -> bool:
    return not _FLAG.fullmatch(word) and not word.startswith((";", "&", "|", "<", ">"))
