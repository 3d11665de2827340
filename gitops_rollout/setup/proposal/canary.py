"""List the rollouts that could suit a workload, best first, and find the objections to each.

The rules of strategies, routes and checks are not repeated here. Each option is written as a RevisionRollout
and read like any other source, and `find_objections` collects the resulting refusals and warnings.
"""

import copy
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Object, at, mapping, name_of, namespace_of, text
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.merge import PolicySelection, select_documents
from gitops_rollout.api.policy.parsing import POLICY_ANNOTATION
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.policy.strategy import UNLIMITED, Capacity, Strategy
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.cluster.observe.autoscalers import belongs_to_keda
from gitops_rollout.setup.proposal import frontend, probe, steps
from gitops_rollout.setup.proposal.checks import Checks, explain_checks
from gitops_rollout.setup.proposal.cluster_facts import ClusterFacts
from gitops_rollout.setup.proposal.pickers import with_live_objects
from gitops_rollout.setup.proposal.routes import Route, RouteFinder
from gitops_rollout.setup.proposal.service_routes import (
    describe_direct_callers,
    describe_shared_labels,
    explain_missing_route,
    find_service_routes,
)
from gitops_rollout.setup.proposal.steps import ProposedStep, Size
from gitops_rollout.source.lint.graceful_stop import describe_abrupt_stop, describe_missing_migration
from gitops_rollout.source.lint.pairing import warn_of_mixed_pairs
from gitops_rollout.source.lint.readiness import describe_missing_probe
from gitops_rollout.source.lint.second_graph import describe_conflicts, describe_dependent_planners
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough import selectors
from gitops_rollout.source.passthrough.deployment_names import find_targeting, warn_of_named_deployment
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.autoscalers.counts import with_observed_counts
from gitops_rollout.workloads.modelserving.guarantees import advise_on_role_updates
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import deletion_labels
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from gitops_rollout.workloads.routes.kthena.selection import role_endpoints
from gitops_rollout.workloads.routes.pools import NoPool, build_pool

