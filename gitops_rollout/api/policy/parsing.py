"""Parse RolloutPolicy and RevisionRollout documents (apiVersion gitops-rollout.io/v1alpha1).

A RolloutPolicy is shared by many workloads; a RevisionRollout configures one. Each is validated against its
model, `PolicySpec` or `RolloutSpec`, and checked for invalid combinations of fields. Problems have the code
UNKNOWN_FIELD or POLICY_INVALID.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Annotated

from pydantic import (
    Field,
    ValidationError,
)

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.check_entries import check_faults
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, SERVICE_ROUTE, parse_route_reference
from gitops_rollout.api.policy.gateway_schema import AdoptModel, GatewayModel, LabelModel, RouteReferences
from gitops_rollout.api.policy.policy import (
    COUNTS_NEED_REPLICAS,
    GateMode,
    GraphFields,
    PolicySpec,
    Proof,
    ReplicasFrom,
)
from gitops_rollout.api.policy.steps import MAX_STEPS, step_faults
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.api.validation import validation_problems
from gitops_rollout.api.value_model import ValueModel
from gitops_rollout.api.workload import WorkloadKey

GROUP = "gitops-rollout.io"
API_VERSION = f"{GROUP}/v1alpha1"
POLICY_ANNOTATION = f"{GROUP}/policy"
FOLDER_ANNOTATION = f"{GROUP}/folder"


class _WorkloadFields(ValueModel):
    """The fields of a RevisionRollout that select its workload, its policy and its route."""

    workload: Annotated[str, Field(pattern=r"^[A-Za-z]+/[-a-z0-9.]+$")] = Field(
        description="Kind and name of the workload, such as ModelServing/chat, in the same namespace."
    )
    policy_ref: Annotated[str, Field(min_length=1)] | None = Field(
        None, description="Name of the RolloutPolicy for everything that is not written here."
    )
    route: RouteReferences | None = Field(
        None,
        description="The HTTPRoute or ModelRoute of the source that the generated route replaces, as NAME or "
        "KIND/NAME; in this namespace. Or a list of HTTPRoutes. Or Service/NAME, alone or in a list, "
        "for Services whose selectors follow the rollout. By default, the one that leads to the pods; "
        "[] for none.",
    )
    gateway: GatewayModel | None = Field(
        None,
        description="Settings of the generated route. With `route`, only those that the named route lacks.",
    )
    adopt: AdoptModel | None = Field(
        None, description="How to select pods that ran before adoption: {revisionLabel}."
    )


class RolloutSpec(GraphFields, _WorkloadFields, PolicySpec):
    """The rollout settings of one workload. They take precedence over those of its RolloutPolicy."""


WORKLOAD_ONLY_FIELDS = {
    field.alias for name, field in RolloutSpec.model_fields.items() if name not in PolicySpec.model_fields
}
"""Fields that a RevisionRollout may have and a RolloutPolicy may not."""
NEEDS_CLUSTER = (
    "{0} needs proof: Cluster, but the proof is Manual. Name a `cluster:` in the settings and remove any "
    "`proof: Manual`, or remove {0}"
)
NO_AUTOMATIC = NEEDS_CLUSTER.format(GateMode.AUTOMATIC)


@dataclass(frozen=True, slots=True)
class RouteFields:
    """The route settings of a RevisionRollout. `route` names a route of the source, or is empty."""

    route: str = ""
    gateway: GatewayModel = field(default_factory=GatewayModel)
    adopt: LabelModel | None = None
    """The label that selects the pods that ran before the service managed the workload."""
    route_kind: str = ""
    """The kind of `route`, if the reference names one."""
    more_routes: tuple[str, ...] = ()
    """The further HTTPRoutes, if `route` is written as a list."""
    services: tuple[str, ...] = ()
    """The Services that the field `route` names. The attribute `route` is then empty."""

    @property
    def routes(self) -> tuple[str, ...]:
        """Return the names of all routes."""
        return (self.route, *self.more_routes) if self.route else ()


@dataclass(frozen=True, slots=True)
class RolloutPolicy:
    """A parsed RolloutPolicy, which many workloads can share."""

    name: str
    fields: PolicySpec | None
    """None if the document is invalid. Workloads that use it then keep their last valid policy."""
    for_folder: bool = False
    """Whether it applies to every spec in its folder and the folders below."""
    file: str = ""
    document: int = 0
    """The position of the YAML document in `file`, from 1."""
    written: Object = field(default_factory=dict, compare=False, repr=False)
    """The `spec` as written, in the user's own spelling."""


@dataclass(frozen=True, slots=True)
class RevisionRollout:
    """A parsed RevisionRollout: the policy of one workload. `fields` is None if the document is invalid."""

    name: str
    workload: WorkloadKey
    policy_ref: str | None
    fields: RolloutSpec | None
    file: str = ""
    document: int = 0
    routing: RouteFields | None = None
    is_derived: bool = False
    """Whether the source has no such document, and this one only carries a derived route."""
    written: Object = field(default_factory=dict, compare=False, repr=False)
    """The `spec` as written, in the user's own spelling."""


def read_policy(document: Object) -> tuple[RolloutPolicy, tuple[Problem, ...]]:
    """Parse a RolloutPolicy, and return it with all of its problems."""
    model, problems = _validate_spec(PolicySpec, document)
    name = text(at(document, "metadata", "name"))
    folder = is_folder_policy(document)
    return RolloutPolicy(name, model, folder, written=mapping(document.get("spec"))), problems


