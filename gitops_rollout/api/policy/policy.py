"""The fields of a rollout policy: its steps, gates, soak times and timeouts.

Each is declared once, in `_SharedFields` or `GraphFields`. A `PolicySpec` holds the fields of one document,
and its `model_fields_set` names those that are written. `merge_policy` combines the documents into the
effective `Policy` of a workload. That is also stored in the rollout file, the workload's state on the output
branch, so the last valid policy stays in force if those documents become invalid.

The defaults here ask for nothing. For a rollout, a `Derivation` replaces several of them.

Field descriptions, and the docstrings of the models that users write, are copied into the CRDs.
"""

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Annotated, Any, Self

from pydantic import (
    BeforeValidator,
    Field,
    NonNegativeInt,
    WithJsonSchema,
    model_validator,
)

from gitops_rollout.api.base_model import ANY_FORM, Duration, WrittenAs
from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.calendar import Window
from gitops_rollout.api.policy.check_entries import CheckEntry
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.fields import (
    DURATION,
    Accepted,
    Fields,
    Ranking,
    Shown,
    StoredAs,
    StoredModel,
    Weaker,
    declared_fields,
    dump_fields,
    reorder,
)
from gitops_rollout.api.policy.gateway import Gateway, Traffic
from gitops_rollout.api.policy.router_settings import ISOLATION, RouterSettings
from gitops_rollout.api.policy.soak import AUTO, SHORTEST_AUTO_SECONDS, Soak, WrittenSoak, full_length
from gitops_rollout.api.policy.steps import Share, step_faults
from gitops_rollout.api.policy.strategy import (
    UNLIMITED,
    Capacity,
    Contract,
    ReleaseGroup,
    Strategy,
    is_parallel,
)
from gitops_rollout.api.value_model import UNCOMPARED, Choice, Derived, Items, OrNull, from_list


class GateMode(StrEnum):
    """How a step is approved: by a person who merges its gate, or automatically once its conditions hold."""

    MERGE = "Merge"
    ONCE = "Once"
    """One merge approves all steps with this mode, for that attempt and policy."""
    AUTOMATIC = "Automatic"

    @property
    def strictness(self) -> int:
        return (GateMode.AUTOMATIC, GateMode.ONCE, GateMode.MERGE).index(self)


class Cleanup(StrEnum):
    """How the gates that only remove unused pods and objects pass under Manual proof."""

    MERGE = "Merge"
    DEADLINE = "Deadline"


class Proof(StrEnum):
    """How a step is confirmed to have taken effect: by the person who merges, or by observing the cluster."""

    MANUAL = "Manual"
    CLUSTER = "Cluster"


class Deletion(StrEnum):
    """How to handle a workload whose spec is removed from the source."""

    GATE = "Gate"
    """Delete it once a person approves."""
    AUTOMATIC = "Automatic"
    KEEP = "Keep"


class OnNewRevision(StrEnum):
    """Whether a newer revision replaces the candidate of a running rollout, or waits until that ends."""

    REPLACE = "Replace"
    WAIT = "Wait"


class ReplicasFrom(StrEnum):
    """The owner of the replica count: the source, or an autoscaler in the cluster."""

    SOURCE = "Source"
    CLUSTER = "Cluster"


def _parse_share(value: Json) -> Share:
    return Share.parse(value)


_Replicas = Annotated[
    Share, BeforeValidator(_parse_share), WithJsonSchema({"x-kubernetes-int-or-string": True})
]