_BLOCKING_WARNINGS = ("STEPS_NOT_KEPT", "STEPS_CAPPED", "CHECK_INEFFECTIVE", "POOL_UNSERVABLE")
_NEEDS_APPROVAL = "Without checks, its gates still need your approval."
_NO_REMOTE_PROBE = (
    "No probe: its API key cannot pass the API server, and the service runs in another cluster. If it can "
    "reach these pods directly, add the check `preset: probe` and cluster.probeKeys."
)
_FALLBACK_REMEDY = re.compile(r"[;,.] (or )?write `?strategy: Whole`?\.?$", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Capabilities:
    """The features of a pipeline that a policy can rely on."""

    observes: bool = False
    has_metrics: bool = False
    automatic: bool = False
    """Whether the user wants gates that need no approval."""
    frontends: tuple[str, ...] = ()
    """The components that the user wants new routes to lead to."""
    approves_once: bool = False
    exported: Mapping[WorkloadKey, Sequence[Engine]] = field(default_factory=dict, compare=False)
    """The engines whose metrics Prometheus has, for the workloads about which it could be asked."""
    is_remote: bool = False
    """Whether the service runs in another cluster, and so reaches pods only through the API server."""
    is_ordered: bool = False
    """Whether the pipeline follows another one, or is followed."""
    _scaled: Collection[WorkloadKey] = ()
    """The workloads whose count in Git is not meant to be the one that runs."""


@dataclass(frozen=True, slots=True)
class Canary:
    """One way to roll out a workload. Without steps, all replicas are updated after one gate."""

    key: WorkloadKey
    steps: tuple[ProposedStep, ...] = ()
    is_parallel: bool = False
    route: Route | None = None
    checks: Checks | None = None
    is_autoscaled: bool = False
    is_planned: bool = field(default=False, kw_only=True)
    """A Dynamo planner scales its workers."""
    needs_manual_proof: bool = False
    """Never set by `init`, which leaves out the metric checks instead."""
    automatic: bool = False
    size: Size = field(default_factory=Size)
    surge: Size = field(default_factory=Size)
    notes: tuple[str, ...] = ()
    has_probe: bool = False
    probed_ports: frozenset[int] = frozenset()
    """Known once its policy has been read."""
    approves_once: bool = False
    has_cluster_proof: bool = False
    merges: int | None = None
    """The merges that one new revision takes. Known once this rollout has been chosen."""
    capacity: Capacity = UNLIMITED
    lacks_room: bool | None = None
    """None if the spare GPUs are unknown."""
    merges_address: bool = field(default=False, kw_only=True)
    """Whether its first `complete` needs a merge: without a cluster, the operator's Service has a gap."""
    needs_downtime: bool = field(default=False, kw_only=True)
    """Whether it lacks room, and accepted downtime would make that room."""
    keeps_name: bool = field(default=False, kw_only=True)
    """Whether its strategy is Recreate."""
    is_ordered: bool = field(default=False, kw_only=True)

    @property
    def has_auto_soak(self) -> bool:
        """Return whether the service reads metrics that can end a soak early."""
        return self.has_cluster_proof and self.checks is not None

    @property
    def selected(self) -> str:
        """The component that its Service route selects; empty without such a route."""
        return self.route.selected if self.route is not None else ""

    @property
    def needs_policy(self) -> bool:
        """Whether it differs from the built-in policy."""
        return bool(self.steps or self.checks or self.is_autoscaled or self.automatic)


def has_policy(source: Source, key: WorkloadKey) -> bool:
    """Return whether the source already has or names a policy for a workload, even a broken one."""
    annotation = source.annotations.get(key, {}).get(POLICY_ANNOTATION)
    selection = PolicySelection(
        source.specs.file(key), source.policies.revision_rollouts.get(key), annotation
    )
    documents = select_documents(selection, source.policies.rollout_policies)
    return bool(annotation or documents or source.find_suspects(key))


def list_options(finder: RouteFinder, key: WorkloadKey, capabilities: Capabilities) -> list[Canary]:
    """Return the rollouts to try. The last one is the built-in policy, which always applies."""
    spec, kind = finder.source.specs[key], finder.source.kinds[key.kind]
    possible_routes = finder.find(spec)
    single = _single_step(finder, spec, capabilities, possible_routes)
    parallel_kind = kind.under(Strategy.PARALLEL)
    spec = with_running_counts(parallel_kind, spec, finder.cluster, single)
    is_scaled = single.is_autoscaled or single.is_planned
    count = None if is_scaled else max(parallel_kind.counts(spec.controls).values(), default=0)

    endpoints = role_endpoints(parallel_kind, spec.text, key.name).values()
    merges_address = not capabilities.observes and any(endpoint.service for endpoint in endpoints)

    def parallel(chosen: tuple[ProposedStep, ...], route: Route | None = None) -> Canary:
        surge = steps.surge_size(parallel_kind, spec, chosen, selected=route.selected if route else "")
        return replace(
            single, steps=chosen, is_parallel=True, route=route, surge=surge, merges_address=merges_address
        )

    found = (frontend.with_frontend(route, spec, capabilities.frontends) for route in possible_routes)
    routes = [route for route in found if route is not None]
    options = [parallel(steps.weighted_steps(), route) for route in routes]
    options += [parallel(steps.header_steps(count), route) for route in routes]
    # A server that opts in has its clients already, and a Gateway that does not lead to it is not among them.
    if not possible_routes and (kind.needs_opt_in or not finder.gateways_for(key.namespace)):
        for route in find_service_routes(finder, spec, capabilities.frontends):
            kept = steps.service_steps(parallel_kind, spec, route.selected, is_autoscaled=is_scaled)
            options.append(parallel(kept, route))
    if options and capabilities.observes and probe.can_answer_probe(finder, spec):
        options = [_with_probe(option, spec, capabilities) for option in options]
    if kind.needs_opt_in:  # the built-in policy leaves it a pass-through object
        # A route needs a label of the adopted pods, which only the cluster knows.
        if not capabilities.observes and not finder.choice.name:
            options = [parallel(steps.replica_steps(count))]
        notes = tuple(_advise_on_opt_in(single, capabilities))
        return [*(replace(option, notes=(*option.notes, *notes)) for option in options), Canary(key)]
    if kind.splits:
        own_count = None if single.is_autoscaled else max(kind.counts(spec.controls).values(), default=0)
        moves_together = kind.guarantees(spec.controls).single_step_reason or deletion_labels(spec.text)
        if own_count != 1 and not moves_together:
            options.append(replace(single, steps=steps.replica_steps(own_count)))
        options.append(parallel(steps.replica_steps(count)))
    return [*options, single, Canary(key, has_cluster_proof=capabilities.observes)]


def _advise_on_opt_in(canary: Canary, capabilities: Capabilities) -> Iterator[str]:
    if not capabilities.observes:
        yield (
            "Run init again with --context. The probe, which reads a new pod's answers before users do, and "
            "any route need to find the running pods."
        )
    if canary.checks is not None and not capabilities.exported.get(canary.key):
        yield "The checks need Prometheus to scrape its pods. With this policy, --deploy writes a PodMonitor."


def _with_probe(option: Canary, spec: Spec, capabilities: Capabilities) -> Canary:
    """Add the probe. With the health checks, it suffices for gates without approval."""
    if capabilities.is_remote and probe.needs_key(spec):
        return replace(option, notes=(*option.notes, _NO_REMOTE_PROBE))
    notes = [note for note in option.notes if note != _NEEDS_APPROVAL]
    if option.checks is None:
        notes.append("Only the probe and the pods' health can stop a bad revision.")
    return replace(
        option,
        has_probe=True,
        automatic=capabilities.automatic,
        approves_once=capabilities.approves_once,
        notes=(*notes, *probe.advise_on_key(spec), *probe.advise_on_adapters(spec)),
    )


def with_running_counts(kind: Kind, spec: Spec, cluster: ClusterFacts, canary: Canary) -> Spec:
    """Return the spec with the workers that its planner runs now, if the steps will divide those."""
    if not canary.is_planned or not canary.has_cluster_proof:
        return spec
    running = kind.observed.read(cluster.workloads[spec.key]) if spec.key in cluster.workloads else None
    counts = {**kind.counts(spec.controls), **(kind.counts(running.controls) if running else {})}
    totals = {name: max(1, counts[name]) for name in kind.planned_components(spec.text, spec.controls)}
    return replace(spec, controls=with_observed_counts(kind.with_counts(spec.controls, totals), totals))


def _single_step(
    finder: RouteFinder, spec: Spec, capabilities: Capabilities, routes: Sequence[Route]
) -> Canary:
    """Return the rollout in one step, which has the settings that all options share."""
    source, key = finder.source, spec.key
    kind, servers = source.kinds[key.kind], source.passthrough.router_objects.servers
    declared = (text(at(servers[name], "spec", "inferenceEngine")) for name in finder.model_servers(spec))
    rolls_back = capabilities.observes and capabilities.has_metrics
    checks, note = explain_checks(kind, spec, declared, capabilities.exported.get(key), rolls_back=rolls_back)
    has_autoscaler = any(_autoscalers(source, finder.cluster, key))
    is_autoscaled = has_autoscaler or key in capabilities._scaled
    planned = kind.planned_components(spec.text, spec.controls)
    if checks is not None and capabilities.observes and not capabilities.has_metrics:
        # They would hold every rollout under Cluster proof, and Manual proof rolls back no crash.
        measured = (
            "the time per token of llama.cpp needs" if checks.has_only_means else "errors and latency need"
        )
        note = f"No metric checks: {measured} --prometheus."
        checks = None
    notes = [note] if note else []
    if not any("route" in route.fields for route in routes):
        notes += finder.advise_on_unknown_pools(spec)
    if is_autoscaled and not has_autoscaler:
        notes.append("Its replicas are set in the cluster, so the count in Git is not published.")
    if is_autoscaled and not capabilities.observes:
        notes.append("It is autoscaled, so name its cluster with --context.")
    if planned:
        notes.append(_describe_planner(planned, is_observed=capabilities.observes))
    if (capabilities.automatic or capabilities.approves_once) and checks is None:
        notes.append(_NEEDS_APPROVAL)
    if any(kind.floors(spec.controls).values()):
        notes.append("The spec has a partition. Rollouts stop there until you remove it.")
    return Canary(
        key,
        checks=checks,
        is_autoscaled=is_autoscaled,
        is_planned=bool(planned),
        automatic=capabilities.automatic and checks is not None,
        approves_once=capabilities.approves_once and checks is not None,
        has_cluster_proof=capabilities.observes,
        is_ordered=capabilities.is_ordered,
        size=steps.total_size(kind, spec),
        notes=tuple(notes),
    )


def _describe_planner(workers: Collection[str], *, is_observed: bool) -> str:
    note = f"Its planner owns the replicas of {' and '.join(sorted(workers))}"
    if is_observed:
        return f"{note}. Steps divide the workers that it runs, through a temporary scalingAdapter."
    return f"{note}. Name its cluster with --context, or a candidate starts at the counts in the source."


def _autoscalers(source: Source, cluster: ClusterFacts, key: WorkloadKey) -> Iterator[tuple[str, str]]:
    """Yield the kind and name of each autoscaler, in the source or live, that sets a workload's replicas."""
    written = (
        (found.namespace, source.passthrough[found].value)
        for found in source.passthrough
        if found.kind in targets.API_VERSIONS
    )
    # KEDA's objects act through others that they generate.
    live = (
        (namespace_of(value), value)
        for value in cluster.of_kind(*targets.API_VERSIONS)
        if not belongs_to_keda(value)
    )
    for namespace, autoscaler in (*written, *live):
        for target in targets.find_targets(autoscaler):
            scaled = WorkloadKey(target.namespace or namespace, target.kind, target.name)
            if scaled == key and not target.scales_roles:
                yield text(autoscaler["kind"]), name_of(autoscaler)


def find_objections(
    source: Source, cluster: ClusterFacts, canary: Canary, forecast: selectors.SelectorForecast | None = None
) -> Iterator[str]:
    """Yield the reasons why a rollout would be refused, held or pointless. `source` includes its policy.

    Many workloads should share one `forecast` from `build_forecast`, because it indexes the whole source.
    """
    key = canary.key
    rollout = source.policies.revision_rollouts.get(key)
    if rollout is None:
        yield "the folder for its policy is not read"
        return
    merged = source.policy(key)
    own_problems = (problem for problem in source.problems if problem.file == rollout.file)
    yield from (problem.message for problem in (*own_problems, *merged.problems))
    yield from (warning.message for warning in merged.warnings if warning.code in _BLOCKING_WARNINGS)
    if not canary.is_parallel:
        return
    if merged.policy.gateway is not None:
        revision = Revision("r0", "", 0, source.specs[key].text, NO_INJECTION, "")
        try:
            build_pool(source.kinds[key.kind].under(Strategy.PARALLEL), key, revision, merged.policy.gateway)
        except NoPool as error:
            yield str(error).replace(f" of {revision.id}", "")
    is_limited = canary.selected and canary.capacity != UNLIMITED and not canary.capacity.accepts_downtime
    if is_limited and (shared := describe_shared_labels(source, key, canary.selected)):
        yield f"{shared}, which a limited capacity needs"
    yield from describe_dependent_planners(source, key)
    if not canary.keeps_name:
        yield from _rename_objections(forecast or build_forecast(source, cluster), cluster, key)


def with_stop_advice(source: Source, canary: Canary, cluster: ClusterFacts | None = None) -> Canary:
    """Add notes if the pods would lose requests, or conflict with stable's. `source` includes its policy."""
    key, spec = canary.key, source.specs[canary.key]
    advice = (
        describe_abrupt_stop(source.kinds[key.kind], source.policy(key).policy, spec),
        describe_missing_migration(source.kinds[key.kind], source.policy(key).policy, spec),
        describe_missing_probe(spec),
    )
    notes = [f"Its {text}." for text in advice if text]
    shares_traffic = canary.selected and not canary.capacity.accepts_downtime
    if shares_traffic and (shared := describe_shared_labels(source, key, canary.selected)):
        notes.append(f"At first, traffic moves only in the last step: {shared}.")
    if canary.selected and source.kinds[key.kind].needs_opt_in:
        notes += describe_direct_callers(source, spec, canary.selected)
    if canary.is_parallel and not canary.keeps_name:
        notes += [f"{warning.message}." for warning in warn_of_named_deployment(source, key)]
        claims = cluster.optional_in("PersistentVolumeClaim", key.namespace) if cluster else {}
        notes += [f"In a rollout, {found}." for found in describe_conflicts(source, key, live_claims=claims)]
    return replace(canary, notes=(*canary.notes, *notes))


def with_role_advice(source: Source, canary: Canary, cluster: ClusterFacts) -> Canary:
    """Add notes on a workload with several roles. If revisions could mix, each gate needs a merge."""
    key = canary.key
    if key not in source.specs:  # it does not opt in
        return canary
    kind, spec = source.kinds[key.kind], source.specs[key]
    known = with_live_objects(source.passthrough.neighbours(key.namespace), cluster, key.namespace)
    mixed = list(warn_of_mixed_pairs(source, key, source.policy(key).policy, known))
    notes = [f"{warning.message}." for warning in mixed]
    if mixed and (canary.automatic or canary.approves_once):
        notes.append("Until then, each of its gates needs your approval.")
        canary = replace(canary, automatic=False, approves_once=False)
    if (
        canary.is_parallel
        and isinstance(kind, ModelServingKind)
        and len(roles := kind.components(spec.text)) > 1
    ):
        advice = advise_on_role_updates(kind.controller)
        notes.append(f"A change of one role reloads all of them ({', '.join(sorted(roles))}). {advice}.")
    return replace(canary, notes=(*canary.notes, *notes))


def with_merges(source: Source, canary: Canary) -> Canary:
    """Add the number of merges that one new revision takes."""
    if canary.automatic or canary.approves_once:
        return replace(canary, merges=0 if canary.automatic else 1)
    kind = source.kinds[canary.key.kind].under(Strategy.PARALLEL if canary.is_parallel else None)
    sizes = len(canary.steps) or 1
    if canary.steps and not canary.is_autoscaled and not canary.is_planned:
        sizes = steps.count_sizes(kind, source.specs[canary.key], canary.steps)
    if canary.has_cluster_proof:
        return replace(canary, merges=len(canary.steps) if canary.route else sizes)
    if canary.capacity != UNLIMITED:
        note = "Each round of a step takes its own merges. With --context, a step takes 1."
        return replace(canary, notes=(*canary.notes, note))
    if canary.selected:
        sizes += steps.count_entry_delays(kind, source.specs[canary.key], canary.steps, canary.selected)
    if canary.route:  # each step's traffic has a gate of its own
        return replace(canary, merges=sizes + len(canary.steps))
    return replace(canary, merges=sizes + (2 if canary.is_parallel else 1))  # `drained` and `complete`


def with_probed_ports(source: Source, canary: Canary) -> Canary:
    """Add the ports that its probe calls. `source` includes its policy."""
    return replace(canary, probed_ports=list_probed_ports(source, canary.key))


def list_probed_ports(source: Source, key: WorkloadKey, default_policy: str | None = None) -> frozenset[int]:
    return probe.probed_ports(
        source.kinds[key.kind], source.specs[key], source.policy(key, default_policy).policy
    )


def build_forecast(source: Source, cluster: ClusterFacts) -> selectors.SelectorForecast:
    """Index the objects in Git and in the cluster that may send requests to a workload."""
    live = (
        value
        for value in cluster.of_kind(*selectors.SENDING_KINDS)
        if key_of(value) not in source.passthrough and not _is_generated(value)
    )
    indexes = (selectors.index_source(source), SenderIndex.of_cluster(live))
    return selectors.SelectorForecast(source, selectors.sender_keys_by_namespace(source), indexes)


def _rename_objections(
    forecast: selectors.SelectorForecast, cluster: ClusterFacts, key: WorkloadKey
) -> Iterator[str]:
    """Yield the objects that would hold a rollout in which the workload gets another name."""
    source = forecast.source
    gateway = source.policy(key).policy.gateway
    yield from (warning.message for warning in forecast.warnings(key, source, renames=True, gateway=gateway))
    yield from (problem.message for problem in find_targeting(source, key).values())
    written = {(found.kind, found.name) for found in source.passthrough if found.namespace == key.namespace}
    for kind, name in set(_autoscalers(source, cluster, key)) - written:
        yield f"{kind} {name} exists only in the cluster, so it cannot follow a new name. Commit it"


def _is_generated(live: Object) -> bool:
    return bool(at(live, "metadata", "ownerReferences"))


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
    if reasons or kind.under(Strategy.PARALLEL).parallel is None:
        return reasons or (f"a {key.kind} cannot run a second revision as a separate object",)
    parallel = copy.replace(BUILT_IN_POLICY, strategy=Strategy.PARALLEL, renames=True)
    # A route would not help a graph that cannot run twice.
    if faults := list(kind.check_policy(spec, parallel)):
        return (_FALLBACK_REMEDY.sub("", faults[0].message),)
    return (explain_missing_route(finder, spec, frontends),)
