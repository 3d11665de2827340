"""Write the kustomize overlay of the service: image, settings, permissions, open ports and scraping."""

import json
import posixpath
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict
from urllib.parse import urlsplit

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, namespace_of, sequence
from gitops_rollout.api.settings.installed import INSTALLED_VARIABLE, NAMESPACE
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.setup.deploy.monitors import build_monitor, fit_monitor
from gitops_rollout.setup.deploy.pod_settings import PodSettings, list_urls
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts

SETTINGS_FILE = "service/gitops-rollout.yaml"
PLACEHOLDER_IMAGE = "registry.example.com/gitops-rollout"
_SHIPPED = "shipped"
"""The subfolder with unchanged copies of the project's manifests."""
NAMESPACE_FILE = f"{_SHIPPED}/deploy/base/namespace.yaml"
_SETTINGS_HEADER = (
    "# The settings of the service's pod. Keep them in step with those that you use on your own machine.\n"
)
_DYNAMO_MONITORS = ("dynamo-frontend", "dynamo-worker")
"""The PodMonitors of Dynamo's chart. A second one would count every request twice."""
_OBSERVE_ROLE = "gitops-rollout-observe"
_OTHERS_ROLE = "gitops-rollout-apply-others"
_OPEN_PORTS = (443, 22)
"""The ports that deploy/base allows to any address."""


def render_service(  # noqa: PLR0913
    pod: PodSettings,
    pipelines: Sequence[Pipeline],
    image: str,
    cluster: ClusterFacts,
    *,
    applied: Sequence[str] = (),
    delegated: Sequence[Object] = (),
    reads_sync: bool = False,
) -> dict[str, str]:
    """Return the files of the folder `service`.

    `pipelines` are those of the service's own cluster.
    `applied` are the resources to add to its role for pass-through objects, and `delegated` further rules.
    `reads_sync` says that the cluster runs the sync tool of other clusters.
    """
    components, role_patches = _fit_roles(pipelines, cluster, applied, delegated, reads_sync=reads_sync)
    if "SecurityContextConstraints" in (*cluster.served, *cluster.forbidden):  # OpenShift
        components.append("deploy/components/assigned-user")
    name, digest = image.partition("@")[::2]
    repository, tag = name.rsplit(":", 1) if ":" in name.rpartition("/")[2] else (name, "")
    new_image = {"newName": repository, "newTag": tag or ("" if digest else "latest"), "digest": digest}
    needed = set(_server_ports(pod.document, cluster))
    if pod.has_other_clusters and "deploy/components/observe" not in components:
        needed.add(6443)  # of the other clusters' API servers
    ports = sorted(needed - set(_OPEN_PORTS), key=str)
    opened: list[Json] = [
        {"op": "add", "path": "/spec/egress/1/ports/-", "value": {"protocol": "TCP", "port": port}}
        for port in ports
    ]
    patches = [_patch("NetworkPolicy", opened)] if opened else []
    generator: Object = {"name": NAMESPACE, "behavior": "replace", "files": ["gitops-rollout.yaml"]}
    if pod.installed:  # the ConfigMap has the user's own file
        variable: Object = {"name": INSTALLED_VARIABLE, "value": json.dumps(asdict(pod.installed))}
        path = "/spec/template/spec/containers/0/env/-"
        patches.append(_patch("Deployment", [{"op": "add", "path": path, "value": variable}]))
        deletion: Object = {
            "$patch": "delete",
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": NAMESPACE},
        }
        patches.append({"target": {"kind": "ConfigMap"}, "patch": emit(deletion, sort=False)})
    overlay = shipped.kustomization(
        namespace=NAMESPACE,
        resources=[f"../{_SHIPPED}/deploy/base"],
        components=[f"../{_SHIPPED}/{folder}" for folder in components],
        images=[{"name": PLACEHOLDER_IMAGE, **{key: value for key, value in new_image.items() if value}}],
        configMapGenerator=[] if pod.installed else [generator],
        patches=[*patches, *role_patches],
    )
    return {
        f"service/{shipped.KUSTOMIZATION}": emit(overlay, sort=False),
        **({} if pod.installed else {SETTINGS_FILE: _SETTINGS_HEADER + emit(pod.document, sort=False)}),
        **_copy(["deploy/base", *components]),
    }


