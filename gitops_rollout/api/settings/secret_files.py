"""Name the files of the settings as the service's pod has them: as keys of its Secret.

Committed settings use these paths, so they hold no path of one person's machine.
"""

import hashlib
import re
from collections.abc import Callable
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json

SECRET_FOLDER = "/run/secrets/gitops-rollout"  # noqa: S105  # where deploy/base mounts the Secret
KUBECONFIG = "kubeconfig"
"""The name of that setting, and of the key with the service's access to other clusters."""
_IN_SECRET = re.compile(rf"{SECRET_FOLDER}/(\w[\w.-]*)", re.ASCII)


def replace_files(value: Json, replace: Callable[[str, str], str | None]) -> Json:
    """Call `replace` with the name and value of each setting that names a file. None removes the setting."""
    if isinstance(value, list):
        return [replace_files(member, replace) for member in value]
    if not isinstance(value, dict):
        return value
    replaced: dict[str, Json] = {}
    for name, member in value.items():
        if not (isinstance(member, str) and (str(name).endswith("File") or name == KUBECONFIG)):
            replaced[name] = member if name in ("headers", "matchLabels") else replace_files(member, replace)
        elif (path := replace(name, member)) is not None:
            replaced[name] = path
    return replaced


def list_files(settings: Json) -> list[tuple[str, str]]:
    """Return the name and value of each setting that names a file."""
    found: list[tuple[str, str]] = []
    replace_files(settings, lambda name, path: found.append((name, path)))
    return found


def find_key(path: str) -> str:
    """Return the key of the Secret that a path names; empty for a path outside it."""
    return found[1] if (found := _IN_SECRET.fullmatch(path)) else ""


def choose_key(path: str) -> str:
    """Return the key for any path. It depends on nothing else, so no edit gives a server another's token."""
    return find_key(path) or f"file-{hashlib.sha256(path.encode()).hexdigest()[:10]}"


def name_variable(key: str) -> str:
    """Return the environment variable that names this machine's file for a key."""
    return f"{re.sub('[.-]', '_', key.upper())}_FILE"


@dataclass
class SecretKeys:
    """Gives each file a readable key, which is named after its setting."""

    paths: dict[str, str] = field(default_factory=dict)
    """By key."""

    def add(self, setting: str, path: str) -> str:
        """Return the file's path in the pod."""
        name = re.sub(r"(?=[A-Z])", "-", setting.removesuffix("File")).lower()
        numbered = [name, *(f"{name}-{number}" for number in range(2, len(self.paths) + 2))]
        key = find_key(path) or next(key for key in numbered if self.paths.setdefault(key, path) == path)
        self.paths.setdefault(key, path)
        return f"{SECRET_FOLDER}/{key}"
