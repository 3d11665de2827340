"""Add to a derived rollout what `init` tells the user about it: its merges, its limits and its risks."""

import copy
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, fields, replace

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, GateMode, Policy
from gitops_rollout.api.policy.strategy import UNLIMITED, Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal import probe
from gitops_rollout.source.derivation import frontend, steps
from gitops_rollout.source.derivation.canary import Canary
from gitops_rollout.source.derivation.derive import DerivedPolicy
from gitops_rollout.source.derivation.objections import Neighbourhood
from gitops_rollout.source.derivation.pickers import with_live_objects
from gitops_rollout.source.derivation.routes import RouteFinder
from gitops_rollout.source.derivation.service_routes import (
    describe_direct_callers,
    describe_shared_labels,
    explain_missing_route,
)
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.lint.graceful_stop import describe_abrupt_stop, describe_missing_migration
from gitops_rollout.source.lint.pairing import warn_of_mixed_pairs
from gitops_rollout.source.lint.readiness import describe_missing_probe
from gitops_rollout.source.lint.second_graph import describe_conflicts
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.attachments.findings import forecast_attachments, name_policy
from gitops_rollout.source.passthrough.attachments.objectives import forecast_objectives
from gitops_rollout.source.passthrough.bypasses import forecast_bypasses
from gitops_rollout.source.passthrough.deployment_names import warn_of_named_deployment
from gitops_rollout.workloads.modelserving.guarantees import advise_on_role_updates
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.routes.kthena.selection import role_endpoints

_FALLBACK_REMEDY = re.compile(r"[;,.] (or )?write `?strategy: Whole`?\.?$", re.IGNORECASE)


@dataclass(frozen=True, slots=True, kw_only=True)
class ProposedCanary(Canary):
    """A derived rollout as `init` describes it."""

    is_autoscaled: bool = False
    is_planned: bool = False
    """A Dynamo planner scales its workers."""
    has_cluster_proof: bool = False
    has_auto_soak: bool = False
    soak: int = 0
    merges: int | None = None
    """The merges that one new revision takes."""
    merges_address: bool = False
    """Whether its first `complete` needs a merge: without a cluster, the operator's Service has a gap."""
    mixes_revisions: bool = False
    """Whether prefill and decode of different revisions could serve one request."""
    probed_ports: frozenset[int] = frozenset()
    derived: Object = field(default_factory=dict)
    """The fields of its policy that no document has."""


def describe_canary(subject: Subject, derived: DerivedPolicy, *, is_remote: bool) -> ProposedCanary:
    canary, policy, spec = derived.canary, derived.merged.policy, subject.spec
    endpoints = role_endpoints(subject.parallel_kind, spec.text, subject.key.name).values()
    mixed = _find_mixed_pairs(subject, policy)
    proposed = ProposedCanary(
        **{member.name: getattr(canary, member.name) for member in fields(canary)},
        is_autoscaled=subject.is_autoscaled,
        is_planned=bool(subject.planned),
        has_cluster_proof=subject.has_cluster_proof,
        has_auto_soak=policy.steps[-1].has_auto_soak,
        soak=policy.steps[-1].soak,
        merges_address=bool(canary.selected)
        and not subject.observes
        and any(each.service for each in endpoints),
        mixes_revisions=bool(mixed),
        probed_ports=probe.probed_ports(subject.kind, spec, policy),
        derived=derived.merged.derivation.fields if derived.merged.derivation else {},
    )
    notes = (
        *canary.notes,
        *_advise_on_checks(subject, canary, is_remote=is_remote),
        *_advise_on_setup(subject, canary),
        *_advise_on_neighbours(subject, canary, policy),
        *_advise_on_stops(subject, canary, policy),
        *mixed,
        *_advise_on_roles(subject, canary),
    )
    return _with_merges(subject, replace(proposed, notes=notes), policy)


