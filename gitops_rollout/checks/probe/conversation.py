"""Send one request to both revisions, and judge the candidate by their replies. No I/O.

`Conversation` builds the requests, and `judge_request` is the rule for each. A request is repeated in
pairs, one to each revision at the same time, until its outcome is clear. The first pair is a warm-up that
does not count, because an engine may compile kernels for its first request of a kind.

The candidate fails only where stable succeeds, and only repeatedly:

    the candidate                          fails after
    refuses, hangs or breaks off           3 faults, within 5 pairs
    misses an expectation, or is garbled   5 pairs of 5, because sampling alone can cause a miss
    is `maxRatio` times as slow            8 pairs of 8, or 2 more for each slow answer of stable

The client withholds a request that could harm an engine (`engines`), which then counts as refused.

SGLang and llama.cpp answer any model name with their one base model. That counts for a name which the
candidate does not list only if this model replaces stable's, and never for a lost adapter or a second model.
"""

import json
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import partial
from itertools import count, cycle, islice
from math import ceil
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import (
    AnswerChange,
    Api,
    Expectation,
    Probe,
    ProbeRequest,
    list_spellings,
)
from gitops_rollout.api.policy.probe_requests import prefix_prompt
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.dialect import translate
from gitops_rollout.checks.probe.form_comparison import describe_leak
from gitops_rollout.checks.probe.grading import SOUND, ends_in_loop, find_garbage, is_word_salad
from gitops_rollout.checks.probe.left_out import OptionalTest
from gitops_rollout.checks.probe.remedies import advise_setting, choose_remedies
from gitops_rollout.checks.probe.replies import (
    Ending,
    Pair,
    Reply,
    Withheld,
    describe_fault,
    describe_miss,
    excerpt,
)
from gitops_rollout.planner.state.facts import Answer, Finding

MAX_MODELS = 32
"""How many models get a request. Longer lists consist of adapters, which share their base model's code."""
_MAX_RENAMES = 4
_FAULTS, _PAIRS, _SLOW_PAIRS = 3, 5, 8
_MAX_OUTLIERS = 2
"""The slow answers of stable that do not excuse a slow candidate."""
_STEADY = 1.25
"""The ratio within which two of stable's times confirm each other."""
_FIRST_TOKEN_DELAY = 0.5
"""The seconds by which a first token may always be later. A parser may hold some tokens back."""
_ANSWER_DELAY = 0.25
"""The same for a whole answer. On a fast engine, the built-in request takes less than this."""
_DEFAULT_MAX_TOKENS = 256
FILLER = "the old man and his dog walk to a small town by the sea in the rain"
_QUESTION = "Count from one to twenty."
_SHORT: Object = {"max_tokens": 16, "stream": True}
BUILT_IN: Sequence[tuple[Api, Object]] = (
    (Api.CHAT, {"messages": [{"role": "user", "content": _QUESTION}], **_SHORT}),
    (Api.COMPLETIONS, {"prompt": "one, two, three,", **_SHORT}),
    (Api.EMBEDDINGS, {"input": _QUESTION}),
    (Api.RERANK, {"query": _QUESTION, "documents": ["one, two, three"]}),
)
"""A model's list entry does not tell its kind, so these are tried in order until one fits."""
_MADE_UP_MODEL = "gitops-rollout-no-such-model"
UNRECORDED = "unrecorded"
"""The name of the requests of which a record keeps only the outcome, as a `Note`."""


class Note(NamedTuple):
    """The outcome of a test of stable that takes several requests."""

    test: OptionalTest
    value: int | None = None


@dataclass(frozen=True, slots=True)
class Call:
    """One HTTP request. Without a body it is a GET."""

    api: Api
    body: Object | None = None
    request: ProbeRequest | None = None
    """The request that it was built from."""
    question: int | None = None
    """The number of a built-in question."""
    is_read: bool = False
    """Whether it is one of the requests that `reading` sends."""
    is_for_stable: bool = False
    """Whether its pod serves clients, whose models must stay loaded."""
    loads: bool = False
    """Whether the pod must first load the model."""
    is_skipped: bool = False
    """Whether a running stable is spared it. The candidate's reply then stands in."""
    is_for_suspect: bool = False
    """Whether the candidate is behind, so that the probe has no verdict if it stops now."""
    extra_seconds: float = 0
    """The time spent on tests with a budget of their own, which does not count against the probe's."""
    max_events: int = 0
    """If set, its stream may be compressed, and the client hangs up after this many events."""
    note: Note | None = None
    """If set, no pod is called. A record stores the note, or returns its value as `recorded_form`."""


