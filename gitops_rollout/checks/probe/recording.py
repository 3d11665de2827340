"""Record stable's answers before it stops, and replay them beside the candidate's. No I/O.

Both run the ordinary probe through a `Send` that calls one pod and returns its reply for both revisions.

The record in `rollout.yaml` has each request's status, token count and timing, the model names, the grades
and form of the built-in answers, the engine's own numbers, log-probabilities and a summary of the vectors. It
has no error message, and no name that seems to hold a credential. A record of an earlier release lacks some
requests, and the result names them.
"""

from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.probe import Api, Expectation, Probe, ProbeRequest
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.checks.probe.client_defaults import DEFAULTS_REQUEST, describe_defaults
from gitops_rollout.checks.probe.conversation import (
    MAX_MODELS,
    UNRECORDED,
    Call,
    Note,
    Send,
    built_in_requests,
    describe_problem,
    is_ignored,
    is_sound,
)
from gitops_rollout.checks.probe.dialect import read_token_limit
from gitops_rollout.checks.probe.distance import (
    REFUSED,
    ScoredAnswer,
    decode_answers,
    encode_answers,
    encode_texts,
)
from gitops_rollout.checks.probe.form import Mark, describe_form, find_case
from gitops_rollout.checks.probe.grading import Grade, grade_answer
from gitops_rollout.checks.probe.judge import MIN_KEY_LENGTH
from gitops_rollout.checks.probe.questions import QUESTIONS, RECALL_QUESTIONS, RECALL_TOPIC
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, describe_fault
from gitops_rollout.checks.probe.sampling import SAMPLING_REQUEST, identify_text
from gitops_rollout.checks.probe.scored_answers import SCORED_REQUESTS
from gitops_rollout.checks.probe.scored_prompts import PROMPTS, Prompt
from gitops_rollout.planner.state.stable_answers import (
    ModelReport,
    RecordedReading,
    RecordedReply,
    StableAnswers,
    fingerprint,
)

_MAX_NAMES = 128
_MAX_NAME_LENGTH = 256
_MAX_SAMPLED = 2
"""The readings whose text is stored: the first model's short and long prompts."""


