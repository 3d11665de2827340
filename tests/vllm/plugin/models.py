"""Download the configurations and tokenizers of the test models into a folder. No weights are needed."""

import sys
from pathlib import Path

from transformers import AutoConfig, AutoTokenizer

MODELS = {
    "chat": "HuggingFaceTB/SmolLM2-135M-Instruct",
    "base": "HuggingFaceTB/SmolLM2-135M-Instruct",
    "reasoning": "HuggingFaceTB/SmolLM2-135M-Instruct",
    "embedding": "sentence-transformers/all-MiniLM-L6-v2",
    "reranker": "cross-encoder/ms-marco-MiniLM-L6-v2",
}

if __name__ == "__main__":
    for name, repository in MODELS.items():
        config = AutoConfig.from_pretrained(repository)
        tokenizer = AutoTokenizer.from_pretrained(repository)
        if name == "base":
            tokenizer.chat_template = None
        if name == "reasoning":
            config.vocab_size += tokenizer.add_tokens(["<think>", "</think>"])
        config.save_pretrained(Path(sys.argv[1], name))
        tokenizer.save_pretrained(Path(sys.argv[1], name))
