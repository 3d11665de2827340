"""Merge the policy documents that apply to a workload into its effective `Policy`.

Each field comes from the most specific document that sets it, and its origin is recorded for `plan
--explain-policy`. A `Derivation` supplies the fields that no document sets.

Documents that are valid on their own can contradict each other once merged: one asks for automatic gates,
say, and another for `proof: Manual`. That is reported as a problem. Whichever fields conflict, the steps,
their gate mode, `deletion` and `routerPolicy` then fall back to safe values, and their origins say so.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.derivation import Derivation, with_check_defaults
from gitops_rollout.api.policy.fields import reorder
from gitops_rollout.api.policy.parsing import (
    NEEDS_CLUSTER,
    NO_AUTOMATIC,
    POLICY_ANNOTATION,
    RevisionRollout,
    RolloutPolicy,
)
from gitops_rollout.api.policy.policy import (
    COUNTS_NEED_REPLICAS,
    DOCUMENT_FIELDS,
    STEP_ALL,
    Deletion,
    GateMode,
    Policy,
    PolicySpec,
    Proof,
    ReplicasFrom,
    Step,
)
from gitops_rollout.api.policy.router_settings import RouterSettings
from gitops_rollout.api.policy.soak import full_length
from gitops_rollout.api.policy.strategy import STOP_FIRST, Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import describe_absence

type Level = tuple[str, PolicySpec]
"""One level of precedence: a description of the document, and the fields that it sets."""
PolicyDocument = RolloutPolicy | RevisionRollout
LAST_POLICY_STAYS = "the last accepted policy stays in effect. If there is none, no rollout advances"
DERIVED = "derived"
"""The origin of a field that comes from a `Derivation`."""
_FALLBACK = "built-in, because the documents conflict"
_EXPLAINED_FIELDS = reorder(
    DOCUMENT_FIELDS,
    first="steps soak default_gate default_checks proof strategy renames capacity release_groups contracts "
    "retire_delay parking router_policy suspend deletion revision_history_limit rollback_window "
    "failure_threshold on_new_revision replicas_from timeouts windows",
)


@dataclass(frozen=True, slots=True)
class FieldOrigin:
    """The value of one field and its origin, such as `RolloutPolicy standard (policyRef)` or `built-in`."""

    field: str
    value: str
    origin: str

    @property
    def label(self) -> str:
        """Return the field's name for people. `field` keeps the older spelling that JSON output has."""
        return "renames" if self.field == "renamesGraph" else self.field


@dataclass(frozen=True, slots=True)
class MergedPolicy:
    """The effective policy of one workload, and the origin of each field.

    `problems` mean that a referenced policy is missing or invalid, or that the documents conflict. A workload
    then keeps the last valid policy that was stored for it, and `policy` holds only the readable part.
    """

    policy: Policy
    origins: tuple[FieldOrigin, ...]
    problems: tuple[Problem, ...] = ()
    warnings: tuple[Problem, ...] = ()
    """Findings that do not reject the policy, such as a field that will not be applied as written."""
    derivation: Derivation | None = None


@dataclass(frozen=True, slots=True)
class PolicySelection:
    """The inputs that decide which policy documents apply to one workload."""

    file: str = ""
    """The path of the workload's spec, which selects the folder policy."""
    rollout: RevisionRollout | None = None
    annotation: str | None = None
    """The policy that the workload's gitops-rollout.io/policy annotation names."""
    default: str | None = None
    """The pipeline's default policy."""
    observed: bool = False
    """Whether the pipeline observes its cluster.

    If so, steps are by default confirmed by observation (`proof: Cluster`) instead of by the person who
    merges.
    """
    unreadable_files: tuple[str, ...] = ()
    """Files of the source that cannot be read, and so may hold a policy that is not found."""


