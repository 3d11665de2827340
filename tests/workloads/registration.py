"""Add a workload kind for the duration of a test."""

from contextlib import contextmanager
from unittest import mock

from gitops_rollout.workloads.registry import KINDS, KINDS_BY_ALIAS, register_kind


@contextmanager
def registered(kind):
    with mock.patch.dict(KINDS), mock.patch.dict(KINDS_BY_ALIAS):
        register_kind(kind)
        yield
