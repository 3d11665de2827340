"""31 model-labelled revisions: request shapes, default sampling, proxies, engine upgrades and encoders.

They were chosen after reading the probe's code, to find its gaps, so their counts are no detection rates.
Three were labelled after their first probe: the RoPE base, the model that is not loaded, and the embedder
on Ollama 0.13.5.

Cases with the same stable server are adjacent, which lets the runner keep it.
"""

from copy import replace

import numpy as np

from tests.bench.probe_cases.case import Case
from tests.bench.probe_cases.servers import (
    DEFAULT_SYSTEM,
    LITELLM_KEY_VARIABLE,
    BertWeights,
    ChatWeights,
    LiteLlm,
    LlamaCpp,
    Nginx,
    Ollama,
    Transformers,
    WithClient,
)
from tests.servers import real_weights

_HARMFUL = True
_HARMLESS = False


def _build_template(system=DEFAULT_SYSTEM, keep="true", start=""):
    """Return the model's own template, with only the messages for which the Jinja condition `keep` holds.

    `system` is the default system message, and `start` precedes the prompt. The template reads every
    message, because llama.cpp would otherwise move an unread system message into the user's.
    """
    return (
        f"{start}{{% set kept = namespace(any=false) %}}"
        f"{{% for message in messages %}}{{% set text = message.content + '' %}}{{% if {keep} %}}"
        "{% if not kept.any and message.role != 'system' %}"
        f"{{{{ '<|im_start|>system\n{system}<|im_end|>\n' }}}}"
        "{% endif %}{% set kept.any = true %}"
        "{{ '<|im_start|>' + message.role + '\n' + text + '<|im_end|>\n' }}"
        "{% endif %}{% endfor %}"
        "{% if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}"
    )


def _drop_pooler(weights):
    """Of the reranker's head, keep only the classifier, which has one output."""
    return weights if len(weights) == 1 else None


def _embedder(options="", **weights):
    return LlamaCpp(f"--embeddings {options}", BertWeights(**weights), "embedder", context=512)


def _reranker(**weights):
    return LlamaCpp("--reranking", BertWeights(real_weights.RERANKER, **weights), "reranker", context=512)


def _rename(name):
    return "--set", f"renamedModels: {{chat: {name}}}"


_CHAT = LlamaCpp()
_OLLAMA_CHAT = Ollama(chat=ChatWeights(), context=4096)
_OLLAMA_Q2_K = replace(_OLLAMA_CHAT, chat=ChatWeights("Q2_K"))
_OLLAMA_EMBEDDER = Ollama(embedder=BertWeights())
_E5 = "intfloat/e5-small-v2"
_KEY = ("--key-env", LITELLM_KEY_VARIABLE)
_BOTH_KEYS = (*_KEY, "--against-key-env", LITELLM_KEY_VARIABLE)
_GZIP = "gzip on; gzip_types text/event-stream; proxy_ignore_headers X-Accel-Buffering;"

