"""The `Cluster` implementation: read objects and send dry runs with the `kubernetes` package.

Objects are returned as plain dicts. Every request has a deadline, and a failed one is left to the next pass.
Reads are consistent, because a GET without a resourceVersion is served from an etcd quorum (Kubernetes API
concepts, "Semantics for get").
"""

import json
import re
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from copy import copy
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from kubernetes.dynamic.exceptions import DynamicApiError, NotFoundError, ServiceUnavailableError
from pydantic import TypeAdapter

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, parse_json, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.cluster.apply.inventory import MANAGER
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.client.connection import APPLY_PATCH, Connection, api_errors, path_segment
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.output.object_names import name_of
from gitops_rollout.source.passthrough.attachments.live_kinds import CRD, outline_crd
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.values import without

PAGE_SIZE = 500
"""The page size of list requests."""
MAX_POD_RESPONSE_BYTES = 2**22
"""The size limit in bytes for a pod's response. A list of ten thousand worker endpoints fits."""
_LOG_LINES = 100
"""An engine reports the cause of a crash some way above its last traceback."""
_MAX_LOG_BYTES = 2**18
_MERGE_PATCH = "application/merge-patch+json"
_NOT_PERMITTED = re.compile(
    r'is forbidden: User ".*" cannot |owned\.gitops-rollout\.io|does not support dry run'
)
"""Denials of the account or of the dry run, which say nothing about the object."""
_REFUSED = re.compile(r"denied (?:the )?request|exceeded quota|failed to create typed patch object")
"""Refusals that come with any status. Server-side apply answers an unknown field with 500."""
_REFUSAL_STATUSES = (400, 413, 422)
_PERMISSION_REMEDY = "Add deploy/components/dry-run, or write `dryRun: false` under `cluster`"
_ACCEPT_METADATA = "application/json;as=PartialObjectMetadata{};g=meta.k8s.io;v=v1,application/json"
"""The Accept header for metadata alone, where the server supports that. Format it with "List" for a list."""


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
        return {"Accept": _ACCEPT_METADATA.format(suffix)} if self._versions_only else {}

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

    def list_pods_on(self, node: str) -> tuple[Object, ...]:
        return self._list_pages("v1", "Pod", "", {"field_selector": f"spec.nodeName={node}"}, trim_pod)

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
                page = _parse_versions(body) if self._versions_only else mapping(json.loads(body))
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
            report = parse_json(error.body or b"")
            if isinstance(report, dict) and report.get("kind") != "Status":
                return report
            raise
        raw = response.read(MAX_POD_RESPONSE_BYTES + 1)
        if len(raw) > MAX_POD_RESPONSE_BYTES:
            raise ValueError("too long")
        return parse_json(raw)

    def close(self) -> None:
        self._server.close()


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


# Ask the API server whether it would accept a manifest, with its schema, CEL rules and webhooks. The dry run
# has to produce the object that the real apply will. Under another field manager, server-side apply would
# keep the fields that the manifest drops. So it uses the manager that applied the live object, and a merge
# patch if that was applied on the client side, as Argo CD does by default. The labels and annotations that
# the sync tool adds to a manifest are kept, because an admission policy may require them.


class KubernetesDryRun:
    """The `Admission` implementation. It changes nothing, but needs the permissions of a real apply."""

    def __init__(self, server: Connection) -> None:
        self._server = server

    def find_refusal(self, manifest: Object, previous: Object) -> str:
        name = name_of(manifest, "")
        with api_errors(f"{name.kind} in {name.namespace}"):
            resource = self._server.resource(text(manifest.get("apiVersion")), name.kind)
            try:
                live = json.loads(
                    resource.get(name=name.name, namespace=name.namespace, serialize=False).data
                )
            except NotFoundError:
                live = None
            try:
                resource.patch(
                    name=name.name,
                    namespace=name.namespace,
                    dry_run="All",
                    query_params=[("fieldValidation", "Strict")],
                    serialize=False,
                    **_build_request(manifest, previous, live),
                ).read()
            except DynamicApiError as error:
                return _read_refusal(error, manifest)
        return ""


