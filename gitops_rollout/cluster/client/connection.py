"""The connection to a Kubernetes API server, which all clients in this package use.

It loads credentials, puts a deadline on each request, honours Retry-After, and translates the errors of the
`kubernetes` library into ClusterUnavailable and its subclasses.

The API server's `Retry-After` is obeyed for up to an hour, with up to four attempts per call.
"""

import json
import re
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from copy import deepcopy
from pathlib import Path
from tempfile import NamedTemporaryFile
from threading import Thread
from typing import Any
from urllib.parse import quote

from kubernetes.client import ApiClient, Configuration
from kubernetes.config import load_incluster_config, load_kube_config
from kubernetes.config.config_exception import ConfigException
from kubernetes.dynamic import DynamicClient
from kubernetes.dynamic.discovery import CacheEncoder, LazyDiscoverer
from kubernetes.dynamic.exceptions import (
    DynamicApiError,
    ForbiddenError,
    NotFoundError,
    ResourceNotFoundError,
    ServiceUnavailableError,
    UnauthorizedError,
)
from urllib3 import HTTPHeaderDict
from urllib3.exceptions import HTTPError

from gitops_rollout.api.errors import BadSettings, ClusterUnavailable, NotPermitted, NotServed
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.infra.net.retry_after import Pauses, parse_retry_after
from gitops_rollout.infra.net.tls import accept_private_authorities

PAUSES = Pauses()
"""Retry-After pauses. All connections of the process share them, because each pass opens new connections."""
ATTEMPTS = 4
APPLY_PATCH = "application/apply-patch+yaml; charset=utf-8"
"""The content type of a server-side apply.

The charset makes every supported version of the client send our bytes as they are. Without it, older ones try
to encode them as JSON again.
"""
_POD_PROXY = re.compile(r"/api/v1/namespaces/[^/]+/pods/[^/]+/proxy")
_SOUGHT: ContextVar[tuple[str, str] | None] = ContextVar("sought", default=None)
"""The path of the API version and the kind that are being looked up."""


class _Discoverer(LazyDiscoverer):
    """For a kind that it does not know, the library would discard its cache and discover all groups again."""

    def invalidate_cache(self) -> None:
        sought = _SOUGHT.get()
        if sought is None or self._may_serve(*sought):
            super().invalidate_cache()  # type: ignore[no-untyped-call]

    def _write_cache(self) -> None:
        """Clients share the file. The library writes it in place, and logs an error for half of one."""
        file = Path(self.client.cache_file)
        with suppress(OSError, RuntimeError):  # another thread may be changing the cache
            content = json.dumps(self._cache, cls=CacheEncoder)
            with NamedTemporaryFile("w", dir=file.parent, delete=False) as temporary:
                temporary.write(content)
            Path(temporary.name).replace(file)

    def _may_serve(self, path: str, kind: str) -> bool:
        try:
            listed = self.client.request("get", path)
        except NotFoundError, ServiceUnavailableError:  # discovery takes both for "no kinds"
            return False
        except DynamicApiError:
            return True  # a proxy may refuse paths that discovery would not request
        return any(resource.kind == kind for resource in listed.resources or ())


class BoundedClient(DynamicClient):
    """The dynamic client with a deadline for each request. By default it would wait forever."""

    def __init__(self, client: ApiClient, cache: str, timeout_seconds: int) -> None:
        self._timeout_seconds = timeout_seconds
        self.cache_file = cache
        super().__init__(client, cache_file=cache, discoverer=_Discoverer)  # type: ignore[no-untyped-call]

    def request(self, method: str, path: str, body: Any = None, **params: Any) -> Any:
        """Send a request, and repeat it after each Retry-After that ends within the deadline.

        Writes are safe to repeat, too: each creates an object by name or names the version that it replaces.
        """
        host, deadline = self.configuration.host, PAUSES.clock() + self._timeout_seconds
        # A proxied answer may be the pod's own: it pauses only that pod, and its 503 means "not ready".
        pod = _POD_PROXY.match(path)
        target, statuses = (f"{host}{pod[0]}", {429}) if pod else (host, {429, 503})
        reason = "it is overloaded"
        for _ in range(ATTEMPTS):
            if not (PAUSES.wait(host, deadline) and PAUSES.wait(target, deadline)):
                break
            seconds = max(1, round(deadline - PAUSES.clock()))
            try:
                # The client appends to the query parameters that it is given.
                return super().request(method, path, body, _request_timeout=seconds, **deepcopy(params))
            except DynamicApiError as error:
                wait = parse_retry_after(HTTPHeaderDict(error.headers).get("Retry-After", ""))
                if error.status not in statuses or wait is None:
                    raise
                PAUSES.start(target, wait)
                reason = f"it answers with {error.status}"
        # Not the client's own error: discovery would take a 503 for "this group has no kinds".
        raise ClusterUnavailable(f"{reason}; requests pause until its Retry-After has passed")


