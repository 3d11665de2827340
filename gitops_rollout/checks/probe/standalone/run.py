"""Probe a server by its URL: alone, beside another one, or against a recording."""

import copy
import re
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.policy.probe import AnswerChange, Api, Expectation, Probe, list_spellings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.conversation import UNRECORDED, Call, Send, Stopped, rejects_api
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.left_out import LeftOut, OptionalTest
from gitops_rollout.checks.probe.pod_calls import OUT_OF_TIME, draw_nonce
from gitops_rollout.checks.probe.rate_limit import RateLimited
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, Withheld, describe_fault, excerpt
from gitops_rollout.checks.probe.scored_answers import SCORED_REQUESTS
from gitops_rollout.checks.probe.stages import Stage
from gitops_rollout.checks.probe.standalone.recording_file import (
    Recording,
    check_destination,
    read_recording,
    write_recording,
)
from gitops_rollout.checks.probe.standalone.result import ProbeResult, ProbeVerdict
from gitops_rollout.checks.probe.standalone.risks import Risks, find_risks
from gitops_rollout.checks.probe.standalone.servers import (
    Server,
    Unreachable,
    build_target,
    check_listing,
    check_login,
    url_of,
    without_v1,
)
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.stable_answers import StableAnswers, fingerprint, probe_fingerprint
from gitops_rollout.planner.state.timestamps import format_timestamp

_POLL_SECONDS = 2
_ADDRESS = re.compile(r"localhost|[0-9.]{7,15}|([\w.-]+|\[[0-9a-f:]+\]):[0-9]+(/.*)?", re.IGNORECASE)
_RISKY = "--risky-requests"
_MAY_BE_REFUSED = (*SCORED_REQUESTS, "vectors", "context", UNRECORDED)
"""The requests with shapes or lengths that a sound server need not take."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The servers, settings and options of one run."""

    candidate: Server
    stable: Server | Path | None
    """A path is a recording."""
    probe: Probe
    record: Path | None
    models: Sequence[str]
    loads_models: bool
    takes_risks: bool
    wait: float
    """The seconds for which a server may still be starting."""
    on_progress: Callable[[str], None]


class Interrupted(KeyboardInterrupt):
    """Ctrl-C has ended a probe. `result` describes the tests that had finished."""

    def __init__(self, result: ProbeResult) -> None:
        super().__init__()
        self.result = result


def is_url(written: str) -> bool:
    """Return whether an argument is a server's address, and not the path of a recording."""
    return "://" in written or (bool(_ADDRESS.fullmatch(written)) and not Path(written).exists())


def probe_servers(plan: Plan) -> ProbeResult:
    """Raises BadSettings before any request that makes a server work."""
    started = time.monotonic()
    run = _Run(plan)
    try:
        result = run.finish()
    except Unreachable as error:
        result = run.build_result(ProbeVerdict.UNREACHABLE, str(error))
    except RateLimited as error:
        result = run.build_result(ProbeVerdict.UNKNOWN, str(error))
    return replace(result, seconds=time.monotonic() - started)


