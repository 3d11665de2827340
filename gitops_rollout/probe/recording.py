"""Record stable's answers before it stops, and replay them beside the candidate's. No I/O.

Both run the ordinary probe through a `Send` that calls one pod and returns its reply for both revisions.
"""

from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.probe import Api, Probe, ProbeRequest
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.probe.judge import Call, Pair, Send, describe_problem, is_ignored
from gitops_rollout.probe.replies import Ending, Reply
from gitops_rollout.rollout.state.stable_answers import RecordedReply, StableAnswers, fingerprint

_MAX_NAMES = 128
_MAX_NAME_LENGTH = 256
_MIN_KEY_LENGTH = 8
"""A shorter API key may be part of a model's name by chance."""


@dataclass(frozen=True, slots=True)
class Recorder:
    """Keeps stable's last reply to each request."""

    call_stable: Send
    _replies: dict[str, tuple[ProbeRequest, Reply]] = field(default_factory=dict)

    def send(self, call: Call, same_call: Call) -> Pair:
        pair = self.call_stable(call, same_call)
        if call.request is not None:
            self._replies[_identify(call)] = (call.request, pair.stable)
        return pair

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
            )
            replies.append(recorded)
        return replace(blank, models=tuple(models[:_MAX_NAMES]), replies=tuple(replies))


def replay_stable(answers: StableAnswers, call_candidate: Send) -> Send:
    """Pair the candidate's replies with stable's recorded ones. Without one, the candidate stands alone."""
    by_request = {reply.request: reply for reply in answers.replies}

    def send(stable_call: Call, candidate_call: Call) -> Pair:
        pair = call_candidate(stable_call, candidate_call)
        recorded = by_request.get(_identify(stable_call))
        is_listing = stable_call.api is Api.MODELS
        if recorded is None or (is_listing and not recorded.passed):
            return pair
        stable = Reply(
            ending=Ending.COMPLETE if recorded.status else Ending.TIMED_OUT,
            status=recorded.status,
            seconds=recorded.millis / 1000,
            first_token=recorded.firstTokenMillis / 1000,
            tokens=recorded.tokens,
            models=answers.models if is_listing else (),
            defect="" if recorded.passed else "failed it before it stopped",
            is_recorded=True,
        )
        return Pair(stable, pair.candidate)

    return send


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
    has_key = len(key) >= _MIN_KEY_LENGTH and key in model
    return not has_key and "?" not in model and mask_text(model) == model