def render_account(  # noqa: PLR0913
    folder: str,
    account: Sequence[Object],
    pipelines: Sequence[Pipeline],
    cluster: ClusterFacts,
    *,
    applied: Sequence[str],
    delegated: Sequence[Object],
    reads_sync: bool,
) -> dict[str, str]:
    """Return the files that give the service the same roles in a cluster where it does not run."""
    components, patches = _fit_roles(pipelines, cluster, applied, delegated, reads_sync=reads_sync)
    overlay = shipped.kustomization(
        namespace=NAMESPACE,
        resources=["account.yaml"],
        components=[posixpath.relpath(f"/{_SHIPPED}/{name}", f"/{folder}") for name in components],
        patches=patches,
    )
    return {
        f"{folder}/{shipped.KUSTOMIZATION}": emit(overlay, sort=False),
        f"{folder}/account.yaml": shipped.emit_all(account),
        **_copy(components),
    }


def _fit_roles(
    pipelines: Sequence[Pipeline],
    cluster: ClusterFacts,
    applied: Sequence[str],
    delegated: Sequence[Object],
    *,
    reads_sync: bool,
) -> tuple[list[str], list[Object]]:
    """Return the components with the roles that a cluster's pipelines need, and the patches for them."""
    names = [*_choose_components(pipelines)]
    patches = []
    policy_kinds = find_ungranted("observe", cluster.policies.resources if cluster.policies else ())
    if names and policy_kinds:
        patches.append(_patch("ClusterRole", _grant(policy_kinds, "list"), name=_OBSERVE_ROLE))
    if reads_sync and not names:
        names = ["observe"]
    granted = _grant(applied, "get list create patch delete")
    granted += [{"op": "add", "path": "/rules/-", "value": rule} for rule in delegated]
    if granted:
        patches.append(_patch("ClusterRole", granted, name=_OTHERS_ROLE))
    return [f"deploy/components/{name}" for name in names], patches


def render_monitoring(
    cluster: ClusterFacts,
    notes: Notes,
    *,
    opted_in: Mapping[WorkloadKey, Object] | None = None,
    parent: str = "",
) -> dict[str, str]:
    """Return the files of the folder `monitoring`; none without the Prometheus operator.

    `opted_in` are the workloads that no shipped monitor selects. `parent` is the folder of a cluster in which
    the service does not run.
    """
    if not {"PodMonitor", "PrometheusRule"} <= cluster.served:
        notes.to_do.append(
            "No Prometheus operator was found. Let your Prometheus scrape the serving pods and "
            "the service: docs/operate/alerts.md."
        )
        return {}
    folders = []
    if "ModelServing" in cluster.served:
        folders.append("deploy/checks/kthena")
    if "DynamoGraphDeployment" in cluster.served:
        own = [value for value in cluster.of_kind("PodMonitor") if name_of(value) in _DYNAMO_MONITORS]
        folders += [] if own else ["deploy/checks/dynamo"]
    if "ServiceMonitor" in cluster.forbidden:
        notes.to_do.append(
            "You may not list ServiceMonitors. Check that none scrapes the serving pods or Kthena's router, "
            "or their metrics will count twice: docs/operate/alerts.md."
        )
    servers = cluster.of_kind("Prometheus")
    labels = {
        name: value
        for server in servers[:1]
        for selector in ("podMonitorSelector", "ruleSelector")
        for name, value in mapping(at(server, "spec", selector, "matchLabels")).items()
    }
    path = "/spec/ingress/0/from/0/namespaceSelector/matchLabels/kubernetes.io~1metadata.name"
    monitors = [
        build_monitor(key, manifest, cluster, notes, namespace=NAMESPACE)
        for key, manifest in (opted_in or {}).items()
    ]
    files = {f"{name_of(monitor)}.yaml": emit(monitor, sort=False) for monitor in monitors if monitor}
    patches = list(_patch_monitors(folders, cluster, notes))
    if not parent:
        folders.insert(0, "deploy/monitoring")
        for server in servers[:1]:
            patches.insert(
                0, _patch("NetworkPolicy", [{"op": "replace", "path": path, "value": namespace_of(server)}])
            )
    if not folders and not files:
        return {}
    own_folder = posixpath.join(parent, "monitoring")
    overlay = shipped.kustomization(
        resources=[*(posixpath.relpath(f"/{_SHIPPED}/{name}", f"/{own_folder}") for name in folders), *files],
        labels=[{"pairs": labels}] if labels else [],
        patches=patches,
    )
    files[shipped.KUSTOMIZATION] = emit(overlay, sort=False)
    return {f"{own_folder}/{name}": content for name, content in files.items()} | _copy(folders)


