"""Create, update and delete the RevisionRollout objects that show a pipeline's status in the cluster.

Only objects with the pipeline's label are listed, so those that others created are never touched.
"""

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from kubernetes.dynamic.exceptions import DynamicApiError, NotFoundError

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply.inventory_config_maps import PIPELINE, status_annotations
from gitops_rollout.cluster.apply.ownership import Owner
from gitops_rollout.cluster.client.connection import Connection, api_errors
from gitops_rollout.planner.state.rollout_file import API_VERSION

_KIND = "RevisionRollout"
_REFUSALS = {
    403: "this account may not write it",
    404: "it is gone, or its namespace is not there yet, or its CRD is an older one",
    409: "another client has changed it",
    422: "the server finds it invalid",
}


class KubernetesRollouts:
    """The `Rollouts` implementation for a Kubernetes API server."""

    def __init__(
        self,
        settings: ClusterSettings,
        pipeline: str,
        folder: Path,
        timeout_seconds: int,
        owner: Owner | None = None,
    ) -> None:
        """Load the connection settings without sending a request. `folder` holds the discovery cache."""
        self._server = Connection(settings, folder / "discovery.json", timeout_seconds)
        self._pipeline = pipeline
        self._annotations = status_annotations(owner) if owner is not None else {}

    def listed(self) -> Sequence[Object]:
        with api_errors("RevisionRollouts"):
            response = self._rollouts.get(label_selector=f"{PIPELINE}={self._pipeline}", serialize=False)
            return [mapping(item) for item in sequence(json.loads(response.data)["items"])]

    def create(self, key: WorkloadKey) -> Object:
        body: Object = {
            "apiVersion": API_VERSION,
            "kind": _KIND,
            "metadata": {
                "namespace": key.namespace,
                "name": key.name,
                "labels": {PIPELINE: self._pipeline},
                "annotations": self._annotations,
            },
            "spec": {"workload": f"{key.kind}/{key.name}"},
        }
        with _write_errors(body):
            return mapping(json.loads(self._rollouts.create(body=body, serialize=False).data))

    def set_status(self, live: Object, status: Object) -> None:
        with _write_errors(live):
            path, body = f"{self._path(live)}/status", {**live, "status": status}
            self._server.dynamic.request("put", path, body, serialize=False).read()

    def record(self, event: Object) -> None:
        with _write_errors(event):
            self._server.resource("v1", "Event").create(body=event, serialize=False).read()

    def delete(self, live: Object) -> None:
        options = {"preconditions": {"uid": at(live, "metadata", "uid")}}
        with _write_errors(live), suppress(NotFoundError):
            self._server.dynamic.request("delete", self._path(live), options, serialize=False).read()

    def close(self) -> None:
        self._server.close()

    def _path(self, live: Object) -> str:
        return str(self._rollouts.path(at(live, "metadata", "name"), at(live, "metadata", "namespace")))

    @property
    def _rollouts(self) -> Any:
        return self._server.resource(API_VERSION, _KIND)


@contextmanager
def _write_errors(value: Object) -> Iterator[None]:
    """Raise NotReadable for an error about this one object, and ClusterUnavailable for any other."""
    name = at(value, "metadata", "name")
    description = f"{value['kind']}{f'/{name}' if name else ''} -n {at(value, 'metadata', 'namespace')}"
    with api_errors(description):
        try:
            yield
        except DynamicApiError as error:
            if error.status not in _REFUSALS:
                raise
            raise NotReadable(f"{description}: {_REFUSALS[error.status]}") from None