class Connection:
    """A lazy connection to one API server. `cache` is the file for its discovery data."""

    def __init__(self, settings: ClusterSettings, cache: Path, timeout_seconds: int) -> None:
        self._client = ApiClient(load_client_configuration(settings))
        accept_private_authorities(self._client.rest_client.pool_manager)
        self._cache, self._timeout_seconds = cache, timeout_seconds
        self._dynamic: DynamicClient | None = None

    @property
    def dynamic(self) -> DynamicClient:
        """The dynamic client. The first access runs API discovery."""
        if self._dynamic is None:
            self._cache.parent.mkdir(parents=True, exist_ok=True)
            self._dynamic = BoundedClient(self._client, str(self._cache), self._timeout_seconds)
        return self._dynamic

    def resource(self, api_version: str, kind: str) -> Any:
        """Look up the API resource for a kind. Raises NotServed."""
        # Without the prefix, the client would search all API groups.
        prefix = "apis" if "/" in api_version else "api"
        resources = self.dynamic.resources
        token = _SOUGHT.set((f"/{prefix}/{api_version}", kind))
        try:
            return resources.get(prefix=prefix, api_version=api_version, kind=kind)
        except ResourceNotFoundError:
            raise NotServed(f"it serves no {kind} of {api_version}: install the CRD") from None
        finally:
            _SOUGHT.reset(token)

    def close(self) -> None:
        self._client.close()
        # Older versions of the client leave their sockets open.
        self._client.rest_client.pool_manager.clear()


_CREDENTIAL_PLUGIN_TIMEOUT = 30.0
"""Seconds that a kubeconfig's credential plugin may take to return a token."""
_KUBECONFIG_LOADS: dict[ClusterSettings, Future[Configuration]] = {}
"""The latest kubeconfig load for each cluster.

Callers share a running one, so that a plugin never runs twice at once.
"""


def load_client_configuration(settings: ClusterSettings) -> Configuration:
    """Load the server's address and our credentials, without contacting the server.

    Raises BadSettings, or ClusterUnavailable if a credential plugin or an identity provider does not answer.
    """
    if settings.context is None:
        return _load_configuration(settings)
    if (future := _KUBECONFIG_LOADS.get(settings)) is None or future.done():
        future = _KUBECONFIG_LOADS[settings] = Future()
        Thread(target=_load_into_future, args=(future, settings), daemon=True).start()
    try:
        return future.result(_CREDENTIAL_PLUGIN_TIMEOUT)
    except TimeoutError:
        raise ClusterUnavailable("the credential plugin timed out") from None


def _load_into_future(future: Future[Configuration], settings: ClusterSettings) -> None:
    try:
        future.set_result(_load_configuration(settings))
    # re-raised in the waiting thread
    except Exception as error:  # noqa: BLE001
        future.set_exception(error)


def _load_configuration(settings: ClusterSettings) -> Configuration:
    config = Configuration()
    try:
        if settings.context is None:
            load_incluster_config(client_configuration=config)
        else:
            load_kube_config(
                settings.kubeconfig, settings.context, client_configuration=config, persist_config=False
            )
    except (ConfigException, OSError, ValueError) as error:
        if settings.optional:
            raise ClusterUnavailable(f"this machine has no credentials for it ({error})") from None
        raise BadSettings(f"cluster: {error}") from None
    except HTTPError as error:  # an expired OIDC token is refreshed while the kubeconfig loads
        raise ClusterUnavailable(f"its identity provider does not answer ({type(error).__name__})") from None
    config.retries = False
    # Unless it has been assigned, the client searches the environment for the proxy before every request.
    config.proxy = config.proxy
    return config


@contextmanager
def api_errors(what: str) -> Iterator[None]:
    """Translate client errors into ClusterUnavailable or NotReadable. `what` names the thing requested.

    Response bodies are never quoted, because a server or a proxy may return anything.
    """
    try:
        yield
    except ForbiddenError:
        raise NotPermitted(f"this account may not access {what}") from None
    except UnauthorizedError:
        raise ClusterUnavailable("it refuses the credentials") from None
    except DynamicApiError as error:
        raise ClusterUnavailable(f"it answers with {error.status}") from None
    except (HTTPError, OSError) as error:
        raise ClusterUnavailable(f"it does not answer ({type(error).__name__})") from None
    except ValueError, AttributeError, KeyError, TypeError:
        raise ClusterUnavailable("its response is not from an API server") from None


def path_segment(name: str) -> str:
    """Escape an object's name for a URL. The client does not, and would take the Role `a?b` for `a`."""
    return quote(name, safe=":")
