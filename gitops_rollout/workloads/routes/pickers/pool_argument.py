"""Read and replace the argument that tells an endpoint picker which InferencePool it serves."""

import re

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.environment_variables import VARIABLE

_FLAG = r"--?pool(?:-name|Name)"
_FLAG_AND_VALUE = re.compile(rf"""((?<!\S){_FLAG}(?:=|[\s\\]+)["']?)([^\s"';\\]+)""")
"""Matches `--pool-name=chat`, and `--pool-name chat` within a shell script."""
_FIELDS = ("command", "args")


def read_pool_name(deployment: Json) -> str:
    """Return the pool that a picker's Deployment serves; empty if it has no such argument."""
    for container in sequence(at(deployment, "spec", "template", "spec", "containers")):
        words = [text(word) for field in _FIELDS for word in sequence(at(container, field))]
        if match := _FLAG_AND_VALUE.search(" ".join(words)):
            return _expand(match[2], container)
    return ""


def _expand(value: str, container: Json) -> str:
    variables = {
        text(at(entry, "name")): text(at(entry, "value")) for entry in sequence(at(container, "env"))
    }
    return VARIABLE.sub(lambda match: variables.get(match[1]) or match[0], value)


def with_pool_name(container: Json, pool: str) -> Object:
    """Return a container that serves `pool`. One without the argument is unchanged."""
    result, follows_flag = dict(mapping(container)), False
    for field in filter(result.get, _FIELDS):
        words: list[Json] = []
        for word in map(str, sequence(result[field])):
            words.append(pool if follows_flag else _FLAG_AND_VALUE.sub(rf"\g<1>{pool}", word))
            follows_flag = re.fullmatch(_FLAG, word) is not None
        result[field] = words
    return result
