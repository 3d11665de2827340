"""Learn what a pod's engine does, and keep every request from it that could harm it. No I/O of its own.

Most engines refuse a request that does not fit a model, and vLLM and Dynamo's frontend always do. But:

- SGLang passes a request to generate on to an embedding model, whose scheduler then exits. Under BERT, it
  also exits if a reranking and an embedding share a batch. It serves an adapter only as `BASE:NAME`.
- Ollama and llama.cpp's router list models that are not loaded, and evict another to load one.

The client passes each call through its pod's `Guard`, so the rest of the probe need not know the engine.
"""

import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, parse_json, sequence, text
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.checks.probe.conversation import Call
from gitops_rollout.checks.probe.replies import Ending, Reply, Withheld
from gitops_rollout.planner.state.stable_answers import ModelReport, fingerprint

Fetch = Callable[[Call], Awaitable[Reply]]

_SAFE_OWNERS = frozenset({"vllm", "nvidia", "llamacpp"})
"""The `owned_by` of engines that refuse a wrong request, and whose list of models says all that we need."""
SGLANG_OWNER = "sglang"
_SGLANG_ROUTER_OWNER = "local"
_SWAPPING_OWNERS = frozenset({"library", "llama-swap"})
_CONTEXT_PLACES = (("max_model_len",), ("meta", "n_ctx"), ("context_length",), ("context_window",))
"""Those of vLLM and SGLang, llama.cpp, Ollama, and Dynamo's frontend."""
_ALL = frozenset(Api)
_EMBEDS = frozenset({Api.EMBEDDINGS})
_RERANKS = frozenset({Api.RERANK})
_RERANKER_NAME = re.compile("rerank|cross-encoder", re.IGNORECASE)
_GENERATES_ONLY = "--is-embedding"
"""Part of the error with which SGLang refuses to embed with a model that generates."""


