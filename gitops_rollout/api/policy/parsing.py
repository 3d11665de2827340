"""Parse RolloutPolicy and RevisionRollout documents (apiVersion gitops-rollout.io/v1alpha1).

A RolloutPolicy is shared by many workloads; a RevisionRollout configures one. Each is validated against its
pydantic model, checked for invalid combinations of fields, and converted to `PolicyFields`, in which omitted
fields stay None for `merge_policy` to fill in. Problems have the code UNKNOWN_FIELD or POLICY_INVALID.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from pydantic import ValidationError
from pydantic.alias_generators import to_camel

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.calendar_schema import window_from_model
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.checks_schema import CheckModel, check_faults, check_from_model
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, SERVICE_ROUTE, parse_route_reference
from gitops_rollout.api.policy.gateway_schema import GatewayModel, LabelModel, traffic_from_model
from gitops_rollout.api.policy.policy import (
    COUNTS_NEED_REPLICAS,
    DOCUMENT_FIELDS,
    GateMode,
    PolicyFields,
    StepFields,
    Timeouts,
)
from gitops_rollout.api.policy.schema import (
    PolicyModel,
    RolloutModel,
    StepModel,
    capacity_from_model,
    contracts_from_model,
    find_capacity_conflict,
    release_groups_from_model,
    router_policy_faults,
    router_settings_from_model,
)
from gitops_rollout.api.policy.steps import step_faults
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.api.validation import validation_problems
from gitops_rollout.api.workload import WorkloadKey

GROUP = "gitops-rollout.io"
API_VERSION = f"{GROUP}/v1alpha1"
POLICY_ANNOTATION = f"{GROUP}/policy"
FOLDER_ANNOTATION = f"{GROUP}/folder"

_MODEL_ATTRIBUTES = {to_camel(attribute): attribute for attribute in RolloutModel.model_fields}
WORKLOAD_ONLY_FIELDS = tuple(sorted(_MODEL_ATTRIBUTES.keys() - map(to_camel, PolicyModel.model_fields)))
"""Fields that a RevisionRollout may have and a RolloutPolicy may not."""
NEEDS_CLUSTER = (
    "{0} needs proof: Cluster, but the proof is Manual. Write proof: Cluster (with `cluster:` in the "
    "settings), or remove {0}"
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
    fields: PolicyFields | None
    """None if the document is invalid. Workloads that use it then keep their last valid policy."""
    for_folder: bool = False
    """Whether it applies to every spec in its folder and the folders below."""
    file: str = ""
    document: int = 0
    """The position of the YAML document in `file`, from 1."""
    written: Object = field(default_factory=dict, compare=False, repr=False)
    """The `spec` as written, which shows the entries that `fields` has filled with defaults."""


@dataclass(frozen=True, slots=True)
class RevisionRollout:
    """A parsed RevisionRollout: the policy of one workload. `fields` is None if the document is invalid."""

    name: str
    workload: WorkloadKey
    policy_ref: str | None
    fields: PolicyFields | None
    file: str = ""
    document: int = 0
    routing: RouteFields | None = None
    written: Object = field(default_factory=dict, compare=False, repr=False)
    """The `spec` as written, which shows the entries that `fields` has filled with defaults."""


def read_policy(document: Object) -> tuple[RolloutPolicy, tuple[Problem, ...]]:
    """Parse a RolloutPolicy, and return it with all of its problems."""
    model, problems = _validate_spec(PolicyModel, document)
    name = text(at(document, "metadata", "name"))
    folder = is_folder_policy(document)
    fields = _policy_fields(model) if model else None
    return RolloutPolicy(name, fields, folder, written=mapping(document.get("spec"))), problems


def is_folder_policy(document: Json) -> bool:
    """Return whether a RolloutPolicy is annotated as the default for its folder."""
    return parse_flag(at(document, "metadata", "annotations", FOLDER_ANNOTATION)) is True


def read_rollout(
    document: Object, default_namespace: str, kinds: Mapping[str, str]
) -> tuple[RevisionRollout | None, tuple[Problem, ...]]:
    """Parse a RevisionRollout, and return it with its problems; None if it names no valid workload.

    `kinds` maps each accepted lower-case spelling of a kind, such as `ms`, to the kind.
    """
    model, problems = _validate_spec(RolloutModel, document)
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
    fields, written = _policy_fields(model), mapping(document.get("spec"))
    return RevisionRollout(
        name, key, model.policy_ref, fields, routing=_route_fields(model), written=written
    ), ()


def _policy_fields(model: PolicyModel) -> PolicyFields:
    written = vars(model) | {"renames_graph": model.renames or model.renames_graph}
    values = {}
    for attribute, declared in DOCUMENT_FIELDS.items():
        value = written.get(_MODEL_ATTRIBUTES[declared.name])
        if value is None:
            continue
        if attribute in _NESTED_MODELS:
            value = _NESTED_MODELS[attribute](value)
        elif isinstance(value, str | list):
            value = declared.codec.load(value)  # the model has put choices in their stored spelling
        values[attribute] = value
    return PolicyFields(**values)


def _route_fields(model: RolloutModel) -> RouteFields | None:
    if model.route is None and model.gateway is None:
        return None
    label = model.adopt.revision_label if model.adopt else None
    written = [model.route] if isinstance(model.route, str) else model.route or []
    (kind, name), *others = [*map(parse_route_reference, written)] or [("", "")]
    more = tuple(other for _, other in others)
    if kind == SERVICE_ROUTE:
        return RouteFields("", model.gateway or GatewayModel(), label, kind, services=(name, *more))
    return RouteFields(name, model.gateway or GatewayModel(), label, HTTP_ROUTE if more else kind, more)


def _step_fields(step: StepModel) -> StepFields:
    name = step.name if step.name is not None else step.replicas.step_name
    gate = GateMode(step.gate) if step.gate else None
    return StepFields(
        name, step.replicas, step.soak, gate, traffic_from_model(step.traffic), _convert_checks(step.checks)
    )


def _convert_checks(models: list[CheckModel] | None) -> tuple[Check, ...] | None:
    return None if models is None else tuple(map(check_from_model, models))


_NESTED_MODELS: Mapping[str, Callable[[Any], Any]] = {
    "steps": lambda steps: tuple(map(_step_fields, steps)),
    "checks": _convert_checks,
    "timeouts": lambda timeouts: Timeouts(
        **timeouts.model_dump(exclude_none=True), written=frozenset(timeouts.model_dump(exclude_none=True))
    ),
    "windows": lambda windows: tuple(map(window_from_model, windows)),
    "capacity": capacity_from_model,
    "release_groups": release_groups_from_model,
    "contracts": contracts_from_model,
    "router_policy": router_settings_from_model,
}
"""The conversion of each field that has a pydantic model of its own."""


def _validate_spec[Model: PolicyModel](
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
    conflicts = tuple(problem.under("spec") for problem in _cross_field_problems(parsed))
    return (None, conflicts) if conflicts else (parsed, ())


def _explain_misplaced_field(problem: Problem) -> Problem:
    """Improve the message for a RevisionRollout field that was written in a RolloutPolicy."""
    if problem.code == "UNKNOWN_FIELD" and problem.path in WORKLOAD_ONLY_FIELDS:
        message = f"{problem.path} applies to one workload: write it in its RevisionRollout"
        return replace(problem, code="POLICY_INVALID", message=message)
    return problem


def _cross_field_problems(model: PolicyModel) -> Iterator[Problem]:
    steps = model.steps
    if steps is not None:
        for path, message in step_faults((step.name, step.replicas) for step in map(_step_fields, steps)):
            yield Problem(path=f"steps{path}", code="POLICY_INVALID", message=message)
    parallel = model.strategy is not None and Strategy(model.strategy).parallel
    if (
        model.replicas_from == "Cluster"
        and not parallel
        and not all(step.replicas.percent for step in steps or [])
    ):
        yield Problem(path="steps", code="POLICY_INVALID", message=COUNTS_NEED_REPLICAS)
    check_lists = [
        ("checks", model.checks),
        *((f"steps[{i}].checks", step.checks) for i, step in enumerate(steps or [])),
    ]
    for prefix, checks in check_lists:
        for path, message in check_faults(_convert_checks(checks) or ()):
            yield Problem(path=f"{prefix}{path}", code="POLICY_INVALID", message=message)
    if isinstance(model, RolloutModel):
        yield from _workload_field_problems(model)
    if conflict := find_capacity_conflict(model.capacity):
        yield Problem(path="capacity", code="POLICY_INVALID", message=conflict)
    if model.proof != "Cluster":
        yield from _automatic_problems(model)


def _workload_field_problems(model: RolloutModel) -> Iterator[Problem]:
    if model.adopt and not (model.route or model.gateway):
        yield Problem(
            path="adopt", code="POLICY_INVALID", message="it has no effect without route or gateway"
        )
    for path, message in router_policy_faults(model.router_policy):
        yield Problem(path=f"routerPolicy{path}", code="POLICY_INVALID", message=message)


def _automatic_problems(model: PolicyModel) -> Iterator[Problem]:
    """Yield a problem for each field that is set to Automatic or Once, which need `proof: Cluster`."""
    of_steps = [(f"steps[{index}].gate", step.gate) for index, step in enumerate(model.steps or [])]
    for path, value in (*of_steps, ("gate", model.gate), ("deletion", model.deletion)):
        if value in ("Automatic", "Once"):
            yield Problem(path=path, code="POLICY_INVALID", message=NEEDS_CLUSTER.format(value))
