"""The built-in questions, whose answers even a very small model knows."""

from hashlib import shake_128
from itertools import cycle
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import Api


class Question(NamedTuple):
    """A question for a chat model, the start of a sentence for a base model, and a pattern for the answer."""

    chat: str
    completion: str
    answer: str

    def prompt(self, api: Api) -> str:
        return self.chat if api is Api.CHAT else self.completion


QUESTIONS = (
    Question("What is the capital of France?", "The capital of France is", "par[ií]s|巴黎|パリ|париж|파리"),
    Question("How many months are in a year?", "The number of months in a year is", "12|twelve|十二"),
    Question("What is the capital of Japan?", "The capital of Japan is", "t[oó]k[yi]o|[东東]京|токио|도쿄"),
    Question("What is 2 + 2?", "1 + 1 = 2\n2 + 2 =", "4|four"),
    Question("What is the opposite of hot?", "The opposite of hot is", "cold|cool"),
    Question("How many hours are in a day?", "The number of hours in a day is", "24|twenty.four"),
    Question("What is the capital of Italy?", "The capital of Italy is", "rom[ea]?|罗马|ローマ|рим|로마"),
    Question("How many days are in a week?", "The number of days in a week is", "7|seven"),
    Question("Who wrote Romeo and Juliet?", "Romeo and Juliet was written by", "shakespeare"),
    Question("What is the capital of Germany?", "The capital of Germany is", "berl[ií]n|柏林|берлин"),
)
"""No prompt contains its answer, so an echo is wrong. Names and numbers are alike in many languages."""

NAME_QUESTIONS = tuple(question for question in QUESTIONS if question.chat.split()[-1].istitle())
"""Their subjects and answers are names, which come early in an answer, and in no other answer by chance."""

SAME_PROMPT = 0.75
"""Another tokenizer counts at least this share of the tokens in plain English."""

_FACTS = (
    "The dog is called Biscuit. The ship sails to Lisbon. The cook grows tulips. The flag is purple. "
    "The captain plays the violin."
)
FACT_TOKENS = 30
"""They precede every story."""
RECALL_TOPIC = "recall"
RECALL_QUESTIONS = (
    Question("What is the dog called?", "The dog is called", "biscuit"),
    Question("Where does the ship sail to?", "The ship sails to", "lisbo[na]"),
    Question("What does the cook grow?", "The cook grows", "tulips?"),
    Question("What color is the flag?", "The flag is", "purple"),
    Question("What does the captain play?", "The captain plays the", "violin"),
)
"""Only the beginning of the long prompt answers these."""

PLAIN_TEXTS = (
    "Bake the bread for forty minutes.",
    "Paris is the capital of France.",
    "The server ran out of memory last night.",
)
VECTOR_BODIES: dict[Api, Object] = {
    Api.EMBEDDINGS: {"input": [*PLAIN_TEXTS]},
    Api.RERANK: {"query": QUESTIONS[0].chat, "documents": [*PLAIN_TEXTS]},
}
_PHRASES = (
    ("The farmer", "A teacher", "My neighbor", "The doctor", "Her brother", "An artist", "Our friend"),
    ("found", "painted", "sold", "carried", "cleaned", "bought", "lost", "moved"),
    ("a small boat", "the old chair", "a heavy box", "the green door", "a new lamp", "the long table"),
    ("near the river.", "after the storm.", "at the market.", "in the garden.", "before the dinner."),
)


def long_text(tokens: int, nonce: str) -> str:
    """Return about this many tokens. Its sentences vary, because repetition makes a small model repeat."""
    ending = "That was the story. Now a question of general knowledge.\n\n"
    return tell_story(tokens, nonce) + ending if tokens else ""


def tell_story(tokens: int, nonce: str) -> str:
    draws = shake_128(nonce.encode()).digest(tokens // 11 * len(_PHRASES))
    story = " ".join(phrases[draw % len(phrases)] for draw, phrases in zip(draws, cycle(_PHRASES)))
    return f"{_FACTS} {story}\n\n"