@dataclass(slots=True)
class Guard:
    """The knowledge about one pod, for one run of the probe."""

    engine: Engine | None
    """The engine that the pod's image or command names. It counts only if the server does not identify."""
    may_load: bool = field(default=True, kw_only=True)
    takes_logprobs: bool = field(default=False, kw_only=True)
    """Whether to ask for log-probabilities whatever the engine is."""
    _entries: dict[str, Object] = field(default_factory=dict)
    _info: Object = field(default_factory=dict)
    _is_sglang: bool = False
    _swaps_models: bool = False
    _apis: dict[str, frozenset[Api]] = field(default_factory=dict)
    """The safe requests for each base model."""
    _cold: set[str] = field(default_factory=set)
    """The models that the next request will have to load."""

    async def send(self, call: Call, fetch: Fetch) -> Reply:
        """Send a call as the engine expects it, or withhold it."""
        if call.body is None:
            return await self._learn(await fetch(call), fetch)
        model = text(call.body.get("model"))
        if call.api is Api.UNLOAD:
            return await self._unload(model, fetch)
        if await self._is_kept_unloaded(call, model, fetch):
            return _withhold(Withheld.NOT_LOADED)
        if (
            call.is_read
            and "logprobs" in call.body
            and self._may_fail_on_logprobs
            and not self.takes_logprobs
        ):
            return _withhold(Withheld.RISKY)
        if refusal := await self._refuse_other_kind(call.api, model, fetch):
            return refusal
        is_cold = bool({model, f"{model}:latest"} & self._cold)
        reply = await fetch(replace(call, body={**call.body, "model": self._address(model)}, loads=is_cold))
        if is_cold and not 400 <= reply.status < 500:  # loading it may have evicted any other
            self._cold = self._entries.keys() - {model, f"{model}:latest"}
        return reply

    async def _unload(self, model: str, fetch: Fetch) -> Reply:
        self._cold.add(model)
        if not self.may_load or model not in (await self._loaded_models(fetch) or ()):
            return Reply()
        if _load_state(self._entries.get(model)):
            return await fetch(Call(Api.ROUTER_UNLOAD, {"model": model}))
        return await fetch(Call(Api.UNLOAD, {"model": model, "keep_alive": 0}))

    async def _learn(self, listing: Reply, fetch: Fetch) -> Reply:
        """Identify the engine by its list of models, and by asking it if the list does not suffice."""
        if not listing.models:
            return listing
        is_first = not self._entries
        self._entries = read_entries(listing)
        if is_first:
            self._swaps_models = any(map(_load_state, self._entries.values()))
            if not self._owners <= _SAFE_OWNERS:
                await self._identify(fetch)
        loaded = await self._loaded_models(fetch) if self._swaps_models else self._entries
        unloaded = tuple(model for model in listing.models if model not in (loaded or ()))
        self._cold = set(unloaded)
        reports = (_read_report(name, entry) for name, entry in (loaded or {}).items())
        known = tuple(report for report in reports if report.context or report.gpuPercent is not None)
        return replace(listing, base_models=self._bases, unloaded=unloaded, reports=known)

    async def _identify(self, fetch: Fetch) -> None:
        has_info_path = False
        for api in (Api.MODEL_INFO, Api.OLD_MODEL_INFO):
            reply = await fetch(Call(api))
            has_info_path |= reply.status != 404
            if isinstance(read_body(reply).get("is_generation"), bool):
                self._info = read_body(reply)
                break
        is_router = _SGLANG_ROUTER_OWNER in self._owners and has_info_path
        self._is_sglang = bool(self._info) or SGLANG_OWNER in self._owners or is_router
        if not self._is_sglang and not self._swaps_models:
            is_named = bool(self._owners & _SWAPPING_OWNERS)
            self._swaps_models = is_named or await self._loaded_models(fetch) is not None

    @property
    def _owners(self) -> set[str]:
        return {text(entry.get("owned_by")) for entry in self._entries.values()}

    @property
    def _may_fail_on_logprobs(self) -> bool:
        """A spec that does not show SGLang does not show its speculative decoding either."""
        return "tensorrt_llm" in self._owners or (self._is_sglang and self.engine is not Engine.SGLANG)

    @property
    def _bases(self) -> tuple[str, ...]:
        return tuple(name for name, entry in self._entries.items() if not entry.get("parent"))

    async def _is_kept_unloaded(self, call: Call, model: str, fetch: Fetch) -> bool:
        """Return whether a call would load a model, and either may not, or could evict one in use.

        This asks each time, because a client may have loaded another model meanwhile.
        """
        may_evict_used = call.is_for_stable and len(self._entries) != 1
        if not self._swaps_models or (self.may_load and not may_evict_used):
            return False
        loaded = await self._loaded_models(fetch)
        if loaded is None:
            return True
        return not {model, f"{model}:latest"} & loaded.keys() and (bool(loaded) or not self.may_load)

    async def _loaded_models(self, fetch: Fetch) -> dict[str, Object] | None:
        """Return the models that take up memory, by name; None if the engine does not say."""
        if any(map(_load_state, self._entries.values())):
            entries = read_entries(await fetch(Call(Api.MODELS)))
            loaded = [entry for entry in entries.values() if _load_state(entry) != "unloaded"]
            aliases = {text(name): entry for entry in loaded for name in sequence(entry.get("aliases"))}
            return aliases | {text(entry["id"]): entry for entry in loaded} if entries else None
        running = read_body(await fetch(Call(Api.LOADED_MODELS))).get("models")
        if not isinstance(running, list):
            return None
        return {text(at(entry, "name")) or text(at(entry, "model")): mapping(entry) for entry in running}

    async def _refuse_other_kind(self, api: Api, model: str, fetch: Fetch) -> Reply | None:
        """Return the reply in place of a request that may end the server; None if the request is safe."""
        is_suspected = self.engine is Engine.SGLANG and not self._owners & _SAFE_OWNERS
        if not self._is_sglang and not is_suspected:
            return None
        # A single server answers any name with its base model. A router may have several servers.
        base = self._bases[0] if len(self._bases) == 1 else self._parent(model) or model
        if base not in self._apis:
            info = self._info if len(self._bases) == 1 or base in _names_in(self._info) else {}
            found = _apis_from_info(info) or await self._try_vectors(base, info, fetch)
            if isinstance(found, Reply):
                return found
            self._apis[base] = found
        return None if api in self._apis[base] else _withhold(Withheld.OTHER_KIND)

    async def _try_vectors(self, model: str, info: Object, fetch: Fetch) -> frozenset[Api] | Reply:
        """Learn a model's kind from requests that SGLang refuses safely if the model generates."""
        calls = [
            Call(Api.EMBEDDINGS, {"model": model, "input": "one"}),
            Call(Api.RERANK, {"model": model, "query": "one", "documents": ["one"]}),
        ]
        if _RERANKER_NAME.search(" ".join((model, *_names_in(info)))):
            calls.reverse()
        for call in calls:
            reply = await fetch(call)
            if reply.vectors is not None:
                return frozenset({call.api})
            if reply.ending is not Ending.COMPLETE or reply.status in (401, 403):
                return reply
            if _GENERATES_ONLY in reply.content and not info:
                return _ALL
        if info:
            return _EMBEDS | _RERANKS
        return _withhold(Withheld.UNKNOWN_KIND) if self._is_sglang else _ALL

    def _parent(self, model: str) -> str:
        return text(at(self._entries.get(model), "parent"))

    def _address(self, model: str) -> str:
        """Return the name that selects a listed model."""
        if not self._is_sglang or not (parent := self._parent(model)):
            return model
        # SGLang ignores the first part. Some versions split at the first colon, also within `s3://`.
        return f"{parent.replace(':', '')}:{model}"


def _read_report(model: str, entry: Object) -> ModelReport:
    lengths = (at(entry, *place) for place in _CONTEXT_PLACES)
    context = next((length for length in lengths if isinstance(length, int) and 0 < length <= 10**9), 0)
    size = entry.get("size")
    on_gpu = entry.get("size_vram")
    if isinstance(size, int) and isinstance(on_gpu, int) and size and 0 <= on_gpu <= size:
        return ModelReport(fingerprint(model), context, 100 * on_gpu // size)
    return ModelReport(fingerprint(model), context)


def _apis_from_info(info: Object) -> frozenset[Api]:
    """Return the safe requests for the model that SGLang describes; none if the description is too short."""
    if info.get("is_generation"):
        return _ALL
    architectures = " ".join(map(text, sequence(info.get("architectures")))).lower()
    if "bert" in architectures:
        return _RERANKS if "sequenceclassification" in architectures else _EMBEDS
    return _EMBEDS | _RERANKS if architectures else frozenset()


def _names_in(info: Object) -> list[str]:
    return [text(info.get(name)) for name in ("served_model_name", "model_path")]


def _load_state(entry: Json) -> str:
    """Only llama.cpp's router lists it."""
    return text(at(entry, "status", "value"))


def read_entries(listing: Reply) -> dict[str, Object]:
    entries = map(mapping, sequence(read_body(listing).get("data")))
    return {name: entry for entry in entries if (name := text(entry.get("id")))}


def read_body(reply: Reply) -> Object:
    return dict(mapping(parse_json(reply.content))) if reply.status == 200 else {}


def _withhold(reason: Withheld) -> Reply:
    """The status is that of an engine that refuses the API itself."""
    return Reply(status=501, withheld=reason)
