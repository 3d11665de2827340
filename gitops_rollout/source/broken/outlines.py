"""Recognise the kind, name and scope of objects in text that may not be valid YAML or JSON.

A key may have several values, as between conflict markers. If one of them is damaged or templated, the key
counts as unknown.
"""

import re
from collections.abc import Iterator, Sequence
from functools import cache, partial
from typing import NamedTuple

from gitops_rollout.api.policy.parsing import API_VERSION, GROUP, POLICY_ANNOTATION
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.source.classify.misspelt_kinds import find_intended_kind, is_similar

ROLLOUT = "RevisionRollout"
POLICY = "RolloutPolicy"
FREEZE = "Freeze"
RELEASE = "ChartRelease"
_TELLING_KEYS = {
    ROLLOUT: "workload|policyRef",
    RELEASE: "chart",
    POLICY: "steps|soak|suspend|gate|checks|proof|windows",
    FREEZE: "from|until|namespaces",
    "ProbeRequests": "requests",
}
"""The keys that reveal each of our kinds if `kind` does not. The first match counts."""
_SEPARATOR = re.compile(r"^---(?=\s|$)", re.MULTILINE)
_ILLEGIBLE = re.compile(r"[^\x01-\x7f]+")
_COMMENT = re.compile(r"(?<!\S)#.*")
_VALUE = r"""["']?[ \t]*:[ \t]*((?:\{\{|[^\n,}]){0,300})"""
_WORD = re.compile(r"[\w./-]+")
_NAME = re.compile(r"[a-z0-9]([-a-z0-9.]*[a-z0-9])?")
_METADATA = re.compile(r"""\bmetadata["']?:(.*?)(?=\b(?:spec|data|metadata)["']?:|\Z)""", re.DOTALL)
_NAMESPACES = re.compile(r"""\bnamespaces["']?:(.*?)(?=["']?\b(?:from|until|reason)["']?:|\Z)""", re.DOTALL)


class Outline(NamedTuple):
    """The legible parts of one object. An empty sequence means that the value is unknown."""

    kind: str
    names: Sequence[str] = ()
    """For a RevisionRollout, the names of its workload."""
    namespaces: Sequence[str] = ()
    """An empty string stands for the default namespace. For a Freeze, these are the frozen namespaces."""
    references: Sequence[str] = ()
    """The RolloutPolicies that it names. For a ChartRelease, the paths that it may name."""
    for_folder: bool = False
    suspends: bool = False


def extract_ascii(raw: bytes) -> str:
    """Return the legible ASCII text of a damaged file, without its comments."""
    content = _ILLEGIBLE.sub("", decode(raw, "replace"))
    return _COMMENT.sub("", content.replace("\r", "\n"))


def find_outlines(raw: bytes) -> tuple[Outline, ...]:
    """Return an outline for each object that a file or document may define."""
    outlines = []
    for document in dict.fromkeys(_SEPARATOR.split(extract_ascii(raw))):
        kinds = list(_find_kinds(document))
        # All other kinds share one search, because a large List has many.
        outline_as = cache(partial(_outline, document=document, is_alone=len(kinds) == 1))
        for kind in dict.fromkeys(kinds):
            outlines.append(outline_as(kind if kind in _TELLING_KEYS else "")._replace(kind=kind))
    return tuple(outlines)


def find_values(keys: str, content: str, *, top_level: bool = False) -> list[str]:
    """Return the text after each key that matches the pattern `keys`, without quotes."""
    start = r"""^["']?""" if top_level else r"(?<![\w./-])"
    return [value.strip("\"' \t") for value in re.findall(f"(?m){start}(?:{keys}){_VALUE}", content)]


def find_words(content: str) -> list[str]:
    """Return the distinct words and paths of a text."""
    return list(dict.fromkeys(_WORD.findall(content)))


def keep_if_legible(names: Sequence[str]) -> list[str]:
    """Return the names, or none if any of them is not a valid name."""
    return list(names) if all(map(_NAME.fullmatch, names)) else []


def _find_kinds(document: str) -> Iterator[str]:
    # Inside an object, a `kind` is only a reference or an example. Lists and values can hold whole objects.
    outer = find_values("kind", document, top_level=True)
    top_level = bool(outer) and not any(kind.endswith(("List", RELEASE)) for kind in outer)
    written = [kind for kind in find_values("kind", document, top_level=top_level) if kind.isalnum()]
    versions = find_values("apiVersion", document, top_level=top_level)
    groups = {version.partition("/")[0] for version in versions}
    has_our_group = any("gitops-rollout" in group or is_similar(group, GROUP) for group in groups)
    if not written:  # the text may end in the middle of its first line
        has_our_group |= any(map(API_VERSION.startswith, find_values("apiVersion", document, top_level=True)))
    is_foreign = not has_our_group and len(versions) >= len(written) and all("." in name for name in groups)
    kinds = []
    for kind in written:
        intended = find_intended_kind(API_VERSION, kind, ())
        corrected = intended.kind if intended else kind
        if not corrected.endswith("List") and not (is_foreign and corrected in _TELLING_KEYS):
            kinds.append(corrected)
    lacks_header = not outer and not versions and bool(find_values("spec", document, top_level=True))
    if (has_our_group or lacks_header) and _TELLING_KEYS.keys().isdisjoint(kinds):
        guesses = [kind for kind, keys in _TELLING_KEYS.items() if find_values(keys, document)]
        yield from guesses[:1] or ((ROLLOUT, POLICY, FREEZE) if has_our_group else ())
        yield from kinds if len(versions) > 1 else ()
        return
    yield from kinds
    if kinds == [POLICY] and any("/" in value for value in find_values("workload", document)):
        yield ROLLOUT


def _outline(kind: str, document: str, *, is_alone: bool) -> Outline:
    if kind == FREEZE:
        return Outline(kind, [], _find_frozen_namespaces(document) if is_alone else [], [])
    sections = _METADATA.findall(document)
    metadata = "\n".join(sections)
    names = find_values("name", metadata)
    namespaces = find_values("namespace", metadata)
    is_cut_off = not sections or not find_values("spec", document)
    if not namespaces or (is_cut_off and document.endswith(namespaces[-1])):
        namespaces = [] if is_cut_off or "namesp" in document.lower() else [""]
    elif (namespaces := keep_if_legible(namespaces)) and not is_alone and len(namespaces) < len(sections):
        namespaces.append("")
    if kind == ROLLOUT:
        names = [value.rpartition("/")[2] for value in find_values("workload", document)]
    references = find_values(f"policyRef|{re.escape(POLICY_ANNOTATION)}", document)
    switches = find_values(f"{re.escape(GROUP)}/folder", document)
    is_switched_off = set(map(parse_flag, switches)) == {False}
    return Outline(
        kind,
        keep_if_legible(names),
        namespaces,
        find_words(document) if kind == RELEASE else references,
        for_folder=kind == POLICY and (is_cut_off or "/folder" in document) and not is_switched_off,
        suspends=kind in (ROLLOUT, POLICY) and any(map(parse_flag, find_values("suspend", document))),
    )


def _find_frozen_namespaces(document: str) -> list[str]:
    lists = _NAMESPACES.findall(document)
    if len(lists) != 1 or "<<<<<<<" in document or lists[0].count("[") != lists[0].count("]"):
        return []
    return keep_if_legible([word for word in re.findall(r"""[^\s,\[\]}"']+""", lists[0]) if word != "-"])
