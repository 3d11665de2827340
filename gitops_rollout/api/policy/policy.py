"""The effective rollout policy of one workload: its steps, gates, soak times and timeouts.

A `Policy` has every default applied; `merge_policy` builds it from the documents that users write. It is also
stored in the rollout file, the workload's state on the output branch, so the last valid policy stays in force
if those documents become invalid. The built-in policy has a single step, `all`.
"""

# ruff: noqa: RUF009  # `declare` returns a dataclass field

import dataclasses
import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import lru_cache

from gitops_rollout.api.duration import format_duration, parse_duration
from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.policy.calendar import Window
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.fields import (
    DURATION,
    FLAG,
    NUMBER,
    Codec,
    Field,
    Fields,
    Weaker,
    choice_of,
    declare,
    declared_fields,
    dump_fields,
    list_of,
    load_fields,
    object_of,
    reorder,
)
from gitops_rollout.api.policy.gateway import Gateway, Traffic
from gitops_rollout.api.policy.router_settings import ISOLATION, RouterSettings
from gitops_rollout.api.policy.soak import AUTO, SHORTEST_AUTO_SECONDS, SOAK_CODEC, WrittenSoak
from gitops_rollout.api.policy.steps import Share, step_faults
from gitops_rollout.api.policy.strategy import (
    UNLIMITED,
    Capacity,
    Contract,
    ReleaseGroup,
    Strategy,
    is_parallel,
)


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


@dataclass(frozen=True, slots=True)
class Step:
    """One step of a rollout: the replicas and traffic that the candidate gets once its gate is approved."""

    name: str
    replicas: Share
    soak: int = 0
    """Seconds to stay at this step after it is confirmed to have taken effect."""
    gate: GateMode = GateMode.MERGE
    traffic: Traffic | None = None
    """The candidate's traffic; None if the workload has no route."""
    checks: tuple[Check, ...] = ()
    has_auto_soak: bool = False
    """Whether the soak may end before `soak` has passed, once every check is clear."""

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


def _step_to_json(step: Step) -> Json:
    return {
        "name": step.name,
        "replicas": step.replicas.yaml_value,
        "soak": format_duration(step.soak),
        **({"autoSoak": True} if step.has_auto_soak else {}),
        "gate": step.gate.value,
        **({"traffic": step.traffic.to_json()} if step.traffic is not None else {}),
        **({"checks": [check.to_json() for check in step.checks]} if step.checks else {}),
    }


def _step_from_json(value: Json) -> Step:
    fields = mapping(value)
    return Step(
        name=text(fields.get("name")),
        replicas=Share.parse(fields.get("replicas")),
        soak=parse_duration(text(fields.get("soak"))),
        gate=GateMode(text(fields.get("gate"))),
        traffic=Traffic.from_json(fields["traffic"]) if "traffic" in fields else None,
        checks=tuple(map(Check.from_json, sequence(fields.get("checks")))),
        has_auto_soak=fields.get("autoSoak") is True,
    )


@dataclass(frozen=True, slots=True)
class Timeouts:
    """Waiting times, in seconds.

    A rollback continues unconfirmed after its timeout, because a broken cluster may never confirm it.
    """

    drain: int = declare("drain", 600, DURATION, Weaker.LOWER, required=True)
    """Longest wait between the commit that removes a revision's traffic and the removal of its pods."""
    rollback: int = declare("rollback", 600, DURATION, Weaker.NEVER, required=True)
    """Longest wait between the commit that restores stable's pods and the return of its traffic."""
    progress: int = declare("progress", 3600, DURATION, Weaker.HIGHER)
    """How long a rollout may make no progress before it is reported as blocked."""
    settle: int = declare("settle", 10, DURATION, Weaker.LOWER)
    """The minimum time between the rollout's last commit and its next automatic advance or start of a soak.

    This limits the rate of commits when observations flap. While a revision drains, its metrics of requests
    in flight are also ignored for this long.
    """
    written: frozenset[str] = dataclasses.field(default=frozenset(), compare=False, repr=False)
    """The timeouts that the source spells out, even with their default values. This is not stored."""

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        return dump_fields(TIMEOUT_FIELDS, self)

    @classmethod
    def from_json(cls, value: Json) -> Timeouts:
        """Parse the output of `to_json`. Raises ValueError for a missing or invalid duration."""
        return cls(**load_fields(TIMEOUT_FIELDS, mapping(value)))

    def __str__(self) -> str:
        named = ((field.name, getattr(self, attribute)) for attribute, field in TIMEOUT_FIELDS.items())
        return ", ".join(f"{name} {format_duration(value)}" for name, value in named)


