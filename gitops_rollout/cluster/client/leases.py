"""The `Leases` implementation: Kubernetes Leases by which the service's replicas find each other.

Each replica has a Lease of its own and renews it by server-side apply.
"""

import json
import re
import secrets
import socket
from collections.abc import Collection, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from kubernetes.dynamic.exceptions import NotFoundError

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.connection import APPLY_PATCH, Connection, api_errors

GROUP = "gitops-rollout.io/replicas"
"""The label that has the same value on the Leases of all replicas that share work."""
FAILING = "gitops-rollout.io/failing"
"""The annotation with the digests of the output branches that a replica cannot work on."""
_NEVER = "1970-01-01T00:00:00Z"
_ABANDONED_AFTER_SECONDS = 3600
"""Seconds after its last renewal at which any replica may delete the Lease of a killed one."""


def generate_replica_name() -> str:
    """Generate a unique replica name: the pod's name with a random suffix, which differs after a restart."""
    host = re.sub(r"[^a-z0-9-]+", "-", socket.gethostname().lower()).strip("-")[:50]
    return f"{host or 'replica'}-{secrets.token_hex(3)}"


class KubernetesLeases:
    """The Leases in the service's own namespace. `replica_name` identifies this replica."""

    def __init__(
        self, settings: ClusterSettings, replica_name: str, folder: Path, timeout_seconds: int
    ) -> None:
        """Load the connection settings without sending a request. `folder` holds the discovery cache."""
        self._server = Connection(settings, folder / "discovery.json", timeout_seconds)
        self._namespace, self._replica_name = settings.namespace, replica_name

    def renew(self, group: str, lasts: int, failing: Collection[str] = ()) -> None:
        now = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
        body = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {
                "name": self._replica_name,
                "labels": {GROUP: group},
                "annotations": {FAILING: " ".join(sorted(failing))} if failing else {},
            },
            "spec": {"holderIdentity": self._replica_name, "leaseDurationSeconds": lasts, "renewTime": now},
        }
        with api_errors(f"Leases in {self._namespace}"):
            self._leases.patch(
                name=self._replica_name,
                namespace=self._namespace,
                body=json.dumps(body).encode(),
                content_type=APPLY_PATCH,
                field_manager="gitops-rollout",
                serialize=False,
            )

    def listed(self, group: str) -> Mapping[str, str]:
        with api_errors(f"Leases in {self._namespace}"):
            response = self._leases.get(
                namespace=self._namespace, label_selector=f"{GROUP}={group}", serialize=False
            )
            leases = [mapping(item) for item in sequence(mapping(json.loads(response.data)).get("items"))]
            living = [lease for lease in leases if not self._delete_if_abandoned(lease)]
            return {text(at(lease, "metadata", "name")): _describe(lease) for lease in living}

    def release(self) -> None:
        with api_errors(f"Leases in {self._namespace}"):
            self._remove(self._replica_name)

    def close(self) -> None:
        self._server.close()

    def _delete_if_abandoned(self, lease: Object) -> bool:
        """Delete a long-abandoned Lease, and return whether it was one. The margin allows for clock skew."""
        renewed = datetime.fromisoformat(text(at(lease, "spec", "renewTime")) or _NEVER)
        old = (datetime.now(UTC) - renewed).total_seconds() > _ABANDONED_AFTER_SECONDS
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


def _describe(lease: Object) -> str:
    renewed, failing = at(lease, "spec", "renewTime"), at(lease, "metadata", "annotations", FAILING)
    return f"{text(renewed)} {text(failing)}".strip()
