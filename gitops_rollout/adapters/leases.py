"""Leases of an API server behind the Leases port: one for each replica, renewed by server-side apply."""

import json
import re
import secrets
import socket
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from kubernetes.dynamic.exceptions import NotFoundError

from gitops_rollout.adapters.api_server import Connection, api_errors
from gitops_rollout.api.settings import ClusterSettings
from gitops_rollout.api.values import Object, at, mapping, sequence, text

GROUP = "gitops-rollout.io/replicas"
"""The label whose value all have in common that share."""
_NEVER = "1970-01-01T00:00:00Z"
_FORGOTTEN = 3600
"""So many seconds after its last renewal anybody removes the Lease of a replica that was killed."""


def named() -> str:
    """Give a replica a name of its own: that of its pod, and some letters that no former one has."""
    host = re.sub(r"[^a-z0-9-]+", "-", socket.gethostname().lower()).strip("-")[:50]
    return f"{host or 'replica'}-{secrets.token_hex(3)}"


class KubernetesLeases:
    """The Leases in our own namespace of a cluster."""

    def __init__(self, place: ClusterSettings, me: str, folder: Path, seconds: int) -> None:
        """Read where the server is; nothing is asked yet. `folder` keeps what kinds it serves."""
        self._server = Connection(place, folder / "discovery.json", seconds)
        self._namespace, self._me = place.namespace, me

    def renew(self, group: str, lasts: int) -> None:
        now = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
        body = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": self._me, "labels": {GROUP: group}},
            "spec": {"holderIdentity": self._me, "leaseDurationSeconds": lasts, "renewTime": now},
        }
        with api_errors(f"Leases in {self._namespace}"):
            self._leases.patch(
                name=self._me,
                namespace=self._namespace,
                body=json.dumps(body).encode(),
                content_type="application/apply-patch+yaml",
                field_manager="gitops-rollout",
                serialize=False,
            )

    def listed(self, group: str) -> Mapping[str, str]:
        with api_errors(f"Leases in {self._namespace}"):
            answer = self._leases.get(
                namespace=self._namespace, label_selector=f"{GROUP}={group}", serialize=False
            )
            found = [mapping(one) for one in sequence(mapping(json.loads(answer.data)).get("items"))]
            living = [one for one in found if not self._forgot(one)]
            return {text(at(one, "metadata", "name")): text(at(one, "spec", "renewTime")) for one in living}

    def release(self) -> None:
        with api_errors(f"Leases in {self._namespace}"):
            self._remove(self._me)

    def close(self) -> None:
        """Let go of the connections."""
        self._server.close()

    def _forgot(self, lease: Object) -> bool:
        """Remove a Lease that nobody has renewed for long; clocks may differ by minutes."""
        renewed = datetime.fromisoformat(text(at(lease, "spec", "renewTime")) or _NEVER)
        old = (datetime.now(UTC) - renewed).total_seconds() > _FORGOTTEN
        if old:
            self._remove(text(at(lease, "metadata", "name")))
        return old

    def _remove(self, name: str) -> None:
        try:
            self._leases.delete(name=name, namespace=self._namespace, serialize=False)
        except NotFoundError:
            return

    @property
    def _leases(self) -> Any:
        return self._server.resource("coordination.k8s.io/v1", "Lease")
