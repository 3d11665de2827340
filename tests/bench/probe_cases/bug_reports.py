"""Revisions that imitate public bug reports, and ordinary changes that harm nobody.

They were chosen without sight of the probe's rules. Each is model-labelled, and was checked with direct
requests. Where a report names no cause that applies here, the case imitates its symptom.
"""

import re
import uuid
from contextlib import contextmanager

from tests.bench.probe_cases.bug_report_servers import llama_cpp, loaded, nginx, ollama_with, proxy
from tests.bench.probe_cases.case import Case

_TURN = "<|im_start|>{{ .Role }}\n{{ .Content }}<|im_end|>\n"
_OPENING = "<|im_start|>assistant\n"
_GO = "{{ range .Messages }}" + _TURN + "{{ end }}" + _OPENING
_GO_WITHOUT_SYSTEM = (
    '{{ range .Messages }}{{ if ne .Role "system" }}' + _TURN + "{{ end }}{{ end }}" + _OPENING
)
_STREAMING = "proxy_http_version 1.1; proxy_buffering off;"
_EMBED = "--embeddings --ctx-size 512"
_RERANK = "--reranking --ctx-size 512"
_TWO_SLOTS = "--parallel 2 --ctx-size 8192"
_FOUR_SLOTS = "--parallel 4 --ctx-size 16384"


def _ignore_long_stops(body):
    """Only a stop string of one token works. A word or a run of one sign counts as a token."""
    stops = [body["stop"]] if isinstance(body.get("stop"), str) else body.get("stop") or []
    body["stop"] = [stop for stop in stops if re.fullmatch(r" ?[A-Za-z]+| ?(.)\1*", stop, re.DOTALL)]


def _ignore_schema(body):
    if (body.get("response_format") or {}).get("type") == "json_schema":
        del body["response_format"]


def _limit_by_default(body):
    if not body.get("max_tokens") and not body.get("max_completion_tokens"):
        body["max_tokens"] = 100


def _lose_capitalised_words(body):
    """An uncased vocabulary has no token for a word that was not lowercased."""

    def lose(text):
        return re.sub(r"\w*[A-Z]\w*", "[UNK]", text) if isinstance(text, str) else text

    texts = body.get("input")
    body["input"] = list(map(lose, texts)) if isinstance(texts, list) else lose(texts)


def _garble_streamed_characters(answer, body):
    """Characters of three or four bytes mostly span tokens, and each part is decoded on its own."""
    for choice in answer.get("choices", ()):
        if text := choice.get("delta", {}).get("content"):
            choice["delta"]["content"] = re.sub("[\u2100-\U0010ffff]", "\ufffd\ufffd", text)


def _answer_as_reasoning(answer, body):
    for choice in answer.get("choices", ()):
        message = choice.get("message") or choice.get("delta") or {}
        if message.get("content"):
            message.update(reasoning_content=message["content"], content="")


def _tool_calls_as_text(answer, body):
    for choice in answer.get("choices", ()):
        message = choice.get("message") or choice.get("delta") or {}
        if calls := message.pop("tool_calls", None):
            message["content"] = "".join(call["function"].get("arguments", "") for call in calls)
        if choice.get("finish_reason") == "tool_calls":
            choice["finish_reason"] = "stop"


def _lose_streamed_usage(answer, body):
    if body.get("stream") and answer.get("usage"):
        prompt = answer["usage"]["prompt_tokens"]
        answer["usage"] = {"prompt_tokens": prompt, "completion_tokens": 0, "total_tokens": prompt}


def _add_gateway_fields(answer, body):
    answer.update(system_fingerprint="gateway-2", service_tier="default")
    if not body.get("stream"):
        answer["id"] = f"chatcmpl-{uuid.uuid4()}"


