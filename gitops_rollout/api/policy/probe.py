"""The settings of the probe, and their stored form.

The probe is a built-in check that sends the same few OpenAI-style requests to a pod of stable and to one of
the candidate, before the candidate gets traffic. The `probe` package runs it.
"""

import json
from dataclasses import dataclass, field
from enum import StrEnum
from fnmatch import fnmatchcase

from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text

PROBE = "probe"
DEFAULT_TIMEOUT, MAX_TIMEOUT = 30, 120
DEFAULT_RATIO = 3.0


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


@dataclass(frozen=True, slots=True)
class Expectation:
    """The conditions that an answer must meet, besides being complete."""

    status: int = 200
    contains: str = ""
    is_json: bool = False
    tool_call: str = ""
    """The name of a function that it must call, with valid JSON as arguments."""


@dataclass(frozen=True, slots=True)
class ProbeRequest:
    """One request that the probe sends to both revisions."""

    name: str
    api: Api
    body: str = "{}"
    """As JSON text, which keeps the order of its keys: a tool's schema becomes part of the prompt."""
    padding: int = 0
    """The number of filler words before the prompt."""
    expect: Expectation = Expectation()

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


@dataclass(frozen=True, slots=True)
class Probe:
    """The settings of one probe. The defaults are those of `checks: [probe]`."""

    renamed_models: tuple[tuple[str, str], ...] = ()
    """Pairs of stable's and the candidate's name for a model."""
    ignored_models: tuple[str, ...] = ()
    """Shell patterns for the models of stable that the candidate need not have."""
    requests_name: str = ""
    """The ProbeRequests document that `requests` come from."""
    requests: tuple[ProbeRequest, ...] = ()
    """Empty although `requests_name` is set if that document is missing or refused."""
    timeout: int = DEFAULT_TIMEOUT
    """Seconds for one whole answer."""
    max_ratio: float = DEFAULT_RATIO
    """The candidate fails if it takes this many times as long as stable, in every pair of answers."""
    vector_length: int = 0
    """The length that the candidate's embeddings may have besides stable's; 0 if no change is declared."""
    answer_changes: tuple[AnswerChange, ...] = ()
    context_length: int = 0
    """The tokens to which the candidate's context may shrink; 0 if no change is declared."""
    compare_answers: bool = False
    """Whether answers that are sound but unlike stable's need a person's merge."""
    load_test: bool = False
    is_standalone: bool = field(default=False, kw_only=True)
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

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        fields: Object = {
            "renamedModels": [{"from": old, "to": new} for old, new in self.renamed_models],
            "ignoredModels": [*self.ignored_models],
            "requestsName": self.requests_name,
            "requests": [request.to_json() for request in self.requests],
            "timeout": self.timeout,
            "maxRatio": self.max_ratio,
            "loadTest": self.load_test,
            "compareAnswers": self.compare_answers,
            "contextLength": self.context_length,
            "vectorLength": self.vector_length,
            "answerChanges": [change.value for change in self.answer_changes],
        }
        return {name: value for name, value in fields.items() if value}

    @classmethod
    def from_json(cls, value: Json) -> Probe:
        """Parse the output of `to_json`. Raises ValueError for a damaged request or an unknown change."""
        fields = mapping(value)
        renames = map(mapping, sequence(fields.get("renamedModels")))
        return cls(
            renamed_models=tuple((text(rename.get("from")), text(rename.get("to"))) for rename in renames),
            ignored_models=tuple(map(text, sequence(fields.get("ignoredModels")))),
            requests_name=text(fields.get("requestsName")),
            requests=tuple(map(ProbeRequest.from_json, sequence(fields.get("requests")))),
            timeout=int(_number(fields.get("timeout"), DEFAULT_TIMEOUT)),
            max_ratio=float(_number(fields.get("maxRatio"), DEFAULT_RATIO)),
            load_test=fields.get("loadTest") is True,
            compare_answers=fields.get("compareAnswers") is True,
            context_length=int(_number(fields.get("contextLength"), 0)),
            vector_length=int(_number(fields.get("vectorLength"), 0)),
            answer_changes=tuple(AnswerChange(text(name)) for name in sequence(fields.get("answerChanges"))),
        )


def _number(value: Json, default: float) -> float:
    return value if isinstance(value, int | float) else default


def list_spellings(model: str) -> tuple[str, ...]:
    """Ollama lists `chat` as `chat:latest`, and accepts both."""
    short = model.removesuffix(":latest")
    return short, f"{short}:latest"
