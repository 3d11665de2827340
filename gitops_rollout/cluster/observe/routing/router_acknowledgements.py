"""Check that all routers of a workload have acknowledged the current router policy.

The routers that the InferencePools select now are compared with the replies to the policy. A reply counts
only if the router has not restarted since. A pod that is still starting is selected but has not replied; a
terminating pod is ignored, because it gets no new requests. This module does no I/O.

A router policy tells the routers of each revision which workers they may choose.
"""

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.router.calls import RouterOutcome, RouterPod, RouterResponse
from gitops_rollout.planner.routers import delivery
from gitops_rollout.planner.routers.delivery import RouterAnswer
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.router_bindings import RouterPolicy, router_policy_digest

_TERMINAL_PHASES = ("Succeeded", "Failed")


def active_router_pods(pods: Iterable[Object]) -> Iterator[RouterPod]:
    """Yield the router pods that can receive requests now or soon."""
    for pod in pods:
        ending = (
            at(pod, "metadata", "deletionTimestamp") or text(at(pod, "status", "phase")) in _TERMINAL_PHASES
        )
        if not ending:
            uid, name = text(at(pod, "metadata", "uid")), text(at(pod, "metadata", "name"))
            yield RouterPod(uid, _boot_id(pod), text(at(pod, "status", "podIP")), name)


def _boot_id(pod: Object) -> str:
    """Identify a pod's current boot by all of its container ids, since any container may be the router."""
    status = mapping(pod.get("status"))
    containers = (*sequence(status.get("initContainerStatuses")), *sequence(status.get("containerStatuses")))
    return " ".join(sorted(text(at(container, "containerID")) for container in containers))


@dataclass(frozen=True, slots=True)
class RouterReplies:
    """The routers of a workload and their replies in one pass."""

    selected: tuple[RouterPod, ...]
    """The routers that the pools select, listed after the last reply arrived."""
    responses: tuple[RouterResponse, ...]
    """The result of each call to a router."""

    @property
    def answers(self) -> tuple[RouterAnswer, ...]:
        """The policy version that each router reported, with the digest of the body that it was sent."""
        return tuple(_router_answers(self.responses))

    @property
    def has_conflict(self) -> bool:
        """Whether a router holds a policy that did not come from this state of the output branch."""
        return any(result.outcome is RouterOutcome.CONFLICT for result in self.responses)

    def observation(self, policy: RouterPolicy) -> Observation:
        """Convert the replies into an observation for the planner."""
        fact, finding = Fact(FactType.ACKNOWLEDGED, str(policy.version)), self.check_acknowledged(policy)
        return Observation(
            {fact: finding.answer},
            policy_version=delivery.highest_reported_version(self.answers),
            policy_refused=delivery.is_policy_refused(self.answers, policy),
            findings={fact: finding},
        )

    def check_acknowledged(self, policy: RouterPolicy) -> Finding:
        """Check that every router has acknowledged this version since it started; name the first that has
        not.
        """
        selected = {router.uid: router.boot_id for router in self.selected}
        verdict = delivery.check_acknowledged(self.answers, selected, policy)
        if verdict is Answer.YES:
            return Finding(verdict, f"all {len(selected)} routers acknowledged version {policy.version}")
        up_to_date = {
            (answer.pod_uid, answer.boot_id) for answer in self.answers if answer.version == policy.version
        }
        lacking = [router for router in self.selected if (router.uid, router.boot_id) not in up_to_date]
        if not lacking:
            return Finding(verdict, "no pool selects a router")
        first = lacking[0]
        others = f", and {len(lacking) - 1} more" if lacking[1:] else ""
        return Finding(
            verdict,
            f"{first.name} has not acknowledged version {policy.version}: {self._why_not(first)}{others}",
        )

    def _why_not(self, router: RouterPod) -> str:
        """Explain why a router does not hold the policy, using its reply since it last started."""
        response = next((result for result in self.responses if result.call.router == router), None)
        if response is None:
            return "it has just started" if router.address else "it has no address yet"
        if response.status is not None and response.outcome is not RouterOutcome.REFUSED:
            return f"it holds version {response.status.version}"
        return response.why


def _router_answers(responses: Iterable[RouterResponse]) -> Iterator[RouterAnswer]:
    """Yield an answer for each router that reported its status.

    A call that sent no policy has an empty digest.
    """
    for result in responses:
        router, reported, policy = result.call.router, result.status, result.call.policy
        if reported is not None:
            sent_digest, refused = "", False
            if policy is not None:
                sent_version, sent_body = policy
                sent_digest = router_policy_digest(mapping(json.loads(sent_body)))
                # The router already holds a different policy under the version number that was sent.
                refused = result.outcome is RouterOutcome.CONFLICT and reported.version == sent_version
            yield RouterAnswer(router.uid, router.boot_id, reported.version, sent_digest, refused)
