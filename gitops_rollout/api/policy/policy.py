"""The effective rollout policy of one workload: its steps, gates, soak times and timeouts.

A rollout moves from the stable revision to the candidate in steps. Each step is approved through a gate (a
pull request), and may be followed by a soak (a minimum wait). The built-in policy has a single step, `all`,
which rolls out everything through one gate.

A `Policy` has every default applied; `merge_policy` builds it from the documents that users write. It is also
stored in the rollout file, the workload's state on the output branch, so the last valid policy stays in force
if those documents become invalid.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache

from gitops_rollout.api.duration import format_duration, parse_duration
from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.policy.calendar import Window
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.gateway import Gateway, Traffic
from gitops_rollout.api.policy.router_settings import ISOLATION, RouterSettings
from gitops_rollout.api.policy.steps import Share, step_faults
from gitops_rollout.api.policy.strategy import UNLIMITED, Capacity, Contract, ReleaseGroup, Strategy


class GateMode(StrEnum):
    """How a step is approved: by a person who merges its gate, or automatically once its conditions hold."""

    MERGE = "Merge"
    AUTOMATIC = "Automatic"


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


@dataclass(frozen=True, slots=True)
class Timeouts:
    """Waiting times, in seconds.

    A rollback continues unconfirmed after its timeout, because a broken cluster may never confirm it.
    """

    drain: int = 600
    """Longest wait between the commit that removes a revision's traffic and the removal of its pods."""
    rollback: int = 600
    """Longest wait between the commit that restores stable's pods and the return of its traffic."""
    progress: int = 3600
    """How long a rollout may make no progress before it is reported as blocked."""
    settle: int = 10
    """The minimum time between the rollout's last commit and its next automatic advance or start of a soak.

    This limits the rate of commits when observations flap. While a revision drains, its metrics of requests
    in flight are also ignored for this long.
    """

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        optional: Object = {
            "progress": format_duration(self.progress),
            "settle": format_duration(self.settle),
        }
        return {
            "drain": format_duration(self.drain),
            "rollback": format_duration(self.rollback),
            **{name: value for name, value in optional.items() if value != _OMITTED_TIMEOUTS[name]},
        }

    @classmethod
    def from_json(cls, value: Json) -> "Timeouts":
        """Parse the output of `to_json`. Raises ValueError for a missing or invalid duration."""
        fields = {**_OMITTED_TIMEOUTS, **mapping(value)}
        drain, rollback, *optional = (
            parse_duration(text(fields.get(name))) for name in ("drain", "rollback", *_OMITTED_TIMEOUTS)
        )
        return cls(drain, rollback, *optional)

    def __str__(self) -> str:
        named = (("drain", self.drain), ("rollback", self.rollback))
        optional = (("progress", self.progress), ("settle", self.settle))
        return ", ".join(f"{name} {format_duration(value)}" for name, value in (*named, *optional))


_OMITTED_TIMEOUTS: Object = {"progress": "1h", "settle": "10s"}
"""Timeouts that the rollout file omits at these defaults, in the order of the fields of `Timeouts`."""

FAILURE_THRESHOLD = 3
MAX_FORMER_STABLES = 10
"""How many former stable revisions a rollout file lists, which bounds `rollbackWindow`."""
RENAMES_GRAPH = "Accepted"
"""The value of `renamesGraph` in YAML that sets `Policy.renames_graph`."""
COUNTS_NEED_REPLICAS = "steps cannot be counts when the cluster owns the replicas; write percentages"
STEP_ALL = Step("all", Share(100, percent=True))


