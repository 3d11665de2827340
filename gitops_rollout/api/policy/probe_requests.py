"""Parse ProbeRequests documents, and put their requests into the policies that name them.

From then on the requests are part of the policy: they are stored with it, and no pod depends on them.
"""

import json
import unicodedata
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, Literal

from pydantic import Field, ValidationError, WithJsonSchema, field_validator, model_validator

from gitops_rollout.api.base_model import ANY_FORM, DocumentModel
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import PolicySpec
from gitops_rollout.api.policy.probe import Api, Expectation, ProbeRequest
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.validation import validation_problems

KIND = "ProbeRequests"
MAX_REQUESTS, MAX_BYTES, MAX_PADDING = 20, 32 * 1024, 200_000
_LIMITS = {"max_tokens": 4096, "max_completion_tokens": 4096, "n": 1, "best_of": 1}
_PEER_FIELDS = ("kv_transfer_params", "bootstrap_host")
"""With these, a router tells vLLM or SGLang which prefill host to connect to."""
_PROMPT_FIELDS = {
    Api.CHAT: "messages",
    Api.COMPLETIONS: "prompt",
    Api.RERANK: "documents",
    Api.EMBEDDINGS: "input",
}


class RequestSpec(DocumentModel):
    """One request for stable and the candidate."""

    name: Annotated[str, Field(min_length=1, max_length=63)] = Field(description="Its name in messages.")
    path: Literal["/v1/chat/completions", "/v1/completions", "/v1/embeddings", "/v1/rerank"] | None = Field(
        None, description="The API to call; inferred from the body by default."
    )
    body: Annotated[dict[str, Any], WithJsonSchema(dict(ANY_FORM))] = Field(
        description="The JSON body. Without `model`, it goes to the first model that stable lists."
    )
    padding: Annotated[int, Field(ge=0, le=MAX_PADDING)] = Field(
        0, description="The number of filler words before the prompt, each about one token."
    )
    expect: Expectation = Field(default=Expectation(), description="Conditions for the answer.")

    @field_validator("body", mode="before")
    @classmethod
    def _parse_json_text(cls, value: object) -> object:
        """Accept a body that was pasted as a string."""
        try:
            return json.loads(value) if isinstance(value, str) else value
        except ValueError, RecursionError:
            raise ValueError("write a mapping, or a string with valid JSON") from None

    @property
    def api(self) -> Api | None:
        inferred = (api for api, field in _PROMPT_FIELDS.items() if field in self.body)
        return Api(self.path) if self.path else next(inferred, None)

    @model_validator(mode="after")
    def _check_consistent(self) -> RequestSpec:
        if fault := next(_request_faults(self), ""):
            raise ValueError(fault)
        return self


class RequestsSpec(DocumentModel):
    """Requests that a probe sends to stable and to the candidate, besides its own."""

    requests: Annotated[list[RequestSpec], Field(min_length=1, max_length=MAX_REQUESTS)] = Field(
        description="The requests, in the order in which they are sent."
    )


@dataclass(frozen=True, slots=True)
class RequestSet:
    """A parsed ProbeRequests document. A refused one has no requests."""

    requests: tuple[ProbeRequest, ...] = ()
    file: str = ""
    document: int = 0


def read_probe_requests(document: Object) -> tuple[tuple[ProbeRequest, ...], tuple[Problem, ...]]:
    """Return the requests of a ProbeRequests document, or else its problems."""
    try:
        model = RequestsSpec.model_validate(document.get("spec") or {})
    except ValidationError as error:
        problems = validation_problems(RequestsSpec, error, "POLICY_INVALID")
        return (), tuple(problem.under("spec") for problem in problems)
    requests = tuple(map(_resolve_request, model.requests))
    names, size = [request.name for request in requests], sum(len(request.body) for request in requests)
    faults = [
        (f"[{index}].name", f"another request is already named {name!r}; rename one of them")
        for index, name in enumerate(names)
        if name in names[:index]
    ]
    if size > MAX_BYTES:
        faults.append(("", f"the bodies have {size} bytes, more than {MAX_BYTES}; for length, write padding"))
    found = tuple(
        Problem(path=f"spec.requests{at}", code="POLICY_INVALID", message=why) for at, why in faults
    )
    return ((), found) if found else (requests, ())