def merge_policy(
    selection: PolicySelection, policies: Mapping[str, RolloutPolicy], derivation: Derivation | None = None
) -> MergedPolicy:
    """Merge field by field; the first level that sets a field wins.

    The levels are: the workload's RevisionRollout, its policyRef, the annotation gitops-rollout.io/policy,
    the nearest folder's policy, the pipeline's default policy, `derivation`, `proof: Cluster` if the
    pipeline observes its cluster, and the built-in policy. A missing or invalid document is skipped, and
    reported as a problem.
    """
    levels: list[Level] = []
    problems: list[Problem] = []
    if selection.rollout is not None and selection.rollout.fields is not None:
        levels.append((f"RevisionRollout {selection.rollout.name}", selection.rollout.fields))
    elif selection.rollout is not None:
        problems.append(
            _unknown_policy_problem(selection, "", f"RevisionRollout {selection.rollout.name} is refused")
        )
    for selected_by, name, path in _referenced_policies(selection, policies):
        policy = policies.get(name)
        if policy is not None and policy.fields is not None:
            levels.append((f"RolloutPolicy {name} ({selected_by})", policy.fields))
        else:
            reason = "is refused" if policy else describe_absence(selection.unreadable_files)
            problems.append(
                _unknown_policy_problem(selection, path, f"RolloutPolicy {name} ({selected_by}) {reason}")
            )
    return _merge_levels(levels, tuple(problems), derivation, observed=selection.observed)


def select_documents(
    selection: PolicySelection, policies: Mapping[str, RolloutPolicy]
) -> list[PolicyDocument]:
    """Return the existing documents that apply to a workload, by precedence, each once."""
    names = dict.fromkeys(name for _, name, _ in _referenced_policies(selection, policies))
    own = [selection.rollout] if selection.rollout is not None else []
    return [*own, *(policies[name] for name in names if name in policies)]


def merge_written(documents: Sequence[PolicyDocument]) -> dict[str, Any]:
    """Return the fields that the valid documents of `select_documents` write, by attribute."""
    written = (document.fields.written_values() for document in reversed(documents) if document.fields)
    return {attribute: value for values in written for attribute, value in values.items()}


def _referenced_policies(
    selection: PolicySelection, policies: Mapping[str, RolloutPolicy]
) -> Iterator[tuple[str, str, str]]:
    """Yield (how it is selected, name, path of the reference) for each policy, by precedence."""
    if selection.rollout is not None and selection.rollout.policy_ref is not None:
        yield "policyRef", selection.rollout.policy_ref, "spec.policyRef"
    if selection.annotation is not None:
        yield "annotation", selection.annotation, f"metadata.annotations[{POLICY_ANNOTATION}]"
    nearest = _nearest_folder_policy(selection.file, policies.values())
    if nearest is not None:
        yield f"folder {PurePosixPath(nearest.file).parent}", nearest.name, ""
    if selection.default is not None:
        yield "pipeline default", selection.default, ""


def _nearest_folder_policy(file: str, policies: Iterable[RolloutPolicy]) -> RolloutPolicy | None:
    if not (for_folders := [policy for policy in policies if policy.for_folder]):
        return None
    ancestors = [*PurePosixPath(file).parents]
    enclosing = [policy for policy in for_folders if PurePosixPath(policy.file).parent in ancestors]
    return min(enclosing, key=lambda policy: ancestors.index(PurePosixPath(policy.file).parent), default=None)


def _unknown_policy_problem(selection: PolicySelection, path: str, reason: str) -> Problem:
    message = f"{reason}; {LAST_POLICY_STAYS}"
    return Problem(file=selection.file, path=path, code="POLICY_UNKNOWN", message=message)


