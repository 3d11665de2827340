"""Find the line of a field in a YAML file, so that a message can point to it."""

import re

import yaml

_PART = re.compile(r"\[([^\]]*)\]|([^.\[\]]+)")
"""Matches one part of a path: `[index or name]` (group 1) or a plain key (group 2)."""


def line_of(raw: bytes, document: int, path: str) -> int:
    """Return the line, from 1, of the deepest part of `path` that exists; 0 if it cannot be determined.

    `document` counts from 1, and `path` has the form used in messages: `spec.template.roles[1].name`.
    """
    try:
        nodes = list(yaml.compose_all(raw, yaml.CSafeLoader))
    except yaml.YAMLError, ValueError, RecursionError:
        return 0
    if not 1 <= document <= len(nodes) or (node := nodes[document - 1]) is None:
        return 0
    line = node.start_mark.line + 1
    for bracketed, dotted in _PART.findall(path):
        child = _find_child(node, bracketed or dotted)
        if child is None:
            break
        line, node = child
    return int(line)


def _find_child(node: yaml.Node, name: str) -> tuple[int, yaml.Node] | None:
    """Return the line and node of a mapping's member, or of a list item by its index or its `name`."""
    if isinstance(node, yaml.MappingNode):
        members = ((key.start_mark.line + 1, value) for key, value in node.value if key.value == name)
        return next(members, None)
    if isinstance(node, yaml.SequenceNode):
        items = [item for index, item in enumerate(node.value) if name in (str(index), _item_name(item))]
        return (items[0].start_mark.line + 1, items[0]) if items else None
    return None


def _item_name(node: yaml.Node) -> str:
    child = _find_child(node, "name") if isinstance(node, yaml.MappingNode) else None
    return str(child[1].value) if child is not None else ""
