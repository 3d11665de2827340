"""The settings of the probe, and the requests that it sends.

The probe is a built-in check that sends the same few OpenAI-style requests to a pod of stable and to one of
the candidate, before the candidate gets traffic. The `probe` package runs it.
"""

import json
import re
from dataclasses import dataclass
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import Annotated

from pydantic import (
    AfterValidator,
    Field,
    field_validator,
)

from gitops_rollout.api.base_model import Duration, WrittenAs
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.fields import (
    Codec,
    StoredAs,
    StoredModel,
)
from gitops_rollout.api.value_model import UNCOMPARED, Derived, Items, OrNull, ValueModel, from_list

PROBE = "probe"
MAX_TIMEOUT = 120


class Api(StrEnum):
    """The only paths that the probe calls. None of them changes what an engine serves."""

    MODELS = "/v1/models"
    CHAT = "/v1/chat/completions"
    COMPLETIONS = "/v1/completions"
    EMBEDDINGS = "/v1/embeddings"
    RERANK = "/v1/rerank"
    MODEL_INFO = "/model_info"
    """SGLang's description of its model."""
    OLD_MODEL_INFO = "/get_model_info"
    LOADED_MODELS = "/api/ps"
    """Ollama's list of the models in memory."""
    UNLOAD = "/api/generate"
    """Frees the memory of a model that the probe has made Ollama load."""
    ROUTER_UNLOAD = "/models/unload"
    """The same on llama.cpp's router."""
    METRICS = "/metrics"
    """Shows whether vLLM uses speculative decoding."""
    SERVER_INFO = "/server_info"
    """The same for SGLang."""
    OLD_SERVER_INFO = "/get_server_info"

    @property
    def generates(self) -> bool:
        return self in (Api.CHAT, Api.COMPLETIONS)


class AnswerChange(StrEnum):
    """An intended change in answers. None allows its own reversal in a later rollout."""

    NEW_REASONING = "newReasoning"
    NO_REASONING = "noReasoning"
    RENAMED_TO_REASONING = "renamedToReasoning"
    RENAMED_TO_REASONING_CONTENT = "renamedToReasoningContent"
    REASONING_IN_CONTENT = "reasoningInContent"
    TEMPLATE_TOKENS = "templateTokens"
    NO_STOP = "noStop"
    FINISH_REASON = "otherFinishReason"
    NO_USAGE = "noUsage"
    NO_TOOLS = "noTools"
    NO_JSON_SCHEMA = "noJsonSchema"
    CPU_OFFLOAD = "cpuOffload"
    CUT_OFF = "tokenLimit"
    NO_STREAMING = "noStreaming"
    OTHER_WEIGHTS = "otherWeights"


class Expectation(ValueModel):
    """The conditions that an answer must meet. Sampled text may differ, so none of them is equality."""

    status: Annotated[int, Field(ge=200, le=499)] = Field(200, description="The HTTP status; 200 by default.")
    contains: OrNull[Annotated[str, Field(min_length=1, max_length=1000)]] = Field(
        "", description="Text that the answer must contain, in any case. Reasoning does not count."
    )
    is_json: Annotated[bool, Field(alias="json")] = Field(
        False, description="The generated text must be valid JSON."
    )
    tool_call: OrNull[Annotated[str, Field(min_length=1, max_length=128)]] = Field(
        "", description="A function that the answer must call, with valid JSON as its arguments."
    )


_ANY_SUCCESS = Expectation()


@dataclass(frozen=True, slots=True)
class ProbeRequest:
    """One request that the probe sends to both revisions: one of its own, or a resolved `RequestSpec`."""

    name: str
    api: Api
    body: str = "{}"
    """As JSON text, which keeps the order of its keys: a tool's schema becomes part of the prompt."""
    padding: int = 0
    """The number of filler words before the prompt."""
    expect: Expectation = _ANY_SUCCESS

    @property
    def model(self) -> str:
        """Return the model that the body names, or ""."""
        return text(json.loads(self.body).get("model"))

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        fields: Object = {
            "name": self.name,
            "path": self.api.value,
            "body": self.body,
            "padding": self.padding,
            "status": self.expect.status,
            "contains": self.expect.contains,
            "json": self.expect.is_json,
            "toolCall": self.expect.tool_call,
        }
        return {name: value for name, value in fields.items() if value}

    @classmethod
    def from_json(cls, value: Json) -> ProbeRequest:
        """Parse the output of `to_json`. Raises ValueError for an unknown path or a damaged body."""
        fields = mapping(value)
        body = text(fields.get("body"))
        if not isinstance(json.loads(body), dict):
            raise ValueError("the body of a recorded request must be a mapping")
        expect = Expectation(
            status=int(_number(fields.get("status"), 200)),
            contains=text(fields.get("contains")),
            is_json=fields.get("json") is True,
            tool_call=text(fields.get("toolCall")),
        )
        padding = int(_number(fields.get("padding"), 0))
        return cls(text(fields.get("name")), Api(text(fields.get("path"))), body, padding, expect)


