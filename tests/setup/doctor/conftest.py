"""Fixtures shared with the tests of the command line."""

from tests.cli.conftest import _command_on_path, stable, team

__all__ = ["_command_on_path", "stable", "team"]