def _merge_levels(
    levels: Sequence[Level], problems: tuple[Problem, ...], derivation: Derivation | None, *, observed: bool
) -> MergedPolicy:
    """Take each field from the first level that sets it, and fall back to safe values if the result
    conflicts.
    """
    values: dict[str, Any] = {attribute: field.default for attribute, field in DOCUMENT_FIELDS.items()}
    origins = dict(_BUILT_IN_ORIGINS)
    written: set[str] = set()

    def assign(attribute: str, value: object, origin: str) -> None:
        values[attribute], origins[attribute] = value, _explain(attribute, value, origin)
        written.discard(attribute)

    if observed:
        assign("proof", Proof.CLUSTER, "the pipeline observes its cluster")
    derived = [(DERIVED, derivation.spec)] if derivation is not None else []
    for origin, level in (*derived, *reversed(levels)):
        for attribute in level.model_fields_set & DOCUMENT_FIELDS.keys():
            assign(attribute, getattr(level, attribute), origin)
            written.update(() if origin is DERIVED else (attribute,))
    faults = tuple(_contradictions(_build_steps(values), values))
    if faults:
        for attribute in ("steps", "default_gate", "deletion", "router_policy"):
            default = DOCUMENT_FIELDS[attribute].default
            if values[attribute] not in (default, Deletion.KEEP):  # Keep is safer than the default
                assign(attribute, default, _FALLBACK)
        if any(step.model_fields_set - STEP_ALL.model_fields_set for step in values["steps"]):
            assign("steps", (STEP_ALL,), _FALLBACK)  # it equals the default, but would not inherit like it
    if values["strategy"] is Strategy.RECREATE:
        assign("capacity", STOP_FIRST, "strategy: Recreate")
    values["steps"] = _build_steps(values, completes_checks=derivation is not None and derivation.complete)
    values["soak"] = full_length(values["soak"])
    policy = Policy.assemble(values, written)
    return MergedPolicy(policy, tuple(origins.values()), (*problems, *faults), derivation=derivation)


def _complete_checks(step: Step, shared: Sequence[Check]) -> Step:
    """Add the policy's checks after a step's own, unless it has `checks: []`, and fill in their defaults."""
    own = {check.name for check in step.checks}
    added = [check for check in shared if own and check.name not in own]
    return step.with_derived(checks=tuple(map(with_check_defaults, (*step.checks, *added))))


def _explain(attribute: str, value: object, origin: str) -> FieldOrigin:
    field = DOCUMENT_FIELDS[attribute]
    return FieldOrigin(field.key, field.codec.show(value), origin)


_BUILT_IN_ORIGINS = {
    name: _explain(name, field.default, "built-in") for name, field in _EXPLAINED_FIELDS.items()
}


def _contradictions(steps: Sequence[Step], values: Mapping[str, object]) -> Iterator[Problem]:
    """Yield conflicts between fields that may come from different documents."""
    # With manual proof a person confirms each step, so nothing may rely on observing the cluster.
    unobserved, routers = values["proof"] is Proof.MANUAL, values["router_policy"]
    managed = isinstance(routers, RouterSettings) and routers.managed
    # Parallel objects are sized from the observed count, so their steps may be counts too.
    parallel = values["strategy"] in (Strategy.PARALLEL, Strategy.NEW_GRAPH, Strategy.RECREATE)
    autoscaled = values["replicas_from"] is ReplicasFrom.CLUSTER and not parallel
    # Columns: whether the rule is violated, the field to report, the message.
    rules = (
        (autoscaled and not all(step.replicas.percent for step in steps), "steps", COUNTS_NEED_REPLICAS),
        (unobserved and values["deletion"] is Deletion.AUTOMATIC, "deletion", NO_AUTOMATIC),
        (unobserved and managed, "routerPolicy", _ROUTERS_NEED_CLUSTER),
        *(
            (unobserved, f"steps[{index}].gate", NEEDS_CLUSTER.format(step.gate))
            for index, step in enumerate(steps)
            if step.gate is not GateMode.MERGE
        ),
    )
    yield from (
        Problem(path=path, code="POLICY_INVALID", message=message)
        for violated, path, message in rules
        if violated
    )


_ROUTERS_NEED_CLUSTER = (
    "Manual proof cannot see whether routers acknowledge a policy; write proof: Cluster, or mode: Isolation"
)


def _build_steps(values: Mapping[str, Any], *, completes_checks: bool = False) -> tuple[Step, ...]:
    checks = values["default_checks"]
    steps = (step.inherit(values["soak"], values["default_gate"], checks) for step in values["steps"])
    return tuple(_complete_checks(step, checks) if completes_checks else step for step in steps)
