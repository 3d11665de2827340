"""Build the service's ConfigMap, with the user's settings as they are, and the Secret with their files."""

import base64
import os
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.settings.installed import (
    NAMESPACE,
    SETTINGS_KEY,
    SETTINGS_ORIGIN,
    SPARE_SETTINGS,
    with_logins,
)
from gitops_rollout.api.settings.secret_files import (
    KUBECONFIG,
    SecretKeys,
    choose_key,
    find_key,
    list_files,
    name_variable,
)
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.service.pipeline.settings_file import read_written
from gitops_rollout.setup.install.folder import InstallFolder


def build_service_config(folder: InstallFolder) -> list[Object]:
    """Raises BadSettings if a file that the settings name cannot be read."""
    written, local = (
        [entry for entry in list_files(with_logins(settings)) if entry[0] != KUBECONFIG]
        for settings in (mapping(read_written(folder.config)), folder.settings)
    )
    names = SecretKeys()
    data: Object = {}
    for (setting, path), (_, local_path) in zip(written, local, strict=True):
        variable = name_variable(find_key(names.add(setting, path)))
        file = Path(os.environ.get(variable) or local_path).expanduser()
        try:
            data[choose_key(path)] = base64.b64encode(file.read_bytes()).decode()
        except OSError as error:
            raise BadSettings(
                f"{file}: {error.strerror}. The service needs it; put it there, or name another in {variable}"
            ) from None
    origin = folder.plan.settings_origin
    content = decode(folder.config.expanduser().read_bytes())
    data[find_key(SPARE_SETTINGS)] = base64.b64encode(content.encode()).decode()
    settings: Object = {SETTINGS_KEY: content}
    return [
        _build("Secret", {"name": "gitops-rollout-git"}, data),
        _build("ConfigMap", {"name": NAMESPACE, "annotations": {SETTINGS_ORIGIN: origin}}, settings),
    ]


def _build(kind: str, metadata: Object, data: Object) -> Object:
    return {"apiVersion": "v1", "kind": kind, "metadata": {**metadata, "namespace": NAMESPACE}, "data": data}