class Step(StoredModel):
    """One step in its long form."""

    replicas: _Replicas = Field(
        description="How much of the workload runs the candidate: a count or a percentage."
    )
    name: OrNull[str] = Field("", description="Name of the step's gate; derived from its value by default.")
    soak: Annotated[int, WrittenAs(Soak | None), DURATION] = Field(
        0, description="Minimum time that the candidate stays at this step, or Auto."
    )
    """Seconds to stay at this step after it is confirmed to have taken effect."""
    has_auto_soak: Annotated[Derived[bool], StoredAs("autoSoak")] = False
    """Whether the soak may end before `soak` has passed, once every check is clear."""
    gate: OrNull[Choice[GateMode]] = Field(
        GateMode.MERGE,
        description=(
            "Merge: a person merges the step's pull request. Once: one merge approves all steps with this "
            "value. Automatic: the step is taken once its proofs and checks pass."
        ),
    )
    traffic: Traffic | None = Field(
        None,
        description=(
            "The candidate's traffic: {header, weight}; by default, the weight equals its percentage of the "
            "replicas. Needs a route."
        ),
    )
    """None if the workload has no route."""
    checks: OrNull[Items[CheckEntry]] = Field(
        (), description="Further checks of this step; [] for none at all."
    )

    @model_validator(mode="after")
    def _resolve(self) -> Self:
        name = self.name if self.is_written("name") else self.replicas.step_name
        return self.with_derived(name=name, **_soak_fields(self.soak))

    def inherit(self, soak: WrittenSoak, gate: GateMode, checks: tuple[Check, ...]) -> Self:
        """Return the step with its policy's soak, gate and checks, where it writes none of its own."""
        return self.with_derived(
            **_soak_fields(self.written_soak if self.is_written("soak") else soak),
            gate=self.gate if self.is_written("gate") else gate,
            checks=self.checks if self.is_written("checks") else checks,
        )

    @property
    def written_soak(self) -> WrittenSoak:
        return AUTO if self.has_auto_soak else self.soak

    @property
    def shortest_soak(self) -> int:
        return min(self.soak, SHORTEST_AUTO_SECONDS) if self.has_auto_soak else self.soak

    def may_end_early(self, proof: Proof) -> bool:
        """Return whether evidence can shorten the soak. Only a preset knows how much evidence it has."""
        presets = [check.preset for check in self.checks if not check.external]
        return self.has_auto_soak and proof is Proof.CLUSTER and bool(presets) and all(presets)


def _soak_fields(soak: WrittenSoak) -> dict[str, object]:
    return {"soak": full_length(soak), "has_auto_soak": soak == AUTO}


def _expand_short_step(value: object) -> object:
    return value if isinstance(value, dict) else {"replicas": value}


_StepEntry = Annotated[
    Step,
    BeforeValidator(_expand_short_step),
    WithJsonSchema({"description": "A count (1), a percentage (25%), or its long form.", **ANY_FORM}),
]

_Time = Annotated[OrNull[Duration], DURATION]


class Timeouts(StoredModel):
    """How long to wait for the cluster. After its timeout, a rollback continues without confirmation."""

    drain: Annotated[_Time, Weaker.LOWER] = Field(
        600, description="Longest wait between removing traffic and removing pods."
    )
    rollback: Annotated[_Time, Weaker.NEVER] = Field(
        600, description="Longest wait between restoring stable's pods and returning its traffic."
    )
    progress: Annotated[_Time, Weaker.HIGHER] = Field(
        3600, description="How long a rollout may make no progress; 1h by default."
    )
    settle: Annotated[_Time, Weaker.LOWER] = Field(
        10,
        description=(
            "Minimum time between a rollout's last commit and its next automatic advance or start of"
            " a soak; 10s by default."
        ),
    )
    """This limits the rate of commits when observations flap. While a revision drains, its metrics of
    requests in flight are also ignored for this long.
    """

    def __str__(self) -> str:
        named = ((field.key, getattr(self, attribute)) for attribute, field in TIMEOUT_FIELDS.items())
        return ", ".join(f"{name} {format_duration(value)}" for name, value in named)


TIMEOUT_FIELDS = declared_fields(Timeouts)
FAILURE_THRESHOLD = 3
MAX_FORMER_STABLES = 10
"""How many former stable revisions a rollout file lists, which bounds `rollbackWindow`."""
COUNTS_NEED_REPLICAS = "steps cannot be counts when the cluster owns the replicas; write percentages"
STEP_ALL = Step(name="all", replicas=Share(100, percent=True))


