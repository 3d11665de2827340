"""The `EditableCluster` implementation: reads, and merge patches of single objects."""

from kubernetes.dynamic.exceptions import ConflictError, NotFoundError

from gitops_rollout.api.json_values import Object, at, text, with_at
from gitops_rollout.cluster.client.connection import api_errors, path_segment
from gitops_rollout.cluster.client.reader import KubernetesCluster
from gitops_rollout.output.object_names import name_of


class KubernetesEditor(KubernetesCluster):
    def patch(self, live: Object, change: Object, manager: str) -> bool:
        name = name_of(live, "")
        path = ("metadata", "resourceVersion")
        with api_errors(f"{name} (to patch it)"):
            try:
                response = self._server.resource(text(live.get("apiVersion")), name.kind).patch(
                    name=path_segment(name.name),
                    namespace=name.namespace or None,
                    body=with_at(change, path, at(live, *path)),
                    content_type="application/merge-patch+json",
                    field_manager=manager,
                    serialize=False,
                )
            except ConflictError, NotFoundError:
                return False
            response.drain_conn()
        return True
