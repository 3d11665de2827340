"""Fit the role for pass-through objects to the kinds and the roles in the source."""

import re
from collections.abc import Iterable, Set

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.source.parsed_source import Source

_HARMLESS_WRITES = frozenset({"leases", "events", "tokenreviews", "subjectaccessreviews"})
"""An endpoint picker needs these to elect a leader, and to protect its metrics."""


def list_resources(sources: Iterable[Source]) -> Set[str]:
    """Return the resources of the pass-through objects, as `plural.group`."""
    found = set()
    for source in sources:
        crds = (
            at(source.passthrough[key].value, "spec")
            for key in source.passthrough
            if key.kind == "CustomResourceDefinition"
        )
        plurals = {
            (text(at(crd, "group")), text(at(crd, "names", "kind"))): at(crd, "names", "plural")
            for crd in crds
        }
        for key in source.passthrough:
            found.add(f"{text(plurals.get((key.group, key.kind))) or _guess_plural(key.kind)}.{key.group}")
    return found


def list_role_rules(sources: Iterable[Source]) -> tuple[list[Object], list[str]]:
    """Return the rules of the source's roles, and the titles of the roles that are left out as too powerful.

    The API server lets an account write or bind a role only if it has those permissions itself.
    """
    rules: list[Object] = []
    powerful = []
    for source in sources:
        for key in sorted(key for key in source.passthrough if key.kind in ("Role", "ClusterRole")):
            own = [mapping(rule) for rule in sequence(source.passthrough[key].value.get("rules"))]
            if any(map(_is_powerful, own)):
                powerful.append(f"{key.kind} {key.name}")
                continue
            for rule in own:
                if rule not in rules:
                    rules.append(rule)
    return rules, powerful


def _is_powerful(rule: Object) -> bool:
    """Allow reading, apart from Secrets and connections to pods or nodes, and the writes of a picker."""
    verbs, resources = ({*map(text, sequence(rule.get(field)))} for field in ("verbs", "resources"))
    if any(name in ("*", "secrets") or "/" in name for name in resources):
        return True
    return not verbs <= {"get", "list", "watch"} and not resources <= _HARMLESS_WRITES


def _guess_plural(kind: str) -> str:
    """Follow the rule of CRD generators. `doctor` asks the cluster, and so reports an exception."""
    name = kind.lower()
    if re.search("[^aeiou]y$", name):
        return f"{name[:-1]}ies"
    if re.search("(ss|us|x|ch|sh)$", name):
        return f"{name}es"
    return name if name.endswith("s") else f"{name}s"