@dataclass(frozen=True, slots=True)
class Recorder:
    """Keeps stable's fastest good reply to each request, or else its last."""

    call_stable: Send
    _replies: dict[str, tuple[ProbeRequest, Reply]] = field(default_factory=dict)
    _readings: dict[str, RecordedReading] = field(default_factory=dict)
    _reports: dict[str, ModelReport] = field(default_factory=dict)
    _refused_fields: dict[str, set[str]] = field(default_factory=dict, init=False)

    def send(self, call: Call, same_call: Call) -> Pair:
        if call.note:
            self._add_note(_identify(call), call.note)
            return Pair(Reply(), Reply())
        pair = self.call_stable(call, replace(same_call, is_for_stable=True))
        if call.request is not None and call.request.name != UNRECORDED:
            if call.is_read:
                self._add_reading(call, pair.stable)
            else:
                self._add_reply(_identify(call), call.request, pair.stable)
        self._reports.update((report.model, report) for report in pair.stable.reports)
        return Pair(replace(pair.stable, is_for_record=True), pair.candidate)

    def _add_note(self, identity: str, note: Note) -> None:
        reading = self._readings.get(identity) or RecordedReading(identity)
        self._readings[identity] = replace(reading, forms=(*reading.forms, f"{note.test}:{note.value}"))

    def _add_reply(self, identity: str, request: ProbeRequest, reply: Reply) -> None:
        if reply.refused_field:
            self._refused_fields.setdefault(identity, set()).add(reply.refused_field)
        _, earlier = self._replies.get(identity, (request, reply))
        if earlier.seconds < reply.seconds and is_sound(earlier) and not describe_problem(request, earlier):
            reply = earlier
        self._replies[identity] = (request, reply)

    def _add_reading(self, call: Call, reply: Reply) -> None:
        identity = _identify(call)
        reading = self._readings.get(identity) or RecordedReading(
            identity, vectors=reply.vectors, promptTokens=reply.usage[0]
        )
        max_tokens = read_token_limit(call.body)
        millis = max(reading.millis, round(reply.seconds * 1000) if reply.ending is Ending.COMPLETE else 0)
        if prompt := _find_scored_prompt(call):
            answer = REFUSED if describe_fault(reply, Expectation()) else reply.answer
            answers = decode_answers(call.api, reading.logprobs, reading.texts) | {prompt: answer}
            reading = replace(
                reading, logprobs=encode_answers(call.api, answers), texts=encode_texts(call.api, answers)
            )
        elif call.request == SAMPLING_REQUEST:
            reading = replace(reading, forms=(*reading.forms, identify_text(reply)))
        elif call.request == DEFAULTS_REQUEST:
            reading = replace(reading, forms=(*reading.forms, " ".join(sorted(describe_defaults(reply)))))
        elif call.question is not None and (case := find_case(call.request)):
            form = " ".join(sorted(describe_form(case, call.question, reply, max_tokens)))
            reading = replace(reading, millis=millis, forms=(*reading.forms, form))
        elif call.question is not None:
            questions = RECALL_QUESTIONS if call.request and call.request.name == RECALL_TOPIC else QUESTIONS
            grade = grade_answer(reply, questions[call.question], max_tokens)
            reading = replace(reading, millis=millis, grades=(*reading.grades, grade.value))
            sampled = sum(any(other.samples) for other in self._readings.values())
            if reading.samples or sampled < _MAX_SAMPLED:
                sample = "" if grade in (Grade.FAILED, Grade.SKIPPED) else reply.sample
                reading = replace(reading, samples=(*reading.samples, sample))
        self._readings[identity] = reading

    @property
    def is_stable_broken(self) -> bool:
        """Whether stable itself fails, as opposed to the network, the API key or a request."""
        replies = self._replies.values()
        if any(reply.ending is Ending.UNREACHABLE or reply.status in (401, 403) for _, reply in replies):
            return False
        return any(_is_server_fault(request, reply) for request, reply in replies)

    def fill(self, blank: StableAnswers, probe: Probe, key: str) -> StableAnswers:
        """Add the replies, and the names of the models that the candidate must list."""
        models = []
        replies = []
        for identity, (request, reply) in self._replies.items():
            models += [name for name in reply.models if _may_store(name, key) and not is_ignored(probe, name)]
            recorded = RecordedReply(
                request=identity,
                passed=not describe_problem(request, reply),
                status=reply.status,
                tokens=reply.tokens,
                millis=round(reply.seconds * 1000),
                firstTokenMillis=round(reply.first_token * 1000),
                sound=is_sound(reply),
                refusedFields=tuple(sorted(self._refused_fields.get(identity, ()))),
            )
            replies.append(recorded)
        readings = tuple(self._readings.values())
        return replace(
            blank,
            models=tuple(models[:_MAX_NAMES]),
            replies=tuple(replies),
            readings=readings,
            modelReports=tuple(self._reports.values())[:MAX_MODELS],
        )


