"""Advise on the probe, and find the pod ports that the service must reach for it."""

import json
import re

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.routes.kthena.selection import role_endpoints

_API_KEY = re.compile(r"--api-key|(VLLM|SGLANG|LLAMA)_API_KEY")
_TLS = re.compile(r"--ssl[-_]cert-?file")
_SIDECAR = re.compile(r"llm-d-\S*sidecar")
"""The image of llm-d's proxy in front of decode. It uses TLS unless it is told not to."""
_RUNTIME_ADAPTERS = re.compile(r"\bVLLM_ALLOW_RUNTIME_LORA_UPDATING\b")


def needs_key(spec: Spec) -> bool:
    return _API_KEY.search(json.dumps(spec.text)) is not None


def advise_on_key(spec: Spec, *, is_remote: bool) -> tuple[str, ...]:
    """Return a note if the engine asks for an API key. `is_remote`: the service runs in another cluster."""
    note = "Its engine has an API key. Name the key's file under cluster.probeKeys, or no answer is tested."
    if is_remote:
        note = (
            "Its API key cannot pass the API server, and the service runs in another cluster, so no answer "
            "is tested. If the service can reach these pods directly, name the key under cluster.probeKeys."
        )
    return (note,) if needs_key(spec) else ()


def advise_on_tls(spec: Spec) -> tuple[str, ...]:
    """Return a note if the pods do not answer plain HTTP."""
    written = json.dumps(spec.text)
    uses_tls = _TLS.search(written) or (_SIDECAR.search(written) and "secure-proxy=false" not in written)
    note = "Its pods use TLS. List them under cluster.probeTls, or no answer is tested."
    return (note,) if uses_tls else ()


def advise_on_adapters(spec: Spec) -> tuple[str, ...]:
    """Return a note if stable may serve adapters that a new pod has not loaded."""
    note = "Its engine loads LoRA adapters at run time. List them in the probe's ignoredModels, or it fails."
    return (note,) if _RUNTIME_ADAPTERS.search(json.dumps(spec.text)) else ()


def probed_ports(kind: Kind, spec: Spec, policy: Policy) -> frozenset[int]:
    """Return the ports that a policy's probe may call; none if it has no probe."""
    if not any(check.probe for step in policy.steps for check in step.checks):
        return frozenset()
    gateway, endpoints = policy.gateway, role_endpoints(kind.under(policy.strategy), spec.text, spec.key.name)
    if gateway is not None:
        routing = gateway.model_routing
        if isinstance(port := at(routing.server, "workloadPort", "port") if routing else gateway.port, int):
            return frozenset({port})
        endpoints = {name: endpoint for name, endpoint in endpoints.items() if name == gateway.component}
    return frozenset(port for endpoint in endpoints.values() for port in endpoint.serving_ports)
