"""Store a small string map in a ConfigMap, so that another replica of the service can take it over.

The service uses it to remember which notifications it has already sent.
"""

import base64
import gzip
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from kubernetes.dynamic.exceptions import NotFoundError

from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.connection import APPLY_PATCH, Connection, api_errors

_KEY = "note.json.gz"
"""The data is compressed, because entries for ten thousand rollouts would exceed a ConfigMap's size limit."""


class ConfigMapStore:
    """A string map in one ConfigMap. `read` and `keep` raise ClusterUnavailable on failure."""

    def __init__(self, settings: ClusterSettings, name: str, folder: Path, timeout_seconds: int) -> None:
        """Load the connection settings without sending a request. `folder` holds the discovery cache."""
        self._server = Connection(settings, folder / "discovery.json", timeout_seconds)
        self._name_and_namespace = {"name": name, "namespace": settings.namespace}

    def read(self) -> dict[str, str] | None:
        """Return the stored map; None if the ConfigMap does not exist."""
        with api_errors(f"ConfigMaps in {self._name_and_namespace['namespace']}"):
            try:
                response = self._config_maps.get(**self._name_and_namespace, serialize=False)
            except NotFoundError:
                return None
            packed = text(at(json.loads(response.data), "binaryData", _KEY))
            stored = json.loads(gzip.decompress(base64.b64decode(packed)))
            return {str(name): str(value) for name, value in stored.items()}

    def keep(self, note: Mapping[str, str]) -> None:
        """Replace the stored map."""
        packed = base64.b64encode(gzip.compress(json.dumps(dict(note)).encode(), mtime=0)).decode()
        body = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": self._name_and_namespace["name"]},
            "binaryData": {_KEY: packed},
        }
        with api_errors(f"ConfigMaps in {self._name_and_namespace['namespace']}"):
            self._config_maps.patch(
                **self._name_and_namespace,
                body=json.dumps(body).encode(),
                content_type=APPLY_PATCH,
                field_manager="gitops-rollout",
                serialize=False,
            )

    def close(self) -> None:
        self._server.close()

    @property
    def _config_maps(self) -> Any:
        return self._server.resource("v1", "ConfigMap")
