"""Warn about policy fields that do nothing under a workload's kind, strategy, route or proof.

Each `Rule` names a field and the condition under which a workload ignores it. A RolloutPolicy is shared, so
its field is reported only if every workload that takes the field from it ignores it. Combinations that are
refused, such as `capacity` on a ModelServing that updates in place, need no rule. Steps and checks depend on
replica counts and engines, and have their own modules.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.json_values import at, mapping
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.policy.gateway_schema import GatewayModel
from gitops_rollout.api.policy.merge import PolicyDocument
from gitops_rollout.api.policy.parsing import RevisionRollout
from gitops_rollout.api.policy.policy import (
    MAX_FORMER_STABLES,
    Cleanup,
    Deletion,
    Policy,
    PolicySpec,
    Proof,
    Step,
    Timeouts,
)
from gitops_rollout.api.policy.soak import AUTO
from gitops_rollout.api.policy.strategy import UNLIMITED, Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.routes.step_traffic import with_default_traffic

FIELD_INEFFECTIVE = "FIELD_INEFFECTIVE"


@dataclass(frozen=True)
class PolicyUse:
    """Workloads of one kind to which the same policy documents apply."""

    workloads: Sequence[WorkloadKey]
    kind: Kind
    documents: Sequence[PolicyDocument]
    """By precedence, the highest first."""
    observed: bool | None
    """Whether the pipeline observes its cluster; None without settings."""
    load_spec: Callable[[WorkloadKey], Spec]
    load_policy: Callable[[WorkloadKey], Policy]

    @cached_property
    def policy(self) -> Policy:
        """The first workload's policy. The derived fields of the others may differ."""
        return self.load_policy(self.workloads[0])

    def split(self) -> Iterator[PolicyUse]:
        """Yield a use for each workload."""
        yield self._first
        yield from (replace(self, workloads=[key]) for key in self.workloads[1:])

    @cached_property
    def _first(self) -> PolicyUse:
        return replace(self, workloads=self.workloads[:1])

    def documents_that_set(self, attribute: str) -> list[tuple[PolicyDocument, PolicySpec]]:
        """Return the documents that set a field, with their fields. The first one counts."""
        return [
            (document, document.fields)
            for document in self.documents
            if document.fields is not None and attribute in document.fields.model_fields_set
        ]

    @property
    def gateway(self) -> GatewayModel | None:
        """The written settings of the route; None without a route."""
        first = self.documents[0]
        if isinstance(first, RevisionRollout) and first.routing:
            return first.routing.gateway
        return GatewayModel() if self.policy.gateway else None

    @property
    def steps(self) -> Sequence[Step]:
        """The steps as written; none for the built-in step."""
        return next((written.steps for _, written in self.documents_that_set("steps")), ())

    @property
    def is_parallel(self) -> bool:
        return strategy_traits(self.kind.under(self.policy.strategy)).object_per_revision

    @property
    def moves_as_whole(self) -> bool:
        return not self.kind.under(self.policy.strategy).splits

    @property
    def is_manual(self) -> bool:
        """Whether the proof is certainly Manual. Its default depends on the settings."""
        known = self.observed is False or bool(self.documents_that_set("proof"))
        return known and self.policy.proof is Proof.MANUAL

    @property
    def drains(self) -> bool:
        """Whether a rollback waits for traffic to move."""
        return self.gateway is not None or self.is_parallel


@dataclass(frozen=True, slots=True)
class Rule:
    """A field, and the condition under which a workload ignores it."""

    path: str
    attribute: str
    """The attribute of `RolloutSpec` that holds it; empty for a field of the RevisionRollout's route."""
    is_ignored: Callable[[PolicyUse], object]
    message: str


def _drops_inherited(use: PolicyUse, name: str) -> bool:
    """Return whether the mapping `name` overrides an inherited one, and lacks one of its entries."""
    winner, *overridden = (
        mapping(document.written.get(name)) for document, _ in use.documents_that_set(name)
    )
    dropped = {entry for loser in overridden for entry in loser.keys() - winner.keys()}
    if name == "capacity":  # entries that the new mapping rules out cannot be repeated
        capacity = use.policy.capacity
        if capacity.keep_stable:
            return False
        dropped -= {"keepStable"} if capacity.forbids_surge else {"keepStable", "downtime"}
    return bool(dropped)


def _forecasts(use: PolicyUse) -> Iterator[StepForecast]:
    kind = use.kind.under(use.policy.strategy)
    return (StepForecast(use.policy, kind, use.load_spec(key)) for key in use.workloads)


def _stays_whole_anyway(use: PolicyUse) -> bool:
    return len(use.policy.steps) == 1 or all(
        {*forecast.counts.values()} == {1} for forecast in _forecasts(use)
    )