_Windows = Annotated[tuple[Window, ...], from_list(min_length=1)]
_ReleaseGroups = Annotated[tuple[ReleaseGroup, ...], from_list(min_length=1)]
_Contracts = Annotated[tuple[Contract, ...], from_list(min_length=1)]


def _show_steps(steps: tuple[Step, ...]) -> str:
    return ", ".join(f"{step.name}: {step.replicas}" for step in steps)


def _show_checks(checks: tuple[Check, ...]) -> str:
    return ", ".join(check.name for check in checks) or "none"


class _SharedFields(StoredModel):
    """The fields that a RolloutPolicy can set for many workloads."""

    steps: Annotated[OrNull[Items[_StepEntry]], Weaker.CUSTOM, Shown(_show_steps)] = Field(
        (STEP_ALL,),
        description=(
            "The steps in order, each a count or a percentage (1, 25%), or its long form {name, replicas, "
            "soak, gate}. Each step is larger than the one before, and the last is 100%. By default, up "
            "to three steps that suit the workload's size and route."
        ),
    )
    soak: Annotated[OrNull[Soak], Weaker.NEVER] = Field(
        0,
        description="Default soak of the steps: a minimum such as 30m, or Auto, which can end early. By "
        "default Auto with metric presets, and else 10m if a cluster is observed.",
    )
    """A `Policy` has it in seconds. A shorter one is reported as a weakening of the steps."""
    default_gate: Annotated[OrNull[Choice[GateMode]], Field(alias="gate"), UNCOMPARED] = Field(
        GateMode.MERGE,
        description="Default gate of the steps: Once for derived steps if a cluster is observed, else Merge. "
        "Once and Automatic are refused under Manual proof.",
    )
    """Merging hands this and `default_checks` to the steps, and only they are stored."""
    cleanup: Annotated[OrNull[Choice[Cleanup]], Ranking((Cleanup.DEADLINE, Cleanup.MERGE))] = Field(
        Cleanup.MERGE,
        description=(
            "Parallel with a route, under Manual proof. Deadline: after the first gate `drained`, the gates "
            "that only remove unused pods and objects pass after timeouts.drain, without a merge."
        ),
    )
    proof: Annotated[OrNull[Choice[Proof]], Ranking((Proof.MANUAL, Proof.CLUSTER))] = Field(
        Proof.MANUAL,
        description=(
            "How a step is confirmed. Manual: merging the next gate confirms it. Cluster: the service "
            "observes the cluster."
        ),
    )
    strategy: Annotated[
        Choice[Strategy] | None, Weaker.NEVER, Shown(lambda strategy: str(strategy or "the kind's default"))
    ] = Field(
        None,
        description=(
            "InPlace (experimental for a DynamoGraphDeployment): each step lowers a partition. Whole: the "
            "operator updates a graph in one step. Parallel: blue/green, with one object per revision. "
            "NewGraph is an older spelling of Parallel for graphs. Recreate: a Deployment keeps its name, "
            "and its pods stop before the new ones start. By default InPlace on Kthena v1.1, Recreate for a "
            "single replica whose manifest says so, and else Parallel."
        ),
    )
    renames: Annotated[Accepted, StoredAs("renamesGraph"), Weaker.NEVER] = Field(
        False, description="Parallel: the first rollout may rename the workload without a person's merge."
    )
    old_renames: Annotated[Accepted, Field(alias="renamesGraph"), UNCOMPARED] = Field(
        False, description="An older spelling of renames."
    )
    """Validation moves it into `renames`."""
    capacity: Annotated[OrNull[Capacity], Weaker.CUSTOM] = Field(
        UNLIMITED,
        description="Capacity limits for both revisions together: {maxSurge: 25%, maxUnavailable: 0}. By "
        "default a surge if it fits, and else what the manifest's own strategy allows.",
    )
    retire_delay: Annotated[_Time, Weaker.LOWER] = Field(
        0, description="Parallel: how long a drained object stays warm; 0 by default."
    )
    parking: Annotated[OrNull[bool], Weaker.REMOVED] = Field(
        False,
        description=(
            "Write partition 100% between rollouts, so that an upgrade of Kthena restarts nothing. It is "
            "refused on Kthena v0.4 and under RoleRollingUpdate."
        ),
    )
    suspend: Annotated[OrNull[bool], Weaker.NEVER] = Field(
        False, description="Pause rollouts: no gate is opened and no step is taken."
    )
    deletion: Annotated[
        OrNull[Choice[Deletion]], Ranking((Deletion.AUTOMATIC, Deletion.GATE, Deletion.KEEP))
    ] = Field(
        Deletion.GATE,
        description="What happens to a workload whose spec is gone. Automatic is refused under Manual proof.",
    )
    revision_history_limit: Annotated[OrNull[NonNegativeInt], Weaker.NEVER] = Field(
        10, description="How many unused revisions to keep; 10 by default."
    )
    failure_threshold: Annotated[OrNull[Annotated[int, Field(ge=1)]], Weaker.HIGHER] = Field(
        FAILURE_THRESHOLD,
        description=(
            "Cluster proof: the number of restarts of one container, or losses of readiness within"
            " an hour, that roll the candidate back; 3 by default."
        ),
    )
    rollback_window: Annotated[OrNull[NonNegativeInt], Weaker.HIGHER] = Field(
        3, description="How many earlier stable revisions a rollback can restore with one gate; 3 by default."
    )
    """Older revisions need two gates. Neither kind of rollback soaks."""
    on_new_revision: Annotated[OrNull[Choice[OnNewRevision]], Weaker.NEVER] = Field(
        OnNewRevision.REPLACE,
        description=(
            "What a new revision does during a rollout. Replace: it takes the candidate's place. Wait: it "
            "waits until the rollout ends."
        ),
    )
    replicas_from: Annotated[OrNull[Choice[ReplicasFrom]], Weaker.NEVER] = Field(
        ReplicasFrom.SOURCE,
        description=(
            "Cluster: an autoscaler owns the replica count, once a gate has confirmed that. InPlace steps "
            "must then be percentages. By default Cluster if an autoscaler targets the workload."
        ),
    )
    default_checks: Annotated[
        OrNull[Items[CheckEntry]], Field(alias="checks"), UNCOMPARED, Shown(_show_checks)
    ] = Field(
        (),
        description=(
            "Checks of all steps: probe, errors, ttft, itl, answers, or {name, query, max, min}. By default "
            "the probe if a cluster is observed, and the presets if there is a Prometheus; [] for none."
        ),
    )
    windows: Annotated[
        OrNull[_Windows], Weaker.CUSTOM, Shown(lambda windows: ", ".join(map(str, windows)) or "always")
    ] = Field((), description="When rollouts may advance; always by default. Rollbacks never wait.")
    timeouts: Annotated[OrNull[Timeouts], Weaker.CUSTOM] = Field(
        Timeouts(), description="How long to wait: {drain: 10m, rollback: 10m, progress: 1h, settle: 10s}."
    )


