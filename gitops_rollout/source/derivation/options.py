"""List the rollouts that could suit a workload, best first."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.policy.probe import AnswerChange
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.source.derivation import steps
from gitops_rollout.source.derivation.canary import Canary
from gitops_rollout.source.derivation.capacity import fit_capacity
from gitops_rollout.source.derivation.checks import Checks, explain_checks
from gitops_rollout.source.derivation.route_options import build_finder, find_written_routing, list_routes
from gitops_rollout.source.derivation.routes import Route
from gitops_rollout.source.derivation.steps import ProposedStep
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.lint.steps import why_one_step
from gitops_rollout.workloads.changes.client_changes import predict_client_changes
from gitops_rollout.workloads.registry import deletion_labels

type _Way = tuple[Strategy | None, Route | None]


def list_options(subject: Subject) -> Iterator[Canary]:
    """Yield the rollouts to try. Each keeps the fields that are written."""
    checks, note = _choose_checks(subject)
    common = Canary(
        key=subject.key,
        checks=checks,
        has_probe=subject.observes,
        size=steps.total_size(subject.kind, subject.spec),
        notes=(note,) if note else (),
    )
    for strategy, route in _list_ways(subject):
        for chosen in _list_steps(subject, strategy, route):
            option = replace(common, strategy=strategy, route=route, steps=chosen)
            yield from fit_capacity(subject, option) if option.is_parallel else (option,)


def _choose_checks(subject: Subject) -> tuple[Checks | None, str]:
    if "default_checks" in subject.written or not subject.source.has_metrics:
        return None, ""
    servers = subject.source.passthrough.router_objects.servers
    names = build_finder(subject).model_servers(subject.spec)
    declared = (text(at(servers[name], "spec", "inferenceEngine")) for name in names)
    checks, note = explain_checks(subject.kind, subject.spec, declared, subject.wishes.exported)
    return checks and replace(checks, compares_length=not _switches_reasoning(subject)), note


def _switches_reasoning(subject: Subject) -> bool:
    """Return whether a flag turns reasoning on or off. A person must then approve the revision."""
    stable = subject.cluster.workloads.get(subject.key, {})
    return any(
        change.answer_changes in ((AnswerChange.NEW_REASONING,), (AnswerChange.NO_REASONING,))
        for change in predict_client_changes(stable, subject.spec.text)
    )


def _list_ways(subject: Subject) -> Iterator[_Way]:
    """Yield each strategy with each route. A route comes first, because only it can hide a candidate."""
    routes: Sequence[Route | None] = list_routes(subject)
    is_written = find_written_routing(subject) is not None
    if not is_written:
        routes = [*routes, None]
    if not subject.starts_rollout and subject.accepted_route is None:
        routes = sorted(routes, key=lambda route: route is not None)  # unless its steps need one
    strategies = _list_strategies(subject)
    if strategies[0] is None and not subject.has_cluster_proof and not is_written:
        yield None, None  # nothing could test a hidden candidate
    for route in routes:
        for strategy in strategies:
            if route is None or is_written or _may_take_over(subject, strategy, route):
                yield strategy, route
    if "strategy" not in subject.written and None not in strategies and not subject.kind.needs_opt_in:
        yield None, routes[-1]


def _list_strategies(subject: Subject) -> list[Strategy | None]:
    kind, spec = subject.kind, subject.spec
    if "strategy" in subject.written:
        return [subject.written["strategy"]]
    if not strategy_traits(subject.parallel_kind).object_per_revision:
        return [None]
    if kind.needs_opt_in or not kind.splits:
        return [Strategy.PARALLEL]
    has_one = not subject.is_autoscaled and max(kind.counts(spec.controls).values(), default=0) == 1
    if has_one or kind.guarantees(spec.controls).single_step_reason or deletion_labels(spec.text):
        return [Strategy.PARALLEL]
    # Parallel would restart all roles, although the manifest asks to update each by itself.
    if _updates_roles(subject) and "capacity" not in subject.written:
        return [None]
    return [Strategy.PARALLEL] if _lacks_label_for_route(subject) else [None, Strategy.PARALLEL]


def _lacks_label_for_route(subject: Subject) -> bool:
    """Return whether a written route cannot tell the adopted pods from their successors in one object."""
    routing = find_written_routing(subject)
    if routing is None or routing.adopt is not None or subject.observes or not subject.has_settings:
        return False
    # Later pods have a label, but a workload that has been renamed keeps its strategy.
    return not subject.has_rolled_out or subject.earlier_fields.get("strategy") == Strategy.PARALLEL


def _updates_roles(subject: Subject) -> bool:
    kind, spec = subject.kind, subject.spec
    return kind.splits and kind.by_component(spec.controls) and len(kind.components(spec.text)) > 1


def _may_take_over(subject: Subject, strategy: Strategy | None, route: Route) -> bool:
    """Return whether a route that the policy does not name can follow a rollout of any revision."""
    # It needs a label of the adopted pods, which only the cluster knows, unless they have their own object.
    if is_parallel(strategy) or not subject.has_cluster_proof:
        return subject.has_cluster_proof or (is_parallel(strategy) and not subject.kind.needs_opt_in)
    kind = subject.kind.under(strategy)
    if route.is_service or not kind.splits or _updates_roles(subject):
        return False
    if kind.guarantees(subject.spec.controls).single_step_reason:
        return False
    # A scale-down removes the updated groups first, while they still have their weight.
    return not subject.is_autoscaled and min(kind.counts(subject.spec.controls).values(), default=0) > 1


def _list_steps(
    subject: Subject, strategy: Strategy | None, route: Route | None
) -> Iterator[tuple[ProposedStep, ...]]:
    kind, spec = subject.kind.under(strategy), subject.running_spec
    is_scaled = subject.is_autoscaled or bool(subject.planned)
    count = None if is_scaled else max(kind.counts(spec.controls).values(), default=0)
    if "steps" in subject.written:
        is_weighted = route is not None and not route.is_service
        yield steps.from_written(subject.written["steps"], count, is_weighted=is_weighted)
    elif not is_parallel(strategy) and (
        why_one_step(kind, spec.controls) or count == 1 or deletion_labels(spec.text)
    ):
        yield ()
    elif route is None:
        yield steps.replica_steps(count)
    elif route.is_service:
        yield steps.service_steps(kind, spec, route.selected, is_autoscaled=is_scaled)
    else:
        yield steps.weighted_steps() if is_parallel(strategy) else steps.replica_steps(count)
        yield steps.header_steps(count)
