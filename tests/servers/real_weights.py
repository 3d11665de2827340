"""Download two small models from Hugging Face, and write them for llama.cpp: intact, quantised or damaged."""

import json
import subprocess
from pathlib import Path

import gguf
import numpy as np
from huggingface_hub import snapshot_download

from tests.programs import program

CHAT = "HuggingFaceTB/SmolLM2-135M-Instruct"
EMBEDDER = "sentence-transformers/all-MiniLM-L6-v2"


def shuffle(weights):
    """As if packed weights were read in the wrong order."""
    return np.random.default_rng(1).permutation(weights, axis=-1)


def write_model(repository, path, damaged="", damage=shuffle):
    """Apply `damage` to the tensors whose GGUF name contains `damaged`."""
    files = ["config.json", "tokenizer*.json", "model.safetensors"]
    folder = Path(snapshot_download(repository, allow_patterns=files))
    config = json.loads((folder / "config.json").read_text())
    writer = gguf.GGUFWriter(path, config["model_type"])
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
        _describe_bert(writer, config)
        tokens = [token if token in special else f"▁{token}".removeprefix("▁##") for token in tokens]
    writer.add_token_list(tokens)
    names = gguf.TensorNameMap(gguf.MODEL_ARCH[config["model_type"].upper()], config["num_hidden_layers"])
    for original, stored in _read_tensors(folder / "model.safetensors"):
        name = names.get_name(original, (".weight", ".bias"))
        weights = damage(stored) if damaged and damaged in name else stored
        if is_llama and ("attn_q" in name or "attn_k" in name):  # llama.cpp interleaves a head's halves
            half = config["hidden_size"] // config["num_attention_heads"] // 2
            weights = weights.reshape(-1, 2, half, weights.shape[1]).swapaxes(1, 2).reshape(weights.shape)
        writer.add_tensor(name, weights.astype(np.float16 if is_llama and weights.ndim > 1 else np.float32))
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()
    return path


def quantise(model, path, kind):
    quantiser = Path(program("llama-server")).resolve().with_name("llama-quantize")
    subprocess.run([quantiser, model, path, kind, "1"], check=True, capture_output=True)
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


def _describe_bert(writer, config):
    writer.add_layer_norm_eps(config["layer_norm_eps"])
    writer.add_causal_attention(False)
    writer.add_pooling_type(gguf.PoolingType.MEAN)
    writer.add_tokenizer_model("bert")
    writer.add_token_type_count(config["type_vocab_size"])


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
