"""Turn the settings for a user's machine into those for the service's pod."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.setup.proposal.home import PLACE_FIELDS

SECRET_FOLDER = "/run/secrets/gitops-rollout"  # noqa: S105  # where deploy/base mounts the Secret
_POD_ONLY: Object = {"listen": "0.0.0.0:8080", "cache": "/var/cache/gitops-rollout"}
_MACHINE_ONLY = ("kustomize", "helm", "metricsListen")
_DEFAULT_TOKEN = "token"  # noqa: S105  # the name of a file


@dataclass
class PodSettings:
    """The pod's settings, with the files of the user's machine that its Secret must hold."""

    document: Object = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)
    """The path on the user's machine, by key of the Secret."""
    to_do: list[str] = field(default_factory=list)
    has_other_clusters: bool = False
    """Whether the Secret also needs the key `kubeconfig`, which no file of that machine holds."""
    is_derived: bool = False
    """Whether they are derived from the user's file at each installation, and have no file of their own."""

    def mount(self, setting: str, path: str) -> str:
        """Add a file to the Secret, under a key named after its setting. Return its path in the pod."""
        name = re.sub(r"(?=[A-Z])", "-", setting.removesuffix("File")).lower()
        keys = [name, *(f"{name}-{number}" for number in range(2, len(self.files) + 2))]
        key = next(key for key in keys if self.files.setdefault(key, path) == path)
        return f"{SECRET_FOLDER}/{key}"


def build_pod_settings(settings: Object, home: Object) -> PodSettings:
    """Return the settings for a pod in the cluster `home`, which is a `cluster` setting or empty."""
    pod = PodSettings()
    pipelines: list[Json] = [
        _with_credentials(_in_cluster(mapping(pipeline), home, pod), pod)
        for pipeline in sequence(settings["pipelines"])
    ]
    shared = {name: value for name, value in settings.items() if name not in _MACHINE_ONLY}
    pod.document = mapping(_mount_files({**shared, "pipelines": pipelines, **_POD_ONLY}, pod))
    if "replicas" in settings:
        del pod.document["replicas"]
        pod.to_do.append("The service runs one replica. For more, see deploy/overlays/replicas.")
    if any(at(pipeline, "crds") for pipeline in pipelines):
        pod.to_do.append(
            "Mount the files that `crds` names into the pod, or remove it from the pod's settings."
        )
    return pod


def is_same_cluster(cluster: Json, home: Object) -> bool:
    """Return whether two `cluster` settings name the same cluster. Two missing ones do."""
    return all(at(cluster, name) == home.get(name) for name in ("context", "kubeconfig", "inCluster"))


def list_urls(value: Json) -> Iterator[str]:
    """Yield the URL of each server that the settings name."""
    for name, member in mapping(value).items():
        if name == "url":
            yield text(member).replace("oci://", "http://") if at(value, "plainHttp") else text(member)
        for nested in (member, *sequence(member)):
            yield from list_urls(nested)


def _in_cluster(pipeline: Object, home: Object, pod: PodSettings) -> Object:
    changed = dict(pipeline)
    for setting in PLACE_FIELDS:
        cluster = mapping(pipeline.get(setting))
        if cluster and is_same_cluster(cluster, home):
            kept = {name: value for name, value in cluster.items() if name not in ("context", "kubeconfig")}
            changed[setting] = {"inCluster": True, **kept}
        elif cluster:
            changed[setting] = {**cluster, "kubeconfig": f"{SECRET_FOLDER}/kubeconfig"}
            pod.has_other_clusters = True
    return changed


def _with_credentials(pipeline: Object, pod: PodSettings) -> Object:
    """Ask for credentials if the settings have none: a pod has no SSH agent, and a push needs a login."""
    if "credentials" in pipeline:
        return pipeline
    credentials: Object = {}
    for side in ("source", "output"):
        is_http = text(at(pipeline, side, "url")).startswith(("http://", "https://"))
        over_ssh: Object = {"sshKeyFile": "ssh-key", "knownHostsFile": "known_hosts"}
        credentials[side] = {"passwordFile": _DEFAULT_TOKEN} if is_http else over_ssh
        names = " and ".join(map(text, mapping(credentials[side]).values()))
        pod.to_do.append(f"Put the service's Git credentials into {names}, and do not commit them.")
    return {**pipeline, "credentials": credentials}


def _mount_files(value: Json, pod: PodSettings) -> Json:
    if isinstance(value, list):
        return [_mount_files(member, pod) for member in value]
    if not isinstance(value, dict):
        return value
    mounted: Object = {}
    for name, member in value.items():
        if name.endswith("Env") and isinstance(member, str):
            pod.to_do.append(f"Give the pod the environment variable {member}, or use a file instead.")
        is_file = name.endswith("File") and isinstance(member, str)
        mounted[name] = pod.mount(name, text(member)) if is_file else _mount_files(member, pod)
    return mounted