def _advise_on_checks(subject: Subject, canary: Canary, *, is_remote: bool) -> Iterator[str]:
    spec = subject.spec
    if subject.observes and not subject.source.has_metrics:
        yield "Without --prometheus, only the probe and the pods' health can stop a bad revision."
    if canary.has_probe:
        yield from probe.advise_on_key(spec, is_remote=is_remote)
        yield from (*probe.advise_on_tls(spec), *probe.advise_on_adapters(spec))


def _advise_on_setup(subject: Subject, canary: Canary) -> Iterator[str]:
    kind, spec = subject.kind, subject.spec
    if subject.wishes.accepts_downtime and canary.is_parallel and not canary.capacity.accepts_downtime:
        yield "No downtime: it is only for a fixed single replica without a spare GPU."
    if subject.is_autoscaled and not subject.autoscalers and not subject.lacks_count:
        yield "Its replicas are set in the cluster, so the count in Git is not published."
    if subject.autoscalers and not subject.observes:
        yield "It is autoscaled, so name its cluster with --context."
    if subject.planned:
        note = f"Its planner owns the replicas of {' and '.join(sorted(subject.planned))}"
        if subject.observes:
            yield f"{note}. Steps divide the workers that it runs, through a temporary scalingAdapter."
        else:
            yield f"{note}. Name its cluster with --context, or a candidate starts at the source's counts."
    if any(kind.floors(spec.controls).values()):
        yield "The spec has a partition. Rollouts stop there until you remove it."
    if kind.needs_opt_in and not subject.observes:
        yield (
            "Run init again with --context. The probe, which reads a new pod's answers before users do, and "
            "any route need to find the running pods."
        )
    if kind.needs_opt_in and canary.checks is not None and not subject.wishes.exported:
        yield "The checks need Prometheus to scrape its pods. With this policy, --deploy writes a PodMonitor."


def _advise_on_neighbours(subject: Subject, canary: Canary, policy: Policy) -> Iterator[str]:
    """Yield notes on gateway policies, bypasses, and selectors that would lose a renamed workload."""
    source, key, neighbours = subject.source, subject.key, Neighbourhood.of(subject)
    _, extended = forecast_attachments(source, key, policy.gateway, neighbours.written)
    yield from (f"{name_policy(found)} will also cover the generated objects." for found in extended)
    bypasses = forecast_bypasses(source, key, policy, *neighbours.senders)
    objectives = forecast_objectives(source, key, policy.gateway, neighbours.written, *neighbours.senders)
    yield from (f"{warning.message}." for warning in (*bypasses, *objectives))
    yield from (
        f"Before its first rollout: {stale.problem.message}." for stale in neighbours.find_stale(canary)
    )


def _advise_on_stops(subject: Subject, canary: Canary, policy: Policy) -> Iterator[str]:
    """Yield notes if the pods would lose requests, or conflict with stable's."""
    source, key, kind, spec = subject.source, subject.key, subject.kind, subject.spec
    advice = (
        describe_abrupt_stop(kind, policy, spec),
        describe_missing_migration(kind, policy, spec),
        describe_missing_probe(spec),
    )
    yield from (f"Its {text}." for text in advice if text)
    shares_traffic = canary.selected and not canary.capacity.accepts_downtime
    if shares_traffic and (shared := describe_shared_labels(source, key, canary.selected)):
        yield f"At first, traffic moves only in the last step: {shared}."
    if canary.selected and kind.needs_opt_in:
        yield from describe_direct_callers(source, spec, canary.selected)
    if canary.is_parallel and not canary.keeps_name:
        yield from (f"{warning.message}." for warning in warn_of_named_deployment(source, key))
        claims = subject.cluster.optional_in("PersistentVolumeClaim", key.namespace)
        conflicts = describe_conflicts(source, key, policy, live_claims=claims)
        yield from (f"In a rollout, {found}." for found in conflicts)


def _find_mixed_pairs(subject: Subject, policy: Policy) -> list[str]:
    source, key = subject.source, subject.key
    known = with_live_objects(source.passthrough.neighbours(key.namespace), subject.cluster, key.namespace)
    return [f"{warning.message}." for warning in warn_of_mixed_pairs(source, key, policy, known)]


