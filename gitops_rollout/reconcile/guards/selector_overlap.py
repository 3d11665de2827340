"""Let a Service select both revisions for a while before it drops one, in a rollout and in an abort.

A cloud load balancer that targets pods needs minutes to register a new one, but drops an old one at once.
A Deployment's `minReadySeconds` asks for the same wait.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.abort import Cause
from gitops_rollout.planner.state.facts import ACCEPTED, LIVE, Answer, FactType, Finding, Observation
from gitops_rollout.planner.state.followed_service import FollowedService, Joining
from gitops_rollout.planner.state.gate import runs_rollback
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.traffic.selected_revisions import is_overlapping, list_selected
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import Ref
from gitops_rollout.workloads.values import read_count

_REGISTRATION_SECONDS = 180
"""The longest time that users of AWS's network load balancer report."""
_TARGET_TYPES = (
    "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type",
    "service.beta.kubernetes.io/aws-load-balancer-type",
    "alb.ingress.kubernetes.io/target-type",
)
_CLASSES = frozenset(
    {"service.k8s.aws/nlb", "eks.amazonaws.com/nlb", "alb", "gce", "gce-internal"}
    | {"azure/application-gateway", "azure-application-gateway", "azure-alb-external"}
)


def find_registration_seconds(references: ReferenceIndex, namespace: str, service: Object) -> int:
    """Return the time in which a Service's load balancer registers a pod; 0 if none targets the pods."""
    target = Ref("Service", namespace, text(at(service, "metadata", "name")))
    users = (references.objects[reference.origin] for reference in references.to(target))
    return _REGISTRATION_SECONDS if any(map(_targets_pods, (service, *users))) else 0


def _targets_pods(value: Object) -> bool:
    annotations = mapping(at(value, "metadata", "annotations"))
    spec = mapping(value.get("spec"))
    types = [*map(annotations.get, _TARGET_TYPES), spec.get("targetType")]
    classes = (
        spec.get("loadBalancerClass"),
        spec.get("ingressClassName"),
        annotations.get("kubernetes.io/ingress.class"),
    )
    return (
        "ip" in types
        or "nlb-ip" in types
        or "cloud.google.com/neg" in annotations
        or ("instance" not in types and not _CLASSES.isdisjoint(map(text, classes)))
    )


def track_joining(
    service: FollowedService, before: State, state: State, observation: Observation, now: datetime
) -> FollowedService:
    """Record the revision that a Service begins to select, until the other one may leave it."""
    earlier = next((each for each in before.followed_services if each.name == service.name), None)
    service = replace(service, joining=None)
    if earlier is None or not service.both or service.guarded or state.candidate is None:
        return service
    if state.stops_stable_first or state.abort.cause is Cause.FORCED:
        return service
    wanted = list_selected(state, service)
    joining = earlier.joining
    for revision in set(wanted) - set(list_selected(before, earlier)):
        joining = Joining(revision, format_timestamp(now))
    if joining is None or joining.revision not in wanted or not _wait_for(service, state, joining):
        return service
    service = replace(service, joining=joining)
    live = observation.live_traffic
    safe = state.candidate if runs_rollback(state) else state.stable
    if live is not None and joining.revision == safe and safe in live.weights:
        # An emergency stop has changed the selector before any commit did.
        selected_at = parse_timestamp(live.changed_at) if live.changed_at else now
        is_established = now - selected_at >= _wait_for(service, state, joining)
        if len(wanted) == 1 and not earlier.joining and (is_established or len(live.weights) == 1):
            return replace(service, joining=None)
    is_over = (live is None or live.is_current) and now >= _find_end(service, state, observation, now)
    return replace(service, joining=None) if is_over and len(wanted) == 1 else service


def delay_gate(plan: Plan, observation: Observation, now: datetime) -> Plan:
    """Plan again when an overlap ends. Until then, open no gate that would stop the leaving pods."""
    state = plan.state
    services = (service for service in state.followed_services if is_overlapping(state, service))
    end = max((_find_end(service, state, observation, now) for service in services), default=now)
    if end <= now:
        return plan
    gate_from = max(end, plan.gate_from or end) if plan.gate is not None else plan.gate_from
    return replace(plan, gate_from=gate_from, look_again=min(end, plan.look_again or end))


def _find_end(service: FollowedService, state: State, observation: Observation, now: datetime) -> datetime:
    """The wait counts from the sync. A time in the future comes from a clock that is wrong."""
    if service.joining is None:
        return now
    live = observation.live_traffic
    times = map(parse_timestamp, filter(None, (service.joining.since, live.changed_at if live else "")))
    return max(
        (time + _wait_for(service, state, service.joining) for time in times if time <= now), default=now
    )


def _wait_for(service: FollowedService, state: State, joining: Joining) -> timedelta:
    ready = (
        read_count(state.accepted.controls.get("minReadySeconds"), 0)
        if joining.revision != state.stable
        else 0
    )
    return timedelta(seconds=max(service.registration, ready))


def without_moved_traffic(observation: Observation, state: State) -> Observation:
    """Withdraw the evidence that the published weight is in effect, while a Service overlaps."""
    names = [service.name for service in state.followed_services if is_overlapping(state, service)]
    if not names:
        return observation
    finding = Finding(
        Answer.NO, f"Service {names[0]} selects both revisions, until its new pods are established"
    )
    facts = [
        fact for fact in observation.answers if fact in (LIVE, ACCEPTED) or fact.type is FactType.DRAINED
    ]
    live = observation.live_traffic
    return replace(
        observation,
        answers={**observation.answers, **dict.fromkeys(facts, Answer.NO)},
        findings={**observation.findings, **dict.fromkeys(facts, finding)},
        live_traffic=live and replace(live, is_current=False),
    )