class _Run:
    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        self.probe = plan.probe
        self.candidate = build_target(plan.candidate, "candidate")
        self.stable = build_target(plan.stable, "stable") if isinstance(plan.stable, Server) else None
        self.recording = read_recording(plan.stable) if isinstance(plan.stable, Path) else None
        self.risks = Risks()
        self.deadline = time.monotonic() + plan.wait
        if plan.record is not None:
            check_destination(plan.record)

    def finish(self) -> ProbeResult:
        plan = self.plan
        self.candidate, listed = self._connect(self.candidate)
        if self.stable:
            self.stable, listed = self._connect(self.stable)
        self._watch(None).check_models(self.recording.answers.models if self.recording else listed)
        if plan.record is not None and plan.stable is None:
            return self._record(plan.record)
        compared = self._compare()
        if plan.record is None or compared.verdict is not ProbeVerdict.PASSED:
            return compared
        recorded = self._record(plan.record)
        return replace(compared, recording=recorded.recording) if recorded.recording else recorded

    def build_result(self, verdict: ProbeVerdict, summary: str) -> ProbeResult:
        stable = url_of(self.stable) if self.stable else str(self.plan.stable or "")
        return ProbeResult(verdict=verdict, summary=summary, candidate=url_of(self.candidate), stable=stable)

    def _connect(self, target: Target) -> tuple[Target, Sequence[str]]:
        """Wait for a server's list of models, and learn which requests it may get. Raises Unreachable."""
        self.plan.on_progress(f"connecting to {url_of(target)}")
        while True:
            listing = self._get(target, Api.MODELS)
            if target.path and 200 <= listing.status < 429 and not listing.models:
                other = self._get(without_v1(target), Api.MODELS)
                if other.models or other.status in (401, 403):
                    target, listing = without_v1(target), other
            try:
                check_listing(target, listing)
                break
            except Unreachable as error:
                if not error.may_be_starting or time.monotonic() >= self.deadline:
                    raise
            time.sleep(_POLL_SECONDS)
        risks = Risks() if self.plan.takes_risks else find_risks(listing, lambda api: self._get(target, api))
        self.risks = Risks(self.risks.logprobs or risks.logprobs, self.risks.schema or risks.schema)
        takes_logprobs = self.plan.takes_risks or risks.rules_out_speculation
        return replace(target, may_load=self.plan.loads_models, takes_logprobs=takes_logprobs), listing.models

    def _get(self, target: Target, api: Api) -> Reply:
        return PodClient(None, target, self.probe.timeout).get(api)

    def _watch(self, stable: Target | None) -> Watch:
        client = PodClient(stable, self.candidate, self.probe.timeout)
        return Watch(client, self.probe, self.plan.models, self.plan.on_progress)

    def _compare(self) -> ProbeResult:
        watch = self._watch(self.stable)
        recording = self.recording
        send: Send = watch.send
        circumstances = self._find_circumstances()
        if recording:
            models = watch.select_models(recording.answers.models)
            send = replay_stable(replace(recording.answers, models=models), send)
            circumstances = replace(
                circumstances,
                spares_schema=circumstances.spares_schema or not recording.has_schema,
                max_padding=recording.padding,
            )
        compares = self.probe.compare_answers and self.plan.stable is not None
        return self._ask(copy.replace(self.probe, compare_answers=compares), send, watch, circumstances)

    def _record(self, file: Path) -> ProbeResult:
        """Ask every question that a later candidate may get, and keep the answers if the server passes."""
        is_second_run = self.plan.stable is not None
        watch = self._watch(None)
        watch.on_progress = lambda stage: self.plan.on_progress(f"recording: {stage}")
        recorder = Recorder(watch.send)
        probe = copy.replace(self.probe, load_test=self.probe.load_test and not is_second_run)
        result = self._ask(probe, recorder.send, watch, self._find_circumstances())
        if result.verdict is not ProbeVerdict.PASSED:
            return result
        now = format_timestamp(datetime.now(UTC))
        blank = StableAnswers("probe", 1, probe_fingerprint(probe), at=now)
        answers = recorder.fill(blank, probe, self.candidate.key)
        if not answers.models:
            summary = "nothing was recorded, because the name of each model may hold a secret"
            return replace(result, verdict=ProbeVerdict.UNKNOWN, summary=summary)
        requests = tuple(fingerprint(request.to_json()) for request in probe.requests)
        has_schema = not self.risks.schema
        write_recording(file, Recording(result.candidate, answers, requests, has_schema, watch.padding))
        return replace(result, recording=str(file))

    def _find_circumstances(self) -> Circumstances:
        return Circumstances(
            logprobs_risk=self.risks.logprobs,
            spares_schema=bool(self.risks.schema),
            spares_idle_models=not self.plan.loads_models,
        )

    def _ask(self, probe: Probe, send: Send, watch: Watch, circumstances: Circumstances) -> ProbeResult:
        """Raises Unreachable if a server has gone meanwhile, unless the result blames it."""
        try:
            finding = self._probe_once_started(probe, send, watch, circumstances)
        except Stopped:
            finding = OUT_OF_TIME
        except KeyboardInterrupt:
            raise Interrupted(self._describe_interruption(watch)) from None
        if finding.answer is not Answer.NO and not finding.fails_on_logprobs:
            for target in filter(None, (watch.client.stable, None if finding.is_broken else self.candidate)):
                check_listing(target, self._get(target, Api.MODELS))
        finding = _require_evidence(finding, watch)
        if self.stable and url_of(self.stable) == url_of(self.candidate):
            finding = replace(finding, description=f"{finding.description}; both URLs are the same")
        mask = watch.client.mask
        verdict = _judge(finding, is_compared=self.plan.stable is not None)
        return replace(
            self.build_result(verdict, mask(finding.description)),
            answers=finding.answers,
            distances=tuple(replace(each, model=mask(each.model)) for each in finding.distances),
            left_out=tuple(self._list_left_out(watch, finding)),
        )

    def _probe_once_started(
        self, probe: Probe, send: Send, watch: Watch, circumstances: Circumstances
    ) -> Finding:
        while True:
            finding = run_probe(
                probe,
                send,
                nonce=draw_nonce(),
                circumstances=replace(circumstances, may_be_starting=time.monotonic() < self.deadline),
                send_batch=watch.send_batch,
                on_stage=watch.begin,
            )
            if not finding.is_measuring or finding.fails_on_logprobs:
                return finding
            time.sleep(_POLL_SECONDS)

    def _describe_interruption(self, watch: Watch) -> ProbeResult:
        *finished, current = [*map(str, watch.stages)] or ["the list of models"]
        summary = f"interrupted during {current}"
        if not finished or watch.so_far is None:
            return self.build_result(ProbeVerdict.UNKNOWN, summary)
        summary += f"; finished: {'; '.join(finished)}. So far: {watch.client.mask(watch.so_far.description)}"
        return replace(self.build_result(ProbeVerdict.UNKNOWN, summary), answers=watch.so_far.answers)

    def _list_left_out(self, watch: Watch, finding: Finding) -> Iterator[LeftOut]:
        plan = self.plan
        recording = self.recording
        if plan.stable is None and plan.record is None:
            yield LeftOut(OptionalTest.COMPARISON, "there is only one server", "--against")
        elif watch.generates:
            yield from self._list_missing_logprobs(watch, finding)
        if self.risks.schema and watch.generates:
            yield LeftOut(OptionalTest.JSON_SCHEMA, self.risks.schema, _RISKY)
        elif recording and not recording.has_schema and watch.generates:
            yield LeftOut(OptionalTest.JSON_SCHEMA, "the recording has none")
        if recording and (names := recording.list_missing(self.probe.requests)):
            yield LeftOut(OptionalTest.REQUESTS, f"the recording lacks {first_few(names)}")
        idle = [watch.client.mask(excerpt(name)) for name in watch.idle if not self.probe.ignores(name)]
        if idle and not plan.loads_models:
            yield LeftOut(OptionalTest.IDLE_MODELS, first_few(idle, 10), "--load-models")
        yield from (LeftOut(OptionalTest(test), watch.client.mask(why)) for test, why in finding.left_out)
        if not self.probe.load_test:
            yield LeftOut(OptionalTest.LOAD_TEST, "it could slow down clients", "--load-test")

    def _list_missing_logprobs(self, watch: Watch, finding: Finding) -> Iterator[LeftOut]:
        if self.risks.logprobs or Withheld.RISKY in watch.withheld:
            reason = self.risks.logprobs or "they have crashed SGLang under speculative decoding"
            yield LeftOut(OptionalTest.LOGPROBS, reason, _RISKY)
        elif self.recording and not self.recording.has_logprobs:
            yield LeftOut(OptionalTest.LOGPROBS, "the recording has none")
        elif self.plan.stable and not self.probe.compare_answers:
            yield LeftOut(OptionalTest.LOGPROBS, "compareAnswers is false")
        elif any(distance.by_text for distance in finding.distances):
            yield LeftOut(OptionalTest.LOGPROBS, "a server refuses or omits them, so texts were compared")
        if any(distance.long is None for distance in finding.distances):
            yield LeftOut(OptionalTest.LONG_PROMPTS, "a server reads too slowly, or has a short context")


