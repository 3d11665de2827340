"""Read a YAML file as Kubernetes does, or reject the whole file with `Unreadable`.

PyYAML only parses the text into nodes; this module converts the nodes to values. That way scalars follow
Kubernetes' rules instead of PyYAML's, duplicate keys are detected, size limits are enforced while aliases are
expanded, and errors have line numbers.
"""

import re
from base64 import b64decode
from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import InitVar, dataclass

import yaml

from gitops_rollout.api.documents import scalars
from gitops_rollout.api.documents.composers import QUOTED, Composer, TooManyNodes, choose_composer
from gitops_rollout.api.documents.load_errors import (
    Unreadable,
    encoding_error,
    syntax_error,
    template_error_or,
)
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.settings.settings import ReadingLimits
from gitops_rollout.api.text.decoding import decode

_MAX_DEPTH = 300
"""Values are walked recursively, so no setting allows more levels than fit on Python's stack."""
_WRAPPING_DEPTH = 8
"""The levels that a record on the output branch may add around a value of the source."""
_SETTING_NAMES = {"file_bytes": "fileBytes"}
_TOO_MANY = "more values, after expanding aliases, than"
_BOM = "\ufeff"
_STANDARD_TAG_PREFIX = "tag:yaml.org,2002:"
_MAPPING_TAGS = frozenset({"", _STANDARD_TAG_PREFIX + "map", _STANDARD_TAG_PREFIX + "set"})
_SEQUENCE_TAGS = frozenset({"", _STANDARD_TAG_PREFIX + "seq", _STANDARD_TAG_PREFIX + "omap"})
_TEXT_TAGS = frozenset({QUOTED, _STANDARD_TAG_PREFIX + "str", _STANDARD_TAG_PREFIX + "timestamp"})
_TIME_TAGS = frozenset({"", _STANDARD_TAG_PREFIX + "timestamp"})
_TYPES_BY_TAG: dict[str, tuple[type, ...]] = {
    _STANDARD_TAG_PREFIX + "int": (int,),
    _STANDARD_TAG_PREFIX + "float": (int, float),
    _STANDARD_TAG_PREFIX + "bool": (bool,),
    _STANDARD_TAG_PREFIX + "null": (type(None),),
}
# A lone `!` tag forces a scalar to be a string. The composer hides that tag, so look for it in the text.
_LONE_TAG = re.compile(r"(?:^|[\s\[{,])!(?=[\s,\]}]|$)")
# A marker at the start of a line ends a document even inside a scalar, so finding it needs no parser.
_MARKER = re.compile("(?:\\A|(?<=[\n\r\x85\u2028\u2029]))(?:---|\\.\\.\\.)(?=[ \t\n\r\x85\u2028\u2029]|\\Z)")
"""Matches `---` or `...` alone at the start of a line."""
_REST_OF_MARKER = re.compile("[ \t]*(?:#[^\n\r]*)?(?:\r\n|[\n\r\x85\u2028\u2029]|\\Z)")


@dataclass(frozen=True, slots=True)
class Limits:
    """Size limits for one file."""

    file_bytes: int = 4 * 2**20
    """Applies to the file, and to the total length of its strings after aliases are expanded."""
    depth: int = 64
    nodes: int = 200_000
    """The number of values in all documents, after aliases are expanded."""
    documents: int = 1_000
    from_settings: bool = False
    """Whether users can raise these limits. Only then does an error name the setting."""
    extra_depth: InitVar[int] = 0
    last_key_wins: bool = False
    """Accept a repeated key as Helm and Argo CD do. Only for input that is compared, and never published."""

    def __post_init__(self, extra_depth: int) -> None:
        object.__setattr__(self, "depth", min(self.depth, _MAX_DEPTH) + extra_depth)

    @classmethod
    def configured(cls, limits: ReadingLimits) -> Limits:
        """Return the limits that the settings put on input."""
        return cls(limits.file_bytes, limits.depth, limits.nodes, limits.documents, from_settings=True)

    @classmethod
    def for_accepted(cls, raw: bytes) -> Limits:
        """Return the limits for a file made from accepted input, such as one on the output branch.

        They admit whatever any settings did, because an abort must also work without the settings or after a
        limit was lowered. Only the growth through aliases is bounded.
        """
        default = cls()
        size, nodes = default.file_bytes + len(raw), default.nodes + len(raw)
        return cls(size, _MAX_DEPTH, nodes, extra_depth=_WRAPPING_DEPTH)

    def describe(self, limit: str) -> str:
        """Format one limit for an error message: `64`, or `64 (limits.depth)`."""
        setting = f" (limits.{_SETTING_NAMES.get(limit, limit)})" if self.from_settings else ""
        return f"{getattr(self, limit)}{setting}"


