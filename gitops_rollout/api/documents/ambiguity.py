"""Detect YAML that different parsers read differently.

kubectl and Argo CD parse YAML with go-yaml v2, kustomize and Flux with v3, and other tools follow YAML 1.1 or
1.2. They disagree on scalars such as `yes` or `012`, on tags and on merge keys. An object that is only passed
through to the output branch, such as a ConfigMap, is copied byte for byte only if all of them agree on it;
otherwise it is rewritten with `emit`.
"""

import re
from collections.abc import Iterator

import yaml

from gitops_rollout.api.documents.composers import QUOTED, choose_composer
from gitops_rollout.api.documents.emit import is_ambiguous_scalar
from gitops_rollout.api.json_values import Json

MERGE = "<<"
_SAFE_SCALAR = re.compile(
    r"""
      -?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?
    | true | false | null | ~ |
    """,
    re.VERBOSE,
)
"""Unquoted scalars that are not strings, and that every parser reads alike."""
# Line breaks in YAML 1.1, but not in YAML 1.2.
_BREAKS = re.compile("[\x85\u2028\u2029]")
_INDENTED = re.compile(r"\n[ \t]")


def is_unambiguous(raw: bytes) -> bool:
    """Return whether every parser reads the same object from a document that `load` accepts."""
    text = raw.decode("utf-8")
    if text.startswith("%") or "\n%" in text or "\ufeff" in text or _BREAKS.search(text):
        return False
    composer = choose_composer(text)
    if not isinstance(composer, yaml.CSafeLoader):
        return False  # an anchor is redefined
    composer.nodes_left = len(text) + 2
    try:
        node = composer.get_single_node()
    except yaml.YAMLError:
        return False  # valid JSON that is not valid YAML
    return node is None or not any(map(_is_ambiguous_node, _walk(node, set())))


def _walk(node: yaml.Node, seen: set[int]) -> Iterator[yaml.Node]:
    """Yield a node and its descendants, each only once even if aliases refer to it."""
    if id(node) in seen:
        return
    seen.add(id(node))
    yield node
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _walk(item, seen)
    if isinstance(node, yaml.MappingNode):
        for _, value in node.value:
            yield from _walk(value, seen)


def _is_ambiguous_node(node: yaml.Node) -> bool:
    if node.tag not in ("", QUOTED):
        return True
    if isinstance(node, yaml.MappingNode):
        merges = sum(key.tag == "" and key.value == MERGE for key, _ in node.value)
        return merges > 1 or any(_is_ambiguous_key(key) for key, _ in node.value)
    if not isinstance(node, yaml.ScalarNode):
        return False
    if node.style == ">":
        return bool(_INDENTED.search(f"\n{node.value}"))
    return node.tag == "" and is_ambiguous_scalar(node.value) and not _SAFE_SCALAR.fullmatch(node.value)


def _is_ambiguous_key(key: yaml.Node) -> bool:
    if not isinstance(key, yaml.ScalarNode) or key.tag not in ("", QUOTED):
        return True
    if key.tag == QUOTED:
        return False
    return key.value != MERGE and (is_ambiguous_scalar(key.value) or key.value == "")


def find_merge_keys(value: Json, parent_path: str = "") -> Iterator[str]:
    """Yield the path of each key named `<<`, YAML's merge key. Kustomize drops these even if quoted."""
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from find_merge_keys(item, f"{parent_path}[{index}]")
    if isinstance(value, dict):
        for key, item in value.items():
            path = f"{parent_path}[{MERGE}]" if key == MERGE else f"{parent_path}.{key}".removeprefix(".")
            if key == MERGE:
                yield path
            yield from find_merge_keys(item, path)
