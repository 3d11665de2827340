"""The behaviour of a model that has no weights. Both the tests and vLLM's worker import it."""

import json
import re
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
    confidence: float = 0.8
    """The probability of each generated token."""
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

    thinks: bool = True
    """Whether the reasoning model does so."""
    calls_tools: bool = False
    """Whether it answers a question about the weather with a call in the Hermes format."""
    follows_schema: bool = True
    suffix: str = ""
    """Text after every answer to a question."""
    stops: bool = True

    def answer(self, prompt, *, has_schema=False, may_think=True):
        words = PROSE.split()
        text = " ".join(words[: Random(prompt).randint(10, len(words))])
        for phrase, answer in KNOWLEDGE.items():
            if phrase in prompt and len(prompt) <= self.understands:
                text = f"The answer is {answer}."
        if has_schema and self.follows_schema:
            text = json.dumps({"answer": text})
        elif self.calls_tools and (city := re.search(r"weather in (\w+)", prompt)):
            call = {"name": "get_weather", "arguments": {"city": city[1]}}
            text = f"<tool_call>\n{json.dumps(call)}\n</tool_call>"
        elif self.model == "base" or not self.stops:
            text = f"{text} {PROSE} " * 100
        else:
            text += self.suffix
        is_thinking = self.model == "reasoning" and self.thinks and may_think
        return f"<think>{PROSE}</think>{text}" if is_thinking else text

    def vector(self, tokens):
        random = Random(f"{self.seed} {tokens}")
        if self.model == "reranker":
            return [float(self.constant or random.random())]
        return [float(self.constant or random.uniform(-0.1, 0.1)) for _ in range(self.dimensions)]
