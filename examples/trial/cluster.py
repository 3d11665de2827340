"""The trial's namespace. Every request goes to the API server of one context, also those for pods."""

import json
import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any, NamedTuple

from kubernetes.client import ApiClient
from kubernetes.config import list_kube_config_contexts
from kubernetes.config.config_exception import ConfigException
from urllib3.exceptions import HTTPError
from yaml import YAMLError

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.connection import load_client_configuration

_NAMESPACES = "/api/v1/namespaces"
_OWNER_LABEL = "gitops-rollout.io/trial"
_WRITE = "get list watch create patch delete"
_CLUSTER_PERMISSIONS = {"namespaces": "get create delete"}
_NAMESPACE_PERMISSIONS = {
    "deployments.apps": _WRITE,
    "replicasets.apps": "list",
    "controllerrevisions.apps": _WRITE,
    "services": _WRITE,
    "configmaps": _WRITE,
    "pods": "get list watch create",
    "pods/proxy": "get create",
    "serviceaccounts": "create",
    "roles.rbac.authorization.k8s.io": "create",
    "rolebindings.rbac.authorization.k8s.io": "create",
}
_PULL_FAILURES = ("ImagePullBackOff", "InvalidImageName")
_IMAGE_VARIABLES = {"prometheus": "PROMETHEUS_IMAGE", "engine": "PYTHON_IMAGE", "clients": "PYTHON_IMAGE"}
_REMOVAL_SECONDS = 120


class TrialError(Exception):
    """The trial cannot go on. The message has the remedy."""


class Unanswered(TrialError):
    """A request got no answer, which may pass."""


class Response(NamedTuple):
    """An answer of the API server, or of a pod behind it."""

    status: int
    body: bytes

    @property
    def message(self) -> str:
        """Return the reason of a refusal."""
        with suppress(ValueError, LookupError, TypeError):
            return str(json.loads(self.body)["message"])
        return f"status {self.status}"