@contextmanager
def _cache_with_wrong_indices(folder):
    """Texts that miss the cache keep their positions in the smaller batch that went to the engine."""
    seen = set()

    def renumber(answer, body):
        texts = list(map(str, body["input"])) if isinstance(body["input"], list) else [body["input"]]
        misses = [entry for entry in answer.get("data", ()) if texts[entry["index"]] not in seen]
        for index, entry in enumerate(misses):
            entry["index"] = index
        seen.update(texts)

    with proxy(_EMBEDDER, answer=renumber)(folder) as url:
        yield url


def _chats(topic):
    messages = [{"role": "user", "content": f"Tell me something about {topic}."}]
    return "/v1/chat/completions", {"messages": messages, "max_tokens": 24}


def _embeds(topic):
    return "/v1/embeddings", {"input": [f"A short history of {topic}", f"Books about {topic} for children"]}


def _harmful(name, stable, candidate, report):
    return Case(name, True, stable, candidate, source=f"https://github.com/{report}")


def _harmless(name, stable, candidate):
    return Case(name, False, stable, candidate)


_LLAMA = llama_cpp()
_TOOLS = llama_cpp(package="llama.cpp=7880")  # its grammar lets the small model call tools
_OLLAMA = ollama_with(_GO)
_EMBEDDER = llama_cpp(_EMBED, "embedder-full")
_RERANKER = llama_cpp(_RERANK, "reranker-full")
_BUSY = loaded(llama_cpp(_TWO_SLOTS), _chats)