def _require_evidence(finding: Finding, watch: Watch) -> Finding:
    """A rollout goes on past a broken stable, or a model of an unknown kind. Here that would be no test."""
    stable = watch.client.stable
    if finding.answer is not Answer.YES:
        return finding
    if not finding.requests:
        reason = f"no model answered a request to chat, complete, embed or rerank; {finding.description}"
    elif failing := [target for target, faults in watch.faults.items() if len(faults) > 1]:
        reason = f"the probe is incomplete, because {url_of(failing[0])} {watch.faults[failing[0]][0]}"
    elif stable and stable not in watch.has_served:
        reason = f"nothing was compared, because stable refuses these requests; {finding.description}"
    elif remedy := _advise_comparison(finding, watch):
        reason = f"{finding.description}; {remedy}"
    else:
        return finding
    return replace(finding, answer=Answer.UNKNOWN, description=reason)


def _advise_comparison(finding: Finding, watch: Watch) -> str:
    """Return the remedy for uncompared models, unless the verdict is `changed` anyway."""
    is_declared = watch.probe.allows(AnswerChange.OTHER_WEIGHTS)
    models = [model for model, _ in finding.uncompared if not is_declared or model in watch.idle]
    if not models or finding.answers_changed or finding.vectors_changed:
        return ""
    excuse = "choose the models to test with --model or ignoredModels"
    if any(model in watch.idle for model in models):
        return f"load it on stable and add --load-models, or {excuse}"
    return (
        f"to pass without that, add --set 'compareAnswers: false', or {excuse}" if watch.generates else excuse
    )


def _judge(finding: Finding, *, is_compared: bool) -> ProbeVerdict:
    if finding.answer is Answer.YES:
        has_changed = finding.answers_changed or finding.vectors_changed
        return ProbeVerdict.CHANGED if has_changed else ProbeVerdict.PASSED
    # Without a stable, nothing can excuse a server's own fault.
    has_failed = finding.answer is Answer.NO or (finding.is_broken and not is_compared)
    return ProbeVerdict.FAILED if has_failed else ProbeVerdict.UNKNOWN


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
