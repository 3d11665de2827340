"""Test a candidate that lists the right models, in the order of `stages`. No I/O.

`extra_models` tests the models that only the candidate can answer. For the others, `conversation` tests that
it serves each request, and then each model's answers are compared with stable's.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.policy.probe import Api
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.checks.probe.changed_answers import AnswerComparer
from gitops_rollout.checks.probe.client_defaults import DEFAULTS_REQUEST, compare_defaults
from gitops_rollout.checks.probe.context_length import ContextComparer
from gitops_rollout.checks.probe.conversation import (
    MAX_MODELS,
    Call,
    Conversation,
    Judgement,
    Outcome,
    Stopped,
    conclude_probe,
    conclude_start,
    describe_garbage,
    rejects_api,
)
from gitops_rollout.checks.probe.extra_models import ExtraModels, choose_compared, is_remote
from gitops_rollout.checks.probe.form_comparison import FormComparer
from gitops_rollout.checks.probe.full_context import FullContextComparer, ReadPrompt
from gitops_rollout.checks.probe.left_out import NO_TIME, OptionalTest
from gitops_rollout.checks.probe.promises import ESSENTIAL, OPTIONS, PromiseComparer
from gitops_rollout.checks.probe.reading import LONG_PROMPTS, Reader, choose_limit
from gitops_rollout.checks.probe.replies import Pair, Withheld, excerpt
from gitops_rollout.checks.probe.sampling import SAMPLING_REQUEST, has_lost_sampling
from gitops_rollout.checks.probe.scored_answers import SCORED_REQUESTS
from gitops_rollout.checks.probe.stages import OnStage, Stage
from gitops_rollout.checks.probe.vector_comparison import VectorComparer
from gitops_rollout.planner.state.facts import Answer, Finding

_MAX_NAMED = 32
_MAX_CHANGES = 3
_MAX_DEFAULTS = 4
_MAX_SHAPE_SECONDS = 600
"""These requests have a budget of their own, so they displace no later test."""
_SHAPE_REQUESTS = (*SCORED_REQUESTS, DEFAULTS_REQUEST.name, SAMPLING_REQUEST.name)


class Examination:
    """The tests of a candidate that lists the right models. A failure wins over an unknown result."""

    def __init__(
        self,
        conversation: Conversation,
        models: Sequence[str],
        added: Sequence[str],
        on_stage: OnStage | None,
    ) -> None:
        self.on_stage = on_stage
        self.begun: set[Stage] = set()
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
            left_out=conversation.left_out,
        )
        self.comparer = AnswerComparer(self.conversation, with_long_prompts=False)
        self.answered: dict[str, Judgement] = {}
        self.read: dict[str, str] = {}
        """The models whose answers were read, each with the reason if its vectors could not be compared."""
        self.may_serve_early = False
        self.undecided: list[Finding] = []
        self.needs_overtime = False
        self.promises: PromiseComparer | None = None
        self.long_prompt: ReadPrompt | None = None
        self.shape_seconds = 0.0

    def run(self) -> Finding:
        compared = choose_compared(self.conversation, self.models)
        if not compared:
            return Finding(Answer.UNKNOWN, "no model that could be tested is loaded")
        self.begin(Stage.FIRST_ANSWERS)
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
        self.may_serve_early = not self.undecided and all(
            served.api.generates for served in self.answered.values()
        )
        found = self._read_answers()
        if self.undecided and not (found and found.answer is Answer.NO):
            return self.undecided[0]
        return found or self._pass()

    def begin(self, stage: Stage) -> None:
        if self.on_stage is None or stage in self.begun:
            return
        self.begun.add(stage)
        later = tuple(other for other in Stage if other not in self.begun and self._is_due(other))
        self.on_stage(stage, later, self._summarize_answers())

    def _is_due(self, stage: Stage) -> bool:
        # Until a model has answered, it is taken for a chat model.
        apis = {served.api for served in self.answered.values()} or {Api.CHAT}
        conditions = {
            Stage.OWN_REQUESTS: bool(self.probe.requests),
            Stage.LOAD_TEST: self.probe.load_test,
            Stage.VECTORS: not all(api.generates for api in apis),
            Stage.DEFAULTS: Api.CHAT in apis,
            Stage.FORM: Api.CHAT in apis,
        }
        return conditions.get(stage, any(api.generates for api in apis))

    @property
    def _is_suspect(self) -> bool:
        comparers = (self.reader, self.forms, self.promises)
        return self.needs_overtime or any(comparer and comparer.is_suspicious for comparer in comparers)

    def _send(self, stable_call: Call, candidate_call: Call) -> Pair:
        has_users = self.conversation.circumstances.has_users
        trial_seconds = self.promises.seconds if self.promises else 0
        call = replace(
            candidate_call,
            is_for_stable=has_users,
            is_for_suspect=self._is_suspect,
            extra_seconds=self.extra.seconds + trial_seconds + min(self.shape_seconds, _MAX_SHAPE_SECONDS),
        )
        pair = self.send(stable_call, call)
        request = stable_call.request
        if request and request.name in _SHAPE_REQUESTS:
            self.shape_seconds += max(reply.seconds for reply in pair)
        if has_users and call.is_read and pair.candidate.withheld is Withheld.NOT_LOADED:
            raise Stopped  # its clients have turned to another model
        return pair

    def _ask_models(self, models: Sequence[str]) -> Finding | None:
        for model in models:
            judgement = self.conversation.ask_model(model)
            if judgement.pair.candidate.withheld is Withheld.NOT_LOADED:
                continue
            if not self.answered and (found := conclude_start(self.conversation, judgement)):
                if found.answer is Answer.NO or found.is_measuring:
                    return found
                self.undecided.append(found)
            elif judgement.outcome is Outcome.PASSED:
                self.answered[model] = judgement
                if found := self.context.compare_reports(model, judgement.api):
                    return found
            elif judgement.outcome is not Outcome.BOTH_FAIL:
                is_dead = judgement.never_served and not self.answered
                return replace(conclude_probe(self.probe, judgement), fails_most_requests=is_dead)
            elif not all(map(rejects_api, judgement.pair)):
                remedy = "fix the engine, or list the model under ignoredModels"
                self.undecided.append(conclude_probe(self.probe, judgement, remedy))
        return None

    def _ask_own_requests(self, default_model: str) -> Finding | None:
        for request in self.probe.requests:
            self.begin(Stage.OWN_REQUESTS)
            named = replace(request, name=f"request {request.name}")
            judgement = self.conversation.ask(named, request.model or default_model, reads=True)
            if judgement.pair.candidate.withheld is Withheld.NOT_LOADED:
                continue  # this pod has clients; the candidate gets the request while it has none
            if judgement.outcome is Outcome.BOTH_FAIL:
                remedy = f"correct it in ProbeRequests {self.probe.requests_name}"
                self.undecided.append(conclude_probe(self.probe, judgement, remedy))
            elif judgement.outcome is not Outcome.PASSED:
                return conclude_probe(self.probe, judgement)
        return None

    def _read_answers(self) -> Finding | None:
        """Read answers for as long as there is time. The first model that generates gets the long prompt."""
        answered = self.answered
        first = next((model for model in answered if answered[model].api.generates), "")
        suspects_first = sorted(answered, key=lambda model: not describe_garbage(answered[model].pair))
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
        self.needs_overtime = bool(describe_garbage(served.pair))
        if not served.api.generates:
            return self._compare_vectors(model, served.api)
        self.begin(Stage.QUESTIONS)
        sound = []
        self.reader.on_sound = lambda: sound.append(model)
        if found := self.reader.read(model, served.api, served.pair, with_long_prompt=False):
            return found
        self.read[model] = ""
        if found := self._compare_shapes(model, served, is_sound=bool(sound)):
            return found
        found = self._read_long(model, served, with_long_prompt=with_long_prompt)
        if found or served.api is not Api.CHAT:
            return found
        self.begin(Stage.FORM)
        return self.forms.compare(model, served.pair)

    def _compare_shapes(self, model: str, served: Judgement, *, is_sound: bool) -> Finding | None:
        """Ask as applications do. Only then may a sound candidate end a downtime."""
        is_due = not self.conversation.circumstances.is_repeated
        self.begin(Stage.SCORED)
        if is_due and (found := self.comparer.compare_short(model, served)):
            return found
        promises = None
        if is_due and self.promises is None and served.has_stable:
            promises = self.promises = PromiseComparer(self.conversation, model, served, self.reader.changes)
        if promises and (found := promises.compare(ESSENTIAL)):
            return found
        if is_sound and self.may_serve_early and self.conversation.on_sound:
            self.conversation.on_sound()
        if promises and self.probe.compare_answers:
            promises.compare(OPTIONS)
        # Adapters share the server's defaults, and each such request is long.
        if not is_due or served.api is not Api.CHAT or len(self.read) > _MAX_DEFAULTS:
            return None
        self.begin(Stage.DEFAULTS)
        if self.probe.compare_answers and has_lost_sampling(self.conversation, model):
            self.reader.changes.append(
                f"{excerpt(model)} always gives the same answer at temperature 1, unlike stable"
            )
        return compare_defaults(self.conversation, model, self.reader.warnings)

    def _read_long(self, model: str, served: Judgement, *, with_long_prompt: bool) -> Finding | None:
        self.begin(Stage.LONG_PROMPTS)
        if with_long_prompt and (found := self.reader.read_long(model, served.api, served.pair)):
            return found
        if with_long_prompt and (padding := self.reader.refused_padding):
            # Behind a gateway, only this shows a shorter context.
            is_known = self.probe.context_length or self.context.is_shortened(model)
            notes = self.reader.warnings if is_known else self.reader.changes
            notes.append(f"{padding} tokens fit only stable's context")
        if self.reader.padding:
            self.long_prompt = ReadPrompt(model, served.api, self.reader.padding, self.reader.reading_seconds)
        elif with_long_prompt and served.has_stable:
            self.conversation.left_out[OptionalTest.FULL_CONTEXT] = "no long prompt was read"
        limit = choose_limit(self.probe, served.api, served.pair)
        return self.context.compare_prompts(model, served.api, self.reader.padding, limit)

    def _compare_vectors(self, model: str, api: Api) -> Finding | None:
        self.begin(Stage.VECTORS)
        conversation = self.conversation
        is_settled = conversation.has_other_weights or conversation.circumstances.is_repeated
        longest = 0 if is_settled else self.probe.context_length or None
        context = self.context.contexts.get(model, 0)
        vectors = VectorComparer(self.probe, conversation.send_once, model, context, longest)
        found = vectors.compare(api)
        self.reader.add_vectors(vectors)
        self.read[model] = vectors.obstacle
        return found

    def _pass(self) -> Finding:
        self.needs_overtime = True
        # Both revisions must get the very same text here, so a shared cache would hide their difference.
        is_long = self.long_prompt is not None and self.long_prompt.padding > min(LONG_PROMPTS)
        self.comparer.with_long_prompts = is_long and not self.conversation.circumstances.shares_cache
        if self.conversation.circumstances.is_repeated:
            return self._describe_reading()
        if found := self.comparer.compare_remaining(self.answered) or self._fill_context():
            return found
        finding = self._add_uncompared(self._summarize_answers())
        return replace(finding, untested=self._describe_untested(finding))

    def _fill_context(self) -> Finding | None:
        """This comes last, because it may exhaust the candidate's memory."""
        if self.long_prompt is None or self.reader.refused_padding:
            return None
        try:
            comparer = FullContextComparer(
                self.conversation, self.context, self.long_prompt, self.reader.changes
            )
            return comparer.compare()
        except Stopped:
            self.conversation.left_out[OptionalTest.FULL_CONTEXT] = NO_TIME
            return None

    def _describe_untested(self, finding: Finding) -> str:
        """Name the models that a person must accept: those without an answer, and those not compared."""
        extra, conversation = self.extra, self.conversation
        gaps = {
            model: f"not tested ({extra.obstacles.get(model) or self._why_unanswered(model)})"
            for model in (*extra.added, *self.models)
            if model not in self.answered and model not in extra.answered and not is_remote(model)
        }
        # Without a stable, or with other weights, sound answers are all that can be asked for.
        has_baseline = not conversation.listed[0].is_stand_in and not conversation.has_other_weights
        for model, why in finding.uncompared if has_baseline and self.probe.compare_answers else ():
            if not is_remote(model):
                gaps.setdefault(model, f"not compared ({why})")
        by_gap: dict[str, list[str]] = {}
        for model, gap in gaps.items():
            by_gap.setdefault(gap, []).append(excerpt(model))
        return "; ".join(f"{first_few(names)} {gap}" for gap, names in by_gap.items())

    def _summarize_answers(self) -> Finding:
        return self.comparer.report(self._describe_reading(), self.answered)

    def _describe_reading(self) -> Finding:
        changes = (*self.reader.changes, *self.forms.changes)
        warnings = (
            *changes[:_MAX_CHANGES],
            *_shorten(self.reader.warnings),
            *_shorten(self.context.warnings),
        )
        return Finding(
            Answer.YES,
            "; ".join((*warnings, self._summarize(len(self.probe.requests)))),
            answers=tuple(self.reader.samples),
            requests=len(self.answered) + len(self.extra.answered),
            vectors_changed=self.reader.vectors_changed,
            answers_changed=bool(changes) and not self.conversation.has_other_weights,
        )

    def _add_uncompared(self, finding: Finding) -> Finding:
        """Name each of stable's models whose answers were not compared, before the rest of the result."""
        stable = self.conversation.listed[0]
        if stable.is_stand_in or stable.is_for_record:
            return finding
        for model in self.models:
            served = self.answered.get(model)
            if served is None:
                finding = finding.with_uncompared(model, self._why_unanswered(model))
            elif not served.api.generates and (obstacle := self.read.get(model, "no time was left")):
                finding = finding.with_uncompared(model, obstacle)
        by_reason: dict[str, list[str]] = {}
        for model, reason in finding.uncompared:
            # The summary names an untested model already.
            if model in self.answered or self.probe.is_standalone:
                by_reason.setdefault(reason, []).append(excerpt(model))
        notes = (f"answers not compared for {first_few(names)}: {why}" for why, names in by_reason.items())
        return replace(finding, description="; ".join((*notes, finding.description)))

    def _why_unanswered(self, model: str) -> str:
        stable, candidate = self.conversation.listed
        if model in stable.unloaded:
            return "stable has not loaded it"
        if self.conversation.new_name(model) in candidate.unloaded:
            return "the candidate has not loaded it"
        is_beyond = model in self.models[MAX_MODELS:]
        return "too many models" if is_beyond else "it answers no request to chat, complete, embed or rerank"

    def _summarize(self, requests: int) -> str:
        extra = self.extra
        answered = (*extra.answered, *self.answered)
        summary = summarize_models((*extra.added, *self.models), answered, requests, extra.obstacles)
        alone = first_few([*map(excerpt, extra.answered)])
        return f"{summary}; tested without stable: {alone}" if alone else summary


def _shorten(warnings: Sequence[str]) -> Sequence[str]:
    """Keep the last, which says if time ran out."""
    if len(warnings) <= 3:
        return warnings
    return (*warnings[:2], plural(len(warnings) - 3, "more warning"), warnings[-1])


def summarize_models(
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