class Cluster:
    """A context's cluster, and the namespace that the trial has or will have in it."""

    def __init__(self, context: str) -> None:
        self.context = context
        self.namespace = f"gitops-rollout-trial-{secrets.token_hex(3)}"
        self._owner = secrets.token_hex(8)
        try:
            self._config = load_client_configuration(ClusterSettings(context=context))
        except (RolloutError, YAMLError) as error:
            raise TrialError(_explain_context(context, error)) from None
        self._connections = ApiClient(self._config).rest_client.pool_manager

    def send(self, method: str, path: str, body: bytes = b"", kind: str = "application/json") -> Response:
        """Send one request. Raises Unanswered."""
        headers = {"Content-Type": kind}
        for credential in self._config.auth_settings().values():
            headers["Authorization"] = credential["value"]  # type: ignore[index]
        url = self._config.host + path
        try:
            response = self._connections.request(
                method, url, body=body or None, headers=headers, timeout=15, retries=False
            )
        except HTTPError as error:
            raise Unanswered(
                f"The cluster of context {self.context} does not answer at {self._config.host} "
                f"({type(error).__name__}). Start it, and try: kubectl --context {self.context} version"
            ) from None
        if response.status == 401:
            raise TrialError(f"The cluster refuses the credentials of context {self.context}. Log in again.")
        return Response(response.status, response.data)

    def create(self, manifest: Any) -> None:
        """Create an object in the namespace."""
        group = "apis" if "/" in manifest["apiVersion"] else "api"
        plural = f"{manifest['kind'].lower()}s"
        self._post(f"/{group}/{manifest['apiVersion']}/namespaces/{self.namespace}/{plural}", manifest)

    def _post(self, path: str, manifest: Any) -> Any:
        response = self.send("POST", path, json.dumps(manifest).encode())
        if response.status != 201:
            raise TrialError(
                f"The cluster refuses a {manifest['kind']}: {response.message}\n"
                "Use a cluster that you administer, such as one from `kind create cluster`."
            )
        return json.loads(response.body)

    def read_pod(self, pod: str, port: int, path: str = "/") -> bytes:
        """GET a path from a pod. Raises Unanswered."""
        response = self.send("GET", self._pod_path(pod, port, path))
        if response.status != 200:
            raise Unanswered(
                f"The API server cannot reach pod {pod}: {response.message}\n"
                "Let the control plane connect to the pods' ports 8000, 8080 and 9090."
            )
        return response.body

    def _pod_path(self, pod: str, port: int, path: str) -> str:
        return f"{_NAMESPACES}/{self.namespace}/pods/{pod}:{port}/proxy{path}"

    def list_pods(self) -> list[Any]:
        """Return the namespace's pods. Raises TrialError if one cannot get its image."""
        response = self.send("GET", f"{_NAMESPACES}/{self.namespace}/pods")
        if response.status != 200:
            raise Unanswered(f"The pods cannot be listed: {response.message}")
        pods: list[Any] = json.loads(response.body)["items"]
        for pod in pods:
            for container in pod["status"].get("containerStatuses", ()):
                waiting = container["state"].get("waiting", {})
                if waiting.get("reason") in _PULL_FAILURES and container["name"] in _IMAGE_VARIABLES:
                    raise TrialError(
                        f"The cluster cannot pull {container['image']}: {waiting.get('message')}\n"
                        f"Name a copy that it can pull: make trial CONTEXT={self.context} "
                        f"{_IMAGE_VARIABLES[container['name']]}=IMAGE"
                    )
        return pods

    @contextmanager
    def own_namespace(self) -> Iterator[None]:
        """Create the namespace, and remove it however the block ends."""
        self._require(_CLUSTER_PERMISSIONS, "")
        metadata = {"name": self.namespace, "labels": {_OWNER_LABEL: self._owner}}
        try:
            self._post(_NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
            # Some clusters grant these to the creator of a namespace.
            self._require(_NAMESPACE_PERMISSIONS, self.namespace)
            yield
        finally:
            self._remove_namespace()

    def _require(self, permissions: dict[str, str], namespace: str) -> None:
        missing = []
        for name, verbs in permissions.items():
            if denied := [verb for verb in verbs.split() if not self._may(verb, name, namespace)]:
                missing.append(f"  {name}: {', '.join(denied)}\n")
        if missing:
            raise TrialError(
                f"The user of context {self.context} lacks these permissions:\n{''.join(missing)}"
                "Ask for them, or use a cluster of your own, such as one from `kind create cluster`."
            )

    def _may(self, verb: str, name: str, namespace: str) -> bool:
        qualified, _, subresource = name.partition("/")
        resource, _, group = qualified.partition(".")
        attributes = {"group": group, "resource": resource, "subresource": subresource}
        review = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": {**attributes, "verb": verb, "namespace": namespace}},
        }
        answer = self._post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review)
        return bool(answer["status"]["allowed"])

    def _remove_namespace(self) -> None:
        """Delete the namespace only if it has this run's label, and wait until it is gone."""
        path = f"{_NAMESPACES}/{self.namespace}"
        deadline = time.monotonic() + _REMOVAL_SECONDS
        reason = "it is still being deleted"
        while time.monotonic() < deadline:
            try:
                response = self.send("GET", path)
                if response.status == 404:
                    return
                if response.status == 200:
                    metadata = json.loads(response.body)["metadata"]
                    if metadata.get("labels", {}).get(_OWNER_LABEL) != self._owner:
                        return
                    if "deletionTimestamp" not in metadata:
                        options = {"preconditions": {"uid": metadata["uid"]}}
                        response = self.send("DELETE", path, json.dumps(options).encode())
                reason = "it is still being deleted" if response.status == 200 else response.message
            except TrialError as error:
                reason = str(error)
            time.sleep(0.5)
        raise TrialError(f"The namespace is left behind: {reason}\nRemove it with: {self.removal_command}")

    @property
    def removal_command(self) -> str:
        """Return the command that removes everything that the trial has in the cluster."""
        return f"kubectl --context {self.context} delete namespace {self.namespace}"

    @contextmanager
    def relay_prometheus(self) -> Iterator[str]:
        """Yield a loopback URL for the queries of Prometheus, as `kubectl proxy` would."""
        cluster = self

        class Relay(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                form = self.rfile.read(int(self.headers["Content-Length"] or 0))
                response = Response(404, b"")
                # The request gets the user's credentials, so its path must not be the caller's choice.
                if self.path in ("/api/v1/query", "/api/v1/query_range"):
                    path = cluster._pod_path("prometheus", 9090, self.path)
                    try:
                        response = cluster.send("POST", path, form, "application/x-www-form-urlencoded")
                    except TrialError:
                        response = Response(502, b"")
                with suppress(ConnectionError):
                    self.send_response_only(response.status)
                    self.end_headers()
                    self.wfile.write(response.body)

        with ThreadingHTTPServer(("127.0.0.1", 0), Relay) as server:
            Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield f"http://127.0.0.1:{server.server_port}"
            finally:
                server.shutdown()


def describe_unready(pod: Any) -> str:
    """Say why a pod is not Ready; empty if it is."""
    conditions = pod["status"].get("conditions", ())
    if any((condition["type"], condition["status"]) == ("Ready", "True") for condition in conditions):
        return ""
    containers = pod["status"].get("containerStatuses", ())
    details = [*(container["state"].get("waiting", {}) for container in containers), *conditions]
    reasons = (detail.get("message") or detail.get("reason") for detail in details)
    return f"pod {pod['metadata']['name']}: {next(filter(None, reasons), 'it has not started')}"


def list_contexts() -> list[str]:
    """Return the names of the kubeconfig's contexts; none if it cannot be read."""
    with suppress(ConfigException, OSError, YAMLError):
        return [context["name"] for context in list_kube_config_contexts()[0]]
    return []


def _explain_context(context: str, error: Exception) -> str:
    known = list_contexts()
    if known and context not in known:
        return f"The kubeconfig has no context {context}. It has: {', '.join(known)}."
    return (
        f"The context {context} cannot be loaded from $KUBECONFIG, or else ~/.kube/config ({error})\n"
        "List the contexts with: kubectl config get-contexts"
    )
