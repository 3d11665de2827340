"""Find the fields of an object that its sync object leaves to others.

Argo CD's `ignoreDifferences`, a Kustomization's `ignore` and a HelmRelease's `driftDetection.ignore` say so.
"""

import re
from collections.abc import Iterator
from fnmatch import fnmatchcase

from jsonpointer import unescape

from gitops_rollout.api.json_values import Json, Object, at, sequence, text

REPLICAS_PATH = ("spec", "replicas")
_SCALING_MANAGERS = ("kube-controller-manager", "keda", "keda-operator")
_JQ_STEP = re.compile(r'\.(\w+)\??|\.?\[?"([^"]*)"\]?\??|\.?\[(\d*)\]\??')


def ignores_replicas(syncer: Object, manifest: Object) -> bool:
    places = (("ignoreDifferences",), ("ignore",), ("driftDetection", "ignore"))
    return any(REPLICAS_PATH in list_ignored(at(syncer, "spec", *place), manifest) for place in places)


def list_ignored(rules: Json, manifest: Object) -> Iterator[tuple[str, ...]]:
    """Yield the path of each ignored field, as far as it can be read. An empty one may be any field."""
    for rule in sequence(rules):
        if not _selects(at(rule, "target") or rule, manifest):
            continue
        pointers = (*sequence(at(rule, "jsonPointers")), *sequence(at(rule, "paths")))
        paths = [
            *(_parse_pointer(text(pointer)) for pointer in pointers),
            *(_parse_jq(text(expression)) for expression in sequence(at(rule, "jqPathExpressions"))),
        ]
        for manager in sequence(at(rule, "managedFieldsManagers")):
            paths.append(REPLICAS_PATH if manager in _SCALING_MANAGERS else ())
        yield from paths or [()]


def _selects(target: Json, manifest: Object) -> bool:
    """Label selectors, and patterns with more than wildcards and alternatives, may match anything."""
    values = {field: at(manifest, "metadata", field) for field in ("name", "namespace")}
    for field, value in {**values, "kind": manifest.get("kind")}.items():
        pattern = text(at(target, field)).strip("^()$")
        choices = pattern.replace(".*", "*").split("|")
        if re.fullmatch(r"[\w.*|-]+", pattern) and not any(fnmatchcase(text(value), c) for c in choices):
            return False
    return True


def _parse_pointer(pointer: str) -> tuple[str, ...]:
    return tuple(unescape(step) for step in pointer.split("/") if step)


def _parse_jq(expression: str) -> tuple[str, ...]:
    """Return the field names with which an expression starts."""
    steps = []
    rest = "" if "," in expression else expression.strip()
    while step := _JQ_STEP.match(rest):
        steps.append(step[1] or step[2] or "0")
        rest = rest[step.end() :]
    return tuple(steps)


def has_field(value: Json, path: tuple[str, ...]) -> bool:
    if not path or value is None:
        return value is not None
    if isinstance(value, list):
        return any(has_field(member, path[1:]) for member in value)
    return has_field(at(value, path[0]), path[1:])