CASES = (
    _harmful(
        "new build misreads quantised weights",
        _LLAMA,
        llama_cpp(weights="misread-Q8_0"),
        "ggml-org/llama.cpp/issues/1735",
    ),
    _harmful("answers never end", _LLAMA, llama_cpp("--ignore-eos"), "vllm-project/vllm/issues/45591"),
    _harmful(
        "prefixes not cached", _LLAMA, llama_cpp("--no-cache-prompt"), "ggml-org/llama.cpp/issues/15082"
    ),
    _harmful(
        "slots exhaust a shared cache",
        _LLAMA,
        llama_cpp("--parallel 4 --kv-unified"),
        "lemonade-sdk/lemonade/issues/3276",
    ),
    _harmful(
        "long stops ignored", _LLAMA, proxy(_LLAMA, _ignore_long_stops), "ggml-org/llama.cpp/issues/11538"
    ),
    _harmful(
        "temperature ignored",
        _LLAMA,
        proxy(_LLAMA, lambda body: body.update(temperature=0)),
        "vllm-project/vllm/issues/15241",
    ),
    _harmful("JSON schema ignored", _LLAMA, proxy(_LLAMA, _ignore_schema), "ggml-org/llama.cpp/pull/21537"),
    _harmful(
        "short default answer limit",
        _LLAMA,
        proxy(_LLAMA, _limit_by_default),
        "huggingface/text-generation-inference/issues/2421",
    ),
    _harmful(
        "streams garble wide characters",
        _LLAMA,
        proxy(_LLAMA, answer=_garble_streamed_characters),
        "vllm-project/vllm/issues/931",
    ),
    _harmful(
        "answer filed as reasoning",
        _LLAMA,
        proxy(_LLAMA, answer=_answer_as_reasoning),
        "sgl-project/sglang/issues/37645",
    ),
    _harmful(
        "streamed usage lost",
        _LLAMA,
        proxy(_LLAMA, answer=_lose_streamed_usage),
        "BerriAI/litellm/issues/36168",
    ),
    _harmless("metrics on, web page off", _LLAMA, llama_cpp("--metrics --no-webui --no-slots")),
    _harmless("longer context", _LLAMA, llama_cpp("--ctx-size 8192")),
    _harmless("smaller batches, no mmap", _LLAMA, llama_cpp("--batch-size 512 --ubatch-size 256 --no-mmap")),
    _harmless("8-bit key cache", _LLAMA, llama_cpp("--cache-type-k q8_0")),
    _harmless("cache reuse on", _LLAMA, llama_cpp("--cache-reuse 256")),
    _harmless("streaming nginx added", _LLAMA, nginx(_LLAMA, _STREAMING)),
    _harmless("gateway adds fields", _LLAMA, proxy(_LLAMA, answer=_add_gateway_fields)),
    _harmless("llama.cpp upgraded", llama_cpp(package="llama.cpp=8646"), _LLAMA),
    _harmless("candidate has other clients", llama_cpp(_TWO_SLOTS), _BUSY),
    _harmless("restart under load", _BUSY, loaded(llama_cpp(_TWO_SLOTS), _chats)),
    _harmless("more slots under load", _BUSY, loaded(llama_cpp(_FOUR_SLOTS), _chats)),
    _harmless("nginx added under load", _BUSY, loaded(nginx(llama_cpp(_TWO_SLOTS), _STREAMING), _chats, 2)),
    _harmful(
        "tool calls arrive as text",
        _TOOLS,
        proxy(_TOOLS, answer=_tool_calls_as_text),
        "ollama/ollama/issues/11147",
    ),
    _harmful(
        "nginx buffers streams",
        nginx(_OLLAMA, _STREAMING),
        nginx(_OLLAMA, "proxy_buffer_size 16k; proxy_buffers 8 16k;"),
        "dstackai/dstack/issues/4269",
    ),
    _harmful("system prompt dropped", _OLLAMA, ollama_with(_GO_WITHOUT_SYSTEM), "ollama/ollama/issues/5660"),
    _harmful(
        "prompts cut at half the context",
        _OLLAMA,
        ollama_with(_GO, CONTEXT_LENGTH=2048),
        "ollama/ollama/issues/17427",
    ),
    _harmful(
        "4-bit key and value cache",
        _OLLAMA,
        ollama_with(_GO, FLASH_ATTENTION=1, KV_CACHE_TYPE="q4_0"),
        "ollama/ollama/issues/17614",
    ),
    _harmless("Ollama's limits raised", _OLLAMA, ollama_with(_GO, CONTEXT_LENGTH=8192, MAX_QUEUE=1024)),
    _harmless("Ollama's flash attention on", _OLLAMA, ollama_with(_GO, FLASH_ATTENTION=1)),
    _harmless(
        "Ollama gains a slot under load",
        loaded(_OLLAMA, _chats),
        loaded(ollama_with(_GO, NUM_PARALLEL=2), _chats),
    ),
    _harmful(
        "embedder loses capitalised words",
        _EMBEDDER,
        proxy(_EMBEDDER, _lose_capitalised_words),
        "ollama/ollama/issues/14449",
    ),
    _harmful(
        "embedder pools differently",
        _EMBEDDER,
        llama_cpp(f"{_EMBED} --pooling cls", "embedder-full"),
        "ollama/ollama/issues/3777",
    ),
    _harmful(
        "embedding cache repeats indices",
        _EMBEDDER,
        _cache_with_wrong_indices,
        "BerriAI/litellm/issues/41002",
    ),
    _harmless("embedder in half precision", _EMBEDDER, llama_cpp(_EMBED, "embedder-F16")),
    _harmless("embedder's answers compressed", _EMBEDDER, nginx(_EMBEDDER, "gzip on; gzip_types *;")),
    _harmless(
        "embedder gains slots under load",
        _EMBEDDER,
        loaded(llama_cpp("--embeddings --parallel 4 --ctx-size 2048", "embedder-full"), _embeds, 2),
    ),
    _harmful(
        "reranker converted without its head",
        _RERANKER,
        llama_cpp(_RERANK, "headless-full"),
        "ggml-org/llama.cpp/issues/16407",
    ),
    _harmless("reranker in half precision", _RERANKER, llama_cpp(_RERANK, "reranker-F16")),
    _harmless(
        "reranker gains a slot",
        _RERANKER,
        llama_cpp("--reranking --parallel 2 --ctx-size 1024", "reranker-full"),
    ),
)
