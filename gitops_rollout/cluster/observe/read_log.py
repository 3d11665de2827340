"""A record of the cluster reads behind an observation, so that a later pass can tell whether it still holds.

Each read is stored with the version of its answer. If repeating all of them gives the same versions, the
observation would be made from the same objects.
"""

import hashlib
import json
from typing import Literal, NamedTuple
from uuid import uuid4

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable


class Read(NamedTuple):
    """One request: get an object by name, list objects by labels, or probe a pod's port and path."""

    verb: Literal["get", "list", "specs", "node", "probe"]
    """`specs` lists Deployments for a reader that ignores their status, and `node` the pods of a node."""
    api_version: str
    kind: str
    namespace: str
    name: str = ""
    labels: tuple[tuple[str, str], ...] = ()
    port: int = 0
    path: str = ""


type ReadLog = list[tuple[Read, str]]
"""Reads in the order in which they were made, each with the version of its answer."""


def version_of(answer: Live | Listed) -> str:
    """Return a text that changes whenever an object of the answer is created, written to or deleted."""
    if isinstance(answer, Unreadable):
        return answer.why
    if isinstance(answer, tuple):
        return _hash(" ".join(sorted(map(_object_version, answer)))) if answer else ""
    return "" if answer is None else _object_version(answer)


def version_of_specs(deployments: Listed) -> str:
    """Return a version of listed Deployments that ignores their status."""
    if isinstance(deployments, Unreadable):
        return deployments.why
    return _hash(" ".join(sorted(map(_spec_version, deployments))))


def probe_version(response: Json) -> str:
    """Return the version of a pod's response, without what differs in every response.

    A Dynamo frontend lists its models in random order, and gives each the current time as `created`.
    """
    try:
        return _hash(_canonical(response))
    except RecursionError:
        return uuid4().hex  # nested too deeply to compare, so it equals no other


def _canonical(value: Json) -> str:
    if isinstance(value, list):
        return f"[{','.join(sorted(map(_canonical, value)))}]"
    if isinstance(value, dict):
        fields = (f"{name!r}:{_canonical(value[name])}" for name in sorted(value.keys() - {"created"}))
        return f"{{{','.join(fields)}}}"
    return repr(value)


def _object_version(live: Object) -> str:
    metadata = mapping(live.get("metadata"))
    version = metadata.get("resourceVersion")
    return f"{metadata.get('uid')}/{version}" if version else _hash(json.dumps(live, sort_keys=True))


def _spec_version(deployment: Object) -> str:
    """A Deployment's generation grows with its spec and annotations, and when its deletion begins."""
    metadata = mapping(deployment.get("metadata"))
    if not metadata.get("generation"):
        return _object_version(deployment)
    return repr([metadata.get(name) for name in ("uid", "generation", "labels", "ownerReferences")])


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]
