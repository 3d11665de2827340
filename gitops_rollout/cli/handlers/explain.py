"""The `explain` command: print the built-in documentation of a problem code, a state or an alert."""

import re
from collections.abc import Collection, Sequence
from difflib import get_close_matches

from gitops_rollout.api.codes import EXPLANATION_SECTIONS, load_explanations
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.cli.help_page import fill
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.printing import console

_WIDTH = 80
_MAX_SUGGESTIONS = 2
_CODE_SPAN = re.compile(r"`[^`]*`")
_NO_BREAK_SPACE = "\xa0"


def explain(words: list[str], form: OutputFormat) -> None:
    known = load_explanations()
    entries = {name: known[name] for name in _resolve_names(words, known)}
    if form is OutputFormat.JSON:
        console.show_json({name: {**entry} for name, entry in entries.items()})
        return
    for index, (name, entry) in enumerate(entries.items()):
        if index:
            console.out.print()
        console.out.print(name, style="bold")
        for key, title in EXPLANATION_SECTIONS:
            if entry[key]:
                console.out.print(_format_section(title, entry[key]), markup=False, emoji=False)


def _resolve_names(words: Sequence[str], names: Collection[str]) -> list[str]:
    """Return the names that the arguments stand for. They may be the words of one name: `check failed`."""
    if matches := _matching_names(" ".join(words), names):
        return matches
    for word in words:
        if not _matching_names(word, names):
            raise BadSettings(_unknown_name_message(word, " ".join(words), names))
    return [name for word in words for name in _matching_names(word, names)]


def _matching_names(typed: str, names: Collection[str]) -> list[str]:
    """Match exactly, or else without case and punctuation. `kept` is both the state and the code."""
    if (bare := typed.strip("[]")) in names:
        return [bare]
    return [name for name in names if _normalize(name) == _normalize(typed)]


def _normalize(name: str) -> str:
    return re.sub(r"[\W_]", "", name).lower()


def _unknown_name_message(word: str, phrase: str, names: Collection[str]) -> str:
    """Suggest names that resemble all arguments together or this word, or that contain the word."""
    by_normalized = {_normalize(name): name for name in names}
    typed = _normalize(word)
    similar = (
        get_close_matches(_normalize(phrase), by_normalized, 1, cutoff=0.85)
        or get_close_matches(typed, by_normalized, 1, cutoff=0.85)
        or [name for name in by_normalized if typed and typed in name][:_MAX_SUGGESTIONS]
        or get_close_matches(typed, by_normalized, _MAX_SUGGESTIONS)
    )
    if not similar:
        return f"unknown code {word!r}; a message ends with its code in brackets"
    suggestions = " or ".join(by_normalized[name] for name in similar)
    return f"unknown code {word!r}; did you mean {suggestions}?"


def _format_section(title: str, text: str) -> str:
    """Wrap a text beside its title. A command stays on one line, so that it can be copied."""
    label = f"  {title:<10}  "
    unbreakable = _CODE_SPAN.sub(lambda span: span[0].replace(" ", _NO_BREAK_SPACE), text)
    wrapped = fill(unbreakable, min(_WIDTH, console.out.width), label, " " * len(label))
    return wrapped.replace(_NO_BREAK_SPACE, " ")