def with_requests[Spec: PolicySpec](spec: Spec | None, sets: Mapping[str, RequestSet]) -> Spec | None:
    """Give each probe of a policy document the requests that it names, if they exist."""

    def bind(checks: tuple[Check, ...]) -> tuple[Check, ...]:
        return tuple(
            check.with_derived(
                probe=check.probe.with_derived(requests=sets[check.probe.requests_name].requests)
            )
            if check.probe is not None and check.probe.requests_name in sets
            else check
            for check in checks
        )

    if spec is None or not sets:
        return spec
    steps = tuple(step.with_derived(checks=bind(step.checks)) for step in spec.steps)
    return spec.with_derived(default_checks=bind(spec.default_checks), steps=steps)


def find_references(document: Object) -> Iterator[tuple[tuple[str | int, ...], str]]:
    """Yield the location and the name of each ProbeRequests that a policy document names."""
    steps = sequence(at(document, "spec", "steps"))
    owners: dict[tuple[str | int, ...], Json] = {("spec",): document.get("spec")}
    owners |= {("spec", "steps", index): step for index, step in enumerate(steps)}
    for location, owner in owners.items():
        for index, check in enumerate(sequence(at(owner, "checks"))):
            if name := text(at(check, "requests")):
                yield (*location, "checks", index, "requests"), name


def _resolve_request(model: RequestSpec) -> ProbeRequest:
    body = json.dumps(model.body, separators=(",", ":"))
    return ProbeRequest(model.name, model.api or Api.CHAT, body, model.padding, model.expect)


def _request_faults(model: RequestSpec) -> Iterator[str]:
    body, api, expect = model.body, model.api, model.expect
    if any(unicodedata.category(character) in ("Cc", "Zl", "Zp") for character in model.name):
        yield "write the name on one line, without control characters"
    if api is None:
        yield "the body has no messages, prompt, input or documents; write one of them"
        return
    if expect.status == 200 and not body.get(_PROMPT_FIELDS[api]):
        yield f"a request to {api} needs body.{_PROMPT_FIELDS[api]}"
    for name, limit in _LIMITS.items():
        value = body.get(name, 1)
        if type(value) is not int or not 1 <= value <= limit:
            yield f"body.{name} must be {f'a whole number from 1 to {limit}' if limit > 1 else 1}"
    if not isinstance(body.get("model", ""), str) or not isinstance(body.get("stream", False), bool):
        yield "body.model must be a string, and body.stream true or false"
    yield from _other_host_faults(body)
    if model.padding and prefix_prompt(body, "x") == body:
        yield "padding needs a prompt that is text"
    yield from _expectation_faults(expect, api, body)


def _other_host_faults(body: Object) -> Iterator[str]:
    if any(not url.startswith("data:") for url in _media_urls(body)):
        yield "the engine would fetch a URL in the body; embed the content as a data: URL"
    for name in _PEER_FIELDS:
        if name in body:
            yield f"body.{name} would make the engine connect to another host; remove it"


def _expectation_faults(expect: Expectation, api: Api, body: Object) -> Iterator[str]:
    if 200 < expect.status < 400:
        yield "expect.status must be 200, or an error from 400 to 499"
    if expect.tool_call and not body.get("tools"):
        yield "expect.toolCall needs body.tools"
    if expect.is_json and not api.generates:
        yield f"expect.json applies to generated text, and {api} generates none; remove it"


def _media_urls(body: Object) -> Iterator[str]:
    """Yield the images, sounds and videos that content parts such as `image_url` refer to."""
    waiting = [body.get(field) for field in (*_PROMPT_FIELDS.values(), "query")]
    while waiting:
        value = waiting.pop()
        waiting += [*sequence(value), *mapping(value).values()]
        for name, member in mapping(value).items():
            if name.endswith("url") and isinstance(member, str):
                yield member


def prefix_prompt(body: Object, prefix: str) -> Object:
    """Return a body whose first text starts with `prefix`."""

    def prefixed(value: Json) -> Json:
        if isinstance(value, str):
            return prefix + value
        if isinstance(value, dict):
            return {**value, **{name: prefixed(value[name]) for name in ("content", "text") if name in value}}
        for index, member in enumerate(members := sequence(value)):
            if (changed := prefixed(member)) != member:
                return [*members[:index], changed, *members[index + 1 :]]
        return value

    field = next((name for name in ("messages", "prompt", "input", "query") if name in body), None)
    return {**body, field: prefixed(body[field])} if field else body
