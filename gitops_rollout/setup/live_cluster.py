"""Read the objects that `init` needs from a cluster. Only GET requests are sent."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from gitops_rollout.api.errors import BadSettings, ClusterUnavailable, NotReadable
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.room.free_gpus import ROOM_KINDS, FreeGpus
from gitops_rollout.cluster.observe.room.node_autoscalers import STATUS_CONFIG_MAP
from gitops_rollout.cluster.sync_tools.holds import EVENT_VERSIONS, list_served
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.service.pipeline.connections import MAX_CLUSTER_TIMEOUT, open_cluster
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.passthrough.pod_selectors import LIVE_KINDS
from gitops_rollout.workloads.autoscalers.targets import API_VERSIONS
from gitops_rollout.workloads.registry import KINDS, known_kinds
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.kthena import objects as router
from gitops_rollout.workloads.routes.pools import INFERENCE_GROUP

_LISTED = {
    **{kind: (version,) for kind, version in (*API_VERSIONS.items(), *LIVE_KINDS.items())},
    **dict.fromkeys(("Gateway", "GatewayClass", "HTTPRoute", "GRPCRoute"), (f"{GATEWAY_GROUP}/v1",)),
    **dict.fromkeys(("ModelRoute", "ModelServer"), (router.API_VERSION,)),
    "InferencePool": (f"{INFERENCE_GROUP}/v1",),
    "DestinationRule": ("networking.istio.io/v1", "networking.istio.io/v1beta1"),
    "VirtualService": ("networking.istio.io/v1beta1",),
    "Ingress": ("networking.k8s.io/v1",),
    "Service": ("v1",),
    "Deployment": ("apps/v1",),
    "Kustomization": ("kustomize.toolkit.fluxcd.io/v1",),
    "GitRepository": ("source.toolkit.fluxcd.io/v1",),
    "HelmRelease": ("helm.toolkit.fluxcd.io/v2",),
    **EVENT_VERSIONS,
    **dict.fromkeys(("Application", "AppProject"), ("argoproj.io/v1alpha1",)),
}
"""The kinds to list besides the workloads, each with the API versions to try."""
_OPTIONAL = {
    **{kind: version for kind, version in ROOM_KINDS.items() if kind != "Pod"},
    "PersistentVolumeClaim": "v1",
    "Prometheus": "monitoring.coreos.com/v1",
}
_CRD = "CustomResourceDefinition"


def current_context(kubeconfig: str | None) -> str:
    """Return the current context of a kubeconfig. Raises BadSettings."""
    # Imported lazily: the Kubernetes client is slow to load.
    from kubernetes.config import list_kube_config_contexts  # noqa: PLC0415
    from kubernetes.config.config_exception import ConfigException  # noqa: PLC0415
    from yaml import YAMLError  # noqa: PLC0415

    try:
        return str(list_kube_config_contexts(kubeconfig)[1]["name"])
    except ConfigException, OSError, YAMLError, TypeError:
        raise BadSettings(f"--kubeconfig: {kubeconfig} is not a kubeconfig with a current context") from None


def read_cluster(
    settings: ClusterSettings, more_kinds: Mapping[str, Sequence[str]] | None = None
) -> ClusterFacts:
    """Read a cluster, leaving out the kinds that the user may not list. Raises ClusterUnavailable."""
    workloads = {kind.kind: kind.api_versions for kind in KINDS.values()}
    with (
        TemporaryDirectory() as folder,
        closing(open_cluster(settings, Path(folder), MAX_CLUSTER_TIMEOUT)) as cluster,
    ):
        try:
            facts = _read(cluster, {**workloads, **_LISTED, **(more_kinds or {})})
            return replace(facts, _version=_read_version(settings, Path(folder)))
        except ClusterUnavailable as error:
            failure = ClusterUnavailable(f"the cluster of context {settings.context} cannot be read: {error}")
            failure.add_note("nothing was written. Try again, or leave out --context and --kubeconfig")
            raise failure from None


def _read_version(settings: ClusterSettings, folder: Path) -> str:
    # Imported lazily: the Kubernetes client is slow to load.
    from gitops_rollout.cluster.client.permissions import KubernetesAccess  # noqa: PLC0415

    with (
        suppress(ClusterUnavailable),
        closing(KubernetesAccess(settings, folder, MAX_CLUSTER_TIMEOUT)) as access,
    ):
        return access.version()[0]
    return ""


def _read(cluster: Cluster, kinds: Mapping[str, Sequence[str]]) -> ClusterFacts:
    listed: dict[str, tuple[Object, ...]] = {}
    crds: dict[str, Object] = {}
    forbidden = []
    for kind, versions in kinds.items():
        try:
            if (found := list_served(cluster, kind, *versions)) is not None:
                listed[kind] = found
        except NotReadable:
            forbidden.append(kind)
    try:
        for workload_kind in known_kinds().values():
            setting = workload_kind.controller_setting()
            for name in filter(
                None, (workload_kind.observed.definition, *(setting.other_crds if setting else ()))
            ):
                if (crd := cluster.live("apiextensions.k8s.io/v1", _CRD, "", name)) is not None:
                    crds[name] = crd
    except NotReadable:
        # A partial answer could hide Grove.
        crds, forbidden = {}, [*forbidden, _CRD]
    objects = tuple(value for found in listed.values() for value in found)
    policies = ClusterObserver(lambda: cluster).policies.read("") if "HTTPRoute" in listed else None
    optional = _read_optional(cluster)
    return ClusterFacts(
        objects,
        crds,
        tuple(forbidden),
        frozenset(listed),
        policies=policies,
        optional=optional,
        find_room=partial(FreeGpus, optional),
    )


def _read_optional(cluster: Cluster) -> dict[str, tuple[Object, ...]]:
    found = {}
    for kind, version in _OPTIONAL.items():
        with suppress(ClusterUnavailable):
            found[kind] = cluster.listed(version, kind, "", {})
    with suppress(ClusterUnavailable):
        if status := cluster.live(*STATUS_CONFIG_MAP):
            found["ConfigMap"] = (status,)
    if found.get("Node"):
        with suppress(ClusterUnavailable):
            found["Pod"] = cluster.listed("v1", "Pod", "", {})
    return found
