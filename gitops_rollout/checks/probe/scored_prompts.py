"""The fixed prompts on which two revisions' answers are compared, in the shapes that applications send.

A stored answer is found by the fingerprint of its request. So an edited prompt is missing from earlier
records, and at least half of the short prompts and half of the long ones must stay as they are.
"""

from enum import StrEnum
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.probe import Api

MAX_TOKENS = 8
"""Rounding makes longer answers diverge, as it differs between GPUs and batches."""
TOP = 5
STOP_SEQUENCES = (" of Spain", ",")
"""They fire only with one wording, unlike those of `trials`. But a record of release 0.6.0 has no others."""


class Shape(StrEnum):
    """The part of a request besides its question. The value completes "the answers differ …"."""

    PLAIN = ""
    SYSTEM = "after a system message"
    TURNS = "after earlier turns"
    TOOL_RESULT = "after a tool's result"
    STOP = "with a stop sequence"
    SCRIPT = "in other scripts"
    PARTS = "with a list of content parts"


class Prompt(NamedTuple):
    """A request for a chat model, and the start of a text for a base model."""

    chat: str
    completion: str
    is_long: bool = False
    shape: Shape = Shape.PLAIN
    history: tuple[tuple[str, str], ...] = ()
    """The role and the text of each message before the question."""
    fact: str = ""
    """A word of a right answer that only `history` has."""

    def question(self, api: Api) -> str:
        """Return the prompt without the long text before it."""
        return self.chat if api is Api.CHAT else self.completion


_PEOPLE = ("the cook", "a sailor", "the mayor", "a student", "the baker", "a nurse", "the tailor")
_DEEDS = ("repaired", "borrowed", "measured", "delivered", "inspected")
_THINGS = ("a ladder", "the fence", "a basket", "the clock", "a wagon", "the roof", "a barrel", "the gate")
_DIARY = (
    "Captain Mirela Voss came from Lisbon with a parrot named Biscuit. She hid a silver key under the piano, "
    "because she feared her cousin. She planned to open a school for divers.\n\n"
    + " ".join(f"On day {n}, {_PEOPLE[n % 7]} {_DEEDS[n % 5]} {_THINGS[n % 8]}." for n in range(1, 71))
    + "\n\n"
)
"""About 900 tokens, with the facts first. The long prompts share it, so an engine can cache it."""
_INSTRUCTIONS = (
    "You are Bolt, and you help the customers of a small shop that sells and repairs bicycles. Be friendly, "
    "and never promise a date for a repair. The shop opens at nine in the morning, and is closed on Sunday."
)
_REQUEST = "My name is Anna. I live on a small island, and I would like to plant a garden behind my house."
_ADVICE = "That sounds lovely. Begin with herbs and beans, because they grow well and need little care."
_ORDER = (
    "The parcel is in Denver. It left the main store on Monday morning, and it was then held for one day "
    "because of heavy snow on the road. It holds a red lamp, two books and a warm coat. The driver will call "
    "before he comes to the door. If nobody is at home, he will leave it with a neighbor and put a card in "
    "the mailbox. The customer has paid in full, and may send back any item within thirty days at no cost."
)
_CALL_ID = "call12345"
"""Mistral's templates demand nine letters or digits."""

