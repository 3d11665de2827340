"""Notice a candidate that always gives the same answer at temperature 1, unlike stable. No I/O.

An ignored temperature, a fixed seed or a cache of responses does that. No request at temperature 0 shows it.
"""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import Api, Expectation, ProbeRequest
from gitops_rollout.checks.probe.conversation import Conversation
from gitops_rollout.checks.probe.left_out import NO_RECORD, NOT_SHOWN, OptionalTest
from gitops_rollout.checks.probe.replies import Reply, describe_fault
from gitops_rollout.planner.state.stable_answers import fingerprint

SAMPLING_REQUEST = ProbeRequest("sampling", Api.CHAT)
_BODY: Object = {
    "messages": [{"role": "user", "content": "Write one line of a surreal poem."}],
    "temperature": 1,
    "max_tokens": 8,
}
_TRIES = 8
_DISTINCT = 6
"""Stable's different answers among those tries, beside which equal ones are no chance."""


def has_lost_sampling(conversation: Conversation, model: str) -> bool:
    """It usually takes two requests, because the candidate's second answer differs from its first."""
    stable: set[str] = set()
    candidate: set[str] = set()
    for number in range(_TRIES):
        pair = conversation.send_once(SAMPLING_REQUEST, model, _BODY, number)
        is_alone = pair.stable.is_stand_in and not pair.stable.is_for_record
        if is_alone and not conversation.listed[0].is_recorded:
            return False
        if is_alone or any(describe_fault(reply, Expectation()) for reply in pair):
            conversation.left_out[OptionalTest.TEMPERATURE] = NO_RECORD if is_alone else "a request failed"
            return False
        stable.add(identify_text(pair.stable))
        candidate.add(identify_text(pair.candidate))
        if len(candidate) > 1 and not pair.stable.is_for_record:
            return False
        if len(stable) + _TRIES - 1 - number < _DISTINCT:
            conversation.left_out[OptionalTest.TEMPERATURE] = NOT_SHOWN
            return False
    return len(candidate) == 1


def identify_text(reply: Reply) -> str:
    return reply.recorded_form or fingerprint(reply.reasoning + reply.content)
