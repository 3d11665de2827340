"""Reduce a live object and a manifest to the same form, and locate the recordings."""

from pathlib import Path

import yaml

RECORDED = Path(__file__).with_name("recorded")
_BOOKKEEPING = (
    "app.kubernetes.io/managed-by",
    "argocd.argoproj.io/sync-options",
    "argocd.argoproj.io/tracking-id",
    "gitops-rollout.io/",
    "helm.toolkit.fluxcd.io/",
    "kubectl.kubernetes.io/last-applied-configuration",
    "kustomize.toolkit.fluxcd.io/",
    "meta.helm.sh/",
)
_DEFAULTS = {
    "conversion": {"strategy": "None"},
    "dnsPolicy": "ClusterFirst",
    "imagePullPolicy": "IfNotPresent",
    "progressDeadlineSeconds": 600,
    "restartPolicy": "Always",
    "revisionHistoryLimit": 10,
    "schedulerName": "default-scheduler",
    "securityContext": {},
    "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}},
    "terminationGracePeriodSeconds": 30,
    "terminationMessagePath": "/dev/termination-log",
    "terminationMessagePolicy": "File",
}


def reduce_objects(objects):
    """Index objects by kind and name, without the API server's defaults and the tools' own marks."""
    reduced = {}
    for value in objects:
        metadata = value["metadata"]
        kept = {"namespace": metadata.get("namespace")}
        for part in ("labels", "annotations"):
            entries = (metadata.get(part) or {}).items()
            kept[part] = {key: entry for key, entry in entries if not key.startswith(_BOOKKEEPING)}
        fields = {name: part for name, part in value.items() if name not in ("kind", "metadata", "status")}
        key = f"{value['kind']}/{metadata['name']}"
        reduced[key] = _without_defaults(fields) | {name: part for name, part in kept.items() if part}
    return reduced


def _without_defaults(value):
    if isinstance(value, dict):
        members = ((key, member) for key, member in value.items() if (key, member) not in _DEFAULTS.items())
        return {key: _without_defaults(member) for key, member in members}
    return [*map(_without_defaults, value)] if isinstance(value, list) else value


def read_recording(tool):
    """Return the objects that a tool applied, by case."""
    return yaml.load((RECORDED / f"{tool}.yaml").read_bytes(), yaml.CSafeLoader)
