"""Align two lists by their content, so that one inserted element is one change.

An option and its value form one item, which is paired with the same option on the other side:

    old: --model a            --port 80
    new: --model a --seed 1   --port 81

Here `--seed 1` is added, and 80 becomes 81.
"""

from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import zip_longest
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, text
from gitops_rollout.api.semantics.canonical import canonical_bytes


class _Item(NamedTuple):
    option: str
    """Empty for any other element."""
    positions: range


def align(old: Sequence[Json], new: Sequence[Json]) -> Iterator[tuple[range, range]]:
    """Yield all positions in order: one of each side, or those of an item that only one side has."""
    before, after = _list_items(old), _list_items(new)
    matcher = SequenceMatcher(
        None,
        [item.option or canonical_bytes(old[item.positions.start]) for item in before],
        [item.option or canonical_bytes(new[item.positions.start]) for item in after],
    )
    absent = _Item("", range(0))
    for _, old_start, old_end, new_start, new_end in matcher.get_opcodes():
        for was, now in zip_longest(before[old_start:old_end], after[new_start:new_end], fillvalue=absent):
            if was.option == now.option:
                for index in range(max(len(was.positions), len(now.positions))):
                    yield was.positions[index : index + 1], now.positions[index : index + 1]
                continue
            if was.positions:
                yield was.positions, range(0)
            if now.positions:
                yield range(0), now.positions


def join_item(elements: Sequence[Json]) -> Json:
    """Return an option and its value as one string, and any other element as it is."""
    return elements[0] if len(elements) == 1 else " ".join(map(text, elements))


def note_option(old: Sequence[Json], new: Sequence[Json]) -> str:
    """Return a note such as `after --port` if the same option precedes an argument on both sides."""
    before = old[-1] if old and new and old[-1] == new[-1] else None
    return f"after {before}" if isinstance(before, str) and before.startswith("-") else ""


def _list_items(elements: Sequence[Json]) -> list[_Item]:
    items: list[_Item] = []
    awaits_value = False
    for index, element in enumerate(elements):
        word = text(element)
        is_option = word.startswith("-") and word.lstrip("-")[:1].isalpha()
        if awaits_value and word and not is_option:
            items[-1] = _Item(items[-1].option, range(index - 1, index + 1))
        else:
            option = word.split()[0].partition("=")[0] if is_option else ""
            items.append(_Item(option, range(index, index + 1)))
        awaits_value = is_option and word == items[-1].option
    return items
