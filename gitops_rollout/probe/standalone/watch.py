"""Follow a probe: name its progress, and notice a missing key and withheld requests."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.policy.probe import Expectation, Probe, list_spellings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.errors import BadSettings
from gitops_rollout.probe.client import PodClient
from gitops_rollout.probe.conversation import Call, rejects_api
from gitops_rollout.probe.replies import Ending, Pair, Reply, Withheld, describe_fault, excerpt
from gitops_rollout.probe.scored_answers import SCORED_REQUESTS
from gitops_rollout.probe.stages import Stage
from gitops_rollout.probe.standalone.servers import check_login
from gitops_rollout.probe.targets import Target
from gitops_rollout.rollout.state.facts import Finding

_MAY_BE_REFUSED = (*SCORED_REQUESTS, "vectors", "context")
"""The requests with shapes or lengths that a sound server need not take."""


@dataclass(slots=True)
class Watch:
    """Stands between the probe and its client."""

    client: PodClient
    probe: Probe
    models: Sequence[str]
    """The only models to test; all if it is empty."""
    on_progress: Callable[[str], None]
    withheld: set[Withheld] = field(default_factory=set)
    idle: dict[str, None] = field(default_factory=dict)
    """The listed models that a server has not loaded."""
    generates: bool = False
    """Whether a model has generated text."""
    padding: int = 0
    """The length of the longest built-in prompt that was answered."""
    has_served: set[Target] = field(default_factory=set)
    faults: dict[Target, list[str]] = field(default_factory=dict)
    """Each completes "the server …", for a request that it has not served since its last answer."""
    stages: list[Stage] = field(default_factory=list)
    """The stages that have begun."""
    so_far: Finding | None = None
    """The result of those that have finished."""

    def send(self, stable_call: Call, candidate_call: Call) -> Pair:
        """Raises Unreachable if a server wants another key."""
        stable, candidate = self.client.send(stable_call, candidate_call)
        if self.client.stable and not stable.is_stand_in:
            self._note(self.client.stable, stable_call, stable)
        self._note(self.client.candidate, candidate_call, candidate)
        return Pair(self._select(stable), self._select(candidate))

    def send_batch(self, calls: Sequence[Call]) -> Sequence[Reply]:
        return self.client.send_batch(calls)

    def select_models(self, listed: Sequence[str]) -> tuple[str, ...]:
        if not self.models:
            return tuple(listed)
        wanted = {name for model in self.models for name in list_spellings(model)}
        for rename in self.probe.renamed_models:
            if wanted.intersection(rename):
                wanted.update(name for model in rename for name in list_spellings(model))
        return tuple(model for model in listed if model in wanted)

    def check_models(self, listed: Sequence[str]) -> None:
        """Raise BadSettings if a chosen model is not among those that the candidate must serve."""
        for model in self.models:
            if not replace(self, models=[model]).select_models(listed):
                names = first_few([*map(excerpt, listed)], 10)
                raise BadSettings(f"--model: {model} is not listed; there are {names}")

    def _select(self, reply: Reply) -> Reply:
        selected = replace(reply, models=self.select_models(reply.models)) if reply.models else reply
        self.idle.update((name, None) for name in selected.models if name in selected.unloaded)
        return selected

    def _note(self, target: Target, call: Call, reply: Reply) -> None:
        """Some engines list their models without a key, so only a later request shows that it is missing."""
        if reply.withheld:
            self.withheld.add(reply.withheld)
        if call.body is None:
            return
        fault = describe_fault(reply, Expectation())
        if fault and not _is_refusal(call, reply):
            self.faults.setdefault(target, []).append(fault)
        if not fault:
            self.faults.pop(target, None)
            self.has_served.add(target)
            self.generates |= call.api.generates
            self.padding = max(self.padding, call.request.padding if call.is_read and call.request else 0)
        elif target not in self.has_served and not (call.request and call.request.expect.status != 200):
            check_login(target, reply)

    def begin(self, stage: Stage, later: Sequence[Stage], so_far: Finding) -> None:
        self.stages.append(stage)
        self.so_far = so_far
        self.on_progress(f"{stage} ({f'then {later[0]}, {len(later)} to go' if later else 'the last test'})")


def _is_refusal(call: Call, reply: Reply) -> bool:
    """Return whether a server only lacks a feature. Some say so with status 500."""
    is_optional = not {"logprobs", "tools", "response_format"}.isdisjoint(call.body or ())
    is_optional |= call.request is not None and call.request.name in _MAY_BE_REFUSED
    return rejects_api(reply) or (is_optional and reply.ending is Ending.COMPLETE)