def _patch_monitors(folders: Sequence[str], cluster: ClusterFacts, notes: Notes) -> Iterator[Object]:
    objects = (value for path in shipped.read_folders(folders) for value in shipped.read_objects(path))
    for monitor in (value for value in objects if value["kind"] == "PodMonitor"):
        if rules := fit_monitor(name_of(monitor), cluster, notes):
            operations: list[Json] = [
                {
                    "op": "add",
                    "path": f"/spec/podMetricsEndpoints/{index}/relabelings",
                    "value": [*sequence(at(endpoint, "relabelings")), *rules],
                }
                for index, endpoint in enumerate(sequence(at(monitor, "spec", "podMetricsEndpoints")))
            ]
            yield _patch("PodMonitor", operations, name=name_of(monitor))


def _choose_components(pipelines: Sequence[Pipeline]) -> Iterator[str]:
    clusters = [pipeline.cluster for pipeline in pipelines if pipeline.cluster is not None]
    if clusters:
        yield "observe"
    if any(pipeline.apply for pipeline in pipelines):
        yield "apply"
    elif any(pipeline.makes_dry_runs for pipeline in pipelines):
        yield "dry-run"
    if any(cluster.status for cluster in clusters):
        yield "status"


def find_ungranted(component: str, resources: Iterable[str]) -> list[str]:
    """Return those of `resources`, each as `plural.group`, that a component's shipped roles may not list."""
    granted = {
        f"{resource}.{group}"
        for role in shipped.read_objects(f"manifests/rbac/{component}/roles.yaml")
        for rule in sequence(role["rules"])
        if role["kind"] == "ClusterRole" and "list" in sequence(at(rule, "verbs"))
        for group in sequence(at(rule, "apiGroups"))
        for resource in sequence(at(rule, "resources"))
    }
    return sorted(set(resources) - granted)


def _grant(resources: Iterable[str], verbs: str) -> list[Json]:
    """Return the operations that add rules for these resources to a role."""
    by_group: dict[str, list[Json]] = {}
    for name in resources:
        resource, _, group = name.partition(".")
        by_group.setdefault(group, []).append(resource)
    return [
        {
            "op": "add",
            "path": "/rules/-",
            "value": {"apiGroups": [group], "resources": names, "verbs": [*verbs.split()]},
        }
        for group, names in by_group.items()
    ]


def _server_ports(settings: Object, cluster: ClusterFacts) -> Iterator[Json]:
    """Yield the ports that the service connects to. A NetworkPolicy sees those of pods, not of Services."""
    services = {f"{name_of(value)}.{namespace_of(value)}": value for value in cluster.of_kind("Service")}
    for url in map(urlsplit, ("https://kubernetes.default", *list_urls(settings))):
        port = url.port or {"http": 80, "https": 443, "oci": 443}.get(url.scheme, 22)
        service = services.get((url.hostname or "").partition(".svc")[0])
        ports = (mapping(entry) for entry in sequence(at(service, "spec", "ports")))
        yield next((entry.get("targetPort", port) for entry in ports if entry.get("port") == port), port)


def _patch(kind: str, operations: list[Json], **target: str) -> Object:
    return {"target": {"kind": kind, **target}, "patch": emit(operations, sort=False)}


def _copy(folders: Sequence[str]) -> dict[str, str]:
    return {f"{_SHIPPED}/{path}": content for path, content in shipped.read_folders(folders).items()}
