"""Read `table.json`, which says where the modules and names of earlier releases are today.

Paths are relative to `gitops_rollout`. Renamed parameters follow the new name in parentheses, as in
`plan(scene=inputs)`. `python -m tests.compat.rename` writes the file.
"""

import json
from functools import cache
from pathlib import Path
from typing import NamedTuple


class Renames(NamedTuple):
    """The contents of the table."""

    moved: dict[str, tuple[str, dict[str, str]]]
    """For each old module: its successor, and the names that changed, as `new` or `other.module:new`.

    If the old path is still a module or a package, every name that left it must be listed.
    """
    members: dict[str, dict[str, str]]
    """For today's modules: `Class.old_member` and its new name, or a function with renamed parameters."""
    protocol_methods: dict[str, dict[str, str]]
    """For today's modules: the old and new names of methods that other programs implement."""

    def has_module(self, module: str) -> bool:
        return module in self.moved or module in self.members or module in self.protocol_methods


@cache
def load_renames() -> Renames:
    """Read the table when it is first needed."""
    # Every command gets here, and importing `importlib.resources` takes longer than reading the table.
    table = json.loads(Path(__file__).with_name("table.json").read_bytes())
    moved = {old: (entry["successor"], entry["names"]) for old, entry in table["moved"].items()}
    return Renames(moved, table["members"], table["protocolMethods"])