class Stopped(Exception):
    """The probe was cancelled, or has used up its time."""


Send = Callable[[Call, Call], Pair]
"""Sends the first call to stable and the second to the candidate, at the same time. Raises Stopped."""


class Outcome(Enum):
    """The result of one request."""

    PASSED = auto()
    FAILED = auto()
    BOTH_FAIL = auto()
    UNREACHABLE = auto()


class Judgement(NamedTuple):
    """An outcome, with the pair that shows it."""

    outcome: Outcome
    pair: Pair
    reason: str = ""
    never_served: bool = False
    """Whether the candidate failed every attempt, rather than answering late or wrongly."""
    api: Api = Api.MODELS
    """The API that a model has answered."""

    @property
    def has_stable(self) -> bool:
        """Whether stable has got the request, now or for its record."""
        stable = self.pair.stable
        return not stable.withheld and (stable.is_for_record or not stable.is_stand_in)


def judge_request(probe: Probe, request: ProbeRequest, pairs: Sequence[Pair]) -> Judgement | None:
    """Judge the pairs that followed a request's warm-up. Return None if it takes another pair."""
    last, expect, problem = pairs[-1], request.expect, partial(describe_problem, request)
    first = "the server" if probe.is_standalone and last.stable.is_stand_in else "stable"
    for side, reply in ((first, last.stable), ("the candidate", last.candidate)):
        if reply.ending is Ending.UNREACHABLE or reply.withheld is Withheld.UNKNOWN_KIND:
            return Judgement(Outcome.UNREACHABLE, last, f"{side} {describe_fault(reply, expect)}")

    # Only a pair in which stable succeeds counts against the candidate.
    compared = [pair for pair in pairs if not problem(pair.stable)]
    faults = [why for pair in compared if (why := _describe_failure(probe, request, pair))]
    misses = [why for pair in compared if (why := problem(pair.candidate))]
    delays = [why for pair in pairs if (why := _describe_delay(probe, request, pair))]
    outliers = len(pairs) - len(delays)
    is_slow = outliers <= _MAX_OUTLIERS and _is_always_slow(probe, request, pairs)
    slow_pairs = _SLOW_PAIRS + 2 * outliers
    for reasons, needed in ((faults, _FAULTS), (misses, max(_PAIRS, len(pairs))), (delays, slow_pairs)):
        if len(reasons) >= needed:
            bare = replace(request, expect=Expectation(status=expect.status))
            never_served = all(describe_problem(bare, pair.candidate) for pair in pairs)
            reason = f"{request.name}: the candidate {reasons[-1]}"
            if reasons is delays:
                remedy = advise_setting(probe, f"maxRatio: {_choose_ratio(probe, pairs)}")
                reason += f"; if that is intended, {remedy}"
            return Judgement(Outcome.FAILED, last, reason, never_served)
    if not outliers or is_slow or (faults and len(pairs) < _PAIRS):
        return None

    # Without stable's list, a lost model would go unnoticed.
    for pair in reversed(compared if request.api is Api.MODELS else pairs):
        if not problem(pair.candidate) and not _describe_failure(probe, request, pair):
            return Judgement(Outcome.PASSED, pair)
    is_hopeless = len(pairs) > 1 and all(describe_fault(pair.stable, expect) for pair in pairs)
    if len(pairs) < _PAIRS and not is_hopeless:
        return None
    shown = next((pair for pair in reversed(pairs) if problem(pair.stable)), last)
    return _both_fail(probe, request, shown)


def _choose_ratio(probe: Probe, pairs: Sequence[Pair]) -> int:
    """Return a `maxRatio` that would allow the candidate's times."""
    times = [(old.seconds, new.seconds) for old, new in pairs]
    times += [(old.first_token, new.first_token) for old, new in pairs]
    return ceil(_STEADY * max([probe.max_ratio, *(new / old for old, new in times if old)]))


