"""The `SyncObjects` implementation. It knows its paths, because discovery is slow to rule out a kind."""

import json
from contextlib import suppress

from kubernetes.dynamic.exceptions import ForbiddenError, NotFoundError

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.cluster.client.connection import api_errors
from gitops_rollout.cluster.client.permissions import KubernetesAccess
from gitops_rollout.cluster.sync_tools.sync_requests import RESOURCES
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS
from gitops_rollout.output.object_names import ObjectName


class KubernetesSyncObjects(KubernetesAccess):
    def list_all(self, kind: str) -> list[Object]:
        with api_errors(kind), suppress(ForbiddenError, NotFoundError):
            path = f"/apis/{API_VERSIONS[kind]}/{RESOURCES[kind]}"
            response = self._server.dynamic.request("get", path, serialize=False)
            return [mapping(item) for item in sequence(at(json.loads(response.data), "items"))]
        return []

    def annotate(self, name: ObjectName, key: str, value: str) -> None:
        with api_errors(f"{name} (to patch it)"), suppress(NotFoundError):
            self._server.dynamic.request(
                "patch",
                f"/apis/{API_VERSIONS[name.kind]}/namespaces/{name.namespace}/{RESOURCES[name.kind]}/{name.name}",
                {"metadata": {"annotations": {key: value}}},
                content_type="application/merge-patch+json",
                field_manager="gitops-rollout",
                serialize=False,
            ).drain_conn()