@dataclass(frozen=True, slots=True)
class Document:
    """One document of a file."""

    index: int
    """Its position in the file, from 1. Empty documents count too."""
    line: int
    """The line of its first value."""
    value: Json
    raw: bytes
    """Its original bytes without the separator lines, so that it can be republished unchanged."""
    templated: bool = False
    """Whether any string in it contains `{{`. `find_unrendered` decides whether that is a template."""


def load(  # noqa: PLR0913
    raw: bytes,
    limits: Limits,
    *,
    version_keys: frozenset[str] = frozenset(),
    allows_repeats: bool = False,
    text_words: frozenset[str] = frozenset(),
    respells_times: bool = False,
) -> tuple[Document, ...]:
    """Read every non-empty document. Raises Unreadable if any part of the file is invalid.

    Aliases and merge keys are expanded into copies, so no two parts of a value share an object. An explicit
    key overrides a merged one. A decimal number under one of `version_keys` is read as the text that was
    written, so that version 1.10 does not become 1.1. With `allows_repeats`, a key may be repeated with the
    same value. `text_words` are strings even without quotes. With `respells_times`, an unquoted date becomes
    a time, as it does for kustomize.
    """
    if len(raw) > limits.file_bytes:
        raise Unreadable(0, "LIMIT", f"more bytes than {limits.describe('file_bytes')}")
    try:
        # Files that were concatenated on Windows have a BOM at the start of each part.
        text = decode(raw).replace(f"\n{_BOM}", "\n")
    except UnicodeDecodeError as error:
        raise encoding_error(error) from None
    reader = _YamlReader(text, limits, version_keys, allows_repeats, text_words, respells_times)
    values = [(reader.document, node.start_mark, value) for node, value in reader.documents()]
    boundaries = _DocumentBoundaries(text)  # only now: the reader has limited the number of documents
    return tuple(
        Document(
            index,
            start.line + 1,
            value,
            boundaries.document_at(start.index),
            reader.may_have_braces and any("{{" in text for text in iter_strings(value)),
        )
        for index, start, value in values
        if value is not None
    )


def load_published(raw: bytes | None) -> list[Json]:
    """Read the values of a file on the output branch; none if it is missing or was damaged by hand."""
    try:
        return [document.value for document in load(raw, Limits.for_accepted(raw))] if raw else []
    except Unreadable:
        return []