def describe_problem(request: ProbeRequest, reply: Reply) -> str:
    return describe_fault(reply, request.expect) or describe_miss(reply, request.api, request.expect)


def _both_fail(probe: Probe, request: ProbeRequest, shown: Pair) -> Judgement:
    replies = shown if probe.is_standalone else map(without_varying_text, shown)
    stable, candidate = (describe_problem(request, reply) for reply in replies)
    reason = f"stable {stable or 'answers'}" + (candidate and f", and the candidate {candidate}")
    if stable and stable == candidate:
        servers = "the server" if shown.stable.is_stand_in else "each server"
        reason = f"{servers if probe.is_standalone else 'each pod'} {stable}"
    return Judgement(Outcome.BOTH_FAIL, shown, f"{request.name}: {reason}")


@dataclass(frozen=True, slots=True)
class Conversation:
    probe: Probe
    send: Send
    nonce: str
    on_sound: Callable[[], None] | None = None
    listed: list[Reply] = field(default_factory=list)
    """The latest lists of models, stable's first."""
    numbers: Iterator[int] = field(default_factory=count)
    circumstances: Circumstances = field(default_factory=Circumstances)
    refused_fields: dict[str, set[str]] = field(default_factory=dict)
    """For each of stable's models, the fields that its API does not support."""
    left_out: dict[OptionalTest, str] = field(default_factory=dict)
    """The tests that could not fire, each with the reason."""

    def ask(self, request: ProbeRequest, model: str = "", *, reads: bool = False) -> Judgement:
        """Repeat a request until it can be judged. `model` is stable's name for the model.

        With `reads`, garbage fails it. One built-in request cannot show that: a small model may be unlucky.
        """
        sent = self._send_repeatedly(request, model)
        warm_up = next(sent)
        pairs = [next(sent)]
        if request.api is not Api.MODELS and _may_be_outlier(warm_up.stable, pairs[0]):
            pairs.append(next(sent))
        while (judgement := judge_request(self.probe, request, pairs)) is None:
            pairs.append(next(sent))
        describe = partial(self._describe_unusable, request)
        while reads and judgement.outcome is Outcome.PASSED and all(map(describe, pairs)):
            if len(pairs) >= _PAIRS:
                reason = f"{request.name}: the candidate {describe(pairs[-1])}"
                return Judgement(Outcome.FAILED, pairs[-1], reason)
            pairs.append(next(sent))
        return judgement

    def _describe_unusable(self, request: ProbeRequest, pair: Pair) -> str:
        if flaw := describe_garbage(pair) or describe_leak(self.probe, request, pair):
            return flaw
        # Code and tables can look like this too, so stable must have answered, and with the same weights.
        if request.api.generates and not pair.stable.is_recorded and not self.has_other_weights:
            stable, candidate = (is_word_salad(reply) or ends_in_loop(reply) for reply in pair)
            if candidate and not stable and pair.candidate.status == 200:
                return "gives answers that turn into garbage or a loop, unlike stable"
        return ""

    def ask_model(self, model: str) -> Judgement:
        """Send a model the first built-in request that stable accepts for it, or else the candidate."""
        rejections = []
        alone = None
        for request in built_in_requests(model):
            if alone and alone.api.generates and request.api.generates:
                continue
            judgement = self.ask(request, model)._replace(api=request.api)
            stable = judgement.pair.stable
            if judgement.outcome is Outcome.BOTH_FAIL:
                rejections.append(judgement)
            elif judgement.outcome is Outcome.PASSED and stable.status != 200:
                alone = alone or judgement  # stable may be another kind of model, whose clients would fail
            else:
                return judgement
            # Some engines answer the wrong API with 500. A busy or locked one has not rejected the API.
            if stable.ending is not Ending.COMPLETE or stable.status in (401, 403, 429):
                break
        faults = (found for found in rejections if not all(map(rejects_api, found.pair)))
        return alone or next(faults, rejections[0])

    def try_lost_names(self, listings: Pair) -> list[str]:
        """Call the names that the candidate no longer lists. Return them, from the first that is lost."""
        stable, candidate = listings
        names = lost_models(self.probe, listings)
        bases = candidate.base_models
        is_replaced = (
            len(bases) == 1 and bases[0] not in stable.models and not is_ignored(self.probe, bases[0])
        )
        for index, name in enumerate(names):
            # An engine that answers any name does so with its base model, which can only succeed stable's.
            has_successor = is_replaced and name == stable.models[0]
            if (
                index >= MAX_MODELS
                or not self._answers(name)
                or (not has_successor and self._answers(_MADE_UP_MODEL))
            ):
                return names[index:]
        return []

    def _answers(self, name: str) -> bool:
        """Return whether the candidate serves a built-in request under a name. Stable gets no work."""
        for request in built_in_requests(name):
            call = Call(request.api, {**json.loads(request.body), "model": name})
            for _ in range(_FAULTS):
                reply = self.send(Call(Api.MODELS), call).candidate
                if not describe_problem(request, reply):
                    return True
                if rejects_api(reply):
                    break
            if reply.ending is not Ending.COMPLETE:
                break
        return False

    def send_once(
        self,
        request: ProbeRequest,
        model: str,
        body: Object,
        question: int | None,
        *,
        spares_stable: bool = False,
    ) -> Pair:
        call = Call(request.api, request=request, question=question, is_read=True, is_skipped=spares_stable)
        bodies = self._address(body, model, is_long=bool(request.padding) and request.api.generates)
        return self.send(*(replace(call, body=addressed) for addressed in bodies))

    def send_to_candidate(
        self, request: ProbeRequest, model: str, body: Object, question: int | None
    ) -> Reply:
        return self.send_once(request, model, body, question, spares_stable=True).candidate

    def send_to_stable(self, request: ProbeRequest, model: str, body: Object, question: int | None) -> Reply:
        def send(stable_call: Call, same_call: Call) -> Pair:
            return self.send(stable_call, same_call if self.listed[0].is_for_record else Call(Api.MODELS))

        return replace(self, send=send).send_once(request, model, body, question).stable

    def record(self, model: str, test: OptionalTest, value: int) -> None:
        """Add a test's outcome to the record that is being taken."""
        self._send_note(model, Note(test, value))

    def recall(self, model: str, test: OptionalTest) -> int | None:
        """Return a test's outcome from stable's record, or None if it has none."""
        stored = self._send_note(model, Note(test)).recorded_form
        return int(stored) if stored.isdecimal() else None

    def _send_note(self, model: str, note: Note) -> Reply:
        call = Call(Api.MODELS, {"model": model}, ProbeRequest(UNRECORDED, Api.MODELS), note=note)
        return self.send(call, call).stable

    def list_again(self) -> Pair:
        return self.send(Call(Api.MODELS), Call(Api.MODELS))

    def new_name(self, model: str) -> str:
        return [*self._names(model)][-1]

    @property
    def has_other_weights(self) -> bool:
        """Whether a person has approved or declared them. A new name alone says nothing about them."""
        circumstances = self.circumstances
        # Before 0.6.0, a rename declared them. A rollout that passed under that rule keeps its verdict.
        has_passed = circumstances.is_repeated and bool(self.probe.renamed_models)
        return circumstances.has_approved_model or has_passed or self.probe.allows(AnswerChange.OTHER_WEIGHTS)

    def translate(self, body: Object, model: str) -> Object:
        return translate(body, self.refused_fields.get(model, ()))

    def required_models(self, listing: Reply) -> list[str]:
        return [model for model in listing.models if not is_ignored(self.probe, model)]

    def _send_repeatedly(self, request: ProbeRequest, model: str) -> Iterator[Pair]:
        while True:
            calls = [Call(request.api, request=request)] * 2
            if request.api is not Api.MODELS:
                body = build_body(request, f"{next(self.numbers)} {self.nonce}")
                bodies = self._address(body, model, is_long=request.api.generates)
                calls = [Call(request.api, addressed, request) for addressed in bodies]
            pair = self.send(*calls)
            if request.api is Api.MODELS:
                self.listed[:] = pair
            # A record has the fields that stable refused, so a candidate that stands in for it has no say.
            may_refuse = not pair.stable.is_stand_in or not self.listed[0].is_recorded
            if may_refuse and (refused := pair.stable.refused_field) in (calls[0].body or ()):
                self.refused_fields.setdefault(model, set()).add(refused)
            else:
                yield pair

    def _address(self, body: Object, model: str, *, is_long: bool) -> Iterator[Object]:
        """Yield the body for each revision. With a shared cache, their long prompts begin differently."""
        body = self.translate(body, model)
        for number, name in enumerate(self._names(model), 1):
            is_marked = is_long and self.circumstances.shares_cache
            yield {**(prefix_prompt(body, f"{number}. ") if is_marked else body), "model": name}

    def _names(self, model: str) -> Iterator[str]:
        """Yield each revision's name for a model. A rename may be in the past, or still to come."""
        aliases = [name for rename in self.probe.renamed_models if model in rename for name in rename]
        names = (model, *self.probe.new_name_of(model), *aliases)
        for listing in self.listed:
            yield next((name for name in names if name in listing.models), model)


