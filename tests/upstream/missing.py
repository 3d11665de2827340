"""Name the real programs whose tests `make test-upstream` skips for lack of a variable."""

import os
import sys

VARIABLES = {
    "Kthena": "KTHENA_CONTROLLER KTHENA_ROUTER KTHENA_CHART KTHENA_VERSION",
    "Kthena v1.0": "KTHENA_OLD_CONTROLLER KTHENA_OLD_ROUTER KTHENA_OLD_CHART KTHENA_OLD_VERSION",
    "Volcano": "VOLCANO_SCHEDULER VOLCANO_CONTROLLERS VOLCANO_CHART",
    "Dynamo's operator": "DYNAMO_OPERATOR DYNAMO_CHART DYNAMO_CRDS",
    "Grove": "GROVE_OPERATOR GROVE_SOURCE",
    "kube-proxy": "KUBE_PROXY",
    "agentgateway": "AGENTGATEWAY_CONTROLLER AGENTGATEWAY_PROXY AGENTGATEWAY_CHARTS GATEWAY_API_CRDS",
    "the endpoint picker": "ENDPOINT_PICKER ENDPOINT_PICKER_CHART",
    "llm-d": "LLM_D_CHART LLM_D_CRDS LLM_D_SIDECAR",
    "Flux": "FLUX_SOURCE_CONTROLLER FLUX_KUSTOMIZE_CONTROLLER FLUX_SOURCE_CRDS FLUX_KUSTOMIZE_CRDS",
    "Flux's helm-controller": "FLUX_HELM_CONTROLLER FLUX_HELM_CRDS",
    "Argo CD": "ARGOCD_BINARY ARGOCD_REDIS ARGOCD_CRDS ARGOCD_VERIFY_SCRIPT",
}
REQUIRED = ("Kthena", "Flux", "Argo CD")


def find_missing(environment):
    unset = {
        program: [name for name in names.split() if not environment.get(name)]
        for program, names in VARIABLES.items()
    }
    return {program: names for program, names in unset.items() if names}


if __name__ == "__main__":
    missing = find_missing(os.environ)
    lines = [f"Not tested with {program}: set {', '.join(names)}." for program, names in missing.items()]
    print("\n".join(lines) or "No program was missing.")
    if required := [program for program in REQUIRED if program in missing]:
        sys.exit(f"A release must be tested with {', '.join(required)}.")
