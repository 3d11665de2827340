"""Write the user's choices as policy documents. Everything else is derived, so it cannot go stale."""

import json
import re
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.derivation.routes import Route

_WIDTH = 100
_HEADER = "Proposed by `gitops-rollout init`. `plan --explain-policy` shows the fields that are left out."
_COMMENTS = {
    "onNewRevision": "A running rollout finishes first, so that later clusters can follow it.",
    "renames": "Each revision runs under a name of its own.",
}


@dataclass(frozen=True, slots=True)
class Choices:
    """The fields of one workload's policy that cannot be derived."""

    key: WorkloadKey
    fields: Object = field(default_factory=dict)
    route: Route | None = None
    """The route that the user's options have led to, with the objects that it needs."""
    opts_in: bool = False
    """Whether only a RevisionRollout makes the object a workload."""

    @property
    def needs_document(self) -> bool:
        return self.opts_in or bool(self.fields)


def render_rollout(choices: Choices) -> str:
    key, route = choices.key, choices.route
    spec: Object = {"workload": f"{key.kind}/{key.name}", **choices.fields}
    metadata: Object = {"name": key.name, "namespace": key.namespace}
    document = _render("RevisionRollout", metadata, spec, route.notes if route else ())
    return "---\n".join([document, *map(emit, route.objects if route else ())])


def render_shared_policy(name: str, fields: Object) -> str:
    return _render("RolloutPolicy", {"name": name}, fields)


def _render(kind: str, metadata: Object, spec: Object, notes: Sequence[str] = ()) -> str:
    lines = [
        *(line for note in (_HEADER, *notes) for line in _comment(note)),
        f"apiVersion: {API_VERSION}",
        f"kind: {kind}",
        f"metadata: {_flow(metadata)}",
        "spec:",
        *(f"  {line}" for name, value in spec.items() for line in _field_lines(name, value)),
    ]
    return "\n".join(lines) + "\n"


def _field_lines(name: str, value: Json) -> Iterator[str]:
    yield from _comment(_COMMENTS.get(name, ""))
    if name == "gateway" and isinstance(value, dict):
        yield from ("gateway:", *(f"  {setting}: {_flow(member)}" for setting, member in value.items()))
    elif name == "checks" and isinstance(value, list) and value:
        yield from ("checks:", *(f"- {_flow(check)}" for check in value))
    else:
        yield f"{name}: {_flow(value)}"


def _comment(sentences: str) -> list[str]:
    return textwrap.wrap(
        sentences, _WIDTH, initial_indent="# ", subsequent_indent="# ", break_on_hyphens=False
    )


def _flow(value: Json) -> str:
    """Format a value on one line, quoting only the strings that need it."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {_flow(member)}" for name, member in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_flow, value)) + "]"
    is_plain = (
        isinstance(value, str) and re.fullmatch(r"[\w./%-]+", value) and emit([value]) == f"- {value}\n"
    )
    return str(value) if is_plain else json.dumps(value)
