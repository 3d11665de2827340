"""The sequence of one probe, from the list of models to its verdict. No I/O.

`_conversation` tests that the candidate serves each request. Then `reading` compares its answers to the
built-in questions.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from gitops_rollout.api.policy.probe import Api, Probe, ProbeRequest
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.probe._conversation import (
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
from gitops_rollout.probe._form_comparison import FormComparer
from gitops_rollout.probe.reading import Reader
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


def run_probe(  # noqa: PLR0913  # all but two are optional keywords
    probe: Probe,
    send: Send,
    *,
    nonce: str = "",
    may_be_loading: bool = False,
    lists_only: bool = False,
    on_sound: Callable[[], None] | None = None,
) -> Finding:
    """Probe a candidate. The answer is YES if it passes, NO if it fails, and else UNKNOWN with the remedy.

    `nonce` makes the prompts unique, so that no prefix cache has them. `may_be_loading` means that the pod
    is Ready without proof that its model is loaded. `lists_only` is for pods that cannot answer alone.
    `on_sound` is called once every request has passed and the first answers are sound, before the slow tests.
    """
    conversation = _Conversation(probe, send, nonce, on_sound)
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
        finding = _conclude(listing, "repair stable, or remove the probe if it has no OpenAI-style API")
        return replace(finding, fails_most_requests=listing.never_served)
    # A stable without models is broken, and must not keep its fix from being tested.
    models = conversation.required_models(stable if stable.models else candidate)
    if not models:
        return Finding(Answer.UNKNOWN, "no model is listed that ignoredModels leaves to be tested")
    if lists_only:
        return Finding(Answer.YES, _summarize(models, (), 0))
    # An engine that loads models on demand is tested with those that stable's clients use.
    called = [model for model in models if model not in stable.unloaded] or models[:1]
    finding = _test_models(conversation, models, called)
    if finding.answer is Answer.YES and (unlisted := _lost_models(probe, listing.pair)):
        note = f"it answers for {first_few([*map(excerpt, unlisted)])}, which it no longer lists"
        return replace(finding, description=f"{finding.description}; {note}")
    return finding


def _test_models(conversation: "_Conversation", models: Sequence[str], called: Sequence[str]) -> Finding:
    """Send the built-in requests, then the user's. A failure ends this, and wins over an unknown result."""
    probe = conversation.probe
    answered: dict[str, Judgement] = {}
    undecided = []
    for model in called[:MAX_MODELS]:
        judgement = conversation.ask_model(model)
        if judgement.outcome is Outcome.PASSED:
            answered[model] = judgement
        elif judgement.outcome is not Outcome.BOTH_FAIL:
            return replace(_conclude(judgement), fails_most_requests=judgement.never_served and not answered)
        elif not all(map(_rejects_api, judgement.pair)):
            undecided.append(_conclude(judgement, "fix the engine, or list the model under ignoredModels"))
    for request in probe.requests:
        named = replace(request, name=f"request {request.name}")
        judgement = conversation.ask(named, request.model or called[0], reads=True)
        if judgement.pair.candidate.withheld is Withheld.NOT_LOADED:
            continue  # stable is being recorded, and the candidate will get the request alone
        if judgement.outcome is Outcome.BOTH_FAIL:
            undecided.append(_conclude(judgement, f"correct it in ProbeRequests {probe.requests_name}"))
        elif judgement.outcome is not Outcome.PASSED:
            return _conclude(judgement)
    # Changed vectors need a person's consent before any traffic.
    if undecided or not all(judgement.api.generates for judgement in answered.values()):
        conversation = replace(conversation, on_sound=None)
    read = _read_answers(conversation, answered, _summarize(models, [*answered], len(probe.requests)))
    return undecided[0] if undecided and read.answer is not Answer.NO else read


def _read_answers(conversation: "_Conversation", answered: dict[str, Judgement], summary: str) -> Finding:
    """Read each model's answers for as long as there is time. Only the first gets the long prompt."""

    def is_suspect() -> bool:
        return reader.is_suspicious or forms.is_suspicious or bool(_describe_garbage(served.pair))

    def send(stable_call: Call, candidate_call: Call) -> Pair:
        return conversation.send(stable_call, replace(candidate_call, is_for_suspect=is_suspect()))

    ask = replace(conversation, send=send).send_once
    reader: Reader = Reader(conversation.probe, ask, conversation.nonce)
    reader.on_sound = conversation.on_sound or reader.on_sound
    forms: FormComparer = FormComparer(conversation.probe, ask, reader.warnings)
    first = next(iter(answered), "")
    suspects_first = sorted(answered, key=lambda model: not _describe_garbage(answered[model].pair))
    for index, model in enumerate(suspects_first):
        served = answered[model]
        try:
            if found := reader.read(model, served.api, served.pair, with_long_prompt=model == first):
                return found
            if served.api is Api.CHAT and (found := forms.compare(model, served.pair)):
                return found
        except Stopped:
            if found := forms.conclude():
                return found
            if is_suspect():
                raise
            unread = first_few([*map(excerpt, suspects_first[index:])])
            reader.warnings.append(f"no time was left to read the answers of {unread}")
            break
    warnings = reader.warnings[:2]
    if more := reader.warnings[2:]:
        warnings.append(plural(len(more), "more warning"))
    return Finding(
        Answer.YES,
        "; ".join((*warnings, summary)),
        samples=tuple(reader.samples),
        requests=len(answered),
        vectors_changed=reader.vectors_changed,
    )


def _looks_unloaded(listing: Reply) -> bool:
    """While the model loads, vLLM does not answer, llama.cpp answers 503, and a frontend lists nothing."""
    return not listing.models and listing.status not in (401, 403, 404)


def _summarize(models: Sequence[str], answered: Sequence[str], requests: int) -> str:
    parts = [f"lists {plural(len(models), 'model')}", f"answers for {len(answered)}"]
    parts += [f"passes {plural(requests, 'request')}"] if requests else []
    untested = [excerpt(model) for model in models if model not in answered]
    return f"the candidate {', '.join(parts)}" + (f"; not tested: {first_few(untested)}" if untested else "")
