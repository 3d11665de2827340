"""Validate a policy's `checks`.

Each is the name of a preset (a built-in check), or a mapping (the long form).
"""

import re
from collections.abc import Callable, Iterable, Iterator
from decimal import Decimal
from typing import Annotated, Literal

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    ValidationInfo,
    WithJsonSchema,
    field_validator,
    model_validator,
)
from pydantic.alias_generators import to_camel

from gitops_rollout.api.base_model import ANY_FORM, DocumentModel, Duration
from gitops_rollout.api.duration import format_duration, parse_seconds
from gitops_rollout.api.metrics.engines import Engine, parse_engine
from gitops_rollout.api.metrics.presets import ANSWERS_RATIO, MEASURES, Preset
from gitops_rollout.api.policy.checks import Check, LowTraffic, OnFailure, check_query
from gitops_rollout.api.policy.probe import (
    DEFAULT_RATIO,
    DEFAULT_TIMEOUT,
    MAX_TIMEOUT,
    PROBE,
    AnswerChange,
    Probe,
)
from gitops_rollout.api.spelling.numbers import match_percentage

Limit = Annotated[float, Field(allow_inf_nan=False)]
_NUMBER = re.compile(r"[-+]?(?:\d{1,20}(?:\.\d{0,20})?|\.\d{1,20})(?:e-?\d\d?)?")
_Unit = Callable[[str], Decimal | None]
"""Converts a number with one kind of unit to a plain number; None if it has another unit."""


def _from_percentage(text: str) -> Decimal | None:
    percentage = match_percentage(text)
    return None if percentage is None else Decimal(percentage) / 100


def _from_duration(text: str) -> Decimal | None:
    try:
        return parse_seconds(text)
    except ValueError:
        return None


def _parse_number(value: object, units: tuple[_Unit, ...], example: str) -> object:
    """Convert a quoted number, or one with a unit, to a float. Times become seconds, and shares fractions."""
    if not isinstance(value, str):
        return value
    written = value.strip()
    if _NUMBER.fullmatch(written):
        return float(written)
    sign, magnitude = -1 if written.startswith("-") else 1, written.removeprefix("-").removeprefix("+")
    for unit in units:
        if (number := unit(magnitude)) is not None:
            return float(sign * number)
    raise ValueError(f"cannot read {value[:40]!r}; write {example}")


def _parse_limit(value: object, info: ValidationInfo) -> object:
    preset = info.data.get("preset")
    if preset in (None, PROBE, Preset.ANSWERS):
        # The unit of a query is unknown, and Kubernetes writes thousandths as `500m`.
        is_milli = isinstance(value, str) and _NUMBER.fullmatch(value.strip().removesuffix("m").strip())
        units = () if is_milli else (_from_percentage, _from_duration)
        return _parse_number(value, units, "a number, such as 0.5, 1%, 500ms or 2min")
    if MEASURES[Preset(preset)].unit:
        return _parse_number(value, (_from_duration,), "a time, such as 500ms or 2s")
    share = _parse_number(value, (_from_percentage,), "a rate, such as 1% or 0.01")
    if isinstance(share, int | float) and not 0 <= share < 1:
        raise ValueError("a rate must be at least 0 and below 1 (100%); for one percent write 1% or 0.01")
    return share


def _parse_ratio(value: object) -> object:
    factor = value.strip().lower().removesuffix("x") if isinstance(value, str) else value
    return _parse_number(factor, (), "a factor, such as 1.5")


def _parse_engine(value: object) -> object:
    engine = parse_engine(value) if isinstance(value, str) else None
    return engine.value if engine else value


_Limit = Annotated[Limit, BeforeValidator(_parse_limit)]
_ModelName = Annotated[str, Field(min_length=1, max_length=512)]
PROBE_FIELDS = (
    "requests",
    "renamed_models",
    "ignored_models",
    "vector_length",
    "context_length",
    "compare_answers",
    "load_test",
    "answer_changes",
    "timeout",
)