class GraphFields(StoredModel):
    """The fields about the components of a graph, which only a RevisionRollout can set."""

    release_groups: Annotated[OrNull[_ReleaseGroups], Weaker.NEVER] = Field(
        (), description="Components of a graph that serve a request in one revision."
    )
    contracts: Annotated[OrNull[_Contracts], Field(alias="compatibility"), Weaker.NEVER] = Field(
        (), description="Which components may serve a request in two revisions, and by what contract."
    )
    router_policy: Annotated[OrNull[RouterSettings], Weaker.NEVER] = Field(
        ISOLATION,
        description=(
            "How a graph's routers select workers; {mode: Isolation} by default. Mode ManagementAPI is "
            "experimental."
        ),
    )


class PolicySpec(_SharedFields):
    """How a new revision is rolled out, step by step."""

    def model_post_init(self, context: Any, /) -> None:
        super().model_post_init(context)
        if self.old_renames:
            vars(self).update(renames=True, old_renames=False)
            self.model_fields_set.remove("old_renames")
            self.model_fields_set.add("renames")

    def __repr_args__(self) -> Iterator[tuple[str, Any]]:
        """Yield the written fields. Equality and caches must tell a written default from an omitted field."""
        yield from (item for item in super().__repr_args__() if item[0] in self.model_fields_set)
        yield "written_in_steps", [sorted(step.model_fields_set - {"name"}) for step in self.steps]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, PolicySpec) and [*self.__repr_args__()] == [*other.__repr_args__()]

    def __hash__(self) -> int:
        return hash(self.steps)


