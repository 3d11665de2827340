"""Add a workload kind for the duration of a test."""

import runpy
import warnings
from contextlib import contextmanager
from unittest import mock

from gitops_rollout.compat.table import RENAMED_PROTOCOL_METHODS
from gitops_rollout.kinds.registry import KINDS, KINDS_BY_ALIAS, register_kind


@contextmanager
def registered(kind):
    with mock.patch.dict(KINDS), mock.patch.dict(KINDS_BY_ALIAS):
        register_kind(kind)
        yield


def load_released_kind(inherits):
    """Load new classes of the released example. Unless it `inherits`, it defines every member itself."""
    with warnings.catch_warnings(action="ignore"):
        kind = runpy.run_module("tests.compat.released_kind")["LEADER_WORKER_SET"]
    if inherits:
        return kind
    members = {name: getattr(kind, name) for name in dir(kind) if not name.startswith("_")}
    for old, new in RENAMED_PROTOCOL_METHODS["kinds.protocol"].items():
        if new in members:
            members[old] = members.pop(new)
    del members["exporters"], members["exposure"], members["deletion_labels"]
    return type("StandaloneKind", (), {**members, "under": lambda self, strategy: self})()
