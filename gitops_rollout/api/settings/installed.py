"""Adapt the settings that a team commits to the pod of an installation."""

import hashlib
import json
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.settings.secret_files import KUBECONFIG, SECRET_FOLDER, choose_key, replace_files

NAMESPACE = "gitops-rollout"
"""Also the name of the Deployment, and of the ConfigMap with its settings."""
SETTINGS_KEY = "gitops-rollout.yaml"
SPARE_SETTINGS = f"{SECRET_FOLDER}/installed-settings"
"""The settings as `install` last saw them, for a new pod whose ConfigMap is broken."""
INSTALLED_VARIABLE = "GITOPS_ROLLOUT_INSTALLED"
"""The pod's environment variable, which holds an `Installed` as JSON."""
SETTINGS_ORIGIN = "gitops-rollout.io/settings-file"
"""The ConfigMap's annotation with the path of the settings in the source."""
LOGINS_CHECKED = "gitops-rollout.io/sync-logins"
"""The ConfigMap's annotation by which `install` tells the pod that it has checked those Secrets."""
SELF_SYNC_LABEL = "gitops-rollout.io/installation"
"""Marks the Flux and Argo CD objects that apply the installation."""
PLACE_FIELDS = ("cluster", "syncCluster")
"""The settings of a pipeline that name a cluster."""
_MACHINE_ONLY = ("kustomize", "helm", "metricsListen", "replicas")
CACHE = "/var/cache/gitops-rollout"
_PORT = 8080


@dataclass(frozen=True, slots=True)
class Installed:
    """The facts about an installation that its settings do not state."""

    context: str = ""
    """The settings' name for the cluster that the pod runs in."""
    layout: str = ""
    """The result of `digest_layout` for the settings that its roles and sync objects were written for."""
    prometheus: dict[str, str] = field(default_factory=dict)
    """The address inside the cluster, by that of a port forward."""

    def adapt(self, settings: Object) -> Object:
        """Return the settings for the pod. Invalid ones stay invalid."""
        shared = {name: value for name, value in settings.items() if name not in _MACHINE_ONLY}
        adapted = mapping(replace_files(with_logins(shared), _mount))
        if isinstance(pipelines := adapted.get("pipelines"), list):
            adapted["pipelines"] = [self._adapt_pipeline(pipeline) for pipeline in pipelines]
        return {**adapted, "listen": _choose_address(settings), "cache": CACHE}

    def _adapt_pipeline(self, pipeline: Json) -> Json:
        is_home = text(at(pipeline, "cluster", "context")) in ("", self.context)
        if is_home and (url := self.prometheus.get(text(at(pipeline, "metrics", "url")).rstrip("/"))):
            pipeline = with_at(pipeline, ("metrics", "url"), url)
        for setting in PLACE_FIELDS:
            cluster = mapping(at(pipeline, setting))
            if cluster.get("context") == self.context:
                kept = {name: value for name, value in cluster.items() if name not in ("context", KUBECONFIG)}
                pipeline = with_at(pipeline, (setting,), {"inCluster": True, **kept})
            elif "context" in cluster:
                pipeline = with_at(pipeline, (setting, KUBECONFIG), f"{SECRET_FOLDER}/{KUBECONFIG}")
        return pipeline


def with_logins(settings: Object) -> Object:
    """Name files for a pipeline without credentials: a pod has no SSH agent, and a push needs a login."""
    if not isinstance(pipelines := settings.get("pipelines"), list):
        return settings
    return {**settings, "pipelines": [_with_login(pipeline) for pipeline in pipelines]}


def _with_login(pipeline: Json) -> Json:
    if not isinstance(pipeline, dict) or "credentials" in pipeline:
        return pipeline
    over_http: Object = {"passwordFile": "token"}
    over_ssh: Object = {"sshKeyFile": "ssh-key", "knownHostsFile": "known_hosts"}
    credentials: Object = {
        side: over_http if text(at(pipeline, side, "url")).startswith(("http://", "https://")) else over_ssh
        for side in ("source", "output")
    }
    return {**pipeline, "credentials": credentials}


def _mount(_setting: str, path: str) -> str:
    return f"{SECRET_FOLDER}/{choose_key(path)}"


def _choose_address(settings: Object) -> str:
    """Only webhooks, or a dashboard with tokens, are meant to be reached from outside the pod."""
    is_reached = settings.get("auth") or settings.get("webhooks")
    return f"0.0.0.0:{_PORT}" if is_reached else f"127.0.0.1:{_PORT}"


def digest_layout(settings: Object) -> str:
    """Return a digest of the settings on which the accounts and the sync objects depend."""
    layout = [
        [
            *(at(pipeline, name) for name in ("name", "apply")),
            *(at(pipeline, "output", name) for name in ("url", "branch", "root")),
            *(at(pipeline, place, name) for place in PLACE_FIELDS for name in ("context", "inCluster")),
        ]
        for pipeline in sequence(settings.get("pipelines"))
    ]
    return hashlib.sha256(json.dumps(layout, sort_keys=True).encode()).hexdigest()[:12]
