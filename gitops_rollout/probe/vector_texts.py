"""The texts for embedders and rerankers. A changed tokenizer or limit shows only in some kinds of text."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import Api
from gitops_rollout.probe.questions import PLAIN_TEXTS, QUESTIONS, VECTOR_BODIES, tell_story

_VARIED = (
    "Zürich",
    "Le café était déjà fermé à Noël.",
    "Paris ist die Hauptstadt von Frankreich.",
    "法国的首都是巴黎。",
    "Париж находится во Франции.",
    "القاهرة مدينة كبيرة",
    "Great trip 🙂👍 see you soon!",
    "def capital(country):\n\treturn CAPITALS.get(country, None)",
    '{"country": "France", "city": "Lyon", "population": 522250}',
    "WHERE IS THE EIFFEL TOWER?",
    "Order 4711-B costs $1,299.50 (19% tax).",
    "  <p>France &amp; Spain share a border.</p>\r\n\r\nIt’s long — and high.  ",
    "The French government has its seat in Paris, on the Seine.",
    "Berlin is the capital of Germany.",
    PLAIN_TEXTS[0],  # a cache has this one, but not its neighbours
    "no",
)
_LENGTHS = (200, 440, 3000)
"""In tokens. They rise until stable refuses one, because its report may overstate its context."""
_NEAR = 0.85
_ENDING = (
    "At last they reached Paris, the capital of France. There they studied quantum physics, database indexes "
    "and tax law, and wrote software for a hospital."
)
"""Unlike the story before it, so that a text without its end gets another vector or score."""
_FRAME_TOKENS = 64


class Batch(NamedTuple):
    """The texts of one request."""

    label: str
    texts: Sequence[str]
    body: Object
    tokens: int = 0
    """The length of its long text, if it has one."""


def list_batches(api: Api, context: int) -> Iterator[Batch]:
    """Yield the requests for a model whose context has this many tokens; 0 if that is unknown."""
    yield Batch("three texts", PLAIN_TEXTS, VECTOR_BODIES[api])
    yield Batch("varied texts", _VARIED, _build_body(api, _VARIED))
    if api is Api.EMBEDDINGS:  # OpenAI's client libraries ask like this
        yield Batch("one text in base64", (), {"input": PLAIN_TEXTS[0], "encoding_format": "base64"})
    longest = int(context * _NEAR) or max(_LENGTHS)
    for tokens in sorted({min(length, longest) for length in _LENGTHS}):
        text = tell_story(max(0, tokens - _FRAME_TOKENS), "") + _ENDING
        # A score means something only beside others.
        texts = (text,) if api is Api.EMBEDDINGS else (text, *PLAIN_TEXTS[:2])
        yield Batch(f"a text of about {tokens} tokens", texts, _build_body(api, texts), tokens)


def _build_body(api: Api, texts: Sequence[str]) -> Object:
    return (
        {"input": [*texts]} if api is Api.EMBEDDINGS else {"query": QUESTIONS[0].chat, "documents": [*texts]}
    )
