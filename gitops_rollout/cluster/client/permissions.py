"""Query the API server's version, its served kinds and our own permissions.

These requests need no RBAC rules and change nothing.
"""

import json
from dataclasses import asdict
from datetime import datetime
from email.utils import parsedate_to_datetime
from pathlib import Path

from gitops_rollout.api.errors import NotServed
from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.rbac import Permission
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.connection import Connection, api_errors

_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


class KubernetesAccess:
    """Discovery and permission checks. Every method raises ClusterUnavailable if the server cannot answer."""

    def __init__(self, settings: ClusterSettings, folder: Path, timeout_seconds: int) -> None:
        """Load the connection settings, and discard discovery data cached by an earlier run."""
        cache = folder / "served-now.json"
        cache.unlink(missing_ok=True)
        self._server = Connection(settings, cache, timeout_seconds)

    def version(self) -> tuple[str, datetime]:
        """Return the server's Kubernetes version and its current time."""
        with api_errors("its version"):
            response = self._server.dynamic.request("get", "/version", serialize=False)
            version = text(json.loads(response.data)["gitVersion"])
            return version, parsedate_to_datetime(response.headers["Date"])

    def resource_name(self, api_version: str, kind: str) -> str:
        """Return a kind's resource name; empty if the server does not serve this version of it."""
        try:
            with api_errors(kind):
                return str(self._server.resource(api_version, kind).name)
        except NotServed:
            return ""

    def has_permission(self, permission: Permission) -> bool:
        """Return whether our account has a permission, by a SelfSubjectAccessReview."""
        resource, _, subresource = permission.resource.partition("/")
        attributes = {**asdict(permission), "resource": resource, "subresource": subresource}
        with api_errors("its own permissions"):
            body = {"spec": {"resourceAttributes": attributes}}
            response = self._server.dynamic.request("post", _REVIEWS, body, serialize=False)
            return at(json.loads(response.data), "status", "allowed") is True

    def close(self) -> None:
        self._server.close()
