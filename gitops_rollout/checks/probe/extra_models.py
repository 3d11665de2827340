"""Test the models that stable cannot answer beside the candidate: new ones, and those not loaded. No I/O.

The candidate loads, answers and unloads them one by one. Stable is asked only about a model that fails, and
only if that evicts nothing.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.policy.probe import Api
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.checks.probe.conversation import (
    MAX_MODELS,
    Call,
    Conversation,
    Judgement,
    Outcome,
    built_in_requests,
    conclude_probe,
    describe_problem,
    rejects_api,
    without_varying_text,
)
from gitops_rollout.checks.probe.reading import Reader
from gitops_rollout.checks.probe.remedies import advise_setting
from gitops_rollout.checks.probe.replies import Ending, Pair, excerpt
from gitops_rollout.planner.state.facts import Answer, Finding

_MAX_SECONDS = 300
"""After this time no further model is loaded."""
_MAX_SECONDS_IN_DOWNTIME = 60
"""The same for models that are not new, while nothing serves."""
_NO_TIME = "no time was left"
_SHARED_GPU = "stable may be serving from the same GPU"
_VECTOR_NAME = re.compile(r"embed|rerank|minilm|paraphrase|\b(bge|gte|e5)\b", re.IGNORECASE)
_CANNOT_GENERATE = "logits"
"""Part of the server error with which llama.cpp refuses to chat with an embedding model."""
_REMOTE_TAGS = (":cloud", "-cloud")
"""Ollama passes requests for such a model on to a paid service."""


def is_remote(model: str) -> bool:
    return model.endswith(_REMOTE_TAGS)


def choose_compared(conversation: Conversation, models: Sequence[str]) -> list[str]:
    """Return the models that both revisions answer: those that clients use, or else one that may chat."""
    stable, candidate = conversation.listed
    in_use = [model for model in models if model in stable.models and model not in stable.unloaded]
    if conversation.circumstances.spares_idle_models:
        return [model for model in in_use if conversation.new_name(model) not in candidate.unloaded]
    if not stable.models or (conversation.circumstances.has_users and candidate.unloaded):
        in_use = [model for model in models if conversation.new_name(model) not in candidate.unloaded]
    return in_use or [min(models, key=lambda name: (is_remote(name), bool(_VECTOR_NAME.search(name))))]


@dataclass(slots=True)
class ExtraModels:
    conversation: Conversation
    added: Sequence[str]
    """The models that only the candidate lists."""
    answered: list[str] = field(default_factory=list)
    obstacles: dict[str, str] = field(default_factory=dict)
    """Why a model was not tested."""
    seconds: float = 0

    def test(self, unloaded: Sequence[str]) -> Finding | None:
        """Return a finding only if the probe cannot pass."""
        for index, model in enumerate((*self.added, *unloaded)):
            if obstacle := self._find_obstacle(index, model):
                self.obstacles[model] = obstacle
                continue
            found = self._test_model(model)
            name = self.conversation.new_name(model)
            if name in self.conversation.listed[1].unloaded:
                self._send_alone(*[Call(Api.UNLOAD, {"model": name})] * 2)
            if found:
                return found
        return self._hold_for_new_models()

    def _hold_for_new_models(self) -> Finding | None:
        """A model that has never loaded does not pass untested, unless waiting would cause an outage."""
        stable, candidate = self.conversation.listed
        if stable.is_recorded or stable.is_stand_in or self.conversation.circumstances.has_users:
            return None
        untested = [
            model
            for model in self.added
            if model in candidate.unloaded and self.obstacles.get(model) in (_NO_TIME, _SHARED_GPU)
        ]
        if not untested:
            return None
        names = first_few([*map(excerpt, untested)], MAX_MODELS)
        remedy = "to go on without that, write ignoredModels"
        return Finding(
            Answer.UNKNOWN, f"new, but not tested: {names} ({self.obstacles[untested[0]]}); {remedy}"
        )

    def _find_obstacle(self, index: int, model: str) -> str:
        stable, candidate = self.conversation.listed
        circumstances = self.conversation.circumstances
        is_urgent = stable.is_recorded and model not in self.added
        if index >= MAX_MODELS or self.seconds > (_MAX_SECONDS_IN_DOWNTIME if is_urgent else _MAX_SECONDS):
            return _NO_TIME
        if is_remote(model):
            return "served elsewhere"
        if self.conversation.new_name(model) not in candidate.unloaded:
            return ""
        if circumstances.spares_idle_models or circumstances.has_users or stable.is_for_record:
            return "loading could evict a model in use"
        if circumstances.shares_gpu and self._is_stable_on_gpu():
            return _SHARED_GPU
        return ""

    def _is_stable_on_gpu(self) -> bool:
        stable = self.conversation.list_again().stable
        loaded = (model for model in stable.models if model not in stable.unloaded)
        return any(stable.report_on(model).gpuPercent != 0 for model in loaded)

    def _test_model(self, model: str) -> Finding | None:
        alone = replace(self.conversation, send=self._send_alone)
        judgement = _ask_alone(alone, model)
        reply = judgement.pair.candidate
        if judgement.outcome is Outcome.UNREACHABLE or reply.status in (401, 403, 429):
            return conclude_probe(self.conversation.probe, judgement, self._advise(model))
        if judgement.outcome is Outcome.PASSED:
            fault = _read(alone, model, judgement)
        elif rejects_api(reply):
            self.obstacles[model] = "of an unknown kind"
            return None if model in self.added else self._ask_stable(model, None)
        else:
            fault = Finding(Answer.NO, judgement.reason)
        if fault is None:
            self.answered.append(model)
            return None
        fault = replace(fault, description=f"{fault.description}; {self._advise(model)}")
        if self.conversation.listed[0].is_recorded:  # an unknown result would only prolong the downtime
            if model in self.added:
                return replace(fault, answer=Answer.NO)
            self.obstacles[model] = "it fails, and stable was never seen to load it"
            return None
        return fault if model in self.added else self._ask_stable(model, fault)

    def _ask_stable(self, model: str, fault: Finding | None) -> Finding | None:
        """Find out whether a model's fault is the candidate's own."""
        listing = self.conversation.listed[0]
        both = replace(self.conversation, send=self._send)
        judgement = both.ask_model(model)
        if judgement.outcome in (Outcome.FAILED, Outcome.UNREACHABLE):
            return conclude_probe(self.conversation.probe, judgement)
        stable = judgement.pair.stable
        if stable.withheld or stable.is_stand_in or stable.ending is not Ending.COMPLETE:
            return fault and replace(fault, answer=Answer.UNKNOWN, is_broken=True)
        if judgement.outcome is Outcome.PASSED:
            self.answered.append(model)
            return _read(both, model, judgement)
        if model in listing.models[:1]:  # the newest, which this revision may have put into a shared store
            return fault and replace(fault, answer=Answer.UNKNOWN)
        self.obstacles.setdefault(model, "broken on stable too")
        return None

    def _advise(self, model: str) -> str:
        probe = self.conversation.probe
        ignored = json.dumps([*probe.ignored_models, excerpt(model)], ensure_ascii=False)
        return f"if no client needs this model, {advise_setting(probe, f'ignoredModels: {ignored}')}"

    def _send_alone(self, stable_call: Call, candidate_call: Call) -> Pair:
        return self._send(replace(stable_call, is_skipped=True), candidate_call)

    def _send(self, stable_call: Call, candidate_call: Call) -> Pair:
        pair = self.conversation.send(stable_call, replace(candidate_call, is_for_suspect=True))
        self.seconds += max(reply.seconds for reply in pair)
        return pair


def _ask_alone(alone: Conversation, model: str) -> Judgement:
    """Stop at the first server error, because Ollama still embeds with a model that fails to chat."""
    faults = []
    for request in built_in_requests(model):
        judgement = alone.ask(request, model)._replace(api=request.api)
        reply = judgement.pair.candidate
        if judgement.outcome is not Outcome.BOTH_FAIL:
            return judgement
        if not rejects_api(reply):
            problem = describe_problem(request, without_varying_text(reply))
            faults.append(judgement._replace(reason=f"{request.name}: the candidate {problem}"))
            if _CANNOT_GENERATE not in reply.error and not _VECTOR_NAME.search(model):
                break
    return faults[0] if faults else judgement


def _read(conversation: Conversation, model: str, served: Judgement) -> Finding | None:
    reader = Reader(conversation.probe, conversation.send_once, conversation.nonce)
    found = reader.read(model, served.api, served.pair, with_long_prompt=False)
    return found and replace(found, fails_most_requests=False)