def _advise_on_roles(subject: Subject, canary: Canary) -> Iterator[str]:
    kind = subject.kind
    roles = kind.components(subject.spec.text)
    if canary.is_parallel and isinstance(kind, ModelServingKind) and len(roles) > 1:
        advice = advise_on_role_updates(kind.controller)
        yield f"A change of one role reloads all of them ({', '.join(sorted(roles))}). {advice}."


def _with_merges(subject: Subject, canary: ProposedCanary, policy: Policy) -> ProposedCanary:
    """Add the number of merges that one new revision takes."""
    if (gate := policy.steps[-1].gate) is not GateMode.MERGE:
        return replace(canary, merges=int(gate is GateMode.ONCE))
    kind = subject.kind.under(canary.strategy)
    sizes = len(canary.steps) or 1
    if canary.steps and not canary.is_autoscaled and not canary.is_planned:
        sizes = steps.count_sizes(kind, subject.spec, canary.steps)
    if canary.has_cluster_proof:
        return replace(canary, merges=len(canary.steps) if canary.route else sizes)
    if canary.capacity != UNLIMITED:
        note = "Each round of a step takes its own merges. With --context, a rollout takes 1."
        return replace(canary, notes=(*canary.notes, note))
    if canary.selected:
        sizes += steps.count_entry_delays(kind, subject.spec, canary.steps, canary.selected)
    if canary.route:  # each step's traffic has a gate of its own, and so has each drain
        is_weighted = not canary.selected and not canary.is_autoscaled and not canary.is_planned
        drains = steps.count_drains(kind, subject.spec, canary.steps) if is_weighted else len(canary.steps)
        return replace(canary, merges=sizes + len(canary.steps) + drains + 1)
    return replace(canary, merges=sizes + (2 if canary.is_parallel else 1))  # `drained` and `complete`


def list_probed_ports(source: Source, key: WorkloadKey, default_policy: str | None = None) -> frozenset[int]:
    return probe.probed_ports(
        source.kinds[key.kind], source.specs[key], source.policy(key, default_policy).policy
    )


def explain_limits(
    finder: RouteFinder, chosen: Canary, objections: Sequence[str], frontends: Sequence[str] = ()
) -> tuple[str, ...]:
    """Explain why a workload does not get a better rollout than the chosen one."""
    key = chosen.key
    # The remedy that these messages offer is the rollout that was chosen instead.
    reasons = tuple(dict.fromkeys(_FALLBACK_REMEDY.sub("", objection) for objection in objections))
    if (
        chosen.route
        and not chosen.route.is_service
        and not chosen.steps[0].weight
        and "implementation" not in mapping(chosen.route.fields.get("gateway"))
    ):
        return ("only some gateways can weight two InferencePools. Name yours with --gateway-implementation",)
    if chosen.steps:
        return reasons
    kind, spec = finder.source.kinds[key.kind], finder.source.specs[key]
    is_unroutable = any(frontend.with_frontend(route, spec, frontends) is None for route in finder.find(spec))
    # The objections may concern only the checks, which would hide that no route finds a frontend.
    if is_unroutable or (reasons and frontend.lacks_single_frontend(spec, frontends)):
        return (frontend.explain_missing_frontend(spec), *reasons)
    endpoints = role_endpoints(kind.under(Strategy.PARALLEL), spec.text, key.name).values()
    if reasons and any(endpoint.pool for endpoint in endpoints) and not finder.find(spec):
        reasons = (explain_missing_route(finder, spec, frontends), *reasons)  # an option of `init` helps
    if reasons or kind.under(Strategy.PARALLEL).parallel is None:
        return reasons or (f"a {key.kind} cannot run a second revision as a separate object",)
    parallel = copy.replace(BUILT_IN_POLICY, strategy=Strategy.PARALLEL)
    # A route would not help a graph that cannot run twice.
    if faults := list(kind.check_policy(spec, parallel)):
        return (_FALLBACK_REMEDY.sub("", faults[0].message),)
    return (explain_missing_route(finder, spec, frontends),)
