"""The fuzz targets. For any input, each parser must return a result or raise one of its own errors."""

import asyncio
import json
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, fields, is_dataclass
from functools import cache
from types import SimpleNamespace
from typing import Any

from requests.structures import CaseInsensitiveDict
from starlette.requests import Request

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.pull_request import PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.api.router.policy_schema import parse_router_policy
from gitops_rollout.api.router.status import RouterStatus
from gitops_rollout.api.semantics.budget import TooLarge
from gitops_rollout.api.semantics.flux_variables import Variables
from gitops_rollout.api.semantics.quantity import quantity_to_decimal, quantity_to_nano
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.forge.providers import gitea, github, gitlab
from gitops_rollout.forge.providers.api_client import ForgeApi
from gitops_rollout.forge.providers.gitea import Gitea
from gitops_rollout.forge.providers.github import GitHub
from gitops_rollout.forge.providers.gitlab import GitLab
from gitops_rollout.infra.net.http import HttpResponse
from gitops_rollout.infra.ports import Forge
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.rollout_file import (
    NAME,
    highest_seq,
    parse_rollout_file,
    serialize_rollout_file,
)
from gitops_rollout.router.reference.policy import RoutingPolicy
from gitops_rollout.router.reference.registration import read_registration
from gitops_rollout.service.http.webhooks import Webhooks
from gitops_rollout.source.application_sets import NotGenerated, generate_applications
from gitops_rollout.source.classify.classification import ParseOptions, classify_document
from gitops_rollout.source.go_template import render_go_template
from gitops_rollout.source.items import ItemCategory
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kind_of, known_kinds
from tests.fuzz.seeds import seeds
from tests.project.checkout import ROOT

PARSE_OPTIONS = ParseOptions(known_kinds())
LIMITS = Limits(2**16, 16, 2_000, 20)
CHAT = WorkloadKey("serving", "ModelServing", "chat")


def documents(raw: bytes) -> None:
    """A loaded document survives a round trip through `emit`."""
    with suppress(Unreadable):
        for document in load(raw, LIMITS):
            if isinstance(document.value, dict):
                written = emit(document.value).encode()
                assert [reloaded.value for reloaded in load(written, Limits())] == [document.value]


def specs(raw: bytes) -> None:
    """A spec or policy is accepted or refused cleanly, and an accepted spec has no impact compared with
    itself.
    """
    with suppress(Unreadable):
        for document in load(raw, LIMITS):
            item, _ = classify_document(document, "specs/chat.yaml", PARSE_OPTIONS)
            if item.category is ItemCategory.SPEC:
                _check_impact(PARSE_OPTIONS.kinds[item.group, item.kind], mapping(document.value))


def _check_impact(kind: Kind, value: Object) -> None:
    if (spec := kind.check(value, "default").spec) is not None:
        assert kind.impact(spec, spec).verdict is Verdict.NO_CHANGE
        for example in _example_specs():
            if example.key.kind == spec.key.kind:
                kind.impact(example, spec)
                kind.impact(spec, example)


@cache
def _example_specs() -> tuple[Spec, ...]:
    """Return the specs of all example workloads."""
    documents = (document.value for raw in seeds()["specs"] for document in load(raw, Limits()))
    typed = ((kind_of(mapping(document)), mapping(document)) for document in documents)
    specs = (kind.check(value, "default").spec for kind, value in typed if kind is not None)
    return tuple(spec for spec in specs if spec is not None)


def quantities(raw: bytes) -> None:
    """A parsed quantity keeps its value when converted to decimal form."""
    written = raw.decode("utf-8", "replace")
    with suppress(ValueError):
        amount = quantity_to_nano(written)
        assert quantity_to_nano(quantity_to_decimal(written)) == amount


def rollout_files(raw: bytes) -> None:
    """A parsed rollout file survives a round trip, and an invalid one raises only BadRolloutFile."""
    files = {NAME: raw}
    assert highest_seq(files) >= 0
    with suppress(BadRolloutFile):
        assert (
            parse_rollout_file(CHAT, {NAME: serialize_rollout_file(parse_rollout_file(CHAT, files))}).state
            == parse_rollout_file(CHAT, files).state
        )


def webhooks(raw: bytes) -> None:
    """No request triggers a pass without the secret, and every response is 202 or 401."""
    head, _, body = raw.partition(b"\n\n")
    headers = [line.partition(b": ")[::2] for line in head.split(b"\n")]
    woken: list[str] = []
    receiver = Webhooks(["p"], lambda: ["whsec_c2VjcmV0", "a-secret"], woken.append)
    assert asyncio.run(_deliver(receiver, headers, body)) in (202, 401)
    assert not woken or b"c2VjcmV0" in raw or b"a-secret" in raw


