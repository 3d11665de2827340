"""Check the ports that clients call: each that answers on stable must answer on the candidate. No I/O.

The probe's questions go to one port. A proxy in the pod, or another port of a Service, can fail without it.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.checks.probe.remedies import EARLY_READINESS
from gitops_rollout.checks.probe.replies import Ending, Reply
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.observation.ports import PodPorts, is_for_metrics, target_of

_INTERNAL = re.compile(r"zmq|nccl|nixl|\bray\b|dist|bootstrap|\brpc\b|kv-|gcs")
"""Names of ports between an engine's own processes, where an HTTP request can do harm."""
_GATEWAY_ERRORS = (502, 503, 504)
_LOGIN_STATUSES = (302, 303, 307, 401, 403)
_ATTEMPTS = 3

CallPort = Callable[[int], Reply]
"""Requests the list of models from a port of one pod."""


class ClientPort(NamedTuple):
    name: str
    """The Service and its port, such as `chat:80`."""
    number: int | None
    """The pod's port. None if it has none of the target's name."""
    is_for_metrics: bool


def list_ports(
    services: Mapping[str, Object], state: State, revision: str, pod: Object, pod_ports: PodPorts
) -> Iterator[ClientPort]:
    """Yield the ports to which the source's Services send a pod's requests, once its revision has traffic."""
    followed = {service.name for service in state.followed_services}
    labels = mapping(at(pod, "metadata", "labels"))
    for name, service in services.items():
        spec = mapping(service.get("spec")) | {
            kept.field: kept.value
            for kept in state.kept
            if (kept.kind, kept.name, kept.revision) == ("Service", name, revision)
        }
        selector = mapping(spec.get("selector"))
        is_selected = selector and selector.items() <= labels.items() and spec.get("clusterIP") != "None"
        for port in map(mapping, sequence(spec.get("ports")) if is_selected or name in followed else ()):
            if port.get("protocol") in (None, "TCP") and not _INTERNAL.search(
                f"{port.get('name')} {target_of(port)}"
            ):
                yield ClientPort(
                    f"{name}:{port.get('port')}", pod_ports.resolve(target_of(port)), is_for_metrics(port)
                )


def is_answer(reply: Reply) -> bool:
    """A refusal for lack of a login counts, and so does another protocol than HTTP."""
    if reply.status:
        return reply.status not in _GATEWAY_ERRORS
    return reply.ending is Ending.BROKEN


def asks_for_login(reply: Reply) -> bool:
    return reply.status in _LOGIN_STATUSES


def check_port(port: ClientPort, call: CallPort, *, may_be_starting: bool = False) -> Finding | None:
    """Judge the candidate's side of a port that answers on stable. Return None if it answers too."""
    start = f"Service {port.name} answers on stable, but"
    if port.number is None:
        return Finding(Answer.NO, f"{start} the candidate has no port with the name of its targetPort")
    for _ in range(_ATTEMPTS):
        if is_answer(reply := call(port.number)):
            return None
    if reply.ending is Ending.UNREACHABLE:
        remedy = "check that something listens there, and that network policies admit the service"
        return Finding(Answer.UNKNOWN, f"{start} the candidate's port {port.number} is unreachable; {remedy}")
    fault = f"answers with {reply.status}" if reply.status else "does not answer"
    reason = f"{start} the candidate's port {port.number} {fault}"
    if may_be_starting and reply.status == 503:
        return Finding(
            Answer.UNKNOWN, f"{reason}; it may still be starting: {EARLY_READINESS}", is_measuring=True
        )
    return Finding(Answer.NO, reason, fails_most_requests=not port.is_for_metrics)
