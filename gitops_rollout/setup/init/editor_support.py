"""Link YAML files to local copies of the JSON Schemas, so that an editor completes and checks them."""

import os
from collections.abc import Mapping
from importlib.resources import files
from pathlib import Path

from gitops_rollout.api.policy.parsing import GROUP

SETTINGS, POLICY = SCHEMAS = ("settings", "policy")
SCHEMA_FOLDER = ".schemas"
"""Hidden, so that passes do not read it."""


def schema_path(root: Path, name: str) -> Path:
    return root / SCHEMA_FOLDER / f"gitops-rollout-{name}.json"


def read_schema(name: str) -> str:
    return (files("gitops_rollout.api") / "json_schemas" / f"{name}.json").read_text(encoding="utf-8")


def list_missing_schemas(root: Path) -> dict[Path, str]:
    """Return the content of each schema that a checkout lacks."""
    paths = {name: schema_path(root, name) for name in SCHEMAS}
    return {path: read_schema(name) for name, path in paths.items() if not os.path.lexists(path)}


def link_schemas(contents: Mapping[Path, str], root: Path, config: Path) -> dict[Path, str]:
    """Start the settings, and each file with one of our kinds, with the comment that names its schema."""
    linked = dict(contents)
    for path, content in contents.items():
        is_ours = path == config or (path.suffix == ".yaml" and f"apiVersion: {GROUP}/" in content)
        if is_ours and not content.startswith("# yaml-language-server:"):
            schema = schema_path(root, SETTINGS if path == config else POLICY)
            relative = Path(os.path.relpath(schema, path.parent)).as_posix()
            linked[path] = f"# yaml-language-server: $schema={relative}\n{content}"
    return linked
