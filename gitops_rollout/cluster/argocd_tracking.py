"""The annotation by which Argo CD assigns an object to an Application, and so refuses it to all others."""

from gitops_rollout.api.json_values import Json, at, text

TRACKING_ID = "argocd.argoproj.io/tracking-id"


def tracking_application(live: Json) -> str:
    return text(at(live, "metadata", "annotations", TRACKING_ID)).partition(":")[0]


def untrack_command(live: Json) -> str:
    name, namespace = (text(at(live, "metadata", field)) for field in ("name", "namespace"))
    by_hand = f"kubectl annotate {text(at(live, 'kind')).lower()} {name} -n {namespace} {TRACKING_ID}-"
    return f"`gitops-rollout adopt --take` or `{by_hand}`"
