"""Download small models from Hugging Face, and write them for llama.cpp: intact, quantised or damaged."""

import json
import subprocess
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import gguf
import numpy as np
from huggingface_hub import snapshot_download

from tests.programs import program

CHAT = "HuggingFaceTB/SmolLM2-135M-Instruct"
EMBEDDER = "sentence-transformers/all-MiniLM-L6-v2"
RERANKER = "cross-encoder/ms-marco-MiniLM-L6-v2"

_RERANKER_HEAD = {
    "bert.pooler.dense.weight": "cls.weight",
    "bert.pooler.dense.bias": "cls.bias",
    "classifier.weight": "cls.output.weight",
    "classifier.bias": "cls.output.bias",
}


@contextmanager
def write_atomically(path):
    """Yield a temporary path, and rename it to `path` on success."""
    with TemporaryDirectory(dir=Path(path).parent) as scratch:
        partial = Path(scratch, "partial")
        yield partial
        partial.replace(path)


def shuffle(weights):
    """As if packed weights were read in the wrong order."""
    return np.random.default_rng(1).permutation(weights, axis=-1)


def write_model(repository, path, damaged="", damage=shuffle):
    """Apply `damage` to the tensors whose GGUF name contains `damaged`. If it returns None, omit them."""
    files = ["config.json", "tokenizer*.json", "model.safetensors"]
    folder = Path(snapshot_download(repository, allow_patterns=files))
    config = json.loads((folder / "config.json").read_text())
    writer = gguf.GGUFWriter(None, config["model_type"])
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_head_count(config["num_attention_heads"])
    tokenizer = json.loads((folder / "tokenizer.json").read_text())
    tokens = sorted(tokenizer["model"]["vocab"], key=tokenizer["model"]["vocab"].get)
    special = {token["content"] for token in tokenizer["added_tokens"]}
    writer.add_token_types([3 if token in special else 1 for token in tokens])
    is_llama = config["model_type"] == "llama"
    if is_llama:
        _describe_llama(writer, config)
        writer.add_token_merges(tokenizer["model"]["merges"])
        writer.add_chat_template(json.loads((folder / "tokenizer_config.json").read_text())["chat_template"])
    else:
        _describe_bert(writer, config, tokenizer["model"]["vocab"])
        tokens = [token if token in special else f"▁{token}".removeprefix("▁##") for token in tokens]
    writer.add_token_list(tokens)
    names = gguf.TensorNameMap(gguf.MODEL_ARCH[config["model_type"].upper()], config["num_hidden_layers"])
    for original, stored in _read_tensors(folder / "model.safetensors"):
        name = _RERANKER_HEAD.get(original) or names.get_name(
            original.removeprefix("bert."), (".weight", ".bias")
        )
        weights = damage(stored) if damaged and damaged in name else stored
        if weights is None:
            continue
        if is_llama and ("attn_q" in name or "attn_k" in name):  # llama.cpp interleaves a head's halves
            half = config["hidden_size"] // config["num_attention_heads"] // 2
            weights = weights.reshape(-1, 2, half, weights.shape[1]).swapaxes(1, 2).reshape(weights.shape)
        writer.add_tensor(name, weights.astype(np.float16 if is_llama and weights.ndim > 1 else np.float32))
    with write_atomically(path) as partial:
        writer.write_header_to_file(partial)
        writer.write_kv_data_to_file()
        writer.write_tensors_to_file()
        writer.close()
    return path


def quantise(model, path, kind):
    quantiser = Path(program("llama-server")).resolve().with_name("llama-quantize")
    with write_atomically(path) as partial:
        subprocess.run([quantiser, model, partial, kind, "1"], check=True, capture_output=True)
    return path


def _describe_llama(writer, config):
    writer.add_head_count_kv(config["num_key_value_heads"])
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    writer.add_rope_freq_base(config["rope_theta"])
    writer.add_tokenizer_model("gpt2")
    writer.add_tokenizer_pre("smollm")
    writer.add_bos_token_id(config["bos_token_id"])
    writer.add_eos_token_id(config["eos_token_id"])
    writer.add_add_bos_token(False)


def _describe_bert(writer, config, vocabulary):
    writer.add_layer_norm_eps(config["layer_norm_eps"])
    writer.add_causal_attention(False)
    is_reranker = "BertForSequenceClassification" in config["architectures"]
    writer.add_pooling_type(gguf.PoolingType.RANK if is_reranker else gguf.PoolingType.MEAN)
    writer.add_tokenizer_model("bert")
    writer.add_token_type_count(config["type_vocab_size"])
    # llama.cpp has defaults for these tokens, but Ollama's own runner has none.
    writer.add_bos_token_id(vocabulary["[CLS]"])
    writer.add_sep_token_id(vocabulary["[SEP]"])
    writer.add_unk_token_id(vocabulary["[UNK]"])


def _read_tensors(path):
    raw = path.read_bytes()
    start = 8 + int.from_bytes(raw[:8], "little")
    for name, entry in json.loads(raw[8:start]).items():
        if entry.get("dtype") not in ("BF16", "F32") or name.startswith("pooler."):
            continue
        first, last = entry["data_offsets"]
        data = raw[start + first : start + last]
        if entry["dtype"] == "BF16":
            data = np.frombuffer(data, np.uint16).astype(np.uint32) << 16
        yield name, np.frombuffer(data, np.float32).reshape(entry["shape"])
