"""Find this machine's copies of the files that committed settings name in the service's Secret.

`init` records them in the checkout's own Git configuration, which the installation's scripts can read too.
An environment variable, such as PASSWORD_FILE, comes first.
"""

import os
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.settings.secret_files import (
    KUBECONFIG,
    SecretKeys,
    find_key,
    list_files,
    name_variable,
    replace_files,
)
from gitops_rollout.infra.git.local_trees import ask_checkout, find_checkout
from gitops_rollout.infra.git.user_checkout import save_config


def with_local_files(settings: Json, config: Path) -> Json:
    """Replace each path in the Secret that does not exist here, if this machine has that file elsewhere."""
    absent = {path for _, path in list_files(settings) if find_key(path) and not os.path.exists(path)}
    if not absent:
        return settings
    located = _locate(config)

    @cache
    def recall(key: str) -> str:
        return ask_checkout(located[0], "config", "--local", name_record(located[1], key)) if located else ""

    def localize(setting: str, path: str) -> str | None:
        if path not in absent:
            return path
        key = find_key(path)
        if setting != KUBECONFIG and (named := os.environ.get(name_variable(key))):
            return os.path.abspath(os.path.expanduser(named))
        # Without a record, the default kubeconfig has the context.
        return recall(key) or (None if setting == KUBECONFIG else path)

    return replace_files(settings, localize)


@dataclass(frozen=True, slots=True)
class SharedSettings:
    """Settings that can be committed, and the files of this machine that they stand for."""

    document: Object
    paths: dict[str, str]
    config: Path

    def save_record(self) -> None:
        """Raises Refused."""
        if located := _locate(self.config):
            for key, path in self.paths.items():
                save_config(located[0], name_record(located[1], key), path)


def share_settings(settings: Object, config: Path) -> SharedSettings:
    """Reverse `with_local_files`. Settings outside a checkout are not committed, and keep their paths."""
    if _locate(config) is None:
        return SharedSettings(settings, {}, config)
    keys = SecretKeys({find_key(path): path for _, path in list_files(settings) if find_key(path)})
    document = mapping(replace_files(settings, keys.add))
    own = {key: path for key, path in keys.paths.items() if not find_key(path)}
    return SharedSettings(document, own, config)


def name_record(settings_path: str, key: str) -> str:
    """Return the variable of Git's configuration. Two settings files may use one key for different files."""
    return f"gitops-rollout.{settings_path}.{key}"


def _locate(config: Path) -> tuple[Path, str] | None:
    """Return the checkout that has a settings file, and the path in it."""
    file = config.resolve()
    root = find_checkout(file.parent)
    return (root, file.relative_to(root).as_posix()) if root else None
