"""The `SyncObjects` implementation. It takes resource names, because discovery is slow to rule out a kind."""

import json
from contextlib import suppress

from kubernetes.dynamic.exceptions import ForbiddenError, NotFoundError

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.cluster.client.connection import api_errors
from gitops_rollout.cluster.client.permissions import KubernetesAccess
from gitops_rollout.output.object_names import ObjectName


class KubernetesSyncObjects(KubernetesAccess):
    def list_all(self, api_version: str, resource: str) -> list[Object]:
        with api_errors(resource), suppress(ForbiddenError, NotFoundError):
            response = self._server.dynamic.request("get", f"/apis/{api_version}/{resource}", serialize=False)
            return [mapping(item) for item in sequence(at(json.loads(response.data), "items"))]
        return []

    def annotate(self, api_version: str, resource: str, name: ObjectName, annotations: Object) -> None:
        with api_errors(f"{name} (to patch it)"), suppress(NotFoundError):
            self._server.dynamic.request(
                "patch",
                f"/apis/{api_version}/namespaces/{name.namespace}/{resource}/{name.name}",
                {"metadata": {"annotations": annotations}},
                content_type="application/merge-patch+json",
                field_manager="gitops-rollout",
                serialize=False,
            ).drain_conn()
