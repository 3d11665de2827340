"""The sequence of one probe, from the list of models to its verdict. No I/O.

`extra_models` tests the models that only the candidate can answer. For the others, `conversation` tests
that it serves each request. Then `reading`, `context_length` and `form_comparison` compare it with stable.
`changed_answers` and `load_requests` come last.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.policy.probe import Api, Probe, ProbeRequest
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.probe.changed_answers import AnswerComparer
from gitops_rollout.probe.circumstances import Circumstances
from gitops_rollout.probe.context_length import ContextComparer
from gitops_rollout.probe.conversation import (
    MAX_MODELS,
    Call,
    Judgement,
    Outcome,
    Send,
    Stopped,
    _conclude,
    _Conversation,
    _describe_garbage,
    _describe_loss,
    _lost_models,
    _rejects_api,
    describe_problem,
    is_ignored,
    is_sound,
    judge_request,
)
from gitops_rollout.probe.extra_models import ExtraModels, choose_compared
from gitops_rollout.probe.form_comparison import FormComparer
from gitops_rollout.probe.load_requests import SendBatch, add_load_test
from gitops_rollout.probe.reading import _LONG_PROMPTS, Reader, _choose_limit
from gitops_rollout.probe.remedies import choose_remedies
from gitops_rollout.probe.replies import Pair, Reply, Withheld, excerpt
from gitops_rollout.rollout.state.facts import Answer, Finding

__all__ = [
    "MAX_MODELS",
    "MIN_KEY_LENGTH",
    "Call",
    "Judgement",
    "Outcome",
    "Send",
    "Stopped",
    "describe_problem",
    "is_ignored",
    "is_sound",
    "judge_request",
    "run_probe",
]

MIN_KEY_LENGTH = 8
"""A shorter API key may be part of a model's name or of an answer by chance."""
_MAX_NAMED = 32


def run_probe(  # noqa: PLR0913  # all but two are optional keywords
    probe: Probe,
    send: Send,
    *,
    nonce: str = "",
    may_be_loading: bool = False,
    lists_only: bool = False,
    on_sound: Callable[[], None] | None = None,
    circumstances: Circumstances | None = None,
    send_batch: SendBatch | None = None,
) -> Finding:
    """Probe a candidate. The answer is YES if it passes, NO if it fails, and else UNKNOWN with the remedy.

    `nonce` makes the prompts unique, so that no prefix cache has them. `may_be_loading` means that the pod
    is Ready without proof that its model is loaded. `lists_only` is for pods that cannot answer alone.
    `on_sound` is called once every request has passed and the first answers are sound, before the slow tests.
    """
    conversation = _Conversation(probe, send, nonce, on_sound, circumstances=circumstances or Circumstances())
    listing = conversation.ask(ProbeRequest("the list of models", Api.MODELS))
    stable, candidate = listing.pair
    if listing.outcome is Outcome.FAILED and candidate.models and not lists_only:
        lost = conversation.try_lost_names(listing.pair)
        reason = f"the list of models: the candidate {_describe_loss(probe, lost, listing.pair)}"
        listing = (
            Judgement(Outcome.FAILED, listing.pair, reason)
            if lost
            else Judgement(Outcome.PASSED, listing.pair)
        )
    if may_be_loading and listing.outcome is Outcome.FAILED and _looks_unloaded(candidate):
        return Finding(Answer.UNKNOWN, f"{listing.reason}; it may still be loading. Add a readinessProbe")
    if listing.outcome is not Outcome.PASSED:
        finding = _conclude(probe, listing, choose_remedies(probe).no_list)
        return replace(finding, fails_most_requests=listing.never_served)
    # A stable without models is broken, and must not keep its fix from being tested.
    models = conversation.required_models(stable if stable.models else candidate)
    if not models:
        return Finding(Answer.UNKNOWN, "no model is listed that ignoredModels leaves to be tested")
    if lists_only:
        return Finding(Answer.YES, _summarize(models, (), 0, {}))
    if not stable.models:
        conversation = replace(conversation, send=lambda old, new: send(replace(old, is_skipped=True), new))
    unlisted = _lost_models(probe, listing.pair)
    known = {*models, *map(conversation.new_name, models)}
    if unlisted and len(candidate.base_models) == 1:  # it answers under stable's name
        known.update(candidate.base_models)
    added = [model for model in conversation.required_models(candidate) if model not in known]
    examination = _Examination(conversation, models, added)
    finding = examination.run()
    if finding.answer is Answer.YES and probe.load_test and send_batch is not None:
        finding = add_load_test(finding, conversation, examination.answered, send_batch)
    if finding.answer is Answer.YES and unlisted:
        note = f"it answers for {first_few([*map(excerpt, unlisted)])}, which it no longer lists"
        return replace(finding, description=f"{finding.description}; {note}")
    return finding


