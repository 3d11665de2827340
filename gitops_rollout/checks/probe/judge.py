"""The sequence of one probe, from the list of models to its verdict. No I/O."""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.policy.probe import Api, Probe, ProbeRequest
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.conversation import (
    Conversation,
    Judgement,
    Outcome,
    Send,
    conclude_probe,
    conclude_start,
    describe_loss,
    lost_models,
)
from gitops_rollout.checks.probe.examination import Examination, summarize_models
from gitops_rollout.checks.probe.left_out import summarize_left_out
from gitops_rollout.checks.probe.load_requests import SendBatch, add_load_test
from gitops_rollout.checks.probe.rate_limit import RateLimited
from gitops_rollout.checks.probe.remedies import choose_remedies
from gitops_rollout.checks.probe.replies import Reply, excerpt
from gitops_rollout.checks.probe.stages import OnStage, Stage
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.inconclusive import Inconclusive

_ONLY_LISTS = "only the lists of models were compared, because its decode pods need a prefill pod to answer"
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
    circumstances: Circumstances | None = None,
    send_batch: SendBatch | None = None,
    on_stage: OnStage | None = None,
) -> Finding:
    """Probe a candidate. The answer is YES if it passes, NO if it fails, and else UNKNOWN with the remedy.

    `nonce` makes the prompts unique, so that no prefix cache has them. `may_be_loading` means that the pod
    is Ready without proof that its model is loaded. `lists_only` is for pods that cannot answer alone.
    `on_sound` is called once every request has passed and the first answers are sound, before the slow tests.
    """
    conversation = Conversation(probe, send, nonce, on_sound, circumstances=circumstances or Circumstances())
    try:
        finding = _probe(
            conversation, send_batch, on_stage, may_be_loading=may_be_loading, lists_only=lists_only
        )
    except RateLimited as error:
        return Finding(Answer.UNKNOWN, str(error))
    left_out = tuple(conversation.left_out.items())
    if finding.answer is not Answer.YES or not left_out:
        return finding
    # The command lists them apart from its summary.
    summary = "" if probe.is_standalone else f"; {summarize_left_out(left_out)}"
    return replace(finding, description=finding.description + summary, left_out=left_out)


def _probe(
    conversation: Conversation,
    send_batch: SendBatch | None,
    on_stage: OnStage | None,
    *,
    may_be_loading: bool,
    lists_only: bool,
) -> Finding:
    probe = conversation.probe
    send = conversation.send
    listing = conversation.ask(ProbeRequest("the list of models", Api.MODELS))
    stable, candidate = listing.pair
    if listing.outcome is Outcome.FAILED and candidate.models and not lists_only:
        lost = conversation.try_lost_names(listing.pair)
        reason = f"the list of models: the candidate {describe_loss(probe, lost, listing.pair)}"
        listing = (
            Judgement(Outcome.FAILED, listing.pair, reason)
            if lost
            else Judgement(Outcome.PASSED, listing.pair)
        )
    if may_be_loading and listing.outcome is Outcome.FAILED and _looks_unloaded(candidate):
        reason = f"{listing.reason}; it may still be loading. Add a readinessProbe"
        return Finding(Answer.UNKNOWN, reason, is_measuring=True)
    if listing.outcome is not Outcome.PASSED:
        finding = conclude_start(conversation, listing)
        finding = finding or conclude_probe(probe, listing, choose_remedies(probe).no_list)
        has_other_api = finding.answer is Answer.UNKNOWN and candidate.status in (404, 405)
        cause = Inconclusive.NO_VERDICT if has_other_api else None
        return replace(
            finding, fails_most_requests=listing.never_served and not finding.is_measuring, inconclusive=cause
        )
    # A stable without models is broken, and must not keep its fix from being tested.
    models = conversation.required_models(stable if stable.models else candidate)
    if not models:
        return Finding(Answer.UNKNOWN, "no model is listed that ignoredModels leaves to be tested")
    if lists_only:
        return Finding(Answer.YES, summarize_models(models, (), 0, {}), untested=_ONLY_LISTS)
    if not stable.models:
        conversation = replace(conversation, send=lambda old, new: send(replace(old, is_skipped=True), new))
    unlisted = lost_models(probe, listing.pair)
    known = {*models, *map(conversation.new_name, models)}
    if unlisted and len(candidate.base_models) == 1:  # it answers under stable's name
        known.update(candidate.base_models)
    added = [model for model in conversation.required_models(candidate) if model not in known]
    examination = Examination(conversation, models, added, on_stage)
    finding = examination.run()
    if finding.answer is Answer.YES and probe.load_test and send_batch is not None:
        examination.begin(Stage.LOAD_TEST)
        finding = add_load_test(finding, conversation, examination.answered, send_batch)
    if finding.answer is Answer.YES and unlisted:
        note = f"it answers for {first_few([*map(excerpt, unlisted)])}, which it no longer lists"
        return replace(finding, description=f"{finding.description}; {note}")
    return finding


def _looks_unloaded(listing: Reply) -> bool:
    """While the model loads, vLLM does not answer, llama.cpp answers 503, and a frontend lists nothing."""
    return not listing.models and listing.status not in (401, 403, 404)
