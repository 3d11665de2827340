"""The requests that users send."""

from dataclasses import dataclass

from tests.vllm.servers import MODEL

TOKEN_LIMIT = 64
_TOOL = {"type": "function", "function": {"name": "weather", "parameters": {"type": "object"}}}


@dataclass(frozen=True)
class Request:
    path: str
    body: dict
    leaves: bool = False
    """Whether the client hangs up after the first token."""

    async def send(self, session, url):
        """Return the status."""
        async with session.post(url + self.path, json={"model": MODEL, **self.body}) as response:
            await (response.content.readany() if self.leaves else response.read())
            return response.status


def _prompt(random):
    return f"Tell me story number {random.randrange(10**9)}."


def chat(random, *, leaves=False, **fields):
    messages = [{"role": "user", "content": _prompt(random)}]
    body = {"messages": messages, "max_tokens": TOKEN_LIMIT, "stream": leaves, **fields}
    return Request("/v1/chat/completions", body, leaves)


def completions(random, prompts=4):
    return Request(
        "/v1/completions", {"prompt": [_prompt(random) for _ in range(prompts)], "max_tokens": TOKEN_LIMIT}
    )


def mixed(random):
    weighted = [
        (40, chat(random, stream=True)),
        (20, chat(random)),
        (10, chat(random, tools=[_TOOL])),
        (4, chat(random, n=3)),
        (4, chat(random, max_tokens=5)),
        (4, chat(random, leaves=True)),
        (2, chat(random, temperature=-1)),
        (4, completions(random)),
        (6, Request("/v1/responses", {"input": _prompt(random), "max_output_tokens": TOKEN_LIMIT})),
        (6, Request("/v1/messages", chat(random).body)),
    ]
    weights, requests = zip(*weighted, strict=True)
    return random.choices(requests, weights)[0]


def embeddings(random, long_share=0.2):
    """Return a batch of 32 texts. Some batches have a text of 400 tokens."""
    texts = [_prompt(random) for _ in range(32)]
    if random.random() < long_share:
        texts[0] = "word " * 400
    return Request("/v1/embeddings", {"input": texts, "encoding_format": "base64"})


def batches_and_tools(random):
    return chat(random, tools=[_TOOL]) if random.random() < 0.2 else completions(random, 8)