_BRIEF_SYSTEM = Prompt(
    "Give me one tip for better sleep.",
    "One tip for better sleep is",
    shape=Shape.SYSTEM,
    history=(("system", "Talk like a pirate."),),
)
_FULL_SYSTEM = Prompt(
    "What is your name?", "My name is", shape=Shape.SYSTEM, history=(("system", _INSTRUCTIONS),), fact="Bolt"
)
_BRIEF_TURNS = Prompt(
    "Tell me a joke.",
    "Here is a joke:",
    shape=Shape.TURNS,
    history=(("user", "Hi."), ("assistant", "Hello!")),
)
_FULL_TURNS = Prompt(
    "What is my name?",
    "Her name was",
    shape=Shape.TURNS,
    history=(("user", _REQUEST), ("assistant", _ADVICE)),
    fact="Anna",
)
_TOOL_RESULT = Prompt(
    "Where is my parcel?",
    "The parcel was last seen",
    shape=Shape.TOOL_RESULT,
    history=(("tool", _ORDER),),
    fact="Denver",
)
STOP_PROMPT = Prompt("What is the capital of Spain?", "The capital of Spain", shape=Shape.STOP)
SCRIPT_PROMPT = Prompt("今天天气很好。🙂 Привет", "Привет 🙂 今天天气", shape=Shape.SCRIPT)
LENGTH_PAIRS = ((_BRIEF_SYSTEM, _FULL_SYSTEM), (_BRIEF_TURNS, _FULL_TURNS), (_BRIEF_TURNS, _TOOL_RESULT))
"""In each pair, the second prompt has more tokens only if its history reaches the model."""

PROMPTS = (
    Prompt("Suggest a name for a bakery.", "A good name for a bakery is"),
    Prompt("Why do leaves fall in autumn?", "Leaves fall in autumn because"),
    Prompt("Write the first line of a ghost story.", "The ghost story began:"),
    Prompt("Who are you?", "Let me introduce myself."),
    Prompt("Reverse a string in Python.", "def reverse(text):"),
    Prompt("Invent a customer record in JSON.", '{"customer": {'),
    Prompt("¿Qué puedo cocinar hoy?", "Hoy voy a cocinar"),
    Prompt("Name three unusual animals.", "Three unusual animals are"),
    _BRIEF_SYSTEM,
    _FULL_SYSTEM,
    _BRIEF_TURNS,
    _FULL_TURNS,
    _TOOL_RESULT,
    STOP_PROMPT,
    SCRIPT_PROMPT,
    Prompt("Describe the sea in five words.", "That morning, the sea was", shape=Shape.PARTS),
    Prompt("What did the captain hide, and where?", "The captain had hidden", is_long=True),
    Prompt("Who is Biscuit?", "Biscuit was", is_long=True),
    Prompt("Name the captain and her home town.", "The captain's name was", is_long=True),
    Prompt("Guess what the captain does next.", "At last, the captain opened", is_long=True),
)
"""Most have many good answers, because a token that is certain hides a change."""


def build_body(api: Api, prompt: Prompt, *, with_logprobs: bool = True) -> Object:
    """Return a request without its model. Never add `echo` or `prompt_logprobs`: they crash some engines."""
    content = (_DIARY if prompt.is_long else "") + prompt.question(api)
    body: Object = {"temperature": 0, "max_tokens": MAX_TOKENS}
    if prompt.shape is Shape.STOP:
        body["stop"] = [*STOP_SEQUENCES]
    if prompt.shape is Shape.SCRIPT:  # a stream must not split a character
        body |= {"stream": True, "stream_options": {"include_usage": True}}
    if api is not Api.CHAT:
        return {**body, "prompt": content, **({"logprobs": TOP} if with_logprobs else {})}
    body["messages"] = _build_messages(prompt, content)
    return {**body, "logprobs": True, "top_logprobs": TOP} if with_logprobs else body


def _build_messages(prompt: Prompt, content: str) -> list[Json]:
    parts: Json = [{"type": "text", "text": content}] if prompt.shape is Shape.PARTS else content
    question: Object = {"role": "user", "content": parts}
    history: list[Json] = [{"role": role, "content": text} for role, text in prompt.history]
    if prompt.shape is not Shape.TOOL_RESULT:
        return [*history, question]
    call: Object = {"id": _CALL_ID, "type": "function", "function": {"name": "track", "arguments": "{}"}}
    result: Object = {"role": "tool", "tool_call_id": _CALL_ID, "content": prompt.history[0][1]}
    return [question, {"role": "assistant", "content": "", "tool_calls": [call]}, result]
