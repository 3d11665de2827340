"""Ask a running server which of the probe's requests could crash it. No I/O of its own.

A rollout reads this from the spec, and tries a candidate without clients first. Here both may have clients.
"""

import re
from collections.abc import Callable
from typing import NamedTuple

from gitops_rollout.api.json_values import text
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.probe.engines import _SGLANG_OWNER, _read_body, _read_entries
from gitops_rollout.probe.replies import Reply

_SAFE_OWNERS = frozenset({"llamacpp", "library", "llama-swap"})
_SPECULATES = "speculative decoding has crashed engines on them"
_MAY_SPECULATE = "they have crashed engines under speculative decoding, which this server does not rule out"
_RISKY_OWNERS = {
    "tensorrt_llm": "some releases of TensorRT-LLM fail on them",
    "nvidia": "some of the engines behind Dynamo fail on them",
}
_SPECULATION = "speculative_algorithm"


class Risks(NamedTuple):
    """Why a server should not get each kind of request; empty if it may."""

    logprobs: str = ""
    schema: str = ""
    rules_out_speculation: bool = False


def find_risks(listing: Reply, get: Callable[[Api], Reply]) -> Risks:
    owners = {text(entry.get("owned_by")) for entry in _read_entries(listing).values()}
    if owners <= _SAFE_OWNERS:
        return Risks()
    for owner, risk in _RISKY_OWNERS.items():
        if owner in owners:
            return Risks(risk, _MAY_SPECULATE)
    is_sglang = _SGLANG_OWNER in owners
    speculates = _ask_sglang(get) if is_sglang else _ask_vllm(get) if "vllm" in owners else None
    if speculates is None:
        return Risks(_MAY_SPECULATE if is_sglang else "", _MAY_SPECULATE)
    return Risks(_SPECULATES, _SPECULATES) if speculates else Risks(rules_out_speculation=True)


def _ask_sglang(get: Callable[[Api], Reply]) -> bool | None:
    for api in (Api.SERVER_INFO, Api.OLD_SERVER_INFO):
        if _SPECULATION in (arguments := _read_body(get(api))):
            return bool(arguments[_SPECULATION])
    return None


def _ask_vllm(get: Callable[[Api], Reply]) -> bool | None:
    """VLLM has these series only if it speculates."""
    reply = get(Api.METRICS)
    if reply.status != 200 or not re.search("^vllm:", reply.content, re.MULTILINE):
        return None
    return bool(re.search("^vllm:spec_decode_", reply.content, re.MULTILINE))