def replay_stable(answers: StableAnswers, call_candidate: Send) -> Send:
    """Pair the candidate's replies with stable's recorded ones. Without one, the candidate stands alone."""
    by_request = {reply.request: reply for reply in answers.replies}
    readings = {reading.request: reading for reading in answers.readings}

    def was_not_called(model: str) -> bool:
        first = next(built_in_requests(model))
        return _identify(Call(first.api, {"model": model}, first)) not in by_request

    def send(stable_call: Call, candidate_call: Call) -> Pair:
        reading = readings.get(_identify(stable_call))
        if prompt := _find_scored_prompt(stable_call):
            scored = (
                decode_answers(stable_call.api, reading.logprobs, reading.texts).get(prompt)
                if reading
                else None
            )
            return _replay_scored(scored, stable_call, candidate_call, call_candidate)
        recorded = by_request.get(_identify(stable_call))
        if refusal := _replay_refusal(stable_call, recorded, reading):
            return Pair(refusal, refusal)
        pair = call_candidate(stable_call, candidate_call)
        if reading:
            return Pair(_replay_reading(reading, stable_call.question) or pair.stable, pair.candidate)
        is_listing = stable_call.api is Api.MODELS
        if is_listing and stable_call.request is None:
            return Pair(Reply(reports=answers.modelReports, is_recorded=True), pair.candidate)
        if recorded is None or (is_listing and not recorded.passed):
            return pair
        stable = Reply(
            ending=Ending.COMPLETE if recorded.status else Ending.TIMED_OUT,
            status=recorded.status,
            seconds=recorded.millis / 1000,
            first_token=recorded.firstTokenMillis / 1000,
            tokens=recorded.tokens,
            models=answers.models if is_listing else (),
            unloaded=tuple(filter(was_not_called, answers.models)) if pair.candidate.unloaded else (),
            defect="" if recorded.passed else "failed it before it stopped",
            is_recorded=True,
            recorded_grade=Grade.RIGHT if recorded.sound else "",
        )
        return Pair(stable, pair.candidate)

    def send_or_recall(stable_call: Call, candidate_call: Call) -> Pair:
        if stable_call.note is None:
            return send(stable_call, candidate_call)
        reading = readings.get(_identify(stable_call))
        values = dict(form.partition(":")[::2] for form in (reading.forms if reading else ()))
        return Pair(*[Reply(is_recorded=True, recorded_form=values.get(stable_call.note.test, ""))] * 2)

    return send_or_recall


def _replay_refusal(
    call: Call, recorded: RecordedReply | None, reading: RecordedReading | None
) -> Reply | None:
    """Return stable's reply to a request that the candidate is spared."""
    for name in recorded.refusedFields if recorded else ():
        if name in (call.body or ()):
            return Reply(status=400, refused_field=name, is_recorded=True)
    if reading and reading.forms and all(Mark.FAILED in form.split() for form in reading.forms):
        # It may have ended stable's engine, and now only the candidate can serve.
        return Reply(is_recorded=True, recorded_form=reading.forms[0])
    return None


def _replay_scored(scored: ScoredAnswer | None, stable_call: Call, call: Call, call_candidate: Send) -> Pair:
    """Only the candidate can serve now, so it gets no request that stable has not survived."""
    if scored is None or scored == REFUSED:
        return Pair(*[Reply(logprobs=scored, is_recorded=True)] * 2)
    if call.body is not None and not scored.positions:
        call = replace(
            call, body={name: value for name, value in call.body.items() if "logprobs" not in name}
        )
    usage = (scored.prompt_tokens, 0, 0)
    recalled = Reply(content=scored.sample, logprobs=scored, usage=usage, is_recorded=True)
    return Pair(recalled, call_candidate(stable_call, call).candidate)


def _replay_reading(reading: RecordedReading, question: int | None) -> Reply | None:
    reply = Reply(
        seconds=reading.millis / 1000,
        vectors=reading.vectors,
        usage=(reading.promptTokens, 0, 0),
        is_recorded=True,
    )
    if question is None:
        return reply
    if question < len(reading.forms):
        return replace(reply, recorded_form=reading.forms[question])
    if question >= len(reading.grades):
        return None
    sample = reading.samples[question] if reading.samples else ""
    return replace(reply, content=sample, recorded_grade=reading.grades[question])


def _find_scored_prompt(call: Call) -> Prompt | None:
    if call.question is None or call.request is None or call.request.name not in SCORED_REQUESTS:
        return None
    return PROMPTS[call.question]


def _identify(call: Call) -> str:
    return fingerprint([call.request.to_json() if call.request else None, at(call.body, "model")])


def _is_server_fault(request: ProbeRequest, reply: Reply) -> bool:
    if reply.ending is not Ending.COMPLETE:
        return reply.ending is Ending.TIMED_OUT or bool(reply.status)
    if reply.status != 200:
        return reply.status >= 500 and reply.status != 501
    if request.api is Api.MODELS:
        return not reply.models and not reply.defect
    return bool(reply.defect) or not reply.tokens


def _may_store(model: str, key: str) -> bool:
    """A model may be named after the URL that it was loaded from, with credentials or a signature."""
    if len(model) > _MAX_NAME_LENGTH or not model.isprintable():
        return False
    has_key = len(key) >= MIN_KEY_LENGTH and key in model
    return not has_key and "?" not in model and mask_text(model) == model