@dataclass(slots=True)
class _YamlReader:
    """Reads one file. `document`, `nodes` and `size` count the documents, values and characters so far."""

    text: str
    limits: Limits
    version_keys: frozenset[str]
    allows_repeats: bool
    text_words: frozenset[str]
    respells_times: bool
    document: int = 0
    nodes: int = 0
    size: int = 0

    @property
    def may_have_braces(self) -> bool:
        """Return whether a string in the file may contain `{{`, perhaps written as an escape."""
        return "{{" in self.text or "\\" in self.text

    def documents(self) -> Iterator[tuple[yaml.Node, Json]]:
        """Yield the root node and the value of every document."""
        if "!" in self.text and _LONE_TAG.search(self.text):
            self._refuse_lone_tags()
        for node in self._roots():
            yield node, self._value(node, 1)

    def _roots(self) -> Iterator[yaml.Node]:
        try:
            composer = choose_composer(self.text)
            composer.nodes_left = 2 * self.limits.nodes + self.limits.documents  # keys, values, roots
            while composer.check_node():
                if self.document == self.limits.documents:
                    raise self._limit_error("more documents than", "documents")
                node = composer.get_node()
                self.document += 1
                if node is not None:
                    yield node
        except TooManyNodes:
            raise self._limit_error(_TOO_MANY, "nodes", ahead=1) from None
        except RecursionError:
            raise self._limit_error("nested deeper than", "depth", ahead=1) from None
        except yaml.YAMLError as error:
            if "maximum nesting depth" in str(error):
                raise self._limit_error("nested deeper than", "depth", ahead=1) from None
            raise syntax_error(error, self.text, self.document + 1) from None

    def _value(self, node: yaml.Node, depth: int) -> Json:
        if isinstance(node, yaml.ScalarNode):
            return self._scalar(node)
        if depth > self.limits.depth:
            raise self._limit_error("nested deeper than", "depth", node)
        self._count_nodes(node)
        if isinstance(node, yaml.MappingNode):
            return self._mapping(node, depth)
        if node.tag not in _SEQUENCE_TAGS:
            raise self._bad_tag_error(node)
        return [self._value(item, depth + 1) for item in node.value]

    def _mapping(self, node: yaml.MappingNode, depth: int) -> Object:
        if node.tag not in _MAPPING_TAGS:
            raise self._bad_tag_error(node)
        result: Object = {}
        merged: list[yaml.Node] = []
        for key_node, value_node in node.value:
            if key_node.value == "<<" and key_node.tag == "":
                merged.append(value_node)
                continue
            key = self._key(key_node)
            if key in result and not self.limits.last_key_wins:
                # In Python, True equals 1.
                if self.allows_repeats and repr(result[key]) == repr(self._value(value_node, depth + 1)):
                    continue
                raise self._duplicate_key_error(node, key, key_node)
            scalar = isinstance(value_node, yaml.ScalarNode)
            result[key] = self._scalar(value_node) if scalar else self._value(value_node, depth + 1)
            if key in self.version_keys and isinstance(result[key], float):
                result[key] = str(value_node.value)
        for source in merged:
            self._merge(source, result, depth + 1)
        return result

    def _merge(self, source: yaml.Node, result: Object, depth: int) -> None:
        """Add the keys of a `<<` merge that `result` lacks. Of several sources, the first wins."""
        sources = source.value if isinstance(source, yaml.SequenceNode) else [source]
        self._count_nodes(source)
        for mapping in sources:
            if not isinstance(mapping, yaml.MappingNode):
                raise self._error_at(
                    mapping, "UNREADABLE", "a merge key `<<` takes a mapping or a list of mappings"
                )
            merged = self._value(mapping, depth)
            if isinstance(merged, dict):
                result |= {key: value for key, value in merged.items() if key not in result}

    def _count_nodes(self, node: yaml.Node) -> None:
        self.nodes += len(node.value)
        if self.nodes > self.limits.nodes:
            raise self._limit_error(_TOO_MANY, "nodes", node)

    def _count_text(self, node: yaml.ScalarNode) -> None:
        """Count a scalar before it is converted, which takes time and memory for each of its aliases."""
        self.size += len(node.value)
        if self.size > self.limits.file_bytes:
            raise self._limit_error("more bytes, after expanding aliases, than", "file_bytes")

    def _scalar(self, node: yaml.ScalarNode) -> Json:
        self._count_text(node)
        is_time = self.respells_times and node.tag in _TIME_TAGS
        if is_time and (time := scalars.respell_time(node.value)) != node.value:
            return time
        if node.tag in _TEXT_TAGS or node.value in self.text_words:
            return str(node.value)
        if node.tag == _STANDARD_TAG_PREFIX + "binary":
            return self._decode_binary(node)
        try:
            value = scalars.parse_scalar(node.value)
        except scalars.NotJson as error:
            raise self._error_at(node, "BAD_NUMBER", str(error)) from None
        if node.tag == "" or type(value) in _TYPES_BY_TAG.get(node.tag, ()):
            return value
        raise self._bad_tag_error(node)

    def _decode_binary(self, node: yaml.ScalarNode) -> str:
        try:
            return b64decode("".join(node.value.split()), validate=True).decode("utf-8")
        except ValueError:
            message = "tag `!!binary` takes base64 of UTF-8 text; write the plain value"
            raise self._error_at(node, "BAD_TAG", message) from None

    def _key(self, node: yaml.Node) -> str:
        if not isinstance(node, yaml.ScalarNode):
            message = "a key must be a string, not a list or a mapping"
            raise template_error_or(self.text, self.document, self._error_at(node, "BAD_KEY", message))
        self._count_text(node)
        if node.tag in _TEXT_TAGS or node.value in self.text_words:
            return str(node.value)
        if node.tag != "" and node.tag not in _TYPES_BY_TAG:
            raise self._bad_tag_error(node)
        try:
            return scalars.parse_key(node.value)
        except scalars.NotJson as error:
            raise self._error_at(node, "BAD_KEY", str(error)) from None

    def _duplicate_key_error(self, mapping: yaml.MappingNode, key: str, second: yaml.Node) -> Unreadable:
        first = next(
            node
            for node, _ in mapping.value
            if node.tag != "" or node.value != "<<"
            if self._key(node) == key
        )
        lines = f"lines {first.start_mark.line + 1} and {second.start_mark.line + 1}"
        return Unreadable(
            self.document, "DUPLICATE_KEY", f"key `{key[:60]}` appears twice, on {lines}; keep one"
        )

    def _bad_tag_error(self, node: yaml.Node) -> Unreadable:
        tag = node.tag.replace(_STANDARD_TAG_PREFIX, "!!")[:60]
        return self._error_at(
            node, "BAD_TAG", f"tag `{tag}` does not fit here or is not known; write the plain value"
        )

    def _refuse_lone_tags(self) -> None:
        try:
            for token in yaml.scan(self.text, Loader=Composer):
                if isinstance(token, yaml.TagToken) and token.value in ((None, "!"), ("!", "")):
                    raise Unreadable(
                        0,
                        "BAD_TAG",
                        "tag `!` is ambiguous; remove it and quote the value",
                        line=token.start_mark.line + 1 if token.start_mark else 0,
                    )
        except yaml.YAMLError:
            return  # the composer reports syntax errors with a better message

    def _error_at(self, node: yaml.Node, code: str, message: str) -> Unreadable:
        return Unreadable(self.document, code, message, line=node.start_mark.line + 1)

    def _limit_error(
        self, phrase: str, limit: str, node: yaml.Node | None = None, ahead: int = 0
    ) -> Unreadable:
        """Build the error for an exceeded limit. `ahead` is 1 if the document has not been counted yet."""
        line = node.start_mark.line + 1 if node is not None else 0
        message = f"{phrase} {self.limits.describe(limit)}"
        return Unreadable(self.document + ahead, "LIMIT", message, line=line)


def iter_strings(value: Json) -> Iterator[str]:
    """Yield every string in a value, including keys."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, list):
        for item in value:
            yield from iter_strings(item)
    elif isinstance(value, dict):
        yield from value
        for item in value.values():
            yield from iter_strings(item)


class _DocumentBoundaries:
    """The start and end positions of the documents in a text."""

    def __init__(self, text: str) -> None:
        self._text = text
        markers = list(_MARKER.finditer(text)) if "---" in text or "..." in text else []
        self._starts = [0, *(self._skip_marker_line(marker.end()) for marker in markers)]
        self._ends = [*(marker.start() for marker in markers), len(text)]

    def _skip_marker_line(self, position: int) -> int:
        """Skip the rest of a separator line, unless the document begins on it."""
        rest = _REST_OF_MARKER.match(self._text, position)
        return rest.end() if rest else position

    def document_at(self, position: int) -> bytes:
        """Return the bytes of the document that contains `position`."""
        part = bisect_right(self._starts, position) - 1
        return self._text[self._starts[part] : self._ends[part]].encode()
