"""What an API server says of itself and of our account. Every account may ask this; nothing is stored."""

import json
from dataclasses import asdict
from datetime import datetime
from email.utils import parsedate_to_datetime
from pathlib import Path

from gitops_rollout.adapters.api_server import Connection, api_errors
from gitops_rollout.api.access import Right
from gitops_rollout.api.settings import ClusterSettings
from gitops_rollout.api.values import at, text
from gitops_rollout.errors import NotServed

_REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


class KubernetesAccess:
    """Every method raises ClusterUnavailable where nobody can tell."""

    def __init__(self, place: ClusterSettings, folder: Path, seconds: int) -> None:
        """Read where the server is; what it served at an earlier time does not count."""
        cache = folder / "served-now.json"
        cache.unlink(missing_ok=True)
        self._server = Connection(place, cache, seconds)

    def version(self) -> tuple[str, datetime]:
        """Give its release, and what its clock shows."""
        with api_errors("its version"):
            answer = self._server.dynamic.request("get", "/version", serialize=False)
            return text(json.loads(answer.data)["gitVersion"]), parsedate_to_datetime(answer.headers["Date"])

    def plural(self, api_version: str, kind: str) -> str:
        """Name the resource of a kind; empty where this version of it is not served."""
        try:
            with api_errors(kind):
                return str(self._server.resource(api_version, kind).name)
        except NotServed:
            return ""

    def may(self, right: Right) -> bool:
        """Ask by a SelfSubjectAccessReview."""
        resource, _, part = right.resource.partition("/")
        asked = {**asdict(right), "resource": resource, "subresource": part}
        with api_errors("its own rights"):
            body = {"spec": {"resourceAttributes": asked}}
            answer = self._server.dynamic.request("post", _REVIEWS, body, serialize=False)
            return at(json.loads(answer.data), "status", "allowed") is True

    def close(self) -> None:
        """Let go of the connections."""
        self._server.close()
