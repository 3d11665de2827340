"""Follow the requests of a probe: name its progress, and notice a missing key and withheld requests."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.policy.probe import Api, Expectation, Probe, _spellings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.errors import BadSettings
from gitops_rollout.probe.changed_answers import SCORED_REQUESTS
from gitops_rollout.probe.client import PodClient
from gitops_rollout.probe.conversation import Call, _rejects_api
from gitops_rollout.probe.form import find_case
from gitops_rollout.probe.replies import Ending, Pair, Reply, Withheld, describe_fault, excerpt
from gitops_rollout.probe.standalone.servers import check_login
from gitops_rollout.probe.targets import Target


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
    _stages: set[str] = field(default_factory=set)

    def send(self, stable_call: Call, candidate_call: Call) -> Pair:
        """Raises Unreachable if a server wants another key."""
        self._announce(
            _name_stage(stable_call if candidate_call.body is None else candidate_call, self.probe)
        )
        stable, candidate = self.client.send(stable_call, candidate_call)
        if self.client.stable and not stable.is_stand_in:
            self._note(self.client.stable, stable_call, stable)
        self._note(self.client.candidate, candidate_call, candidate)
        return Pair(self._select(stable), self._select(candidate))

    def send_batch(self, calls: Sequence[Call]) -> Sequence[Reply]:
        self._announce("load test")
        return self.client.send_batch(calls)

    def select_models(self, listed: Sequence[str]) -> tuple[str, ...]:
        if not self.models:
            return tuple(listed)
        wanted = {name for model in self.models for name in _spellings(model)}
        for rename in self.probe.renamed_models:
            if wanted.intersection(rename):
                wanted.update(name for model in rename for name in _spellings(model))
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

    def _announce(self, stage: str) -> None:
        if stage and stage not in self._stages:
            self._stages.add(stage)
            self.on_progress(stage)


def _is_refusal(call: Call, reply: Reply) -> bool:
    """Return whether a server only lacks a feature. Some say so with status 500."""
    is_optional = not {"logprobs", "tools", "response_format"}.isdisjoint(call.body or ())
    return _rejects_api(reply) or (is_optional and reply.ending is Ending.COMPLETE)


def _name_stage(call: Call, probe: Probe) -> str:
    request = call.request
    if request is None or request.api is Api.MODELS:
        return ""
    if request.name in SCORED_REQUESTS:
        return "token probabilities"
    if find_case(request):
        return "streaming, tools and the form of answers"
    if call.is_read:
        return "long prompts" if request.padding else "easy questions" if call.question is not None else ""
    return "your requests" if any(request.body == own.body for own in probe.requests) else "first answers"
