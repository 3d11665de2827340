"""Run one probe against its pods: first the ports that clients call, then the questions."""

import secrets
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.client import MAX_SECONDS, PodClient
from gitops_rollout.checks.probe.client_ports import asks_for_login, check_port, is_answer
from gitops_rollout.checks.probe.conversation import Call, Stopped
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.rate_limit import RateLimited
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.replies import Ending, Reply
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.stable_answers import StableAnswers

OUT_OF_TIME = Finding(Answer.UNKNOWN, f"it takes over {MAX_SECONDS // 60} minutes; send fewer requests")
_ONLY_PROXY = Finding(
    Answer.UNKNOWN,
    "no model was tested: its proxy asks for a login, and the engine takes no other connection. "
    "Name a key under cluster.probeKeys in the settings",
)


def record_stable(
    probe: Probe, client: PodClient, blank: StableAnswers, circumstances: Circumstances | None = None
) -> StableAnswers | Finding:
    """Take the answers of the client's only pod, unless an obstacle would also stop the candidate's probe."""
    recorder = Recorder(client.send)
    try:
        blank = replace(blank, openPorts=_list_open_ports(client, client.candidate))
        target = _avoid_login(client, client.candidate)
        if target is None:
            return replace(blank, obstacle=_ONLY_PROXY.description)
        recorder = Recorder(replace(client, candidate=target).send)
        result = run_probe(
            probe,
            recorder.send,
            nonce=draw_nonce(),
            lists_only=not target.answers_alone,
            circumstances=circumstances,
        )
    except Stopped:
        result = OUT_OF_TIME
    except RateLimited as error:
        result = Finding(Answer.UNKNOWN, str(error))
    if result.answer is Answer.YES or recorder.is_stable_broken:
        return recorder.fill(blank, probe, client.key)
    reason = client.mask(f"before stable stops: {result.description}")
    return Finding(
        Answer.UNKNOWN, reason, is_measuring=result.is_measuring, fails_on_logprobs=result.fails_on_logprobs
    )


def probe_candidate(  # noqa: PLR0913  # half are keywords
    probe: Probe,
    client: PodClient,
    answers: StableAnswers | None,
    *,
    may_be_loading: bool,
    on_sound: Callable[[], None] | None = None,
    circumstances: Circumstances | None = None,
) -> Finding:
    """Compare the candidate with the client's stable pod, or else with stable's recorded `answers`."""
    try:
        may_be_starting = circumstances is not None and circumstances.may_be_starting
        result = _check_ports(client, answers, may_be_loading=may_be_loading, may_be_starting=may_be_starting)
        result = result or _ask_questions(
            probe,
            client,
            answers,
            may_be_loading=may_be_loading,
            on_sound=on_sound,
            circumstances=circumstances,
        )
    except Stopped:
        result = OUT_OF_TIME
    except RateLimited as error:
        result = Finding(Answer.UNKNOWN, str(error))
    is_alone = client.stable is None and not (answers and answers.replies)
    must_be_sound = is_alone and circumstances is not None and circumstances.has_stopped_stable
    if must_be_sound and result.is_broken and result.inconclusive is None:
        result = replace(result, answer=Answer.NO)
    alone = "" if client.stable or answers else " (stable has no Ready pod, so only the candidate was called)"
    description = client.mask(result.description + alone)
    return replace(result, description=description, untested=client.mask(result.untested))


def _check_ports(
    client: PodClient, answers: StableAnswers | None, *, may_be_loading: bool, may_be_starting: bool
) -> Finding | None:
    candidate = client.candidate
    # The questions test their own port, unless they may have to avoid its login.
    tested = candidate.port if candidate.engine_port in (0, candidate.port) else 0
    others = [port for port in candidate.client_ports if port.number != tested]
    recorded = answers.openPorts if answers else ()
    open_ports = _list_open_ports(client, client.stable) if client.stable and others else recorded
    call = partial(_call_port, client, candidate)
    for port in others:
        if port.name in open_ports and (found := check_port(port, call, may_be_starting=may_be_starting)):
            remark = "it may still be loading. Add a readinessProbe"
            return (
                Finding(Answer.UNKNOWN, f"{found}; {remark}", is_measuring=True) if may_be_loading else found
            )
    return None


def _ask_questions(  # noqa: PLR0913  # half are keywords
    probe: Probe,
    client: PodClient,
    answers: StableAnswers | None,
    *,
    may_be_loading: bool,
    on_sound: Callable[[], None] | None,
    circumstances: Circumstances | None,
) -> Finding:
    candidate = _avoid_login(client, client.candidate)
    if candidate is None:
        return _ONLY_PROXY
    stable = _avoid_login(client, client.stable) if client.stable else None
    client = replace(client, stable=stable, candidate=candidate)
    send = replay_stable(answers, client.send) if answers and not stable else client.send
    lists_only = not all(target.answers_alone for target in (stable, candidate) if target)
    return run_probe(
        probe,
        send,
        nonce=draw_nonce(),
        may_be_loading=may_be_loading,
        lists_only=lists_only,
        send_batch=client.send_batch,
        on_sound=on_sound,
        circumstances=circumstances,
    )


def _list_open_ports(client: PodClient, target: Target) -> tuple[str, ...]:
    """The probe's own port counts without a request: the questions test it."""
    numbers = {port.number for port in target.client_ports if port.number}
    answering = {
        each for each in numbers if each == target.port or is_answer(_call_port(client, target, each))
    }
    return tuple(port.name for port in target.client_ports if port.number in answering)


def _avoid_login(client: PodClient, target: Target) -> Target | None:
    """Call the engine itself if its proxy wants a login. Return None if it listens only to that proxy."""
    if target.engine_port in (0, target.port) or not asks_for_login(_call_port(client, target, target.port)):
        return target
    if client.key and target.tls:  # the key would go to the engine's port without TLS
        return target
    ending = _call_port(client, target, target.engine_port).ending
    if ending not in (Ending.REFUSED, Ending.UNREACHABLE):
        return _at_port(target, target.engine_port)
    # A key that is refused needs a person, and an engine that is not known to have loaded may just be down.
    return target if client.key or not target.proves_loaded else None


def _call_port(client: PodClient, target: Target, port: int) -> Reply:
    call = Call(Api.MODELS)
    has_key = port == target.port or (port == target.engine_port and not target.tls)
    caller = replace(client, stable=None, candidate=_at_port(target, port), key=client.key if has_key else "")
    return caller.send(call, call).candidate


def _at_port(target: Target, port: int) -> Target:
    """Only the route's port is known to serve HTTPS."""
    return replace(target, port=port, tls=target.tls if port == target.port else None)


def draw_nonce() -> str:
    return f"{secrets.randbelow(10**8):08}"
