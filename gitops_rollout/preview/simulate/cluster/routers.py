"""Simulated routers with a management API, and the client that sends them their policy.

A policy tells the routers of each revision which revision's workers to use. A router holds one policy in
memory and loses it on restart; a "boot" is the time between two restarts. It rejects a lower version, and a
different body for the version that it holds. It serves no requests until a policy mentions its own revision:
it never falls back to another revision's default workers.
"""

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Object, mapping, sequence, text
from gitops_rollout.planner.routers.delivery import RouterAnswer
from gitops_rollout.planner.state.router_bindings import router_policy_digest
from gitops_rollout.preview.simulate.controllers.protocol import Pod

_WORKER, _SUFFIX, _ROUTER_REVISION = "worker", "Revision", "routerRevision"


@dataclass(frozen=True, slots=True)
class HeldPolicy:
    """The policy that a router holds. `boot` counts its starts, and version 0 means no policy."""

    boot: int = 1
    version: int = 0
    body: Object = field(default_factory=dict)

    def worker_revisions(self, revision: str) -> Mapping[str, str]:
        """Return the worker revision for each role that routers of `revision` use.

        The role `worker` means all roles. The result is empty if the policy does not mention the revision.
        """
        for binding in map(mapping, sequence(self.body.get("routerRevisionBindings"))):
            if binding.get(_ROUTER_REVISION) == revision:
                return {
                    name.removesuffix(_SUFFIX): text(value)
                    for name, value in binding.items()
                    if name != _ROUTER_REVISION
                }
        # Without a binding, only routers of the default revision serve, with their own workers.
        default = mapping(self.body.get("default")).get("workerRevision")
        return {_WORKER: revision} if default == revision else {}


@dataclass(frozen=True, slots=True)
class AcceptedPolicy:
    """A record that a router accepted a policy during one boot."""

    uid: int
    boot: int
    version: int
    digest: str


@dataclass
class SimulatedRouters:
    """The state of all routers, by pod UID. `managed` is whether they need a policy at all."""

    managed: bool = False
    policies: Mapping[int, HeldPolicy] = field(default_factory=dict)
    accepted: tuple[AcceptedPolicy, ...] = ()
    answers: Mapping[tuple[int, int], RouterAnswer] = field(default_factory=dict)
    """The last response to any client, by pod UID and boot."""
    recovering: frozenset[str] = frozenset()
    """The pod templates of routers that died or restarted and have not recovered."""

    def track(self, routers: Iterable[Pod]) -> None:
        """Track exactly these router pods. New ones start without a policy."""
        uids = {pod.uid for pod in routers} if self.managed else set()
        if uids != self.policies.keys():
            self.policies = {uid: self.policies.get(uid, HeldPolicy()) for uid in sorted(uids)}
            self.answers = {
                (uid, boot): answer for (uid, boot), answer in self.answers.items() if uid in uids
            }

    def put(self, uid: int, version: int, raw_body: bytes) -> bool:
        """Send a policy to a router and record its response; return whether the router exists."""
        held = self.policies.get(uid)
        if held is None:
            return False
        body = mapping(json.loads(raw_body))
        # Only another body for the same version counts as refused. A lower version is not stored, and the
        # response shows the higher one that the router holds.
        conflicts = version == held.version and body != held.body
        if version > held.version:
            held = replace(held, version=version, body=body)
            self.policies = {**self.policies, uid: held}
            self.accepted = (
                *self.accepted,
                AcceptedPolicy(uid, held.boot, version, router_policy_digest(body)),
            )
        answer = RouterAnswer(
            str(uid), str(held.boot), held.version, router_policy_digest(body), refused=conflicts
        )
        self.answers = {**self.answers, (uid, held.boot): answer}
        return True

    def restart(self, pod: Pod) -> None:
        """Restart a router inside its pod, so that it loses its policy."""
        self.policies = {**self.policies, pod.uid: HeldPolicy(self.policies[pod.uid].boot + 1)}
        self.record_failure(pod)

    def record_failure(self, pod: Pod) -> None:
        """Record that a router died or restarted. It is recovering until it has a policy again."""
        if pod.uid in self.policies:
            self.recovering |= {pod.made_from}

    def update_recovering(
        self,
        pods: Iterable[Pod],
        revisions_by_template: Mapping[str, Collection[str]],
        dead_templates: Collection[str],
    ) -> frozenset[str]:
        """Drop the recovered templates from `recovering` and return the rest.

        A template stays while it is in `dead_templates` or one of its routers lacks a policy.
        """
        waiting = {
            pod.made_from
            for pod in pods
            if pod.uid in self.policies and not self._has_policy(pod, revisions_by_template)
        }
        self.recovering &= {*waiting, *dead_templates}
        return self.recovering

    def needing_policy(self, raw_body: bytes) -> tuple[int, ...]:
        """Return the UIDs of the routers whose last response in this boot was not to this policy."""
        expected = router_policy_digest(mapping(json.loads(raw_body)))
        answered = {key for key, answer in self.answers.items() if answer.digest == expected}
        return tuple(uid for uid, held in self.policies.items() if (uid, held.boot) not in answered)

    def with_policy_readiness(
        self, pods: tuple[Pod, ...], revisions_by_template: Mapping[str, Collection[str]]
    ) -> tuple[Pod, ...]:
        """Return the pods, with routers marked unready until their policy mentions their revision."""
        if not self.managed:
            return pods
        return tuple(
            replace(pod, ready=False)
            if pod.uid in self.policies and not self._has_policy(pod, revisions_by_template)
            else pod
            for pod in pods
        )

    def _has_policy(self, pod: Pod, revisions_by_template: Mapping[str, Collection[str]]) -> bool:
        return any(
            self.policies[pod.uid].worker_revisions(revision)
            for revision in revisions_by_template.get(pod.made_from, ())
        )


@dataclass
class PolicyClient:
    """Sends the published policy to the routers, one per step.

    It reads once and may stall before each router, so it can deliver an outdated policy.
    """

    routers: SimulatedRouters
    waiting: list[tuple[int, int, bytes]] = field(default_factory=list)
    """The pending requests, as router UID, version and body."""

    def queue(self, policy: tuple[int, bytes] | None) -> bool:
        """Queue the version and body for each router that needs them; return whether any does."""
        if policy is None:
            self.waiting = []
            return False
        version, body = policy
        self.waiting = [(uid, version, body) for uid in self.routers.needing_policy(body)]
        return bool(self.waiting)

    def put(self) -> bool:
        """Send the next pending request; return whether its router still exists."""
        return self.routers.put(*self.waiting.pop(0))
