"""Check that the service's port and the sync tool's login allow no more than they must."""

from collections.abc import Iterator
from contextlib import closing, nullcontext
from pathlib import Path

from gitops_rollout.api.errors import BadSettings, NotReadable
from gitops_rollout.api.json_values import Object, at, name_of, namespace_of, text
from gitops_rollout.api.settings.installed import LOGINS_CHECKED, NAMESPACE, SETTINGS_KEY
from gitops_rollout.api.settings.locations import is_loopback
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.sync_tools.sync_cluster import find_sync_tools
from gitops_rollout.cluster.sync_tools.syncers import SyncTools
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.service.pipeline.settings_file import check_installed
from gitops_rollout.setup.deploy.sync import READ_SECRET
from gitops_rollout.setup.sync_secrets import (
    ARGOCD_SECRET_TYPE,
    Access,
    assess_login,
    is_http,
    read_login,
    select_argocd_secrets,
)

_LOGIN = "sync: login"
_INSTALL = "Write the installation's folder again, and run `gitops-rollout install` (docs/operate/upgrade.md)"


def check_service_settings(settings: Settings, pipeline: Pipeline) -> Iterator[tuple[str, Finding]]:
    try:
        check_installed(Path(pipeline.origin.file))
    except BadSettings as error:
        yield "settings", Finding(Answer.NO, f"the service refuses them: {error}")
    if settings.listen is None:
        return
    is_local = is_loopback(settings.listen[0])
    if not (is_local or settings.auth or settings.webhooks):
        message = "without `auth`, the dashboard answers only on loopback. Listen on 127.0.0.1, or set `auth`"
        yield "listen", Finding(Answer.NO, message)
    elif is_local and settings.webhooks:
        message = "only a proxy on the same machine can deliver webhooks to loopback. In a pod, use 0.0.0.0"
        yield "listen", Finding(Answer.UNKNOWN, message)


def check_sync_logins(
    observer: ClusterObserver, settings: Settings, pipeline: Pipeline
) -> Iterator[tuple[str, Finding]]:
    """The service may read no Secret, so its pod relies on the mark that `install` leaves."""
    if pipeline.apply:
        return
    tools, central = find_sync_tools(observer), observer.sync_cluster
    with closing(central.connect()) if central else nullcontext(observer.cluster) as cluster:
        try:
            logins = {
                name_of(secret): (secret, url) for secret, url in _list_secrets(cluster, tools, pipeline)
            }
        except NotReadable:
            if _is_unchecked(cluster) or (central and _is_unchecked(observer.cluster)):
                message = f"an earlier release may have given the sync tool the service's token. {_INSTALL}"
                yield _LOGIN, Finding(Answer.NO, message)
            return
    for name, (secret, url) in logins.items():
        if (login := read_login(secret)) is None:
            continue
        tested = pipeline.output.url if is_http(url) and is_http(pipeline.output.url) else url
        access = assess_login(login, tested, pipeline.output.ca_file, settings.pipelines)
        yield f"{_LOGIN} {name}", _judge(secret, access)


def _judge(secret: Object, access: Access) -> Finding:
    message = f"the login in Secret {namespace_of(secret)}/{name_of(secret)} {access.value}"
    if access in (Access.READ, Access.UNTESTED):
        return Finding(Answer.YES, message)
    is_own = name_of(secret).endswith(READ_SECRET)
    remedy = "Replace it with a read-only one" + (", as `gitops-rollout install` does" if is_own else "")
    return Finding(
        Answer.NO if is_own or access is Access.SERVICE else Answer.UNKNOWN, f"{message}. {remedy}"
    )


def _list_secrets(cluster: Cluster, tools: SyncTools, pipeline: Pipeline) -> Iterator[tuple[Object, str]]:
    """Yield each Secret with which the output is read, and the URL. Raises NotReadable."""
    output = pipeline.output
    syncers = [each for each in tools.syncers.values() if each.reads_output(output.root, output.branch, ())]
    for repository in (tools.objects[name] for name in {each.repository for each in syncers} if name):
        name = text(at(repository, "spec", "secretRef", "name"))
        if name and (secret := cluster.live("v1", "Secret", namespace_of(repository), name)):
            yield secret, text(at(repository, "spec", "url"))
    applications = (each for each in syncers if each.name.group == "argoproj.io")
    for namespace, url in {(each.name.namespace, url) for each in applications for url in each.urls if url}:
        labelled = cluster.listed("v1", "Secret", namespace, {ARGOCD_SECRET_TYPE: ""})
        yield from ((secret, url) for secret in select_argocd_secrets(labelled, url))


def _is_unchecked(cluster: Cluster) -> bool:
    """Only `install` makes this ConfigMap without the label of the manifests and the chart."""
    try:
        live = cluster.live("v1", "ConfigMap", NAMESPACE, NAMESPACE)
    except NotReadable:
        return False
    return bool(at(live, "data", SETTINGS_KEY)) and not (
        at(live, "metadata", "labels", "app.kubernetes.io/name")
        or at(live, "metadata", "annotations", LOGINS_CHECKED)
    )
