"""Advise on the probe, and find the pod ports that the service must reach for it."""

import json
import re

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.routes.kthena.selection import role_endpoints

_API_KEY = re.compile(r"--api-key|(VLLM|SGLANG|LLAMA)_API_KEY")
_RUNTIME_ADAPTERS = re.compile(r"\bVLLM_ALLOW_RUNTIME_LORA_UPDATING\b")


def needs_key(spec: Spec) -> bool:
    return _API_KEY.search(json.dumps(spec.text)) is not None


def advise_on_key(spec: Spec) -> tuple[str, ...]:
    """Return a note if the engine asks for an API key."""
    note = "Its engine has an API key. Name the key's file under cluster.probeKeys, or no answer is tested."
    return (note,) if needs_key(spec) else ()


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