class _Examination:
    """The tests of a candidate that lists the right models. A failure wins over an unknown result."""

    def __init__(self, conversation: _Conversation, models: Sequence[str], added: Sequence[str]) -> None:
        self.send = conversation.send
        self.probe = conversation.probe
        self.models = models
        self.extra = ExtraModels(conversation, added)
        self.conversation = replace(conversation, send=self._send)
        self.context = ContextComparer(self.conversation)
        self.reader = Reader(self.probe, self.conversation.send_once, conversation.nonce)
        self.reader.max_padding = conversation.circumstances.max_padding
        self.forms = FormComparer(
            self.probe,
            self.conversation.send_once,
            self.reader.warnings,
            spares_schema=conversation.circumstances.spares_schema,
        )
        self.answered: dict[str, Judgement] = {}
        self.undecided: list[Finding] = []
        self.needs_overtime = False
        self.longest_prompt = 0

    def run(self) -> Finding:
        compared = choose_compared(self.conversation, self.models)
        if not compared:
            return Finding(Answer.UNKNOWN, "no model that could be tested is loaded")
        try:
            # The models that clients use come last, so that they stay loaded.
            found = self.extra.test([model for model in self.models if model not in compared])
            if found and found.answer is Answer.UNKNOWN:
                self.undecided.append(found)
                found = None
            found = found or self._ask_models(compared[:MAX_MODELS]) or self._ask_own_requests(compared[0])
        except Stopped:
            if self.answered.keys() >= {*compared[:MAX_MODELS]}:
                raise
            return Finding(Answer.UNKNOWN, f"no time was left: {self._summarize(0)}; write ignoredModels")
        if found:
            return found
        # Changed vectors need a person's consent before any traffic.
        if not self.undecided and all(judgement.api.generates for judgement in self.answered.values()):
            self.reader.on_sound = self.conversation.on_sound or self.reader.on_sound
        found = self._read_answers()
        if self.undecided and not (found and found.answer is Answer.NO):
            return self.undecided[0]
        return found or self._compare_answers(self._pass())

    def _compare_answers(self, passed: Finding) -> Finding:
        if not self.probe.compare_answers:
            return passed
        self.needs_overtime = True
        # Both revisions must get the very same text here, so a shared cache would hide their difference.
        is_long = (
            self.longest_prompt > min(_LONG_PROMPTS) and not self.conversation.circumstances.shares_cache
        )
        comparer = AnswerComparer(self.conversation, with_long_prompts=is_long)
        return comparer.add_to(passed, self.answered)

    @property
    def _is_suspect(self) -> bool:
        return self.reader.is_suspicious or self.forms.is_suspicious or self.needs_overtime

    def _send(self, stable_call: Call, candidate_call: Call) -> Pair:
        has_users = self.conversation.circumstances.has_users
        call = replace(
            candidate_call,
            is_for_stable=has_users,
            is_for_suspect=self._is_suspect,
            extra_seconds=self.extra.seconds,
        )
        pair = self.send(stable_call, call)
        if has_users and call.is_read and pair.candidate.withheld is Withheld.NOT_LOADED:
            raise Stopped  # its clients have turned to another model
        return pair

    def _ask_models(self, models: Sequence[str]) -> Finding | None:
        for model in models:
            judgement = self.conversation.ask_model(model)
            if judgement.pair.candidate.withheld is Withheld.NOT_LOADED:
                continue
            if judgement.outcome is Outcome.PASSED:
                self.answered[model] = judgement
                if found := self.context.compare_reports(model):
                    return found
            elif judgement.outcome is not Outcome.BOTH_FAIL:
                is_dead = judgement.never_served and not self.answered
                return replace(_conclude(self.probe, judgement), fails_most_requests=is_dead)
            elif not all(map(_rejects_api, judgement.pair)):
                remedy = "fix the engine, or list the model under ignoredModels"
                self.undecided.append(_conclude(self.probe, judgement, remedy))
        return None

    def _ask_own_requests(self, default_model: str) -> Finding | None:
        for request in self.probe.requests:
            named = replace(request, name=f"request {request.name}")
            judgement = self.conversation.ask(named, request.model or default_model, reads=True)
            if judgement.pair.candidate.withheld is Withheld.NOT_LOADED:
                continue  # this pod has clients; the candidate gets the request while it has none
            if judgement.outcome is Outcome.BOTH_FAIL:
                remedy = f"correct it in ProbeRequests {self.probe.requests_name}"
                self.undecided.append(_conclude(self.probe, judgement, remedy))
            elif judgement.outcome is not Outcome.PASSED:
                return _conclude(self.probe, judgement)
        return None

    def _read_answers(self) -> Finding | None:
        """Read answers for as long as there is time. The first model that generates gets the long prompt."""
        answered = self.answered
        first = next((model for model in answered if answered[model].api.generates), "")
        suspects_first = sorted(answered, key=lambda model: not _describe_garbage(answered[model].pair))
        for index, model in enumerate(suspects_first):
            try:
                if found := self._read_model(model, with_long_prompt=model == first):
                    return found
            except Stopped:
                if found := self.forms.conclude():
                    return found
                if self._is_suspect:
                    raise
                unread = first_few([*map(excerpt, suspects_first[index:])], _MAX_NAMED)
                self.reader.warnings.append(f"no time was left to read the answers of {unread}")
                break
        return None

    def _read_model(self, model: str, *, with_long_prompt: bool) -> Finding | None:
        served = self.answered[model]
        self.needs_overtime = bool(_describe_garbage(served.pair))
        found = self.reader.read(model, served.api, served.pair, with_long_prompt=with_long_prompt)
        if found is None and served.api.generates:
            self.longest_prompt = max(self.longest_prompt, self.reader.padding)
            limit = _choose_limit(self.probe, served.api, served.pair)
            found = self.context.compare_prompts(model, served.api, self.reader.padding, limit)
        if found is None and served.api is Api.CHAT:
            found = self.forms.compare(model, served.pair)
        return found

    def _pass(self) -> Finding:
        warnings = (*_shorten(self.reader.warnings), *_shorten(self.context.warnings))
        return Finding(
            Answer.YES,
            "; ".join((*warnings, self._summarize(len(self.probe.requests)))),
            answers=tuple(self.reader.samples),
            requests=len(self.answered) + len(self.extra.answered),
            vectors_changed=self.reader.vectors_changed,
        )

    def _summarize(self, requests: int) -> str:
        extra = self.extra
        answered = (*extra.answered, *self.answered)
        summary = _summarize((*extra.added, *self.models), answered, requests, extra.obstacles)
        alone = first_few([*map(excerpt, extra.answered)])
        return f"{summary}; tested without stable: {alone}" if alone else summary


def _shorten(warnings: Sequence[str]) -> Sequence[str]:
    """Keep the last, which says if time ran out."""
    if len(warnings) <= 3:
        return warnings
    return (*warnings[:2], plural(len(warnings) - 3, "more warning"), warnings[-1])


def _looks_unloaded(listing: Reply) -> bool:
    """While the model loads, vLLM does not answer, llama.cpp answers 503, and a frontend lists nothing."""
    return not listing.models and listing.status not in (401, 403, 404)


def _summarize(
    models: Sequence[str], answered: Sequence[str], requests: int, obstacles: Mapping[str, str]
) -> str:
    parts = [f"lists {plural(len(models), 'model')}", f"answers for {len(answered)}"]
    parts += [f"passes {plural(requests, 'request')}"] if requests else []
    untested: dict[str, list[str]] = {}
    for model in models:
        if model not in answered:
            untested.setdefault(obstacles.get(model, ""), []).append(excerpt(model))
    summary = f"the candidate {', '.join(parts)}"
    for obstacle, names in untested.items():
        summary += f"; not tested: {first_few(names, _MAX_NAMED)}" + (obstacle and f" ({obstacle})")
    return summary
