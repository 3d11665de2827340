"""The revisions that `changed_answers` probes. Each is model-labelled by its kind of change.

Commit a new revision before it is probed, and never relabel or drop one because of its result.
"""

from dataclasses import dataclass, replace

LLAMA_CPP = "llama.cpp"
OLLAMA = "Ollama"


@dataclass(frozen=True)
class Template:
    """A chat template that both engines can render. The defaults match the models' own."""

    system: str = "You are a helpful AI assistant named SmolLM, trained by Hugging Face"
    turn: str = "<|im_start|>ROLE\nTEXT<|im_end|>\n"


@dataclass(frozen=True)
class Revision:
    """The defaults are stable's."""

    weights: str = "Q8_0"
    noisy_tensors: str = ""
    noise: float = 0
    """As a share of each tensor's standard deviation."""
    rope_factor: float = 1
    template: Template | None = None
    key_cache: str = "f16"
    value_cache: str = "f16"
    context: int = 2048
    batch: int = 512
    flash_attention: bool = True
    slots: int = 1
    mmap: bool = True
    other_engine: bool = False
    llama_package: str = ""
    llama_options: tuple[str, ...] = ()
    ollama_variables: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True)
class Setup:
    """A stable revision."""

    size: str
    engine: str

    def __str__(self):
        return f"{self.size} {self.engine}"


SETUPS = {
    "l": Setup("135M", LLAMA_CPP),
    "o": Setup("135M", OLLAMA),
    "L": Setup("360M", LLAMA_CPP),
    "O": Setup("360M", OLLAMA),
}
"""The letters select the setups of a revision below. The slower setups get fewer revisions."""

_OWN = Template()
_CACHE_8_BIT = Revision(key_cache="q8_0", value_cache="q8_0")

HARMLESS = {
    # These should leave the arithmetic as it is.
    "restart": ("loLO", Revision()),
    "two threads": ("l", Revision(llama_options=("--threads", "2"))),
    "two slots": ("loL", Revision(slots=2)),
    "larger context": ("lo", Revision(context=4096)),
    "no mmap": ("l", Revision(mmap=False)),
    "equivalent template": ("lL", Revision(template=_OWN)),
    # These may round differently.
    "batch size 128": ("loL", Revision(batch=128)),
    "batch size 16": ("lo", Revision(batch=16)),
    "no prompt cache": ("l", Revision(llama_options=("--no-cache-prompt",))),
    "no flash attention": ("loLO", Revision(flash_attention=False)),
    "8-bit KV cache": ("loLO", _CACHE_8_BIT),
    "8-bit key cache": ("l", Revision(key_cache="q8_0")),
    "BF16 KV cache": ("l", Revision(key_cache="bf16", value_cache="bf16")),
    "F16 weights": ("loL", Revision(weights="F16")),
    "BF16 weights": ("l", Revision(weights="BF16")),
    "8-bit KV cache, two slots, batch size 256": ("o", replace(_CACHE_8_BIT, slots=2, batch=256)),
    "Ollama's new runner": ("o", Revision(ollama_variables=(("OLLAMA_NEW_ENGINE", "1"),))),
    "llama.cpp 8646": ("l", Revision(llama_package="llama.cpp=8646")),
    "the other engine": ("oO", Revision(other_engine=True)),
    # These change the prompt, but not its meaning.
    "date in the template": ("lO", Revision(template=Template(f"{_OWN.system}\nToday is 3 May 2026."))),
    "full stop after the system prompt": ("o", Revision(template=Template(f"{_OWN.system}."))),
}

DEGRADED = {
    "Q4_K_M weights": ("lO", Revision(weights="Q4_K_M")),
    "Q4_0 weights": ("oL", Revision(weights="Q4_0")),
    "Q2_K weights": ("l", Revision(weights="Q2_K")),
    "30 % noise in one layer": ("lO", Revision(noisy_tensors="blk.15.", noise=0.3)),
    "10 % noise in all feed-forward layers": ("o", Revision(noisy_tensors="ffn_", noise=0.1)),
    "RoPE base times 10": ("oL", Revision(rope_factor=10)),
    "RoPE base divided by 10": ("l", Revision(rope_factor=0.1)),
    "4-bit KV cache": ("lo", Revision(key_cache="q4_0", value_cache="q4_0")),
    "system prompt dropped": ("lO", Revision(template=Template(system=""))),
    "wrong chat template": ("oL", Revision(template=Template(turn="### ROLE:\nTEXT\n\n"))),
    "context cut to 512": ("loL", Revision(context=512)),
}


@dataclass(frozen=True)
class Case:
    setup: Setup
    label: str
    name: str
    revision: Revision

    def __str__(self):
        return f"{self.setup}: {self.name}"


def list_cases():
    for letter, setup in SETUPS.items():
        for label, revisions in (("harmless", HARMLESS), ("degraded", DEGRADED)):
            for name, (letters, revision) in revisions.items():
                if letter in letters:
                    yield Case(setup, label, name, revision)