def built_in_requests(model: str) -> Iterator[ProbeRequest]:
    return (ProbeRequest(f"{api} of {excerpt(model)}", api, json.dumps(body)) for api, body in BUILT_IN)


def build_body(request: ProbeRequest, nonce: str) -> Object:
    body: Object = json.loads(request.body)
    if request.api.generates:
        limit: Object = {} if "max_completion_tokens" in body else {"max_tokens": _DEFAULT_MAX_TOKENS}
        body = {"temperature": 0, **limit, **body}
    filler = "".join(f"{word} " for word in islice(cycle(FILLER.split()), request.padding))
    return prefix_prompt(body, f"[{nonce}] {filler}\n")


def _describe_failure(probe: Probe, request: ProbeRequest, pair: Pair) -> str:
    """Complete "the candidate …" if it has not served a request, or has lost a model."""
    if fault := describe_fault(pair.candidate, request.expect):
        return fault
    return describe_loss(probe, lost_models(probe, pair), pair)


def describe_loss(probe: Probe, models: Sequence[str], listings: Pair) -> str:
    """Name the lost models, and the line of the probe's settings that would allow their loss."""
    if not models:
        return ""
    stable, candidate = listings
    lost = [*map(excerpt, models)]
    added = [name for name in candidate.models if name not in stable.models]
    # A new base model is no successor for a lost adapter.
    if added and len(models) <= _MAX_RENAMES and stable.models[0] in (*models, *candidate.models):
        renames = dict(probe.renamed_models) | dict(zip(lost, cycle(map(excerpt, added))))
        line = f"renamedModels: {json.dumps(renames, ensure_ascii=False)}"
    elif candidate.models and len(models) <= _MAX_RENAMES:
        line = f"ignoredModels: {json.dumps([*probe.ignored_models, *lost], ensure_ascii=False)}"
    else:
        line = ""
    listed = {name for model in (*stable.models, *candidate.models) for name in list_spellings(model)}
    unmatched = [name for rename in probe.renamed_models for name in rename if name not in listed]
    hint = f" (renamedModels names {first_few(unmatched)}, which neither lists)" if unmatched else ""
    remedy = advise_setting(probe, line) if line else "write renamedModels or ignoredModels"
    return f"lacks {first_few(lost)}{hint}; if that is intended, {remedy}"


