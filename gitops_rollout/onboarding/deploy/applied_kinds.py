"""Fit the role for pass-through objects to the kinds in the source."""

import re
from collections.abc import Iterable, Set

from gitops_rollout.api.json_values import at, text
from gitops_rollout.source.parsed_source import Source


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


def _guess_plural(kind: str) -> str:
    """Follow the rule of CRD generators. `doctor` asks the cluster, and so reports an exception."""
    name = kind.lower()
    if re.search("[^aeiou]y$", name):
        return f"{name[:-1]}ies"
    if re.search("(ss|us|x|ch|sh)$", name):
        return f"{name}es"
    return name if name.endswith("s") else f"{name}s"
