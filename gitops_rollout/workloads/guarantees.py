"""Value types that describe how a workload's controller behaves during a rollout.

Controller versions differ in what they can do safely, such as holding a partition or rolling back halfway.
Each kind reports this through the types here, so that the planner proposes only steps that the controller can
carry out, and gates (the pull requests that approve steps) describe their real effect.

As in a StatefulSet, replicas are numbered by ordinal, and those below the partition stay on stable.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Thresholds


@dataclass(frozen=True, slots=True, kw_only=True)
class ControllerGuarantees:
    """What the cluster's controller guarantees for a rollout. The defaults describe an ideal controller."""

    single_step_reason: str = ""
    """Why a revision must roll out in a single step. Empty if several steps are possible."""
    blocked_reason: str = ""
    """Why the user's own pause or partition blocks the whole rollout. Empty if nothing blocks it."""
    can_raise_partition: bool = True
    """Whether raising the partition in the middle of a rollout restarts nothing."""
    rollback_omits_partition: bool = False
    """Whether a rollback must omit the partition, since a replica lost below it returns as candidate."""
    count_labels: tuple[str, str] | None = None
    """The pod labels for the object's and the component's name, if progress must be counted from pods.

    That is needed when the status can name a revision that is not running. None if the status is reliable.
    """
    candidate_lifetime: str = "until it is re-created"
    """A phrase for messages: how long an updated replica stays on the candidate after the partition rises."""
    no_parking_reason: str = "parking applies only to the groups of a ModelServing; leave it out"
    """Why an idle workload cannot be parked behind a 100% partition. Empty if parking restarts nothing."""
    awaited_setting: str = ""
    """The setting that the running rollout waits for because its controller version is only a guess."""
    unsafe_steps_reason: str = ""
    """Why the current controller cannot take the partial steps that the running rollout began with."""
    min_replicas: Thresholds = field(default_factory=dict)
    """The fewest replicas that the cluster accepts for a component that has any, where that is above 1."""
    needs_pod_history: bool = False
    """Whether the controller replaces only pods for whose revision it has a ControllerRevision."""
    autoscaling_risk: str = ""
    """Why the cluster may refuse the object if an autoscaler owns its count. Empty if any count is fine."""


@dataclass(frozen=True, slots=True)
class ControllerSetting:
    """The pipeline setting that names a controller's version or mode, and how to do without it."""

    name: str
    fallback: str
    """The text that `adopt` shows in place of the value."""
    assumption: str
    """The note with which `init` explains its guess."""
    detect: Callable[[Mapping[str, Object], Sequence[str]], Mapping[str, str]] = lambda _crds, _images: {}
    """Returns the settings that follow from a cluster's CRDs, by name, and the images of its Deployments."""
    other_crds: tuple[str, ...] = ()
    """The CRDs that `detect` needs besides the kind's own."""


@dataclass(frozen=True, slots=True)
class OrdinalScope:
    """How many replicas move when the partition is lowered by one ordinal."""

    groups: int = 1
    """The number of groups in which the ordinal is replaced."""
    max_unavailable: int = 1
    """How many replicas may be unavailable at once in each group."""
    in_percent: bool = False
    """Whether partitions are percentages, because an autoscaler owns the replica count."""
    restarts_all_at_once: bool = False
    """No maxUnavailable is written, and the controller has no default: several instances restart together."""
    group_by_group: bool = False
    """The controller finishes one group before it starts the next."""


@dataclass(frozen=True, slots=True)
class MidUpdateEffects:
    """The effects of interrupting an update of a workload that rolls all at once."""

    rollback_effect: str = ""
    """A description of what a rollback does to the pods. Empty if it works like a normal update."""
    cleanup_notes: tuple[str, ...] = ()
    """A description of the workers left behind, followed by commands to list and delete them."""