def is_sound(reply: Reply) -> bool:
    """Return whether a reply has usable text, vectors or scores."""
    if reply.is_recorded:
        return reply.recorded_grade in SOUND
    if reply.vectors is not None:
        return not reply.vectors.flaw
    return bool(reply.tokens) and find_garbage(reply) is None


def describe_garbage(pair: Pair) -> str:
    """Complete "the candidate …" if it answers with garbage, and stable does not."""
    stable, candidate = pair
    if not is_sound(stable) or is_sound(candidate) or not candidate.tokens:
        return ""
    if candidate.vectors is not None:
        return f"returns {candidate.vectors.flaw}"
    return f"gives {find_garbage(candidate)} answers, unlike stable"


def _describe_delay(probe: Probe, request: ProbeRequest, pair: Pair) -> str:
    """Complete "the candidate …" if it has served a request much more slowly than stable."""
    stable, candidate = pair
    if request.api is Api.MODELS or any(describe_fault(reply, request.expect) for reply in pair):
        return ""
    # A longer answer may take longer.
    length = max(1, candidate.tokens / max(1, stable.tokens))
    first_token = candidate.first_token if stable.first_token else 0
    timings = (
        ("its first token", stable.first_token, first_token, _FIRST_TOKEN_DELAY),
        ("its answer", stable.seconds * length, candidate.seconds, _ANSWER_DELAY),
    )
    for what, baseline, seconds, delay in timings:
        if seconds > max(baseline * probe.max_ratio, baseline + delay):
            return (
                f"takes {seconds:.1f} s for {what}, over {probe.max_ratio:g} times stable's {baseline:.2f} s"
            )
    return ""


