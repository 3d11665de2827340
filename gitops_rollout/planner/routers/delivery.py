"""Decide which router policy is safe to send, and evaluate the routers' responses.

The router policy is a versioned document that tells Dynamo routers which workers each revision may use. It is
committed to the output branch first and sent to each router pod afterwards.

A process may have been suspended since it read the branch, so the caller re-reads the branch head just before
sending. A restarted router may have lost its policy, so a response only counts until that router restarts.
"""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from gitops_rollout.api.json_values import mapping
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state import rollout_file
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.migrations import BadRolloutFile
from gitops_rollout.planner.state.router_bindings import (
    ROUTER_POLICY_PATH,
    RouterPolicy,
    router_policy_body,
    router_policy_digest,
)


@dataclass(frozen=True, slots=True)
class RouterAnswer:
    """A router's response to a policy that was sent to it. A read-only query does not produce one."""

    pod_uid: str
    boot_id: str
    """Identifies the start of the router's process or container."""
    version: int
    """The version that the router now holds, or 0 for none."""
    digest: str
    """The digest of the body that was sent."""
    refused: bool = False
    """Whether the router responded with 409, because it holds a different body for that version."""


def policy_to_send(key: WorkloadKey, files: Mapping[str, bytes]) -> tuple[int, bytes] | None:
    """Return the policy version and body to send, or None if nothing may be sent.

    `files` is the workload's folder at the branch head, by relative path. Nothing is sent if the rollout file
    is unusable or the body was edited by hand.
    """
    try:
        state = rollout_file.parse_rollout_file(key, files).state
    except BadRolloutFile:
        return None
    policy, bindings, raw = state.routerPolicy, state.bindings, files.get(ROUTER_POLICY_PATH)
    if policy is None or bindings is None or raw is None:
        return None
    try:
        stored = mapping(json.loads(raw))
    except ValueError:
        return None
    expected = router_policy_body(bindings, policy.version)
    return (
        (policy.version, raw)
        if router_policy_digest(stored) == router_policy_digest(expected) == policy.digest
        else None
    )


def check_acknowledged(
    answers: Iterable[RouterAnswer], selected: Mapping[str, str], policy: RouterPolicy
) -> Answer:
    """Return whether every selected router has accepted exactly this version and body.

    `selected` maps the UID of each pod that a pool selects to its router's current boot id. Responses to
    another body, from before a restart, or from other pods are ignored. With no selected pod the answer is
    unknown.
    """
    accepted = {
        (answer.pod_uid, answer.boot_id): answer.version == policy.version and not answer.refused
        for answer in answers
        if answer.digest == policy.digest
    }
    results = [accepted.get(pod_and_boot) for pod_and_boot in selected.items()]
    if False in results:
        return Answer.NO
    return Answer.YES if results and None not in results else Answer.UNKNOWN


def highest_reported_version(answers: Iterable[RouterAnswer]) -> int | None:
    """Return the highest version that any router reports, selected or not, or None if none responded."""
    return max((answer.version for answer in answers), default=None)


def is_policy_refused(answers: Iterable[RouterAnswer], policy: RouterPolicy) -> bool:
    """Return whether any router holds a different body for this version."""
    return any(answer.refused and answer.digest == policy.digest for answer in answers)
