"""Provide the `world` fixture, an empty pair of source and output repositories."""

from tests.reconcile.conftest import world

__all__ = ["world"]