def _is_always_slow(probe: Probe, request: ProbeRequest, pairs: Sequence[Pair]) -> bool:
    """Return whether one answer of stable is much faster than all of the candidate's."""
    return any(
        all(_describe_delay(probe, request, Pair(stable, pair.candidate)) for pair in pairs)
        for stable, _ in pairs
    )


def _may_be_outlier(warm_up: Reply, pair: Pair) -> bool:
    """Return whether stable's time needs a second pair, because it may hide a slow candidate."""
    stable, candidate = pair
    if candidate.seconds <= _ANSWER_DELAY or (stable.is_stand_in and not stable.is_for_record):
        return False
    faster, slower = sorted((warm_up.seconds, stable.seconds))
    return 200 in (warm_up.status, stable.status) and slower > faster * _STEADY


def lost_models(probe: Probe, pair: Pair) -> list[str]:
    listed = set(pair.candidate.models)
    return [
        model
        for model in pair.stable.models
        if not {model, *probe.new_name_of(model)} & listed and not is_ignored(probe, model)
    ]


def is_ignored(probe: Probe, model: str) -> bool:
    return probe.ignores(model)


def rejects_api(reply: Reply) -> bool:
    return reply.ending is Ending.COMPLETE and reply.status in (400, 404, 405, 422, 501)


def without_varying_text(reply: Reply) -> Reply:
    """An unknown result is committed whenever its text changes, and a server error may hold an id."""
    return reply if reply.status in (400, 404, 422) else replace(reply, error="")


def conclude_start(conversation: Conversation, judgement: Judgement) -> Finding | None:
    """Return the result for a candidate that has served nothing yet, if only it answers with status 503."""
    stable, candidate = judgement.pair
    is_alone = judgement.outcome is Outcome.BOTH_FAIL and stable.is_stand_in
    if candidate.status != 503 or not (judgement.never_served or is_alone):
        return None
    probe = conversation.probe
    cause = choose_remedies(probe).not_started
    if conversation.circumstances.may_be_starting:
        return Finding(
            Answer.UNKNOWN, f"{judgement.reason}; it may still be starting: {cause}", is_measuring=True
        )
    if is_alone:
        return conclude_probe(probe, judgement, cause)
    return Finding(Answer.NO, f"{judgement.reason}; {cause}", fails_most_requests=True)


def conclude_probe(probe: Probe, judgement: Judgement, remedy: str = "") -> Finding:
    if judgement.outcome is Outcome.FAILED:
        return Finding(Answer.NO, judgement.reason)
    stable = judgement.pair.stable
    remedies = choose_remedies(probe)
    is_broken = False
    if any(reply.withheld is Withheld.UNKNOWN_KIND for reply in judgement.pair):
        remedy = remedies.no_model_info
    elif judgement.outcome is Outcome.UNREACHABLE:
        remedy = remedies.no_network
    elif stable.status in (401, 403):
        remedy = remedies.no_key
    elif stable.ending is Ending.REFUSED:
        remedy = remedies.wrong_port
    elif stable.ending is Ending.UNTRUSTED:
        remedy = remedies.untrusted
    elif stable.ending is Ending.TIMED_OUT:
        remedy = "if it is only busy, raise the probe's timeout"
    elif stable.ending is Ending.BROKEN and not stable.status:
        remedy = remedies.no_http
    elif stable.status == 429:
        remedy = "it is busy, or limits the rate of requests"
    else:
        is_broken = not stable.withheld
    return Finding(Answer.UNKNOWN, f"{judgement.reason}; {remedy}", is_broken=is_broken)
