"""Predict from the engines' flags what clients will notice of a new revision.

A prediction lets a person accept a change before any pod stops. A flag that may be hidden, in a file, a
variable or another spelling, predicts nothing, so the probe still fails the change.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.engines import Engine, find_containers
from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.workloads.changes.command_lines import ServerCommand, read_server
from gitops_rollout.workloads.changes.shared_cache import KV_CACHE_SHARED, describe_cache_conflict

CLIENTS_AFFECTED = "CLIENTS_AFFECTED"


@dataclass(frozen=True, slots=True)
class ClientChange:
    """A change that may break a client which works today."""

    description: str
    lost_names: tuple[str, ...] = ()
    successor: str = ""
    """The name of the model that replaces those; empty for adapters."""
    answer_changes: tuple[AnswerChange, ...] = ()
    context: int = 0
    """The tokens that are left for one request."""
    code: str = CLIENTS_AFFECTED

    def is_declared_in(self, probe: Probe) -> bool:
        if self.context:
            return 0 < probe.context_length <= self.context
        if self.lost_names:
            return all(probe.new_name_of(name) or probe.ignores(name) for name in self.lost_names)
        return any(change in probe.answer_changes for change in self.answer_changes)


def predict_client_changes(old_text: Object, new_text: Object) -> tuple[ClientChange, ...]:
    old = _list_servers(old_text)
    new = _list_servers(new_text)
    conflict = describe_cache_conflict(old_text, new_text)
    shared = (ClientChange(conflict, code=KV_CACHE_SHARED),) if conflict else ()
    if not old or not new or old == new:
        return shared
    return (*shared, *_compare_names(old, new), *_compare_context(old, new), *_compare_features(old, new))


def _list_servers(spec_text: Object) -> list[ServerCommand]:
    servers = map(read_server, find_containers(spec_text))
    # A frontend or a sidecar may share the engine's image.
    return [
        server
        for server in servers
        if server.values("--served-model-name")
        or server.engine is Engine.LLAMACPP
        or (server.engine and (server.model or server.context))
    ]


def _compare_names(old: Sequence[ServerCommand], new: Sequence[ServerCommand]) -> Iterator[ClientChange]:
    if any(server.names is None for server in new):
        return
    before = [*dict.fromkeys(name for server in old for name in server.names or ())]
    after = [*dict.fromkeys(name for server in new for name in server.names or ())]
    lost = tuple(name for name in before if name not in after)
    accepts_any_name = all(server.engine is Engine.SGLANG and not server.is_dynamo for server in new)
    if lost and not accepts_any_name:
        successor = next((name for name in after if name not in before), after[0])
        description = (
            f"requests for the model {_show(lost)} will fail; clients must ask for {_show([successor])}"
        )
        yield ClientChange(description, lost_names=lost, successor=successor)
    # An adapter can also be written as JSON, so any mention of its name keeps it.
    mentioned = {word.partition("=")[0] for server in new for word in server.words}
    adapters = sorted({name for server in old for name in server.adapters} - mentioned)
    if adapters and all(server.shows_all_flags and not server.may_hide("LORA") for server in new):
        yield ClientChange(f"requests for the adapter {_show(adapters)} will fail", lost_names=(*adapters,))


def _show(names: Sequence[str]) -> str:
    return first_few([mask_text(name.partition("?")[0])[:100] for name in names])


def _compare_context(old: Sequence[ServerCommand], new: Sequence[ServerCommand]) -> Iterator[ClientChange]:
    before = min(filter(None, (server.context for server in old)), default=0)
    after = min(filter(None, (server.context for server in new)), default=0)
    if 0 < after < before:
        yield ClientChange(
            f"the context shrinks from {before} to {after} tokens, so longer prompts fail or are cut",
            context=after,
        )
    elif after and all(server.has_default_context for server in old):
        yield ClientChange(f"the context is limited to {after} tokens, so longer prompts fail", context=after)


def _compare_features(old: Sequence[ServerCommand], new: Sequence[ServerCommand]) -> Iterator[ClientChange]:
    parses = [_combine([server.parses_reasoning for server in side]) for side in (old, new)]
    thought, thinks = (max(server.thinking or "" for server in side) for side in (old, new))
    if any(server.thinking is None for server in (*old, *new)):
        thought = thinks
    if parses == [True, False]:
        changes = (AnswerChange.NO_REASONING, AnswerChange.REASONING_IN_CONTENT)
        yield ClientChange(
            "answers lose their reasoning field, and any reasoning appears in their content",
            answer_changes=changes,
        )
    elif thought != thinks and (thinks == "false" or thought == "true"):
        yield ClientChange("answers may come without reasoning", answer_changes=(AnswerChange.NO_REASONING,))
    elif parses == [False, True] or thought != thinks:
        yield ClientChange(
            "answers may have reasoning, in a field of its own", answer_changes=(AnswerChange.NEW_REASONING,)
        )
    if [_combine([server.calls_tools for server in side]) for side in (old, new)] == [True, False]:
        yield ClientChange("the model no longer calls tools", answer_changes=(AnswerChange.NO_TOOLS,))


def _combine(answers: Sequence[bool | None]) -> bool | None:
    """One server is enough: a prefill worker needs no parser."""
    return any(answers) or (None if None in answers else False)
