"""Kubernetes naming rules for objects and labels, and the names of per-revision objects.

The `*_error` functions return a message for the user, or an empty string if the value is valid.
"""

import hashlib
import re
from collections.abc import Callable, Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.values import describe_bad_character, problem

LABEL_LENGTH = 63
REVISION_PREFIX = "r0123456789-"
"""A placeholder as long as the prefix that `revision_object_name` adds, for length checks."""
SHORTEST_REVISION_NAME = len(REVISION_PREFIX) - 1
"""A name that is shortened to this length consists of its hash alone."""
_MAX_NAME_ATTEMPTS = 16

REVISION_OBJECT = re.compile(r"r[0-9a-f]{10}(?:-(.+))?")
"""The name of a revision's own object under the Parallel strategy."""
SUFFIXED_OBJECT = re.compile(r"(.+)-r[0-9a-f]{10}")
_DNS_1035 = re.compile(r"[a-z]([-a-z0-9]*[a-z0-9])?", re.ASCII)
_DNS_1123 = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?", re.ASCII)
_LABEL_VALUE = re.compile(r"([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?", re.ASCII)
_LABEL_NAME = re.compile(r"[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?", re.ASCII)
_SUBDOMAIN = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*", re.ASCII)


def dns_1035_error(name: str) -> str:
    """Explain why `name` is not a DNS-1035 label. The length is not checked."""
    if _DNS_1035.fullmatch(name):
        return ""
    rule = 'use lower-case letters, digits and "-", with a letter first'
    bad_character = describe_bad_character(name)
    return f'"{name}" is not a DNS-1035 label: {bad_character + "; " if bad_character else ""}{rule}'


def dns_1123_error(name: str) -> str:
    """Explain why `name` is not a DNS-1123 label of at most 63 characters."""
    if _DNS_1123.fullmatch(name) and len(name) <= LABEL_LENGTH:
        return ""
    bad_character = describe_bad_character(name)
    rule = f'use at most {LABEL_LENGTH} lower-case letters, digits and "-"'
    return f'"{name}" is not a DNS-1123 label: {bad_character + "; " if bad_character else ""}{rule}'


def label_error(key: str, value: Json) -> str:
    """Explain why the API server would reject a label's key or value."""
    prefix, slash, name = key.rpartition("/")
    if not _LABEL_NAME.fullmatch(name) or len(name) > LABEL_LENGTH:
        return (
            f'label key "{key}": the name part must have 1 to {LABEL_LENGTH} characters: letters, digits, '
            '"-", "_", "."'
        )
    if slash and not (_SUBDOMAIN.fullmatch(prefix) and len(prefix) <= 253):
        return f'label key "{key}": the part before "/" must be a lower-case DNS name'
    if isinstance(value, str) and not (_LABEL_VALUE.fullmatch(value) and len(value) <= LABEL_LENGTH):
        return f'label value "{value}": at most {LABEL_LENGTH} letters, digits, inside also "-", "_", "."'
    return ""


def revision_object_name(
    key: WorkloadKey, digest: str, is_free: Callable[[str], bool], limit: int | None = None
) -> str:
    """Return `r<10 hex digits>-<workload>` as the name for a revision's own object.

    It is cut to `limit` characters, but keeps its hash, which covers the workload's full name. The hash is
    salted until `is_free` accepts the name. Return "" if no attempt succeeds.
    """
    for collisions in range(_MAX_NAME_ATTEMPTS):
        salted: Json = [key.kind, key.namespace, key.name, digest, collisions]
        name = f"r{hashlib.sha256(canonical_bytes(salted)).hexdigest()[:10]}-{key.name}"
        if limit is not None:
            name = name[: max(limit, SHORTEST_REVISION_NAME)].rstrip("-.")
        if is_free(name):
            return name
    return ""


def suffixed_object_name(key: WorkloadKey, digest: str, is_free: Callable[[str], bool], limit: int) -> str:
    """Return the name of `revision_object_name` with the hash at its end."""

    def turn(name: str) -> str:
        hashed, _, stem = name.partition("-")
        return f"{stem}-{hashed}"

    name = revision_object_name(key, digest, lambda name: is_free(turn(name)), limit)
    return name and turn(name)


def workload_stem(name: str) -> str | None:
    """Return the part of its workload's name that a revision's object has; None for any other name."""
    match = REVISION_OBJECT.fullmatch(name) or SUFFIXED_OBJECT.fullmatch(name)
    return (match[1] or "") if match else None


def may_be_revision_object(name: str, workload: str) -> bool:
    """Return whether a rollout could have chosen `name` for an object of a workload."""
    stem = workload_stem(name)
    return stem is not None and workload.startswith(stem)


def check_object_identity(manifest: Object, noun: str, label: str) -> Iterator[Problem]:
    """Check an object's name, namespace and labels.

    Pods and Services are named after the object, and `label` is the name in the form that they carry. `noun`
    is the kind as it appears in messages.
    """
    name = at(manifest, "metadata", "name")
    if name is None or name == "":
        yield problem("metadata.name", "REQUIRED", f"{noun} needs a name; generateName is not enough")
    elif isinstance(name, str) and (why := dns_1035_error(label)):
        yield problem("metadata.name", "NAME", why)
    namespace = text(at(manifest, "metadata", "namespace"))
    if namespace and (why := dns_1123_error(namespace)):
        yield problem("metadata.namespace", "NAME", why)
    for key, part in mapping(at(manifest, "metadata", "labels")).items():
        if why := label_error(key, part):
            yield problem(f"metadata.labels[{key}]", "LABEL", why)
