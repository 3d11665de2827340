"""The `Cluster` implementation: read objects with the dynamic client of the `kubernetes` package.

Objects are returned as plain dicts. Every request has a deadline, and a failed one is left to the next pass.
Reads are consistent, because a GET without a resourceVersion is served from an etcd quorum (Kubernetes API
concepts, "Semantics for get").
"""

import json
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from copy import copy
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from kubernetes.dynamic.exceptions import NotFoundError, ServiceUnavailableError

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.settings import ClusterSettings
from gitops_rollout.cache.files import CacheFile
from gitops_rollout.cluster.client.connection import Connection, api_errors, path_segment
from gitops_rollout.cluster.client.dry_run import KubernetesDryRun
from gitops_rollout.cluster.client.object_versions import ACCEPT_METADATA, parse_versions
from gitops_rollout.errors import ClusterUnavailable, NotReadable
from gitops_rollout.kinds.values import without
from gitops_rollout.passthrough.attachments.live_kinds import CRD, outline_crd

PAGE_SIZE = 500
"""The page size of list requests."""
MAX_POD_RESPONSE_BYTES = 2**22
"""The size limit in bytes for a pod's response. A list of ten thousand worker endpoints fits."""
_LOG_LINES = 100
"""An engine reports the cause of a crash some way above its last traceback."""
_MAX_LOG_BYTES = 2**18


class KubernetesCluster:
    """Read access to the API server of a kubeconfig or a service account."""

    def __init__(self, settings: ClusterSettings, folder: Path, timeout_seconds: int) -> None:
        """Load the connection settings without sending a request. `folder` holds the discovery cache."""
        self._server = Connection(settings, folder / "discovery.json", timeout_seconds)
        self._versions_only = False
        self._crd_outlines = CacheFile(folder / "crd-outlines.json", dict[str, dict[str, Any]])

    def versions_only(self) -> KubernetesCluster:
        """Return a view on the same connection whose objects have no more than their metadata."""
        view = copy(self)
        view._versions_only = True
        return view

    def admission(self) -> KubernetesDryRun:
        """Return a client for dry runs on the same connection."""
        return KubernetesDryRun(self._server)

    def _headers(self, suffix: str = "") -> dict[str, str]:
        return {"Accept": ACCEPT_METADATA.format(suffix)} if self._versions_only else {}

    def live(self, api_version: str, kind: str, namespace: str, name: str) -> Object | None:
        with api_errors(f"{kind} in {namespace or 'the whole cluster'}"):
            try:
                response = self._server.resource(api_version, kind).get(
                    name=path_segment(name),
                    namespace=namespace or None,
                    serialize=False,
                    header_params=self._headers(),
                )
            except NotFoundError:
                return None
            return mapping(json.loads(response.data))

    def listed(
        self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]
    ) -> tuple[Object, ...]:
        if (api_version, kind) == CRD and not self._versions_only:
            return self._list_crd_outlines(labels)
        selector = ",".join(f"{name}={value}" if value else name for name, value in sorted(labels.items()))
        trim = _choose_trim(kind, is_whole_cluster=not namespace and not labels)
        return self._list_pages(api_version, kind, namespace, {"label_selector": selector}, trim)

    def _list_unplaced(self) -> tuple[Object, ...]:
        return self._list_pages("v1", "Pod", "", {"field_selector": "spec.nodeName="}, trim_pod)

    def _list_pages(
        self,
        api_version: str,
        kind: str,
        namespace: str,
        selectors: Mapping[str, str],
        trim: Callable[[Object], Object],
    ) -> tuple[Object, ...]:
        items: list[Object] = []
        continue_token: str | None = ""
        with api_errors(f"{kind} in {namespace or 'the whole cluster'}"):
            resource = self._server.resource(api_version, kind)
            while continue_token is not None:
                parameters = {
                    "namespace": namespace or None,
                    **selectors,
                    "limit": PAGE_SIZE,
                    "_continue": continue_token or None,
                    "header_params": self._headers("List"),
                }
                body = resource.get(serialize=False, **parameters).data
                page = parse_versions(body) if self._versions_only else mapping(json.loads(body))
                # List items have no apiVersion and kind of their own.
                items += [
                    {"apiVersion": api_version, "kind": kind, **trim(mapping(item))}
                    for item in sequence(page["items"])
                ]
                continue_token = text(at(page, "metadata", "continue")) or None
        return tuple(items)

    def _list_crd_outlines(self, labels: Mapping[str, str]) -> tuple[Object, ...]:
        """List the CRDs without their schemas' details. Each is downloaded only when it has changed."""
        known = self._crd_outlines.load() or {}
        current = {}
        for crd in self.versions_only().listed(*CRD, "", labels):
            version = f"{at(crd, 'metadata', 'uid')}/{at(crd, 'metadata', 'resourceVersion')}"
            name = text(at(crd, "metadata", "name"))
            current[version] = known.get(version) or outline_crd(self.live(*CRD, "", name) or {})
        if current != known:
            self._crd_outlines.save(current)
        return tuple({"apiVersion": CRD[0], "kind": CRD[1], **outline} for outline in current.values())

    def said(self, pod: Object, port: int, path: str) -> Json:
        """GET a path from a pod through `pods/proxy`, which also works from outside the cluster."""
        namespace, name = (quote(text(at(pod, "metadata", key)), safe="") for key in ("namespace", "name"))
        url = f"/api/v1/namespaces/{namespace}/pods/{name}:{port}/proxy{path}"
        try:
            with api_errors("pods/proxy"):
                return self._get_json(url)
        except NotReadable:
            raise
        except ClusterUnavailable as error:
            raise NotReadable(str(error)) from None

    def read_log(self, pod: Object, container: str, is_previous: bool) -> str:
        """Return the end of a container's log; empty without the permission, or if the log is gone."""
        namespace, name = (quote(text(at(pod, "metadata", key)), safe="") for key in ("namespace", "name"))
        # The kubelet may have started the container again since its status was read, or not yet.
        for previous in (is_previous, not is_previous):
            query = {"container": container, "previous": str(previous).lower(), "tailLines": _LOG_LINES}
            url = f"/api/v1/namespaces/{namespace}/pods/{name}/log?{urlencode(query)}"
            with suppress(ClusterUnavailable), api_errors("pods/log"):
                with closing(self._server.dynamic.request("get", url, serialize=False)) as response:
                    log: str = response.read(_MAX_LOG_BYTES).decode(errors="replace")
                if log and not log.startswith("unable to retrieve container logs"):
                    return log
        return ""

    def _get_json(self, url: str) -> Json:
        try:
            response = self._server.dynamic.request("get", url, serialize=False)
        except NotFoundError:
            return None
        except ServiceUnavailableError as error:
            # A frontend that is not ready explains itself with 503. The API server's own 503 is a Status.
            report = _parse_json(error.body or b"")
            if isinstance(report, dict) and report.get("kind") != "Status":
                return report
            raise
        raw = response.read(MAX_POD_RESPONSE_BYTES + 1)
        if len(raw) > MAX_POD_RESPONSE_BYTES:
            raise ValueError("too long")
        return _parse_json(raw)

    def close(self) -> None:
        self._server.close()