TIMEOUT_FIELDS = declared_fields(Timeouts)
FAILURE_THRESHOLD = 3
MAX_FORMER_STABLES = 10
"""How many former stable revisions a rollout file lists, which bounds `rollbackWindow`."""
RENAMES_GRAPH = "Accepted"
"""The value of `renamesGraph` in YAML that sets `Policy.renames_graph`."""
COUNTS_NEED_REPLICAS = "steps cannot be counts when the cluster owns the replicas; write percentages"
STEP_ALL = Step("all", Share(100, percent=True))

_PROOFS = (Proof.MANUAL, Proof.CLUSTER)
_DELETIONS = (Deletion.AUTOMATIC, Deletion.GATE, Deletion.KEEP)
_CLEANUPS = (Cleanup.DEADLINE, Cleanup.MERGE)
_STEPS = list_of(Codec(_step_to_json, _step_from_json, lambda step: f"{step.name}: {step.replicas}"))
_CHECKS = list_of(Codec(Check.to_json, Check.from_json, lambda check: check.name))
_WINDOWS = list_of(object_of(Window), shown_empty="always")
_STRATEGY = replace(choice_of(Strategy), show=lambda strategy: str(strategy or "the kind's default"))
_RENAMES = Codec(
    dump=lambda accepted: RENAMES_GRAPH if accepted else None,
    load=lambda stored: stored == RENAMES_GRAPH,
    show=lambda accepted: RENAMES_GRAPH if accepted else "not accepted",
)


@dataclass(frozen=True, slots=True)
class Policy:
    """The policy of one workload, with every default applied."""

    steps: tuple[Step, ...] = declare("steps", (STEP_ALL,), _STEPS, Weaker.CUSTOM, required=True)
    soak: int = declare("soak", 0, DURATION, Weaker.NEVER, required=True)
    """The soak, in seconds, of steps that set none. A shorter one is reported as a weakening of the steps."""
    proof: Proof = declare("proof", Proof.MANUAL, choice_of(Proof), _PROOFS, required=True)
    suspend: bool = declare("suspend", False, FLAG, Weaker.NEVER, required=True)
    """Whether the rollout is paused: no gate is opened and no step is taken."""
    deletion: Deletion = declare("deletion", Deletion.GATE, choice_of(Deletion), _DELETIONS, required=True)
    revision_history_limit: int = declare("revisionHistoryLimit", 10, NUMBER, Weaker.NEVER, required=True)
    rollback_window: int = declare("rollbackWindow", 3, NUMBER, Weaker.HIGHER)
    """How many former stable revisions can be restored through one gate. Older ones need two.

    Neither kind of rollback soaks.
    """
    on_new_revision: OnNewRevision = declare(
        "onNewRevision", OnNewRevision.REPLACE, choice_of(OnNewRevision, if_empty="Replace"), Weaker.NEVER
    )
    replicas_from: ReplicasFrom = declare(
        "replicasFrom", ReplicasFrom.SOURCE, choice_of(ReplicasFrom, if_empty="Source"), Weaker.NEVER
    )
    gateway: Gateway | None = declare("gateway", None, object_of(Gateway), Weaker.CUSTOM)
    """The settings of the workload's route. If set, steps move traffic as well as replicas."""
    timeouts: Timeouts = declare("timeouts", Timeouts(), object_of(Timeouts), Weaker.CUSTOM)
    windows: tuple[Window, ...] = declare("windows", (), _WINDOWS, Weaker.CUSTOM)
    """When the rollout may advance; at any time if empty."""
    strategy: Strategy | None = declare("strategy", None, _STRATEGY, Weaker.NEVER)
    """None selects the default strategy of the workload's kind."""
    renames_graph: bool = declare("renamesGraph", False, _RENAMES, Weaker.NEVER)
    """The user has accepted that under the Parallel strategy no object keeps the workload's name."""
    capacity: Capacity = declare("capacity", UNLIMITED, object_of(Capacity), Weaker.CUSTOM)
    release_groups: tuple[ReleaseGroup, ...] = declare(
        "releaseGroups", (), list_of(object_of(ReleaseGroup)), Weaker.NEVER
    )
    contracts: tuple[Contract, ...] = declare("compatibility", (), list_of(object_of(Contract)), Weaker.NEVER)
    retire_delay: int = declare("retireDelay", 0, DURATION, Weaker.LOWER)
    """Seconds to keep a drained object running before it is removed."""
    parking: bool = declare("parking", False, FLAG, Weaker.REMOVED)
    """Publish partition 100% between rollouts, so that upgrading the Kthena controller restarts no pod."""
    router_policy: RouterSettings = declare(
        "routerPolicy", ISOLATION, object_of(RouterSettings), Weaker.NEVER
    )
    failure_threshold: int = declare("failureThreshold", FAILURE_THRESHOLD, NUMBER, Weaker.HIGHER)
    """The number of container restarts, or losses of readiness, that roll a candidate back."""
    cleanup: Cleanup = declare("cleanup", Cleanup.MERGE, choice_of(Cleanup), _CLEANUPS)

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
            self.renames_graph,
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
        """Return the form that is stored in the rollout file."""
        return dump_fields(POLICY_FIELDS, self)

    @classmethod
    def from_json(cls, value: Json) -> Policy:
        """Parse the output of `to_json`.

        Raises ValueError if a required field (steps, soak, proof, suspend, deletion, revisionHistoryLimit) is
        missing or invalid. Optional fields are checked less strictly: some, such as `rollbackWindow` and
        `parking`, fall back to their defaults if they have the wrong type.

        Results are cached, because a pass reads the same policy many times.
        """
        return _parse_cached(json.dumps(value))


