"""Fixtures shared with the tests of the cluster."""

from tests.cluster.conftest import canary, groups

__all__ = ["canary", "groups"]
