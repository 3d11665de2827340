"""What the routers of a workload prove: who a pool selects now, and what each of them answered (R18, R19).

Pure. A pod that is still being made is selected and has said nothing; one that ends gets no new requests.
"""

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from gitops_rollout.api.router_call import Heard, Reply, RouterPod
from gitops_rollout.api.values import Object, at, mapping, sequence, text
from gitops_rollout.rollout.routers import fence
from gitops_rollout.rollout.routers.fence import RouterAnswer
from gitops_rollout.rollout.state.bindings import RouterPolicy, digest
from gitops_rollout.rollout.state.facts import About, Answer, Fact, Finding, Observation

_ENDED = ("Succeeded", "Failed")


def routers_of(pods: Iterable[Object]) -> Iterator[RouterPod]:
    """Give the routers among these pods that requests may be sent to, now or soon."""
    for pod in pods:
        ends = at(pod, "metadata", "deletionTimestamp") or text(at(pod, "status", "phase")) in _ENDED
        if not ends:
            uid, name = text(at(pod, "metadata", "uid")), text(at(pod, "metadata", "name"))
            yield RouterPod(uid, _start(pod), text(at(pod, "status", "podIP")), name)


def _start(pod: Object) -> str:
    """Name the start of a pod's containers: nobody says which of them is the router."""
    status = mapping(pod.get("status"))
    listed = (*sequence(status.get("initContainerStatuses")), *sequence(status.get("containerStatuses")))
    return " ".join(sorted(text(at(one, "containerID")) for one in listed))


@dataclass(frozen=True, slots=True)
class RoutersSeen:
    """The routers of a workload: who its pools select, looked up when the last of them had answered."""

    selected: tuple[RouterPod, ...]
    heard: tuple[Heard, ...]

    @property
    def answers(self) -> tuple[RouterAnswer, ...]:
        """Give what was answered, and to which body."""
        return tuple(_answers(self.heard))

    @property
    def overtaken(self) -> bool:
        """Say whether some router holds what this branch has not told it (R19)."""
        return any(one.reply is Reply.CONFLICT for one in self.heard)

    def observation(self, policy: RouterPolicy) -> Observation:
        """Give what a plan goes on by."""
        fact, finding = Fact(About.ACKNOWLEDGED, str(policy.version)), self.acknowledged(policy)
        return Observation(
            {fact: finding.answer},
            policy_version=fence.reported(self.answers),
            policy_refused=fence.refused(self.answers, policy),
            findings={fact: finding},
        )

    def acknowledged(self, policy: RouterPolicy) -> Finding:
        """Say whether every router holds this version since it started, and who does not."""
        selected = {one.pod: one.boot for one in self.selected}
        found = fence.acknowledged(self.answers, selected, policy)
        if found is Answer.YES:
            return Finding(found, f"all {len(selected)} routers acknowledged version {policy.version}")
        held = {(one.pod, one.boot) for one in self.answers if one.version == policy.version}
        lacking = [one for one in self.selected if (one.pod, one.boot) not in held]
        if not lacking:
            return Finding(found, "no pool selects a router")
        first = lacking[0]
        others = f", and {len(lacking) - 1} more" if lacking[1:] else ""
        return Finding(
            found, f"{first.name} has not acknowledged version {policy.version}: {self._why(first)}{others}"
        )

    def _why(self, router: RouterPod) -> str:
        """Say why a router does not hold what it was sent, as far as it answered since it started."""
        heard = next((one for one in self.heard if one.call.router == router), None)
        if heard is None:
            return "it has just started" if router.address else "it has no address yet"
        if heard.reported is not None and heard.reply is not Reply.REFUSED:
            return f"it holds version {heard.reported.version}"
        return heard.why


def _answers(heard: Iterable[Heard]) -> Iterator[RouterAnswer]:
    for one in heard:
        router, reported, policy = one.call.router, one.reported, one.call.policy
        if reported is not None:
            sent = digest(mapping(json.loads(policy[1]))) if policy is not None else ""
            refused = one.reply is Reply.CONFLICT and policy is not None and reported.version == policy[0]
            yield RouterAnswer(router.pod, router.boot, reported.version, sent, refused)
