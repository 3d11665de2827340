"""Read and replace the arguments that tie an endpoint picker to one InferencePool: the pool and the Lease."""

import re

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.environment_variables import VARIABLE

_POOL_FLAG, _LEASE_FLAG = r"--?pool(?:-name|Name)", r"--?ha-lease-name"
_FIELDS = ("command", "args")


def _with_value(flag: str) -> re.Pattern[str]:
    """Match `--pool-name=chat`, and `--pool-name chat` within a shell script."""
    return re.compile(rf"""((?<!\S){flag}(?:=|[\s\\]+)["']?)([^\s"';\\]+)""")


def read_pool_name(deployment: Json) -> str:
    """Return the pool that a picker's Deployment serves; empty if it has no such argument."""
    return _read(deployment, _POOL_FLAG)


def read_lease_name(deployment: Json) -> str:
    """Return the Lease of its leader election; empty if that has the default name, which follows the pool."""
    return _read(deployment, _LEASE_FLAG)


def _read(deployment: Json, flag: str) -> str:
    for container in sequence(at(deployment, "spec", "template", "spec", "containers")):
        words = [text(word) for field in _FIELDS for word in sequence(at(container, field))]
        if match := _with_value(flag).search(" ".join(words)):
            return _expand(match[2], container)
    return ""


def _expand(value: str, container: Json) -> str:
    variables = {
        text(at(entry, "name")): text(at(entry, "value")) for entry in sequence(at(container, "env"))
    }
    return VARIABLE.sub(lambda match: variables.get(match[1]) or match[0], value)


def with_pool_name(container: Json, pool: str) -> Object:
    """Return a container that serves `pool`. One without the argument is unchanged."""
    return _replace(container, _POOL_FLAG, pool)


def with_lease_name(container: Json, lease: str) -> Object:
    return _replace(container, _LEASE_FLAG, lease)


def _replace(container: Json, flag: str, value: str) -> Object:
    result, follows_flag = dict(mapping(container)), False
    for field in filter(result.get, _FIELDS):
        words: list[Json] = []
        for word in map(str, sequence(result[field])):
            words.append(value if follows_flag else _with_value(flag).sub(rf"\g<1>{value}", word))
            follows_flag = re.fullmatch(flag, word) is not None
        result[field] = words
    return result
