"""Change a YAML document that a person wrote, and keep its comments and its layout."""

import json
from collections.abc import Iterable, Iterator
from textwrap import indent
from typing import NamedTuple

import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object


class _Edit(NamedTuple):
    start: int
    end: int
    replacement: str


class _Composer(yaml.SafeLoader):
    """Gives an alias a node at its own position, instead of the anchor's node."""

    def compose_node(self, parent: yaml.Node | None, index: yaml.Node | int | None) -> yaml.Node:
        if not self.check_event(yaml.AliasEvent):
            return super().compose_node(parent, index)
        event = self.get_event()  # type: ignore[no-untyped-call]
        return yaml.ScalarNode("", "", event.start_mark, event.end_mark)


def edit_document(text: str, wanted: Object) -> str:
    """Return the text of one readable document with this value. Only as a last resort is it written anew."""
    written = text.replace("\r\n", "\n").removesuffix("\n") + "\n"
    root = yaml.compose(written, _Composer)
    if root is None:
        return text + emit(wanted, sort=False)
    edits = _list_edits(written, wanted)
    edited = _apply(written, edits)
    if _read(edited) != wanted:  # an edit below an anchor has also changed its aliases
        expanded = _apply(written, _expand_aliases(written, edits))
        edited = _apply(expanded, _list_edits(expanded, wanted))
    if _read(edited) != wanted:
        edited = written[: root.start_mark.index] + emit(wanted, sort=False)
    return edited.replace("\n", "\r\n") if "\r\n" in text else edited


def _read(text: str) -> Json:
    return load_single_or_none(text.encode(), Limits())


def _list_edits(text: str, wanted: Object) -> list[_Edit]:
    root = yaml.compose(text, _Composer)
    return list(_compare(text, root, _read(text), wanted)) if root else []


def _apply(text: str, edits: Iterable[_Edit]) -> str:
    # At one position, an addition to an inner collection was found first, and must come first.
    for start, end, replacement in sorted(edits, key=lambda edit: edit.start)[::-1]:
        text = text[:start] + replacement + text[end:]
    return text


def _expand_aliases(text: str, edits: list[_Edit]) -> Iterator[_Edit]:
    """Replace each alias whose anchor the edits touch with its present value."""
    loader = yaml.SafeLoader(text)
    loader.get_event()  # type: ignore[no-untyped-call]  # the start of the stream
    anchors = loader.anchors  # the loader starts a new table after the document
    loader.compose_document()
    for event in yaml.parse(text, yaml.SafeLoader):
        if not (isinstance(event, yaml.AliasEvent) and event.anchor and event.start_mark and event.end_mark):
            continue
        node = anchors[event.anchor]
        if any(edit.start <= node.end_mark.index and edit.end >= node.start_mark.index for edit in edits):
            value = json.dumps(loader.construct_document(node), ensure_ascii=False, default=str)
            yield _Edit(event.start_mark.index, event.end_mark.index, value)


def _compare(text: str, node: yaml.Node, old: Json, new: Json) -> Iterator[_Edit]:
    if old == new:
        return
    if _is_block(node) and isinstance(old, dict) and isinstance(new, dict) and new:
        for key, value in node.value:
            if key.value in new:
                yield from _compare(text, value, old.get(key.value), new[key.value])
            elif key.value in old:
                yield _remove_entry(text, node, key, value)
        if added := {name: part for name, part in new.items() if name not in old}:
            yield _append(text, node, node.value[0][0].start_mark.column, added)
    elif _is_block(node) and isinstance(old, list) and isinstance(new, list) and new:
        yield from _compare_lists(text, node, old, new)
    elif _is_literal(node) and isinstance(old, str) and isinstance(new, str) and _has_same_height(old, new):
        position = text.index("\n", node.start_mark.index)
        for before, after in zip(old.split("\n"), new.split("\n"), strict=True):
            position = text.index(before, position) + len(before)
            yield _Edit(position - len(before), position, after)
    else:
        start = node.start_mark.index
        space = " " if _is_block(node) or text[start - 1] != " " else ""
        yield _Edit(start, _find_end(text, node), space + json.dumps(new, ensure_ascii=False))


def _compare_lists(text: str, node: yaml.Node, old: list[Json], new: list[Json]) -> Iterator[_Edit]:
    remaining = list(new)
    for index, (entry, value) in enumerate(zip(node.value, old, strict=True)):
        if len(old) - index > len(remaining) and remaining[:1] != [value]:
            start = _find_line_start(text, text.rindex("-", 0, entry.start_mark.index))
            yield _Edit(start, _find_next_line(text, entry), "")
        else:
            yield from _compare(text, entry, value, remaining.pop(0))
    if remaining:
        dash = text.rindex("-", 0, node.value[0].start_mark.index)
        yield _append(text, node, dash - _find_line_start(text, dash), remaining)


def _remove_entry(text: str, mapping: yaml.Node, key: yaml.Node, value: yaml.Node) -> _Edit:
    start = _find_line_start(text, key.start_mark.index)
    if text[start : key.start_mark.index].strip() and len(mapping.value) > 1:  # the line has a list's dash
        return _Edit(key.start_mark.index, mapping.value[1][0].start_mark.index, "")
    return _Edit(start, _find_next_line(text, value), "")


def _append(text: str, node: yaml.Node, column: int, added: Json) -> _Edit:
    position = _find_next_line(text, node)
    return _Edit(position, position, indent(emit(added, sort=False), " " * column))


def _is_block(node: yaml.Node) -> bool:
    return isinstance(node, yaml.CollectionNode) and not node.flow_style


def _is_literal(node: yaml.Node) -> bool:
    return isinstance(node, yaml.ScalarNode) and node.style == "|"


def _has_same_height(old: str, new: str) -> bool:
    return old.count("\n") == new.count("\n")


def _find_end(text: str, node: yaml.Node) -> int:
    """The parser counts the comments and blank lines after a block as part of it."""
    while _is_block(node):
        node = node.value[-1][1] if isinstance(node, yaml.MappingNode) else node.value[-1]
    return max(len(text[: node.end_mark.index].rstrip()), int(node.start_mark.index))


def _find_line_start(text: str, position: int) -> int:
    return text.rfind("\n", 0, position) + 1


def _find_next_line(text: str, node: yaml.Node) -> int:
    return text.index("\n", _find_end(text, node)) + 1