class Policy(GraphFields, _SharedFields):
    """The effective policy of one workload. `model_fields_set` names the fields that its documents write.

    A policy that is read from the rollout file has no written fields.
    """

    gateway: Annotated[Derived[Gateway | None], Weaker.CUSTOM] = None
    """The settings of the workload's route. If set, steps move traffic as well as replicas."""

    def __post_init__(self) -> None:
        fault = next(step_faults((step.name, step.replicas) for step in self.steps), None)
        if fault is not None:
            path, message = fault
            raise ValueError(f"steps{path}: {message}")
        if (
            self.replicas_from is ReplicasFrom.CLUSTER
            and not is_parallel(self.strategy)
            and not all(step.replicas.percent for step in self.steps)
        ):
            raise ValueError(f"steps: {COUNTS_NEED_REPLICAS}")
        if self.proof is Proof.MANUAL and self.first_automatic_field:
            raise ValueError(f"{self.first_automatic_field}: Automatic needs proof: Cluster")
        if self.proof is Proof.MANUAL and self.approves_once:
            raise ValueError("gate: Once needs proof: Cluster")

    @property
    def approves_once(self) -> bool:
        return any(step.gate is GateMode.ONCE for step in self.steps)

    @property
    def first_automatic_field(self) -> str:
        """Return the path of the first field that is set to Automatic; empty if there is none."""
        if self.deletion is Deletion.AUTOMATIC:
            return "deletion"
        indices = (i for i, step in enumerate(self.steps) if step.gate is GateMode.AUTOMATIC)
        return next((f"steps[{index}].gate" for index in indices), "")

    @property
    def uses_optional_features(self) -> bool:
        """Return whether the policy uses a feature that not every kind or workload supports."""
        multi_revision_settings = (
            self.strategy,
            self.renames,
            self.release_groups,
            self.contracts,
            self.retire_delay,
        )
        routed = self.gateway is not None or self.router_policy.managed
        return any(multi_revision_settings) or routed or self.capacity != UNLIMITED

    def step(self, name: str) -> Step | None:
        """Return the step with this name; None if there is none."""
        return next((step for step in self.steps if step.name == name), None)

    def components_by_release_group(
        self, declared: Mapping[str, frozenset[str]]
    ) -> Mapping[str, frozenset[str]]:
        """Return the components of each release group: the policy's, or else those `declared` in the spec."""
        return {group.name: frozenset(group.components) for group in self.release_groups} or declared

    def to_json(self) -> Object:
        return dump_fields(POLICY_FIELDS, self)


BUILT_IN_POLICY = Policy()
POLICY_FIELDS = reorder(
    {attribute: field for attribute, field in declared_fields(Policy).items() if field.is_stored},
    first="steps soak proof suspend deletion revision_history_limit on_new_revision replicas_from "
    "rollback_window gateway timeouts windows strategy renames capacity release_groups contracts "
    "retire_delay parking router_policy failure_threshold",
)
"""The stored fields of `Policy`, in the order in which differences are reported."""
DOCUMENT_FIELDS: Fields = {
    attribute: field
    for attribute, field in declared_fields(Policy).items()
    if attribute not in ("gateway", "old_renames")
}
"""The fields that are merged from documents. The route is resolved separately."""