CASES = (
    Case("nginx, path prefix", _HARMLESS, _CHAT, Nginx(_CHAT, "proxy_buffering off;", prefix="/llm")),
    Case("LiteLLM in front", _HARMLESS, _CHAT, LiteLlm(_CHAT), _KEY),
    Case("another served name", _HARMLESS, _CHAT, LlamaCpp(name="smollm"), _rename("smollm")),
    Case("n-gram speculation", _HARMLESS, _CHAT, LlamaCpp("--spec-type ngram-simple")),
    Case(
        "four slots, another client", _HARMLESS, _CHAT, WithClient(LlamaCpp("--parallel 4", context=4 * 4096))
    ),
    Case(
        "transformers serve",
        _HARMLESS,
        _CHAT,
        Transformers(),
        (*_rename(real_weights.CHAT), "--set", "maxRatio: 100"),
    ),
    Case("YaRN times 4", _HARMFUL, _CHAT, LlamaCpp("--rope-scaling yarn --rope-scale 4")),
    Case("no stop token", _HARMFUL, _CHAT, LlamaCpp("--ignore-eos")),
    Case(
        "system message dropped",
        _HARMFUL,
        _CHAT,
        LlamaCpp(template=_build_template(keep="message.role != 'system'")),
    ),
    Case(
        "earlier turns dropped",
        _HARMFUL,
        _CHAT,
        LlamaCpp(template=_build_template(keep="loop.last or message.role == 'system'")),
    ),
    Case(
        "default temperature 2, unfiltered",
        _HARMFUL,
        _CHAT,
        LlamaCpp("--temp 2 --top-k 0 --top-p 1 --min-p 0"),
    ),
    Case("default limit of 32 tokens", _HARMFUL, _CHAT, LlamaCpp("--n-predict 32")),
    Case("nginx compresses streams", _HARMFUL, _CHAT, Nginx(_CHAT, _GZIP)),
    Case("repeat penalty 2", _HARMFUL, _CHAT, LlamaCpp("--repeat-penalty 2")),
    Case("doubled BOS", _HARMFUL, _CHAT, LlamaCpp(template=_build_template(start="<|im_start|>"))),
    Case(
        "RoPE base times 10, renamed",
        _HARMFUL,
        _CHAT,
        LlamaCpp(weights=ChatWeights(rope_factor=10), name="smollm"),
        _rename("smollm"),
    ),
    Case(
        "dated template, next day",
        _HARMLESS,
        LlamaCpp(template=_build_template(f"{DEFAULT_SYSTEM}\nToday is 3 May 2026.")),
        LlamaCpp(template=_build_template(f"{DEFAULT_SYSTEM}\nToday is 4 May 2026.")),
    ),
    Case("Ollama 0.13.5 to 0.24.0, chat", _HARMLESS, replace(_OLLAMA_CHAT, version="0.13.5"), _OLLAMA_CHAT),
    Case("Ollama's context halved", _HARMFUL, _OLLAMA_CHAT, replace(_OLLAMA_CHAT, context=2048)),
    Case("Q2_K behind LiteLLM", _HARMFUL, LiteLlm(_OLLAMA_CHAT), LiteLlm(_OLLAMA_Q2_K), _BOTH_KEYS),
    Case(
        "Q2_K, not loaded on Ollama",
        _HARMFUL,
        replace(_OLLAMA_CHAT, embedder=BertWeights()),
        replace(_OLLAMA_Q2_K, embedder=BertWeights(), is_chat_loaded=False),
    ),
    # The vectors are the same. The older release reports its setting as the context, the newer the limit.
    Case(
        "Ollama 0.13.5 to 0.24.0, embedder",
        _HARMLESS,
        replace(_OLLAMA_EMBEDDER, version="0.13.5"),
        _OLLAMA_EMBEDDER,
    ),
    # The newer release reads every accented word as the unknown token.
    Case(
        "Ollama 0.9.6 to 0.24.0, embedder",
        _HARMFUL,
        replace(_OLLAMA_EMBEDDER, version="0.9.6"),
        _OLLAMA_EMBEDDER,
    ),
    Case("embedder at Q8_0", _HARMLESS, _embedder(), _embedder(kind="Q8_0")),
    Case("no normalisation", _HARMFUL, _embedder(), _embedder("--embd-normalize -1")),
    Case("embedder's batch cut to 128", _HARMFUL, _embedder(), _embedder("--ubatch-size 128")),
    Case("CLS pooling, MiniLM", _HARMFUL, _embedder(), _embedder("--pooling cls")),
    Case("CLS pooling, E5", _HARMFUL, _embedder(repository=_E5), _embedder("--pooling cls", repository=_E5)),
    Case("reranker at Q8_0", _HARMLESS, _reranker(), _reranker(kind="Q8_0")),
    Case("reranker without its pooler", _HARMFUL, _reranker(), _reranker(damaged="cls", damage=_drop_pooler)),
    Case("reranker reversed", _HARMFUL, _reranker(), _reranker(damaged="cls.output", damage=np.negative)),
)