class CheckModel(DocumentModel):
    """One check: a preset or a query with its limits, or an external verdict."""

    name: str | None = Field(None, description="Name of the check; the name of its preset by default.")
    query: Annotated[str, AfterValidator(check_query)] | None = Field(
        None,
        description=(
            "A PromQL query that returns numbers; {namespace}, {workload}, {revision}, {window}, {pods} and "
            "{stable} (the matchers of the candidate's and of stable's pods) are filled in."
        ),
    )
    preset: Literal["errors", "ttft", "itl", "truncated", "answers", "probe"] | None = Field(
        None,
        description="errors: share of failed requests. ttft: p95 time to first token. itl: p95 inter-token"
        " latency. truncated: share of answers cut off at the token limit. Defaults: 1%, 2s, 200ms, 5%."
        " answers: a gross change from stable in how answers end and how long they are."
        " probe: the same few requests to stable and the candidate, before the candidate gets traffic.",
    )
    engine: (
        Annotated[Literal["VLLM", "SGLANG", "DYNAMO", "TRTLLM", "LLAMACPP"], BeforeValidator(_parse_engine)]
        | None
    ) = Field(
        None, description="The engine whose metrics a preset reads; inferred from the workload by default."
    )
    maximum: _Limit | None = Field(None, alias="max", description="The highest value that passes.")
    minimum: _Limit | None = Field(None, alias="min", description="The lowest value that passes.")
    no_data: Literal["Hold"] | None = Field(
        None, description="What missing data means. Hold: wait for data; the check never passes without it."
    )
    on_failure: Literal["Hold", "Rollback"] | None = Field(
        None,
        description=(
            "What a failed check does. Hold (default): wait for a person. Rollback: return to stable."
        ),
    )
    warmup: Duration | None = Field(None, description="How long metrics are ignored at the start of a step.")
    min_requests: Annotated[int, Field(ge=0, le=10**12)] | None = Field(
        None, description="How many requests the candidate must serve before the check has a verdict."
    )
    low_traffic: Literal["Hold", "Pass"] | None = Field(
        None,
        description=(
            "What a preset does with too few requests for a verdict. Hold (default): wait for more. "
            "Pass: after a longer soak, pass if they show no fault, and repeat the probe."
        ),
    )
    max_ratio: Annotated[Limit, BeforeValidator(_parse_ratio)] | None = Field(
        None,
        description=(
            "Limit on the candidate's rate of failed, slow or truncated requests, as a multiple of stable's."
        ),
    )
    external: bool | None = Field(None, description="Your own evaluation reports the verdict.")
    before_traffic: bool | None = Field(
        None, description="The external check must pass before the candidate gets its first traffic."
    )
    requests: Annotated[str, Field(pattern=r"^[a-z0-9][-.a-z0-9]*$", max_length=253)] | None = Field(
        None, description="For the probe: the name of a ProbeRequests document with more requests."
    )
    renamed_models: Annotated[dict[_ModelName, _ModelName], Field(max_length=100)] | None = Field(
        None, description="For the probe: the candidate's name for each model of stable that it renames."
    )
    ignored_models: Annotated[list[_ModelName], Field(max_length=100)] | None = Field(
        None, description="For the probe: models that the candidate need not serve. `*` matches any text."
    )
    vector_length: Annotated[int, Field(ge=1, le=1_000_000)] | None = Field(
        None, description="For the probe: the new length of the embeddings, if it differs from stable's."
    )
    context_length: Annotated[int, Field(ge=1, le=1_000_000_000)] | None = Field(
        None, description="For the probe: the new context in tokens, if it is shorter than stable's."
    )
    compare_answers: bool | None = Field(
        None, description="For the probe: ask for a merge if the answers differ from stable's."
    )
    load_test: bool | None = Field(
        None, description="For the probe: send the candidate about 300 short requests before its traffic."
    )
    answer_changes: list[Annotated[AnswerChange, Field(strict=False)]] | None = Field(
        None, description="For the probe: intended changes in the answers. A failure names them."
    )
    timeout: Duration | None = Field(
        None, description="For the probe: the time for one whole answer; 30s by default, and at most 2m."
    )

    @field_validator("requests", mode="before")
    @classmethod
    def _refuse_file_or_list(cls, value: object) -> object:
        if isinstance(value, list) or (isinstance(value, str) and re.search(r"/|\.(ya?ml|jsonl?)$", value)):
            raise ValueError("write the metadata.name of a ProbeRequests document, which lists the requests")
        return value

    @model_validator(mode="after")
    def _check_consistent(self) -> CheckModel:
        check_from_model(self)
        return self


