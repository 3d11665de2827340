"""Turn the options of `init`, and what only its view of the cluster shows, into fields of a policy."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import GateMode, OnNewRevision
from gitops_rollout.api.policy.short_form import SHORT_CAPACITY
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.advice import ProposedCanary
from gitops_rollout.setup.proposal.policy_file import Choices
from gitops_rollout.source.derivation.canary import Canary
from gitops_rollout.source.derivation.derive import derive_policy
from gitops_rollout.source.derivation.frontend import with_frontend
from gitops_rollout.source.derivation.route_options import list_routes
from gitops_rollout.source.derivation.routes import RouteFinder
from gitops_rollout.source.derivation.service_routes import find_service_routes
from gitops_rollout.source.derivation.subject import Subject, Wishes

_SHAREABLE = ("gate", "renames", "onNewRevision")


def list_choices(
    finder: RouteFinder, base: Choices, frontends: Sequence[str], *, observes: bool
) -> list[Choices]:
    """Return `base` with each route that a pass would not find, best first, and then without one."""
    source, key = finder.source, base.key
    spec = source.specs[key]
    possible = finder.find(spec)
    routes = [*filter(None, (with_frontend(route, spec, frontends) for route in possible))]
    # A route needs a label of the adopted pods, which only the cluster knows.
    if base.opts_in and not observes and not finder.choice.name:
        return [base]
    if not possible:
        routes += find_service_routes(finder, spec, frontends, may_add=base.opts_in)
    derivable = [route.fields for route in list_routes(Subject(source, key)) if not route.rivals]
    options = []
    for route in routes:
        if route.fields in derivable:
            break
        fields = {} if route.new_service else {name: value for name, value in route.fields.items() if value}
        options.append(replace(base, fields={**base.fields, **fields}, route=route))
    is_ambiguous = any(route.rivals for route in list_routes(Subject(source, key)))
    return [*options, replace(base, fields={**base.fields, "route": []}) if is_ambiguous else base]


def complete_choices(
    subject: Subject, choices: Choices, canary: ProposedCanary, *, gate: GateMode | None, is_ordered: bool
) -> Choices:
    """Add the fields without which a pass would not roll out as `canary` says, or with `gate`."""
    fields = dict(choices.fields)
    if subject.wishes != Wishes():
        fields |= dict(_list_differences(canary, derive_policy(replace(subject, wishes=Wishes())).canary))
    # During a downtime, a correction must be able to replace a revision that loads.
    if is_ordered and not canary.capacity.accepts_downtime:
        fields["onNewRevision"] = OnNewRevision.WAIT.value
    if gate is GateMode.ONCE:  # unlike the derived one, it also holds for steps that the user writes later
        fields["gate"] = gate.value
    if (
        gate is GateMode.AUTOMATIC and not canary.mixes_revisions
    ):  # so not even the first rollout needs a merge
        fields["gate"] = gate.value
        if canary.is_parallel and not canary.keeps_name:
            fields["renames"] = "Accepted"
        if canary.route is not None and "route" in canary.route.fields:
            fields["route"] = canary.route.fields["route"]
    return replace(choices, fields=fields)


def _list_differences(wished: Canary, derived: Canary) -> Iterator[tuple[str, Json]]:
    if wished.keeps_name and not derived.keeps_name:
        yield "strategy", Strategy.RECREATE.value
    elif wished.capacity != derived.capacity:
        yield "capacity", SHORT_CAPACITY.shorten(wished.capacity.to_json())
    if wished.checks != derived.checks:
        yield "checks", wished.list_checks()


def split_shared(chosen: Mapping[WorkloadKey, Choices]) -> tuple[Object, dict[WorkloadKey, Choices]]:
    """Return the fields that all workloads have in common, and their choices without those."""
    first = next(iter(chosen.values())).fields if chosen else {}
    shared = {
        name: first[name]
        for name in _SHAREABLE
        if name in first and all(choices.fields.get(name) == first[name] for choices in chosen.values())
    }
    return shared, {
        key: replace(
            choices, fields={name: value for name, value in choices.fields.items() if name not in shared}
        )
        for key, choices in chosen.items()
    }