async def _deliver(receiver: Webhooks, headers: list[tuple[bytes, bytes]], body: bytes) -> int:
    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": body, "more_body": False}

    lowered = [(name.lower(), value) for name, value in headers]
    scope = {"type": "http", "method": "POST", "path": "/webhooks", "headers": lowered, "path_params": {}}
    return (await receiver.receive(Request(scope, receive))).status_code


@dataclass
class _FixedResponseApi(ForgeApi):
    """A ForgeApi that returns the same response to every request."""

    got: HttpResponse = field(default_factory=lambda: HttpResponse(200, {}, b""))
    session: Any = None
    """A request that bypasses `_send` fails loudly, and not as an unavailable forge."""

    def _send(self, *_: object) -> HttpResponse:
        return self.got


class _Token:
    def read(self) -> str:
        return "a-token"


PULL_REQUEST = PullRequest(1, "", "b", "c" * 40, PullRequestState.OPEN, PullRequestContent("t", "b"), "")
FORGE_CALLS: tuple[Callable[[Forge], object], ...] = (
    lambda forge: forge.latest(),
    lambda forge: forge.find("b"),
    lambda forge: forge.comments(PULL_REQUEST),
    lambda forge: forge.closed_by(PULL_REQUEST),
    lambda forge: forge.propose("b", PullRequestContent("t", "b")),
    lambda forge: forge.merge(PULL_REQUEST),
    lambda forge: forge.may_write("ada"),
)


def _encode_strings(value: Any) -> None:
    """Encode every string in a result as UTF-8, as commits, logs and the dashboard do."""
    if is_dataclass(value) and not isinstance(value, type):
        _encode_strings([getattr(value, member.name) for member in fields(value)])
    elif isinstance(value, tuple | list | frozenset):
        for item in value:
            _encode_strings(item)
    elif isinstance(value, str):
        value.encode()


def forges(raw: bytes) -> None:
    """Any forge response yields a result that can be encoded, or a known forge error."""
    head, _, body = raw.partition(b"\n\n")
    first, *lines = head.decode("latin-1").split("\n")
    status = int(first) if re.fullmatch("[2-5][0-9]{2}", first) else 200
    answer = HttpResponse(status, CaseInsensitiveDict(line.partition(": ")[::2] for line in lines), body)
    for kind, auth_headers in (
        (Gitea, gitea.auth_headers),
        (GitHub, github.auth_headers),
        (GitLab, gitlab.auth_headers),
    ):
        for call in FORGE_CALLS:
            api = _FixedResponseApi(
                "http://forge.test", _Token(), auth_headers, 1, requests_left=6, got=answer
            )
            with suppress(ForgeChanged, ForgeRefused, ForgeUnavailable):
                _encode_strings(call(kind(api, "a/b", "main")))


def routers(raw: bytes) -> None:
    """Parse the input as a router policy, a worker registration and a router status."""
    parsed = parse_router_policy(raw)
    if not isinstance(parsed, tuple):
        policy = RoutingPolicy.from_model(parsed)
        assert policy.validate_successor(policy) == policy
    read_registration(raw)
    with suppress(ValueError, RecursionError):
        value = json.loads(raw)
        with suppress(ValueError):
            status = RouterStatus.from_json(value)
            assert RouterStatus.from_json(status.to_json()).version == status.version


def variables(raw: bytes) -> None:
    """The first line is the value of a variable, and the rest is substituted."""
    value, _, content = raw.decode(errors="replace").partition("\n")
    with suppress(TooLarge):
        substituted, _ = Variables({"A": value, "EMPTY": "", "SECRET": None}).substitute(content)
        assert len(substituted) < 2**26


def templates(raw: bytes) -> None:
    with suppress(ValueError):
        parameters: Object = {"name": "chat", "sizes": [1, 2, 3], "model": {"id": "a/b", "big": True}}
        assert len(render_go_template(raw.decode(errors="replace"), parameters)) < 2**26


class _SmallTree:
    def walk(self, _: str) -> list[SimpleNamespace]:
        return [SimpleNamespace(path=f"apps/{name}/app.yaml") for name in ("chat", "embed")]

    def read(self, *_: str) -> bytes:
        return b"model: {size: 8}"


def generators(raw: bytes) -> None:
    tree: Any = _SmallTree()
    with suppress(Unreadable, NotGenerated):
        for document in load(raw, LIMITS):
            generate_applications(mapping(document.value), tree, "main", "https://git.example/ours")


VERSIONS = ROOT / "tests/golden/worked-example"

TARGETS: Mapping[str, Callable[[bytes], None]] = {
    "documents": documents,
    "specs": specs,
    "quantities": quantities,
    "rollout-files": rollout_files,
    "webhooks": webhooks,
    "forges": forges,
    "routers": routers,
    "variables": variables,
    "templates": templates,
    "generators": generators,
}