@dataclass(frozen=True, slots=True)
class Policy:
    """The policy of one workload, with every default applied."""

    steps: tuple[Step, ...] = (STEP_ALL,)
    soak: int = 0
    """The soak, in seconds, of steps that set none."""
    proof: Proof = Proof.MANUAL
    suspend: bool = False
    """Whether the rollout is paused: no gate is opened and no step is taken."""
    deletion: Deletion = Deletion.GATE
    revision_history_limit: int = 10
    rollback_window: int = 3
    """How many former stable revisions can be restored through one gate. Older ones need two.

    Neither kind of rollback soaks.
    """
    on_new_revision: OnNewRevision = OnNewRevision.REPLACE
    replicas_from: ReplicasFrom = ReplicasFrom.SOURCE
    gateway: Gateway | None = None
    """The settings of the workload's route. If set, steps move traffic as well as replicas."""
    timeouts: Timeouts = Timeouts()
    windows: tuple[Window, ...] = ()
    """When the rollout may advance; at any time if empty."""
    strategy: Strategy | None = None
    """None selects the default strategy of the workload's kind."""
    renames_graph: bool = False
    """The user has accepted that under the Parallel strategy no object keeps the workload's name."""
    capacity: Capacity = UNLIMITED
    release_groups: tuple[ReleaseGroup, ...] = ()
    contracts: tuple[Contract, ...] = ()
    retire_delay: int = 0
    """Seconds to keep a drained object running before it is removed."""
    parking: bool = False
    """Publish partition 100% between rollouts, so that upgrading the Kthena controller restarts no pod."""
    router_policy: RouterSettings = ISOLATION
    failure_threshold: int = FAILURE_THRESHOLD
    """The number of container restarts, or losses of readiness, that roll a candidate back."""

    def __post_init__(self) -> None:
        fault = next(step_faults((step.name, step.replicas) for step in self.steps), None)
        if fault is not None:
            path, message = fault
            raise ValueError(f"steps{path}: {message}")
        parallel = self.strategy is not None and self.strategy.parallel
        if (
            self.replicas_from is ReplicasFrom.CLUSTER
            and not parallel
            and not all(step.replicas.percent for step in self.steps)
        ):
            raise ValueError(f"steps: {COUNTS_NEED_REPLICAS}")
        if self.proof is Proof.MANUAL and self.first_automatic_field:
            raise ValueError(f"{self.first_automatic_field}: Automatic needs proof: Cluster")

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
        # Omit these fields at their defaults, so that an older release without them reads the same policy.
        optional: Object = {
            "onNewRevision": self.on_new_revision.value,
            "replicasFrom": self.replicas_from.value,
            "rollbackWindow": self.rollback_window,
            "gateway": self.gateway.to_json() if self.gateway else None,
            "timeouts": self.timeouts.to_json(),
            "windows": [window.to_json() for window in self.windows],
            "strategy": self.strategy.value if self.strategy else None,
            "renamesGraph": RENAMES_GRAPH if self.renames_graph else None,
            "capacity": self.capacity.to_json(),
            "releaseGroups": [group.to_json() for group in self.release_groups],
            "compatibility": [contract.to_json() for contract in self.contracts],
            "retireDelay": format_duration(self.retire_delay),
            "parking": self.parking,
            "routerPolicy": self.router_policy.to_json(),
            "failureThreshold": self.failure_threshold,
        }
        return {
            "steps": [_step_to_json(step) for step in self.steps],
            "soak": format_duration(self.soak),
            "proof": self.proof.value,
            "suspend": self.suspend,
            "deletion": self.deletion.value,
            "revisionHistoryLimit": self.revision_history_limit,
            **{name: value for name, value in optional.items() if value != _OMITTED_DEFAULTS[name]},
        }

    @classmethod
    def from_json(cls, value: Json) -> "Policy":
        """Parse the output of `to_json`.

        Raises ValueError if a required field (steps, soak, proof, suspend, deletion, revisionHistoryLimit) is
        missing or invalid. Optional fields are checked less strictly: some, such as `rollbackWindow` and
        `parking`, fall back to their defaults if they have the wrong type.

        Results are cached, because a pass reads the same policy many times.
        """
        return _parse_cached(json.dumps(value))

    @classmethod
    def _from_fields(cls, fields: Object) -> "Policy":
        limit, suspend = fields.get("revisionHistoryLimit"), fields.get("suspend")
        window = fields.get("rollbackWindow", 3)
        threshold = fields.get("failureThreshold")
        if isinstance(limit, bool) or not isinstance(limit, int) or not isinstance(suspend, bool):
            raise ValueError(
                "a recorded policy must have a revisionHistoryLimit (number) and suspend (boolean)"
            )
        return cls(
            steps=tuple(_step_from_json(step) for step in sequence(fields.get("steps"))),
            soak=parse_duration(text(fields.get("soak"))),
            proof=Proof(text(fields.get("proof"))),
            suspend=suspend,
            deletion=Deletion(text(fields.get("deletion"))),
            revision_history_limit=limit,
            rollback_window=window if isinstance(window, int) else 3,
            on_new_revision=OnNewRevision(text(fields.get("onNewRevision")) or "Replace"),
            replicas_from=ReplicasFrom(text(fields.get("replicasFrom")) or "Source"),
            gateway=Gateway.from_json(fields["gateway"]) if "gateway" in fields else None,
            timeouts=Timeouts.from_json(fields["timeouts"]) if "timeouts" in fields else Timeouts(),
            windows=tuple(map(Window.from_json, sequence(fields.get("windows")))),
            strategy=Strategy(text(fields["strategy"])) if "strategy" in fields else None,
            renames_graph=fields.get("renamesGraph") == RENAMES_GRAPH,
            capacity=Capacity.from_json(fields.get("capacity")),
            release_groups=tuple(map(ReleaseGroup.from_json, sequence(fields.get("releaseGroups")))),
            contracts=tuple(map(Contract.from_json, sequence(fields.get("compatibility")))),
            retire_delay=parse_duration(text(fields.get("retireDelay", "0s"))),
            parking=fields.get("parking") is True,
            router_policy=RouterSettings.from_json(fields.get("routerPolicy", ISOLATION.to_json())),
            failure_threshold=threshold if isinstance(threshold, int) else FAILURE_THRESHOLD,
        )


@lru_cache(maxsize=256)
def _parse_cached(serialized: str) -> Policy:
    return Policy._from_fields(mapping(json.loads(serialized)))


def _step_to_json(step: Step) -> Json:
    return {
        "name": step.name,
        "replicas": step.replicas.yaml_value,
        "soak": format_duration(step.soak),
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
    )


BUILT_IN_POLICY = Policy()
_OMITTED_DEFAULTS: Object = {
    "onNewRevision": "Replace",
    "replicasFrom": "Source",
    "rollbackWindow": 3,
    "failureThreshold": FAILURE_THRESHOLD,
    "gateway": None,
    "timeouts": Timeouts().to_json(),
    "windows": [],
    "strategy": None,
    "renamesGraph": None,
    "capacity": {},
    "releaseGroups": [],
    "compatibility": [],
    "retireDelay": "0s",
    "parking": False,
    "routerPolicy": ISOLATION.to_json(),
}
"""Fields that the rollout file omits at these defaults."""