def is_folder_policy(document: Json) -> bool:
    """Return whether a RolloutPolicy is annotated as the default for its folder."""
    return parse_flag(at(document, "metadata", "annotations", FOLDER_ANNOTATION)) is True


def read_rollout(
    document: Object, default_namespace: str, kinds: Mapping[str, str]
) -> tuple[RevisionRollout | None, tuple[Problem, ...]]:
    """Parse a RevisionRollout, and return it with its problems; None if it names no valid workload.

    `kinds` maps each accepted lower-case spelling of a kind, such as `ms`, to the kind.
    """
    model, problems = _validate_spec(RolloutSpec, document)
    kind_word, _, workload_name = text(at(document, "spec", "workload")).partition("/")
    if kind_word.lower() not in kinds or not workload_name:
        examples = " or ".join(f"{kind}/chat" for kind in sorted(set(kinds.values())))
        message = f"write the kind and name of a workload, such as {examples}"
        others = (problem for problem in problems if problem.path != "spec.workload")
        return None, (*others, Problem(path="spec.workload", code="POLICY_INVALID", message=message))
    namespace = text(at(document, "metadata", "namespace")) or default_namespace
    name = text(at(document, "metadata", "name"))
    key = WorkloadKey(namespace, kinds[kind_word.lower()], workload_name)
    if model is None:
        return RevisionRollout(name, key, None, None), problems
    written = mapping(document.get("spec"))
    return RevisionRollout(
        name, key, model.policy_ref, model, routing=read_route_fields(model), written=written
    ), ()


def read_route_fields(model: RolloutSpec) -> RouteFields | None:
    if not model.route and model.gateway is None:
        return None
    label = model.adopt.revision_label if model.adopt else None
    written = [model.route] if isinstance(model.route, str) else model.route or []
    (kind, name), *others = [*map(parse_route_reference, written)] or [("", "")]
    more = tuple(other for _, other in others)
    if kind == SERVICE_ROUTE:
        return RouteFields("", model.gateway or GatewayModel(), label, kind, services=(name, *more))
    return RouteFields(name, model.gateway or GatewayModel(), label, HTTP_ROUTE if more else kind, more)


def _validate_spec[Model: PolicySpec](
    model: type[Model], document: Object
) -> tuple[Model | None, tuple[Problem, ...]]:
    raw_spec = document.get("spec")
    if raw_spec is not None and not isinstance(raw_spec, dict):
        return None, (Problem(path="spec", code="POLICY_INVALID", message="expected a mapping"),)
    spec = raw_spec or {}
    try:
        parsed = model.model_validate(spec)
    except ValidationError as error:
        problems = validation_problems(model, error, "POLICY_INVALID")
        return None, tuple(_explain_misplaced_field(problem).under("spec") for problem in problems)
    conflicts = tuple(
        Problem(path=f"spec.{path}", code="POLICY_INVALID", message=message)
        for path, message in _cross_field_faults(parsed)
    )
    return (None, conflicts) if conflicts else (parsed, ())


def _step_faults(spec: PolicySpec) -> Iterator[tuple[str, str]]:
    if len(spec.steps) > MAX_STEPS:
        yield "", f"{len(spec.steps)} steps, but at most {MAX_STEPS} are allowed; write fewer, larger ones"
    else:
        yield from step_faults((step.name, step.replicas) for step in spec.steps)


def _explain_misplaced_field(problem: Problem) -> Problem:
    """Improve the message for a RevisionRollout field that was written in a RolloutPolicy."""
    if problem.code == "UNKNOWN_FIELD" and problem.path in WORKLOAD_ONLY_FIELDS:
        message = f"{problem.path} applies to one workload: write it in its RevisionRollout"
        return replace(problem, code="POLICY_INVALID", message=message)
    return problem


def _cross_field_faults(spec: PolicySpec) -> Iterator[tuple[str, str]]:
    """Yield (path, message) for each invalid combination of fields."""
    for path, message in _step_faults(spec):
        yield f"steps{path}", message
    if (
        spec.replicas_from is ReplicasFrom.CLUSTER
        and spec.strategy is not None
        and not is_parallel(spec.strategy)
        and not all(step.replicas.percent for step in spec.steps)
    ):
        yield "steps", COUNTS_NEED_REPLICAS
    check_lists = {"checks": spec.default_checks}
    check_lists |= {f"steps[{index}].checks": step.checks for index, step in enumerate(spec.steps)}
    for prefix, checks in check_lists.items():
        yield from ((f"{prefix}{path}", message) for path, message in check_faults(checks))
    if isinstance(spec, RolloutSpec):
        if spec.adopt and spec.route == [] and not spec.gateway:
            yield "adopt", "it has no effect without route or gateway"
        yield from ((f"routerPolicy{path}", message) for path, message in spec.router_policy.find_faults())
    if conflict := spec.capacity.find_conflict():
        yield "capacity", conflict
    if spec.is_written("proof") and spec.proof is not Proof.CLUSTER:
        gates = [(f"steps[{index}].gate", step.gate) for index, step in enumerate(spec.steps)]
        for path, value in (*gates, ("gate", spec.default_gate), ("deletion", spec.deletion)):
            if value in ("Automatic", "Once"):
                yield path, NEEDS_CLUSTER.format(value)
