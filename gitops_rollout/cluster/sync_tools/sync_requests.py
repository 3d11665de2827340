"""Ask Flux or Argo CD to sync a new commit at once, as a webhook would.

Only one annotation is written: on the GitRepository, whose Kustomizations follow by themselves, or on the
Application. A request is only a hint. If it is forbidden or fails, the tool syncs at its own interval.
"""

import logging
import time
from collections.abc import Callable, Collection, Iterable
from contextlib import closing
from dataclasses import dataclass, field
from datetime import UTC, datetime
from threading import Thread
from typing import Protocol

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.rbac import Permission
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.sync_tools.syncers import (
    API_VERSIONS,
    APPLICATION,
    GIT_REPOSITORY,
    KUSTOMIZATION,
    OutputSyncers,
    SyncTools,
)
from gitops_rollout.output.object_names import ObjectName, name_of

log = logging.getLogger("gitops_rollout")
RESOURCES = {KUSTOMIZATION: "kustomizations", GIT_REPOSITORY: "gitrepositories", APPLICATION: "applications"}
_WAIT_SECONDS = 2.0
"""How long closing a pipeline waits for its requests. Slower ones continue in the background."""
_GIVE_UP_SECONDS = 15.0


class SyncObjects(Protocol):
    """Access to the kinds in `RESOURCES`. Every method raises ClusterUnavailable."""

    def list_all(self, api_version: str, resource: str) -> Iterable[Object]:
        """List a kind in all namespaces; empty if it is not installed or may not be listed."""
        ...

    def has_permission(self, permission: Permission) -> bool: ...

    def annotate(self, api_version: str, resource: str, name: ObjectName, annotations: Object) -> None: ...

    def close(self) -> None: ...


def find_request_targets(
    tools: SyncTools, output: OutputSettings, folders: Iterable[str]
) -> list[ObjectName]:
    """Return the GitRepositories and Applications behind folders such as `serving/chat/traffic`, in order."""
    syncers = OutputSyncers(tools, output.root, output.branch)
    targets = (
        syncer.name if syncer.name.kind == APPLICATION else syncer.repository
        for folder in folders
        for syncer in syncers.of_folder(folder)
    )
    return list(dict.fromkeys(target for target in targets if target is not None))


def permission_for(target: ObjectName) -> Permission:
    """Return the permission that a request needs. Applications are generated, so no role can name them."""
    name = target.name if target.kind == GIT_REPOSITORY else ""
    return Permission(target.group, RESOURCES[target.kind], target.namespace, "patch", name)


@dataclass(frozen=True, slots=True)
class SyncRequests:
    """Sends the requests of one pipeline in the background, so that no pass waits for them."""

    connect: Callable[[], SyncObjects]
    output: OutputSettings
    _threads: list[Thread] = field(default_factory=list)
    is_central: bool = False
    """Whether the tools run in another cluster than the workloads."""

    def request(self, folders: Collection[str]) -> None:
        if folders:
            self._threads.append(Thread(target=self._send, args=(folders,)))
            self._threads[-1].start()

    def close(self) -> None:
        deadline = time.monotonic() + _WAIT_SECONDS
        for thread in self._threads:
            thread.join(max(0, deadline - time.monotonic()))

    def _send(self, folders: Collection[str]) -> None:
        deadline = time.monotonic() + _GIVE_UP_SECONDS
        allowed: dict[Permission, bool] = {}
        try:
            with closing(self.connect()) as cluster:
                lists = (
                    cluster.list_all(API_VERSIONS[kind], resource) for kind, resource in RESOURCES.items()
                )
                objects = {name_of(live, ""): live for listed in lists for live in listed}
                tools = SyncTools(objects, central_for=self.output if self.is_central else None)
                for target in find_request_targets(tools, self.output, folders):
                    if (permission := permission_for(target)) not in allowed:
                        allowed[permission] = cluster.has_permission(permission)
                    if allowed[permission] and time.monotonic() < deadline:
                        cluster.annotate(
                            API_VERSIONS[target.kind], permission.resource, target, _annotation_for(target)
                        )
        except RolloutError as error:
            log.debug("no sync was requested: %s", error)


def _annotation_for(target: ObjectName) -> Object:
    if target.kind == APPLICATION:
        return {"argocd.argoproj.io/refresh": "normal"}
    return {"reconcile.fluxcd.io/requestedAt": datetime.now(UTC).isoformat()}