def _parse_json(raw: bytes | str) -> Json:
    """Parse a response; None if it is not JSON, such as the plain `ok` of a health check."""
    try:
        value: Json = json.loads(raw)
    except ValueError, RecursionError:
        return None
    return value


def _choose_trim(kind: str, *, is_whole_cluster: bool) -> Callable[[Object], Object]:
    """Choose what to keep of a listed object. Thousands of pods or nodes would dominate memory."""
    if kind == "Pod":
        return _outline_pod if is_whole_cluster else trim_pod
    return _outline_node if kind == "Node" else lambda value: value


def trim_pod(value: Object) -> Object:
    """Drop the pod fields that counting replicas and GPUs does not need."""
    metadata = without(mapping(value.get("metadata")), ("managedFields",))
    return {**value, "metadata": metadata, "spec": _trim_pod_spec(value, _CONTAINER_FIELDS)}


def _outline_pod(value: Object) -> Object:
    """Keep only the fields that show which resources a pod holds or is pending for."""
    metadata = _pick(value.get("metadata"), _OUTLINE_METADATA)
    metadata["annotations"] = _pick(at(value, "metadata", "annotations"), _GANG_ANNOTATIONS)
    spec = _trim_pod_spec(value, ("resources",))
    if spec.get("nodeName"):
        spec = without(spec, ("tolerations",))
    status = _pick(value.get("status"), ("phase",) if spec.get("nodeName") else ("phase", "conditions"))
    return {"metadata": metadata, "spec": spec, "status": status}


def _trim_pod_spec(pod: Object, container_fields: tuple[str, ...]) -> Object:
    spec = _pick(pod.get("spec"), _SCHEDULING_FIELDS)
    if not spec.get("nodeName"):
        spec |= _pick(pod.get("spec"), ("nodeSelector", "affinity"))
    init_fields = (*container_fields, "restartPolicy")
    for key, fields in (("containers", container_fields), ("initContainers", init_fields)):
        if containers := sequence(at(pod, "spec", key)):
            spec[key] = [_pick(container, fields) for container in containers]
    return spec


def _outline_node(value: Object) -> Object:
    return {
        "metadata": _pick(value.get("metadata"), _OUTLINE_METADATA),
        "spec": _pick(value.get("spec"), ("taints", "unschedulable")),
        "status": _pick(value.get("status"), ("allocatable", "conditions")),
    }


def _pick(value: Json, fields: tuple[str, ...]) -> Object:
    return {name: part for name, part in mapping(value).items() if name in fields}


_SCHEDULING_FIELDS = (
    "nodeName",
    "schedulerName",
    "schedulingGates",
    "resourceClaims",
    "priority",
    "priorityClassName",
    "tolerations",
)
_CONTAINER_FIELDS = ("ports", "name", "image", "command", "args", "resources")
_OUTLINE_METADATA = (
    "name",
    "namespace",
    "uid",
    "resourceVersion",
    "labels",
    "creationTimestamp",
    "deletionTimestamp",
)
_GANG_ANNOTATIONS = ("scheduling.k8s.io/group-name", "scheduling.volcano.sh/queue-name", "pod-group-name")
