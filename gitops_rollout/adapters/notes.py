"""A note in a ConfigMap of our own namespace, for whoever of several replicas goes on with it."""

import base64
import gzip
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from kubernetes.dynamic.exceptions import NotFoundError

from gitops_rollout.adapters.api_server import Connection, api_errors
from gitops_rollout.api.settings import ClusterSettings
from gitops_rollout.api.values import at, text

_KEY = "note.json.gz"
"""Ten thousand rollouts in plain words would be more than a ConfigMap takes."""


class KubernetesNote:
    """One note; both methods raise ClusterUnavailable where it cannot be had."""

    def __init__(self, place: ClusterSettings, name: str, folder: Path, seconds: int) -> None:
        """Read where the server is; nothing is asked yet. `folder` keeps what kinds it serves."""
        self._server = Connection(place, folder / "discovery.json", seconds)
        self._where = {"name": name, "namespace": place.namespace}

    def read(self) -> dict[str, str] | None:
        """Give what was kept, None when nothing was."""
        with api_errors(f"ConfigMaps in {self._where['namespace']}"):
            try:
                answer = self._maps.get(**self._where, serialize=False)
            except NotFoundError:
                return None
            packed = text(at(json.loads(answer.data), "binaryData", _KEY))
            kept = json.loads(gzip.decompress(base64.b64decode(packed)))
            return {str(name): str(value) for name, value in kept.items()}

    def keep(self, note: Mapping[str, str]) -> None:
        """Keep this in place of what was kept."""
        packed = base64.b64encode(gzip.compress(json.dumps(dict(note)).encode(), mtime=0)).decode()
        body = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": self._where["name"]},
            "binaryData": {_KEY: packed},
        }
        with api_errors(f"ConfigMaps in {self._where['namespace']}"):
            self._maps.patch(
                **self._where,
                body=json.dumps(body).encode(),
                content_type="application/apply-patch+yaml",
                field_manager="gitops-rollout",
                serialize=False,
            )

    def close(self) -> None:
        """Let go of the connections."""
        self._server.close()

    @property
    def _maps(self) -> Any:
        return self._server.resource("v1", "ConfigMap")
