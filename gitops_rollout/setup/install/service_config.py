"""Derive the service's ConfigMap and Secret from the user's settings.

They are made together, because the pod's settings name the keys of the Secret.
"""

import base64
import os
from pathlib import Path

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object
from gitops_rollout.setup.deploy.pod_settings import build_pod_settings
from gitops_rollout.setup.deploy.secrets_script import name_variable
from gitops_rollout.setup.deploy.service import NAMESPACE
from gitops_rollout.setup.install.folder import InstallFolder


def build_service_config(folder: InstallFolder) -> list[Object]:
    """Raises BadSettings if a file that the settings name cannot be read."""
    pod = build_pod_settings(folder.settings, {**folder.plan.home.place})
    keys: Object = {}
    for key, path in pod.files.items():
        variable = name_variable(key)
        file = Path(os.environ.get(variable) or path).expanduser()
        try:
            keys[key] = base64.b64encode(file.read_bytes()).decode()
        except OSError as error:
            raise BadSettings(
                f"{file}: {error.strerror}. The service needs it; put it there, or name another in {variable}"
            ) from None
    settings: Object = {"gitops-rollout.yaml": emit(pod.document, sort=False)}
    return [_build("Secret", "gitops-rollout-git", keys), _build("ConfigMap", "gitops-rollout", settings)]


def _build(kind: str, name: str, data: Object) -> Object:
    return {
        "apiVersion": "v1",
        "kind": kind,
        "metadata": {"name": name, "namespace": NAMESPACE},
        "data": data,
    }
