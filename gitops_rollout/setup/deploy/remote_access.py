"""Write the service's account in another cluster, and the script that makes its kubeconfig."""

import json
import shlex
from collections.abc import Collection, Sequence

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.settings.installed import NAMESPACE
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.setup.deploy.secrets_script import kubectl_for
from gitops_rollout.setup.deploy.service import NAMESPACE_FILE

KUBECONFIG_SCRIPT = "create-kubeconfig.sh"
_TOKEN = "gitops-rollout-token"  # noqa: S105  # the name of a Secret
_RBAC = "rbac.authorization.k8s.io"
_SCRIPT = f"""#!/bin/sh
# Give the service a kubeconfig for the other clusters, in its Secret. KUBECONFIG_FILE gets a copy.
# It has the addresses of your own kubeconfig; the service's pod must be able to reach them.
set -eu
umask 077
file=$(mktemp) clusters= users= contexts=
trap 'rm -f "$file"' EXIT
trap 'exit 1' HUP INT TERM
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
  printf 'apiVersion: v1\\nkind: Config\\nclusters: [%s]\\nusers: [%s]\\ncontexts: [%s]\\n' \\
    "$clusters" "$users" "$contexts" >"$file"
  printf 'current-context: %s\\n' "$name" >>"$file"
  kubectl --kubeconfig="$file" --request-timeout=30s --namespace={NAMESPACE} get pods >/dev/null || {{
    echo "The cluster $name refuses the service's token. Its address must accept the tokens of service" >&2
    echo "accounts, which a login proxy or GKE's DNS endpoint may not. Use a context with another one." >&2
    exit 1
  }}
}}
"""
_SAVE = f"""[ -z "${{KUBECONFIG_FILE:-}}" ] || cp "$file" "$KUBECONFIG_FILE"
kube apply --filename="$(dirname "$0")/{NAMESPACE_FILE}"
# With a field manager of its own, it keeps the Secret's other keys.
kube create secret generic gitops-rollout-git --namespace={NAMESPACE} --from-file=kubeconfig="$file" \\
  --dry-run=client --output=yaml |
  kube apply --server-side --force-conflicts --field-manager=gitops-rollout-kubeconfig --filename=-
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
    rule: Object = {"apiGroups": [""], "resources": ["pods/proxy"], "verbs": ["get", "create"]}
    for namespace in sorted(namespaces):
        metadata: Object = {"name": name, "namespace": namespace}
        objects.append({"apiVersion": f"{_RBAC}/v1", "metadata": metadata, "kind": "Role", "rules": [rule]})
        objects.append(_bind("Role", name, namespace))
    return objects


def build_frontend_rights(namespaces: Collection[str]) -> list[Object]:
    """Return the bindings that let the service query the frontends of graphs."""
    return [_bind("ClusterRole", "gitops-rollout-ask-frontends", name) for name in sorted(namespaces)]


def _bind(kind: str, role: str, namespace: str) -> Object:
    return {
        "apiVersion": f"{_RBAC}/v1",
        "metadata": {"name": role, "namespace": namespace},
        "kind": "RoleBinding",
        "roleRef": {"apiGroup": _RBAC, "kind": kind, "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": NAMESPACE, "namespace": NAMESPACE}],
    }


def render_kubeconfig_script(places: Sequence[Object], kubectl: str = "kubectl") -> str:
    """`kubectl` is the command that reaches the service's own cluster."""
    calls = (
        f"add {shlex.quote(json.dumps(text(place['context'])))} {kubectl_for(place)}\n" for place in places
    )
    return _SCRIPT + "".join(calls) + f'kube() {{ {kubectl} "$@"; }}\n' + _SAVE
