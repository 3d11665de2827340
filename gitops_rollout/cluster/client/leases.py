"""The `Leases` implementation: Kubernetes Leases by which the service's replicas find each other.

Each replica has a Lease of its own and renews it by server-side apply.
"""

import json
import re
import secrets
import socket
import time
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
_ABANDONED_AFTER_SECONDS = 120
"""How long a Lease is seen unchanged before it is deleted. A replica that still lives creates it again."""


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
        self._first_seen: dict[str, dict[tuple[str, str], float]] = {}
        """By group: when each Lease was first listed with its current renewal, on the monotonic clock."""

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
            renewals = {text(at(lease, "metadata", "name")): _describe(lease) for lease in leases}
            return self._delete_abandoned(group, renewals)

    def release(self) -> None:
        with api_errors(f"Leases in {self._namespace}"):
            self._remove(self._replica_name)

    def close(self) -> None:
        self._server.close()

    def _delete_abandoned(self, group: str, renewals: Mapping[str, str]) -> dict[str, str]:
        """Return the other Leases. Their `renewTime` says nothing, because either clock may have been set."""
        now, known = time.monotonic(), self._first_seen.get(group, {})
        seen = self._first_seen[group] = {renewal: known.get(renewal, now) for renewal in renewals.items()}
        living = {}
        for (name, renewal), since in seen.items():
            if now - since > _ABANDONED_AFTER_SECONDS:
                self._remove(name)
            else:
                living[name] = renewal
        return living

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