def _expand_short_form(value: object) -> object:
    return {"preset": value} if isinstance(value, str) else value


CheckEntry = Annotated[
    CheckModel,
    BeforeValidator(_expand_short_form),
    WithJsonSchema(
        {"description": "The name of a preset, or a mapping with the check's fields.", **ANY_FORM}
    ),
]
"""An item of a policy's `checks`, in short or long form."""


def check_from_model(model: CheckModel) -> Check:
    """Convert the model to a `Check`. A preset without limits gets its default limit."""
    probe = _probe_from_model(model)
    preset = Preset(model.preset) if model.preset and not probe else None
    maximum = model.maximum
    ratio = model.max_ratio
    if preset is Preset.ANSWERS:
        ratio = float(ANSWERS_RATIO) if ratio is None else ratio
    elif preset is not None and model.maximum is None and model.minimum is None and model.max_ratio is None:
        maximum = MEASURES[preset].default_max
    return Check(
        name=model.name if model.name is not None else model.preset or "",
        query=model.query,
        preset=preset,
        engine=Engine(model.engine) if model.engine else None,
        maximum=maximum,
        minimum=model.minimum,
        on_failure=OnFailure(model.on_failure) if model.on_failure else OnFailure.HOLD,
        holds_by_default=model.on_failure is None,
        warmup=model.warmup,
        min_requests=model.min_requests,
        low_traffic=LowTraffic(model.low_traffic or LowTraffic.HOLD),
        max_ratio=None if probe else ratio,
        external=bool(model.external or probe),
        before_traffic=bool(model.before_traffic or probe),
        probe=probe,
    )


def _probe_from_model(model: CheckModel) -> Probe | None:
    if model.preset != PROBE:
        if misplaced := [to_camel(name) for name in PROBE_FIELDS if getattr(model, name) is not None]:
            raise ValueError(
                f"only the probe reads {', '.join(misplaced)}; remove it, or write preset: probe"
            )
        return None
    if model.external is not None or model.before_traffic is False:
        raise ValueError(
            "the service runs the probe, always before traffic; remove external and beforeTraffic"
        )
    if model.timeout is not None and not 1 <= model.timeout <= MAX_TIMEOUT:
        raise ValueError(f"write a timeout from 1s to {format_duration(MAX_TIMEOUT)}")
    if model.max_ratio is not None and model.max_ratio < 2:
        raise ValueError("write a maxRatio of at least 2: a few requests cannot show a smaller difference")
    return Probe(
        renamed_models=tuple(sorted((model.renamed_models or {}).items())),
        ignored_models=tuple(model.ignored_models or ()),
        load_test=bool(model.load_test),
        compare_answers=bool(model.compare_answers),
        context_length=model.context_length or 0,
        vector_length=model.vector_length or 0,
        answer_changes=tuple(sorted({*(model.answer_changes or ())})),
        requests_name=model.requests or "",
        timeout=model.timeout or DEFAULT_TIMEOUT,
        max_ratio=model.max_ratio or DEFAULT_RATIO,
    )


def check_faults(checks: Iterable[Check]) -> Iterator[tuple[str, str]]:
    """Yield (path below `checks`, message) for each duplicate check name."""
    names: set[str] = set()
    for index, check in enumerate(checks):
        if check.name in names:
            yield f"[{index}].name", f"another check is already named {check.name!r}; rename one of them"
        names.add(check.name)
