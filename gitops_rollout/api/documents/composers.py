"""PyYAML composers, which parse text into a tree of nodes without interpreting scalars.

The fast one uses PyYAML's C parser. Its composer rejects a redefined anchor, which YAML allows, so such files
go through PyYAML's Python composer, fed with the C parser's events.
"""

import re
from contextlib import suppress

import yaml

QUOTED = "quoted"
"""The tag given to a scalar that is not plain, and is therefore always a string."""
_ANCHOR = re.compile(r"(?:^|[\s\[{,])&([^\s,\[\]{}]+)")


class _CountingResolver:
    """Resolver mixin that leaves scalars untyped and limits the number of nodes.

    A node without an explicit tag gets the tag "", or `QUOTED` if it is a quoted or block scalar.
    """

    nodes_left = 0
    """The remaining node budget. Nodes take about a hundred times the memory of their text."""

    def resolve(self, kind: type[yaml.Node], value: object, implicit: tuple[bool, bool] | bool) -> str:  # noqa: ARG002
        return QUOTED if isinstance(implicit, tuple) and not implicit[0] else ""

    def descend_resolver(self, _node: yaml.Node | None, _index: object) -> None:
        """Count one node. The composer calls this once for every node."""
        self.nodes_left -= 1
        if self.nodes_left < 0:
            raise TooManyNodes

    def ascend_resolver(self) -> None:
        """Do nothing: no resolver here depends on the path."""


class Composer(_CountingResolver, yaml.CSafeLoader):
    """The fast composer, for any text that redefines no anchor."""


class RedefiningComposer(_CountingResolver, yaml.composer.Composer, yaml.CSafeLoader):
    """The slow composer, for text that redefines an anchor.

    Later aliases refer to the new definition, as YAML specifies and as Kubernetes tools implement.
    """

    def __init__(self, raw: bytes) -> None:
        yaml.CSafeLoader.__init__(self, raw)
        yaml.composer.Composer.__init__(self)

    def compose_node(self, parent: yaml.Node | None, index: yaml.Node | int | None) -> yaml.Node:
        event = self.peek_event()
        if isinstance(event, yaml.AliasEvent):
            self.descend_resolver(parent, index)
        elif isinstance(event, yaml.NodeEvent) and event.anchor:
            self.anchors.pop(event.anchor, None)
        return super().compose_node(parent, index)


class TooManyNodes(Exception):
    """The text has more nodes than the composer's budget allows."""


def choose_composer(text: str) -> Composer | RedefiningComposer:
    """Return the fastest composer that can parse this text."""
    anchors = _ANCHOR.findall(text) if text.count("&") > 1 else []
    slow = len(set(anchors)) < len(anchors) and _redefines_anchor(text)
    return (RedefiningComposer if slow else Composer)(text.encode())


def _redefines_anchor(text: str) -> bool:
    """Return whether a document really redefines an anchor; `&word` inside a string does not count."""
    defined: set[str] = set()
    with suppress(yaml.YAMLError):  # syntax errors are reported later, by the composer
        for token in yaml.scan(text.encode(), yaml.CSafeLoader):
            if isinstance(token, yaml.DocumentStartToken | yaml.DocumentEndToken):
                defined.clear()
            elif isinstance(token, yaml.AnchorToken):
                if token.value in defined:
                    return True
                defined.add(token.value)
    return False
