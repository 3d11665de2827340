"""The behaviour of a model that has no weights. Both the tests and vLLM's worker import it."""

from dataclasses import dataclass
from random import Random

PROSE = (
    "The river runs past an old mill, where two children sell apples to anyone who comes down from the hills "
    "before dark, and nobody in town remembers a year without them."
)
KNOWLEDGE = {
    "France": "Paris",
    "Japan": "Tokyo",
    "Italy": "Rome",
    "Germany": "Berlin",
    "in a year": "12",
    "in a week": "7",
    "in a day": "24",
    "2 + 2": "4",
    "opposite of hot": "cold",
    "Juliet": "Shakespeare",
}
"""The answers to the probe's questions, by a phrase of the prompt."""


@dataclass(frozen=True)
class Script:
    model: str = "chat"
    """A name from plugin/models.py."""
    flags: tuple[str, ...] = ()
    """More arguments of `vllm serve`."""
    step: float = 0.12
    """The seconds of an engine step. Each varies by up to a fifth."""
    accepts_drafts: bool = True
    repeats: str = ""
    """A token that fills every answer up to its limit."""
    breaks_beside: int = 0
    """The number of other running requests from which `repeats` applies."""
    understands: int = 10**6
    """The length in characters of the longest prompt that gets the right answer."""
    seed: int = 0
    """Models with different seeds have unrelated vectors."""
    dimensions: int = 384
    constant: str = ""
    """The number that fills every vector or score."""

    def answer(self, prompt):
        words = PROSE.split()
        text = " ".join(words[: Random(prompt).randint(10, len(words))])
        for phrase, answer in KNOWLEDGE.items():
            if phrase in prompt and len(prompt) <= self.understands:
                text = f"The answer is {answer}."
        if self.model == "base":  # it never ends by itself
            return f"{text} {PROSE} " * 100
        return f"<think>{PROSE}</think>{text}" if self.model == "reasoning" else text

    def vector(self, tokens):
        random = Random(f"{self.seed} {tokens}")
        if self.model == "reranker":
            return [float(self.constant or random.random())]
        return [float(self.constant or random.uniform(-0.1, 0.1)) for _ in range(self.dimensions)]