def _sets_timeout(use: PolicyUse, name: str) -> bool:
    return bool(getattr(use.policy.timeouts, name) != getattr(Timeouts(), name))


def _every_step_sets(use: PolicyUse, attribute: str) -> bool:
    return bool(use.steps) and all(step.is_written(attribute) for step in use.steps)


def _cannot_end_early(use: PolicyUse, own_soak: str | None) -> bool:
    """Return whether `Auto` shortens none of the steps that have it. `own_soak` is None if inherited."""
    written = {step.name: step.written_soak for step in use.steps if step.is_written("soak")}
    steps = [step for step in use.policy.steps if step.has_auto_soak and written.get(step.name) == own_soak]
    return bool(steps) and not any(step.may_end_early(use.policy.proof) for step in steps)


def _has_release_groups(use: PolicyUse) -> bool:
    return bool(use.policy.release_groups or use.load_spec(use.workloads[0]).controls.get("releaseGroups"))


def _sends_canary_header(use: PolicyUse) -> bool:
    return any(step.traffic and step.traffic.header for step in with_default_traffic(use.policy.steps))


def _is_recreated(use: PolicyUse) -> bool:
    return use.policy.strategy is Strategy.RECREATE


def _has_operator_pool(use: PolicyUse) -> bool:
    """Return whether requests go to an InferencePool that the workload's operator creates."""
    spec = use.load_spec(use.workloads[0])
    component = (use.gateway and use.gateway.component) or use.kind.entry_component(spec.text)
    endpoint = use.kind.under(use.policy.strategy).endpoint(spec.text, spec.key.name, component)
    return endpoint is not None and bool(endpoint.pool)


_PARALLEL_ONLY = "it applies only to parallel rollouts; write strategy: Parallel, or remove it"
_WHOLE = "under strategy Whole, the operator updates the whole graph at once"
_MANUAL = "the cluster is not watched under Manual proof; write proof: Cluster, or remove it"
_NO_EVIDENCE = (
    "soak: Auto ends early only under Cluster proof, with metric presets and no custom query. "
    "Here it takes 10m; write a duration"
)
_OWN_VALUES = "every step has its own, which replaces this one; remove it here, or from the steps"
_REPLACES = (
    "it replaces the inherited mapping as a whole, so entries left out here fall back to their defaults"
)

