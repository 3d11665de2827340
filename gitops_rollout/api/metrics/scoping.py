"""Restrict a PromQL query to one cluster's series, by adding a pipeline's `matchLabels` to every selector.

The text is edited token by token, because `promql_parser` prints strings without their escapes.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.metrics.pod_selectors import escape_label_value

MatchLabels = tuple[tuple[str, str], ...]

_STRING = r""""(?:[^"\\]|\\.)*+"|'(?:[^'\\]|\\.)*+'|`[^`]*+`"""
_STRING_OR_COMMENT = re.compile(rf"({_STRING})|#[^\r\n]*")
_NAME = r"[a-z_:][\w:]*+"
_MODIFIER = r"by|without|on|ignoring|group_left|group_right|fill|fill_left|fill_right"
_TOKEN = re.compile(
    rf"""(?P<modifier>(?:{_MODIFIER})\s*\((?:{_STRING}|[^()])*+\)|(?:bool|group_left|group_right)(?![\w:])|\s+)
    |(?P<value>{_STRING}|[\d.][\w.]*+|(?:inf|nan)(?![\w:])|\[[^\]]*+\]|\))
    |(?P<function>{_NAME}(?=\s*(?:\(|(?:by|without)\s*\()))
    |(?P<selector>(?P<name>{_NAME})?\s*\{{(?P<matchers>(?:{_STRING}|[^{{}}"'`])*+)\}}|{_NAME})
    |(?P<symbol>[-+*/%^=!<>@,(])""",
    re.ASCII | re.IGNORECASE | re.VERBOSE,
)
_OPERATOR = re.compile(r"(?:and|or|unless|atan2|offset)\b", re.IGNORECASE)
_MATCHER = re.compile(rf"(?:(\w+|{_STRING})\s*(?:=~|!~|!=|=)\s*)?(?:{_STRING})|\b(or)\b", re.IGNORECASE)


def scope_query(query: str, labels: MatchLabels) -> str:
    """Add the labels to each selector that does not name them itself. Raises ValueError for invalid text."""
    if not labels:
        return query
    parts = []
    for token in _tokenize(query):
        if token.lastgroup != "selector":
            parts.append(token[0])
            continue
        name = token[0] if token["matchers"] is None else token["name"] or ""
        alternatives = []
        for matchers, named in _split_alternatives(token["matchers"] or ""):
            added = [
                f'{label}="{escape_label_value(value)}"' for label, value in labels if label not in named
            ]
            alternatives.append(",".join(filter(None, [matchers.strip().removesuffix(","), *added])))
        parts.append(f"{name}{{{' or '.join(alternatives)}}}")
    return "".join(parts)


def is_label_in_every_selector(query: str, label: str) -> bool:
    """Return whether a query leaves no selector to which `scope_query` would add this label."""
    selectors = (token["matchers"] or "" for token in _tokenize(query) if token.lastgroup == "selector")
    return all(label in named for matchers in selectors for _, named in _split_alternatives(matchers))


def _tokenize(query: str) -> Iterator[re.Match[str]]:
    """Yield the tokens, without comments. `offset` or `and` is a metric unless it follows an operand."""
    text = _STRING_OR_COMMENT.sub(lambda found: found[1] or "", query)
    position = 0
    follows_operand = False
    while position < len(text):
        token = (follows_operand and _OPERATOR.match(text, position)) or _TOKEN.match(text, position)
        if token is None or (follows_operand and token.lastgroup in ("selector", "function")):
            raise ValueError(f"the query is not PromQL at {text[position : position + 20]!r}")
        if token.lastgroup != "modifier":
            follows_operand = token.lastgroup in ("value", "selector")
        position = token.end()
        yield token


def _split_alternatives(matchers: str) -> Iterator[tuple[str, set[str]]]:
    """Split matchers at MetricsQL's `or`, and yield each part with the labels that it names."""
    start = 0
    named: set[str] = set()
    for found in _MATCHER.finditer(matchers):
        if found[2]:
            yield matchers[start : found.start()], named
            start = found.end()
            named = set()
        elif found[1]:
            named.add(found[1].strip("\"'`"))
    yield matchers[start:], named