_ModelName = Annotated[str, Field(min_length=1, max_length=512)]
_Renames = Annotated[
    tuple[tuple[str, str], ...],
    WrittenAs(
        Annotated[
            dict[_ModelName, _ModelName],
            Field(max_length=100),
            AfterValidator(lambda renames: tuple(sorted(renames.items()))),
        ]
    ),
    Codec(
        lambda renames: [{"from": old, "to": new} for old, new in renames],
        lambda stored: tuple(
            (text(at(rename, "from")), text(at(rename, "to"))) for rename in sequence(stored)
        ),
    ),
]
_AnswerChanges = Annotated[
    Items[Annotated[AnswerChange, Field(strict=False)]],
    AfterValidator(lambda changes: tuple(sorted({*changes}))),
]
_DocumentName = Annotated[str, Field(pattern=r"^[a-z0-9][-.a-z0-9]*$", max_length=253)]


class ProbeOptions(StoredModel):
    """The fields of a check that only the probe reads."""

    requests_name: Annotated[OrNull[_DocumentName], Field(alias="requests"), StoredAs("requestsName")] = (
        Field("", description="For the probe: the name of a ProbeRequests document with more requests.")
    )
    renamed_models: OrNull[_Renames] = Field(
        (), description="For the probe: the candidate's name for each model of stable that it renames."
    )
    ignored_models: OrNull[Annotated[tuple[_ModelName, ...], from_list(max_length=100)]] = Field(
        (), description="For the probe: models that the candidate need not serve. `*` matches any text."
    )
    vector_length: OrNull[Annotated[int, Field(ge=1, le=1_000_000)]] = Field(
        0, description="For the probe: the new length of the embeddings, if it differs from stable's."
    )
    context_length: OrNull[Annotated[int, Field(ge=1, le=1_000_000_000)]] = Field(
        0, description="For the probe: the new context in tokens, if it is shorter than stable's."
    )
    compare_answers: OrNull[bool] = Field(
        False,
        description="For the probe: ask for a merge if the answers differ from stable's; true by default.",
    )
    load_test: OrNull[bool] = Field(
        False,
        description="For the probe: send the candidate about 300 short requests first; true by default.",
    )
    answer_changes: OrNull[_AnswerChanges] = Field(
        (), description="For the probe: intended changes in the answers. A failure names them."
    )
    timeout: OrNull[Duration] = Field(
        30, description="For the probe: the time for one whole answer; 30s by default, and at most 2m."
    )

    @field_validator("requests_name", mode="before")
    @classmethod
    def _refuse_file_or_list(cls, value: object) -> object:
        if isinstance(value, list) or (isinstance(value, str) and re.search(r"/|\.(ya?ml|jsonl?)$", value)):
            raise ValueError("write the metadata.name of a ProbeRequests document, which lists the requests")
        return value


class Probe(ProbeOptions):
    """The settings of one probe."""

    max_ratio: Derived[float] = 3.0
    """From the check. The candidate fails if it is this many times slower in every pair of answers."""
    requests: Derived[tuple[ProbeRequest, ...]] = ()
    """Those of the document `requests_name`; empty if that is missing or refused."""
    is_standalone: Annotated[Derived[bool], UNCOMPARED] = False
    """Whether it runs outside a rollout, so that its remedies name options instead of a policy's fields."""

    def allows(self, change: AnswerChange | None) -> bool:
        return change in self.answer_changes

    def ignores(self, model: str) -> bool:
        names = list_spellings(model)
        return any(
            name == pattern or fnmatchcase(name, pattern) for pattern in self.ignored_models for name in names
        )

    def new_name_of(self, model: str) -> tuple[str, ...]:
        """Return the spellings of the name that a model is renamed to."""
        renames = (new for old, new in self.renamed_models if old in list_spellings(model))
        return tuple(name for new in renames for name in list_spellings(new))


def _number(value: Json, default: float) -> float:
    return value if isinstance(value, int | float) else default


def list_spellings(model: str) -> tuple[str, ...]:
    """Ollama lists `chat` as `chat:latest`, and accepts both."""
    short = model.removesuffix(":latest")
    return short, f"{short}:latest"