RULES: tuple[Rule, ...] = (
    Rule(
        "capacity",
        "capacity",
        lambda use: not use.is_parallel and use.policy.capacity != UNLIMITED,
        _PARALLEL_ONLY,
    ),
    Rule(
        "capacity",
        "capacity",
        lambda use: use.is_parallel and _drops_inherited(use, "capacity"),
        f"{_REPLACES}; repeat them",
    ),
    Rule(
        "capacity.maxUnavailable",
        "capacity",
        lambda use: (
            use.is_parallel
            and use.gateway is None
            and use.policy.capacity.max_surge is None
            and use.policy.capacity.max_unavailable.number
            and not _drops_inherited(use, "capacity")
        ),
        "without a route, stable is scaled down early only to stay within maxSurge; write maxSurge, too",
    ),
    Rule(
        "capacity.downtime",
        "capacity",
        lambda use: use.is_parallel and not any(forecast.may_stop_stable for forecast in _forecasts(use)),
        "stable stops first only if a worker has a single replica or a planner, and no autoscaler; remove it",
    ),
    Rule(
        "capacity.keepStable",
        "capacity",
        lambda use: use.is_parallel and use.policy.capacity.keep_stable and _stays_whole_anyway(use),
        "with one replica or one step, stable stays whole until the end anyway; remove it",
    ),
    Rule("capacity", "capacity", _is_recreated, "Recreate always stops all old pods first; remove it"),
    Rule("renames", "renames", _is_recreated, "Recreate keeps the Deployment's name; remove it"),
    Rule("renames", "renames", lambda use: not use.is_parallel, _PARALLEL_ONLY),
    Rule("renamesGraph", "renames", lambda use: not use.is_parallel, _PARALLEL_ONLY),
    Rule(
        "retireDelay",
        "retire_delay",
        # In place, the delay applies before stable leaves the router policy.
        lambda use: use.policy.retire_delay and not use.is_parallel and not use.policy.router_policy.managed,
        _PARALLEL_ONLY,
    ),
    Rule(
        "releaseGroups",
        "release_groups",
        # A group with affinity gets AFFINITY_NOT_KEPT.
        lambda use: use.moves_as_whole and not any(group.affine for group in use.policy.release_groups),
        f"{_WHOLE}; write strategy: Parallel, or remove it",
    ),
    Rule(
        "compatibility",
        "contracts",
        # A contract also permits release groups that separate prefill from decode.
        lambda use: use.moves_as_whole and not _has_release_groups(use),
        f"{_WHOLE}; write strategy: Parallel, or remove it",
    ),
    Rule("soak", "soak", lambda use: use.policy.soak and _every_step_sets(use, "soak"), _OWN_VALUES),
    Rule("soak", "soak", lambda use: _cannot_end_early(use, None), _NO_EVIDENCE),
    Rule("steps", "steps", lambda use: _cannot_end_early(use, AUTO), _NO_EVIDENCE),
    Rule("gate", "default_gate", lambda use: _every_step_sets(use, "gate"), _OWN_VALUES),
    Rule(
        "cleanup",
        "cleanup",
        lambda use: use.policy.proof is Proof.CLUSTER,
        "under Cluster proof, the service cleans up as soon as the cluster is ready for it; remove it",
    ),
    Rule(
        "cleanup",
        "cleanup",
        lambda use: use.policy.cleanup is Cleanup.DEADLINE and not (use.is_parallel and use.gateway),
        "these gates also confirm which pods serve; write strategy: Parallel and a route, or remove it",
    ),
    Rule(
        "rollbackWindow",
        "rollback_window",
        lambda use: use.policy.rollback_window > MAX_FORMER_STABLES,
        f"only the last {MAX_FORMER_STABLES} stable revisions are remembered; write at most that",
    ),
    Rule(
        "timeouts",
        "timeouts",
        lambda use: _drops_inherited(use, "timeouts"),
        f"{_REPLACES}; repeat them",
    ),
    Rule(
        "timeouts.progress", "timeouts", lambda use: _sets_timeout(use, "progress") and use.is_manual, _MANUAL
    ),
    Rule(
        "timeouts.settle",
        "timeouts",
        lambda use: _sets_timeout(use, "settle") and use.is_manual and not use.drains,
        _MANUAL,
    ),
    Rule(
        "timeouts.rollback",
        "timeouts",
        lambda use: _sets_timeout(use, "rollback") and use.is_manual and not use.drains,
        "without a route, a rollback under Manual proof waits for nothing; remove it",
    ),
    Rule(
        "timeouts.drain",
        "timeouts",
        # An automatic deletion also waits for this long.
        lambda use: (
            _sets_timeout(use, "drain") and not use.drains and use.policy.deletion is not Deletion.AUTOMATIC
        ),
        "without a route, no traffic is drained; write route or gateway, or remove it. To let requests "
        "finish, set terminationGracePeriodSeconds on the pods",
    ),
    Rule(
        "gateway.endpointPicker",
        "",
        lambda use: use.policy.gateway and use.policy.gateway.backend is Backend.SERVICE,
        "a Service has no endpoint picker; write backend: InferencePool, or remove it",
    ),
    Rule(
        "gateway.endpointPicker",
        "",
        _has_operator_pool,
        "the operator creates this graph's pool, with the graph's own endpoint picker; remove it",
    ),
    Rule(
        "adopt",
        "",
        lambda use: use.is_parallel,
        "each revision is an object of its own, whose labels already select its pods; remove it",
    ),
    Rule(
        "gateway.canaryHeader",
        "",
        lambda use: not _sends_canary_header(use),
        "no step routes by the header; write traffic: {header: true} on a step, or remove it",
    ),
)


def lint_fields(
    uses: Iterable[PolicyUse], is_refused: Callable[[WorkloadKey], bool], exempt: Iterable[PolicyDocument]
) -> Iterator[Problem]:
    """Yield a warning for each field that all workloads which take it from a document ignore.

    `is_refused` tells whether a workload's merged policy is refused, which is then reported instead.
    """
    uses_by_field: dict[tuple[int, Rule], tuple[PolicyDocument, list[PolicyUse]]] = {}
    exempt_ids = set(map(id, exempt))
    for use in uses:
        for rule in RULES:
            if (document := _document_that_counts(use, rule)) is not None and id(document) not in exempt_ids:
                uses_by_field.setdefault((id(document), rule), (document, []))[1].append(use)
    for (_, rule), (document, its_uses) in uses_by_field.items():
        is_ignored = all(rule.is_ignored(single) for use in its_uses for single in use.split())
        if is_ignored and not any(is_refused(use.workloads[0]) for use in its_uses):
            names = first_few(sorted(workload_ref(key) for use in its_uses for key in use.workloads))
            path, message = f"spec.{rule.path}", f"{names}: {rule.message}"
            yield Problem(document.file, document.document, path, FIELD_INEFFECTIVE, message)


def _document_that_counts(use: PolicyUse, rule: Rule) -> PolicyDocument | None:
    """Return the document from which the workloads take a rule's field; None if it is not written."""
    setters = (
        [document for document, _ in use.documents_that_set(rule.attribute)]
        if rule.attribute
        else use.documents
    )
    is_written = setters and at(setters[0].written, *rule.path.split(".")) is not None
    return setters[0] if is_written else None
