"""Match the entries of the `confirmDeletion` setting with the workloads and objects on the output branch.

Some removals from the source take effect only once the user lists them in that setting. An entry is a
kubectl-style name such as `Service/chat -n serving`, or a path in the output branch. It confirms a deletion
only if it matches exactly one object, and that object was removed from the source.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.kind_names import names_kind
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.display_names import object_name
from gitops_rollout.workloads.registry import kind_named

_NAMESPACE_FLAG = re.compile(r"(?:^|\s)(?:--namespace[=\s]|-n[=\s]?)\s*(?P<namespace>\S+)")


@dataclass(frozen=True, slots=True)
class Confirmations:
    """The confirmed removals, and a warning for each entry without effect."""

    keys: frozenset[ObjectKey] = frozenset()
    warnings: tuple[Problem, ...] = ()


def entry_names(keys: Collection[ObjectKey]) -> dict[ObjectKey, str]:
    """Return the entry that confirms each key; it names the API group only where two keys need that."""
    counts = Counter(map(object_name, keys))
    return {key: object_name(key, with_group=counts[object_name(key)] > 1) for key in keys}


def match_confirmations(
    entries: Sequence[str], published: Mapping[ObjectKey, str], removed: Collection[ObjectKey]
) -> Confirmations:
    """Resolve each entry to one key. `published` maps keys to their paths below the output's root."""
    by_name: dict[str, list[ObjectKey]] = defaultdict(list)
    for key in sorted(published) if entries else ():
        by_name[key.name].append(key)
    confirmed, warnings = set(), []
    for entry in dict.fromkeys(entries):
        keys = [key for key, path in published.items() if f"/{entry}".endswith(f"/{path}")]
        keys = keys or _matching_keys(entry, by_name)
        if len(keys) == 1 and keys[0] in removed:
            confirmed.add(keys[0])
        else:
            message = f"confirmDeletion entry {entry!r} {_why_unused(keys)}"
            warnings.append(Problem(code="CONFIRMATION_UNUSED", message=message))
    return Confirmations(frozenset(confirmed), tuple(warnings))


def _why_unused(keys: Sequence[ObjectKey]) -> str:
    if not keys:
        return (
            "matches nothing that is published. Remove it if the deletion is done; otherwise write it as "
            "'Service/chat -n serving'"
        )
    if len(keys) > 1:
        return f"is ambiguous. Write one of {first_few([repr(name) for name in entry_names(keys).values()])}"
    return "names something that is still in the source. Remove it from the source, or remove the entry"


def _matching_keys(entry: str, by_name: Mapping[str, Iterable[ObjectKey]]) -> list[ObjectKey]:
    """Return the keys that a kubectl-style entry can refer to."""
    flag = _NAMESPACE_FLAG.search(entry)
    reference = _NAMESPACE_FLAG.sub(" ", entry).strip()
    *words, name = reference.split("/")
    if name not in by_name:  # a space separates, unless it is part of a name, as in RBAC
        *words, name = re.split(r"[/\s]+", reference)
    words = " ".join(words).split()
    keys = [key for key in by_name.get(name, ()) if _matches_kind_and_namespace(words, key)]
    if flag is not None:
        return [key for key in keys if key.namespace in (flag["namespace"], "")]
    # As with kubectl, an entry without a namespace means `default` first.
    return [key for key in keys if key.namespace == "default"] or keys


def _matches_kind_and_namespace(words: Sequence[str], key: ObjectKey) -> bool:
    """Match the words before the name: a kind, optionally preceded or followed by the namespace."""
    kinds = [words]
    if words and key.namespace in (words[0], words[-1]):
        kinds.append(words[1:] if key.namespace == words[0] else words[:-1])
    return any(names_kind(_expand_short_name("/".join(kind)), key.group, key.kind) for kind in kinds)


def _expand_short_name(word: str) -> str:
    """Expand the short name of a workload kind."""
    kind = kind_named(word)
    return word if kind is None else kind.kind
