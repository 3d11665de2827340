"""Ask a running server which of the probe's requests could crash it. No I/O of its own.

A rollout reads this from the spec, and tries a candidate without clients first. Here both may have clients.
"""

import re
from collections.abc import Callable
from typing import NamedTuple

from gitops_rollout.api.json_values import text
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.checks.probe.engines import SGLANG_OWNER, read_body, read_entries
from gitops_rollout.checks.probe.replies import Reply

_SAFE_OWNERS = frozenset({"llamacpp", "library"})
_SPECULATES = "speculative decoding has crashed engines on them"
_MAY_SPECULATE = "they have crashed engines under speculative decoding, which this server does not rule out"
_RISKY_OWNERS = {
    "tensorrt_llm": "some releases of TensorRT-LLM fail on them",
    "nvidia": "some of the engines behind Dynamo fail on them",
}
_ENGINE_SERIES = re.compile(r"^vllm:(num_requests_running|cache_config_info)[{ ]", re.MULTILINE)
_ROUTER = re.compile(r'vllm:healthy_pods_total|^vllm:\w+\{(.*,)?server="', re.MULTILINE)
"""The router of vLLM's production stack has gauges with the engine's names, for each of its servers."""
_SPECULATION = "speculative_algorithm"


class Risks(NamedTuple):
    """Why a server should not get each kind of request; empty if it may."""

    logprobs: str = ""
    schema: str = ""
    rules_out_speculation: bool = False


def find_risks(listing: Reply, get: Callable[[Api], Reply]) -> Risks:
    owners = {text(entry.get("owned_by")) for entry in read_entries(listing).values()}
    if owners <= _SAFE_OWNERS:
        return Risks()
    for owner, risk in _RISKY_OWNERS.items():
        if owner in owners:
            return Risks(risk, _MAY_SPECULATE)
    is_sglang = SGLANG_OWNER in owners
    speculates = _ask_sglang(get) if is_sglang else _ask_vllm(get) if "vllm" in owners else None
    if speculates is None:
        if isinstance(read_body(get(Api.LOADED_MODELS)).get("models"), list):  # Ollama names any owner
            return Risks()
        # Gateways and routers name an owner, and hide the engine. A server that names none is a simple one.
        return Risks(_MAY_SPECULATE if any(owners) else "", _MAY_SPECULATE)
    return Risks(_SPECULATES, _SPECULATES) if speculates else Risks(rules_out_speculation=True)


def _ask_sglang(get: Callable[[Api], Reply]) -> bool | None:
    for api in (Api.SERVER_INFO, Api.OLD_SERVER_INFO):
        if _SPECULATION in (arguments := read_body(get(api))):
            return bool(arguments[_SPECULATION])
    return None


def _ask_vllm(get: Callable[[Api], Reply]) -> bool | None:
    """VLLM has the series of speculation only if it speculates. Its router never has them."""
    reply = get(Api.METRICS)
    if reply.status != 200 or not _ENGINE_SERIES.search(reply.content) or _ROUTER.search(reply.content):
        return None
    return bool(re.search("^vllm:spec_decode_", reply.content, re.MULTILINE))