def _build_request(manifest: Object, previous: Object, live: Json) -> dict[str, Any]:
    manager = MANAGER if live is None else _find_applying_manager(live)
    if not manager:
        return {"body": _build_merge_patch(previous, manifest), "content_type": _MERGE_PATCH}
    body = canonical_bytes(_keep_added_metadata(manifest, previous, live))
    return {"body": body, "content_type": APPLY_PATCH, "field_manager": manager, "force_conflicts": "true"}


def _keep_added_metadata(manifest: Object, previous: Object, live: Json) -> Object:
    """Return the manifest with the live labels and annotations that did not come from the previous one."""
    metadata = {**mapping(manifest.get("metadata"))}
    for field in ("labels", "annotations"):
        published = mapping(at(previous, "metadata", field))
        current = mapping(at(live, "metadata", field))
        if added := {key: value for key, value in current.items() if key not in published}:
            metadata[field] = {**added, **mapping(metadata.get(field))}
    return {**manifest, "metadata": metadata}


def _find_applying_manager(live: Json) -> str:
    """Return the manager that applied a published object on the server side; empty if there is none."""
    for entry in map(mapping, sequence(at(live, "metadata", "managedFields"))):
        annotations = mapping(at(entry, "fieldsV1", "f:metadata", "f:annotations"))
        if entry.get("operation") == "Apply" and f"f:{LABEL_DOMAIN}/seq" in annotations:
            return text(entry.get("manager"))
    return ""


def _build_merge_patch(old: Json, new: Json) -> Json:
    """Return a merge patch that sets all of `new`, and removes the keys that only `old` has."""
    if not isinstance(old, dict) or not isinstance(new, dict):
        return new
    return {**dict.fromkeys(old), **{key: _build_merge_patch(old.get(key), new[key]) for key in new}}


def _read_refusal(error: DynamicApiError, manifest: Object) -> str:
    """Return the server's message if it refuses the object. Raise if the error is about something else."""
    try:
        message = text(at(json.loads(error.body or ""), "message"))
    except ValueError:
        raise error from None
    quote = sanitize_cluster_text(" ".join(mask_text(message, manifest=manifest).split()))
    if _NOT_PERMITTED.search(message):
        raise NotReadable(f"{quote}. {_PERMISSION_REMEDY}")
    if message and (error.status in _REFUSAL_STATUSES or _REFUSED.search(message)):
        return quote
    # A proxy's denial, a missing namespace or a conflict is no outage, so other objects are still sent.
    error_type = NotReadable if error.status in (403, 404, 409) else ClusterUnavailable
    raise error_type(f"it answers with {error.status}: {quote}")


# Reduce the API server's responses to the fields that identify an object and its version. Most of an object's
# metadata is `managedFields`. Skipping it in the parser is several times faster than building its
# dictionaries.


@dataclass(frozen=True)
class _Metadata:
    namespace: str = ""
    name: str = ""
    labels: dict[str, str] | None = None
    ownerReferences: list[dict[str, Any]] | None = None  # noqa: N815  # they name a pod's Deployment
    generation: int | None = None
    uid: str = ""
    resourceVersion: str = ""  # noqa: N815


@dataclass(frozen=True, slots=True)
class _Item:
    metadata: _Metadata


@dataclass(frozen=True, slots=True)
class _Page:
    metadata: Object
    items: list[_Item] | None


@cache
def _page_adapter() -> TypeAdapter[_Page]:
    return TypeAdapter(_Page)


def _parse_versions(body: bytes) -> Object:
    """Parse one page of a list. Raises ValueError if it is not one."""
    page = _page_adapter().validate_json(body)
    return {
        "metadata": page.metadata,
        "items": [{"metadata": vars(item.metadata)} for item in page.items or ()],
    }
