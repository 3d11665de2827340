"""Write the service's account in another cluster, and the script that makes its kubeconfig."""

import json
import shlex
from collections.abc import Collection, Sequence

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.onboarding.deploy import shipped
from gitops_rollout.onboarding.deploy.pod_settings import _OTHER_CLUSTERS
from gitops_rollout.onboarding.deploy.secrets_script import kubectl_for
from gitops_rollout.onboarding.deploy.service import NAMESPACE

KUBECONFIG_SCRIPT = "create-kubeconfig.sh"
_TOKEN = "gitops-rollout-token"  # noqa: S105  # the name of a Secret
_RBAC = "rbac.authorization.k8s.io"
_SCRIPT = f"""#!/bin/sh
# Write the kubeconfig with which the service reaches the other clusters. Do not commit that file.
# It has the addresses of your own kubeconfig; the service's pod must be able to reach them.
set -eu
file=${{KUBECONFIG_FILE:-{_OTHER_CLUSTERS}}} clusters= users= contexts=
add() {{
  name=$1
  shift
  "$@" --namespace={NAMESPACE} wait secret/{_TOKEN} --for='jsonpath={{.data.token}}'
  token=$("$@" --namespace={NAMESPACE} get secret {_TOKEN} \\
    --output='go-template={{{{base64decode .data.token}}}}')
  cluster=$("$@" config view --minify --flatten --output='jsonpath={{.clusters[0].cluster}}')
  clusters="$clusters{{name: $name, cluster: $cluster}}, "
  users="$users{{name: $name, user: {{token: $token}}}}, "
  contexts="$contexts{{name: $name, context: {{cluster: $name, user: $name}}}}, "
}}
"""
_WRITE = """umask 077
printf 'apiVersion: v1\\nkind: Config\\nclusters: [%s]\\nusers: [%s]\\ncontexts: [%s]\\n' \\
  "$clusters" "$users" "$contexts" >"$file"
"""


def build_account() -> list[Object]:
    """Return the namespace, the account and an empty Secret, into which Kubernetes puts its token."""
    metadata: Object = {"name": _TOKEN, "annotations": {"kubernetes.io/service-account.name": NAMESPACE}}
    return [
        *shipped.read_objects("deploy/base/namespace.yaml"),
        *shipped.read_objects("deploy/base/serviceaccount.yaml"),
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "type": "kubernetes.io/service-account-token",
        },
    ]


def build_probe_rights(namespaces: Collection[str]) -> list[Object]:
    """Return the roles for the probe, whose requests go through the API server from outside a cluster."""
    objects: list[Object] = []
    name = "gitops-rollout-probe"
    for namespace in sorted(namespaces):
        header: Object = {"apiVersion": f"{_RBAC}/v1", "metadata": {"name": name, "namespace": namespace}}
        rule: Object = {"apiGroups": [""], "resources": ["pods/proxy"], "verbs": ["get", "create"]}
        binding: Object = {
            "roleRef": {"apiGroup": _RBAC, "kind": "Role", "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": NAMESPACE, "namespace": NAMESPACE}],
        }
        objects += [{**header, "kind": "Role", "rules": [rule]}, {**header, "kind": "RoleBinding", **binding}]
    return objects


def render_kubeconfig_script(places: Sequence[Object]) -> str:
    calls = (
        f"add {shlex.quote(json.dumps(text(place['context'])))} {kubectl_for(place)}\n" for place in places
    )
    return _SCRIPT + "".join(calls) + _WRITE