@lru_cache(maxsize=256)
def _parse_cached(serialized: str) -> Policy:
    stored = mapping(json.loads(serialized))
    if type(stored.get("revisionHistoryLimit")) is not int or type(stored.get("suspend")) is not bool:
        raise ValueError("a recorded policy must have a revisionHistoryLimit (number) and suspend (boolean)")
    return Policy(**load_fields(POLICY_FIELDS, stored))


@dataclass(frozen=True, slots=True)
class StepFields:
    """A step as the user wrote it. If `soak`, `gate` or `checks` is None, the policy's value applies."""

    name: str
    replicas: Share
    soak: WrittenSoak | None = None
    gate: GateMode | None = None
    traffic: Traffic | None = None
    checks: tuple[Check, ...] | None = None


@dataclass(frozen=True, slots=True)
class PolicyFields:
    """The policy fields that one document sets. None means that it omits the field."""

    steps: tuple[StepFields, ...] | None = None
    soak: WrittenSoak | None = None
    gate: GateMode | None = None
    proof: Proof | None = None
    suspend: bool | None = None
    deletion: Deletion | None = None
    revision_history_limit: int | None = None
    rollback_window: int | None = None
    on_new_revision: OnNewRevision | None = None
    replicas_from: ReplicasFrom | None = None
    timeouts: Timeouts | None = None
    windows: tuple[Window, ...] | None = None
    checks: tuple[Check, ...] | None = None
    strategy: Strategy | None = None
    renames_graph: bool | None = None
    capacity: Capacity | None = None
    release_groups: tuple[ReleaseGroup, ...] | None = None
    contracts: tuple[Contract, ...] | None = None
    retire_delay: int | None = None
    parking: bool | None = None
    router_policy: RouterSettings | None = None
    failure_threshold: int | None = None
    cleanup: Cleanup | None = None


BUILT_IN_POLICY = Policy()
POLICY_FIELDS = reorder(
    declared_fields(Policy),
    first="steps soak proof suspend deletion revision_history_limit on_new_revision replicas_from",
)
"""The fields of `Policy`, in the order of the rollout file."""
DOCUMENT_FIELDS: Fields = {
    **{attribute: field for attribute, field in POLICY_FIELDS.items() if attribute != "gateway"},
    "steps": replace(POLICY_FIELDS["steps"], default=(StepFields(STEP_ALL.name, STEP_ALL.replicas),)),
    "soak": replace(POLICY_FIELDS["soak"], codec=SOAK_CODEC),
    "gate": Field("gate", GateMode.MERGE, choice_of(GateMode), Weaker.NEVER),
    "checks": Field("checks", (), _CHECKS, Weaker.NEVER),
}
"""The fields of `PolicyFields`. `gate` and `checks` end up in the steps; the route is resolved separately."""
