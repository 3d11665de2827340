"""The inputs of the planner.

A decision may depend only on the values defined here. `PlanInput` bundles the source's view of a workload
(`Desired`), an optional user `Command`, the cluster observation and the time. `PublishedState` is the
workload's folder on the output branch, which is the branch that Argo CD or Flux applies.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, fields, replace
from datetime import datetime
from enum import StrEnum
from typing import ClassVar

from gitops_rollout.api.config_maps import SourceConfigMap
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.targets import TargetUse
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Finding, Observation
from gitops_rollout.planner.state.followed_service import FollowedService
from gitops_rollout.planner.state.kept_fields import KeptField
from gitops_rollout.planner.state.model import RolloutFile
from gitops_rollout.planner.state.pipeline_order import PipelineOrder
from gitops_rollout.planner.state.rollout_file import folder_digest
from gitops_rollout.planner.state.stable_answers import StableAnswers
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.legacy import LegacyRevision
from gitops_rollout.workloads.routes.pools import Pool


class Presence(StrEnum):
    """Whether the source contains a workload. An unreadable spec never counts as absent."""

    PRESENT = "Present"
    REFUSED = "Refused"
    """The spec exists but is invalid, so the last accepted spec stays in effect."""
    ABSENT = "Absent"
    HELD = "Held"
    """The spec is missing, but deletion is on hold, for example because a source file is unreadable."""
    UNSEEN = "Unseen"
    """The source repository cannot be read at the moment."""


class CommandKind(StrEnum):
    """The commands that a user can apply to a rollout."""

    DECLINE = "decline"
    ABORT = "abort"
    RETRY = "retry"
    ROLLBACK = "rollback"
    RESUME = "resume"
    PROMOTE = "promote"
    IMPORT = "import-history"
    CHECK = "check"


@dataclass(frozen=True, slots=True)
class Command:
    """A user command, such as `abort` or `promote`, with its options."""

    kind: CommandKind
    revision: str = ""
    """The target of a rollback: a revision id or a history number; empty for the previous stable.

    For `promote` and `gate retry`, the revision that the user has seen; empty for whichever is next.
    """
    step: str = ""
    """The step that `promote` advances to."""
    reason: str = ""
    by: str = ""
    """The user who issued the command, as `Name <mail>`."""
    skip_soak: bool = False
    override: bool = False
    """Whether to promote despite a freeze or a closed rollout window."""
    legacy_objects: tuple[Json, ...] = ()
    """The cluster objects that `import-history` reads."""
    undo: bool = False
    """Whether `import-history` unpins the imported baselines instead."""
    verdict: CheckVerdict | None = None
    """The result that an external check reports."""
    immediate: bool = False
    """Whether a rollback is published at once, without its gate."""
    may_open_gate: bool = False
    """Whether a rollback that cannot be published at once is offered through a gate, instead of refused."""
    force: bool = False
    """Whether an abort moves all traffic as soon as stable has a ready replica, even if that overloads it."""
    _may_wait: bool = False
    """Whether an abort may be only recorded, because the caller waits for a service that sees the cluster."""
    source_head: str = ""
    """For an abort, whose pass reads no source: the head of the source's branch, if that is known."""

    DECLINE: ClassVar[Command]
    ABORT: ClassVar[Command]
    RETRY: ClassVar[Command]
    RESUME: ClassVar[Command]

    @classmethod
    def rollback(cls, revision: str = "", reason: str = "", *, now: bool = False) -> Command:
        """Build a user's `rollback`. It acts at once if it can, and `now` forbids a gate in its place."""
        return cls(CommandKind.ROLLBACK, revision, reason=reason, immediate=True, may_open_gate=not now)

    @property
    def forbids_gate(self) -> bool:
        """Return whether it is `rollback --now`."""
        return self.immediate and not self.may_open_gate


Command.DECLINE, Command.ABORT = Command(CommandKind.DECLINE), Command(CommandKind.ABORT)
Command.RETRY, Command.RESUME = Command(CommandKind.RETRY), Command(CommandKind.RESUME)


@dataclass(frozen=True, slots=True)
class ConfigMapInputs:
    """The ConfigMaps of a workload's namespace, looked up by name so that only those in use are parsed."""

    versioned: bool
    """Whether the pipeline has `configMaps: Versioned`."""
    find: Callable[[str], SourceConfigMap]
    """Looks in the source."""
    find_published: Callable[[str], SourceConfigMap] | None
    """Looks among the output's pass-through objects. None with `others: Ignore`."""


@dataclass(frozen=True, slots=True)
class Desired:
    """The desired state of one workload, according to the source."""

    presence: Presence
    spec: Spec | None = None
    """Set if and only if `presence` is PRESENT."""
    policy: Policy | None = None
    """None if the policy cannot be determined now. The accepted one stays, but only merges advance it."""
    problems: tuple[Problem, ...] = ()
    moved_to: str = ""
    """The workload whose `moved-from` annotation names this one."""
    freezes: tuple[Freeze, ...] = ()
    other_dynamo_namespaces: frozenset[str] = frozenset()
    """A new graph's Dynamo namespace must not be a prefix of one of these, or extend one."""
    route_obstructed: bool = False
    """Whether a user's file occupies the place of the route. No route is then written, and no step taken."""
    config_maps: ConfigMapInputs | None = None
    holds: tuple[Hold, ...] = ()
    """The reasons to wait that the planner cannot see by itself, such as the queue or a dry run."""
    suspended: bool = False
    """Whether a readable policy says `suspend: true`. It counts even if `spec` or `policy` is unknown."""
    broken_files: tuple[str, ...] = ()
    """The files that may hold a part of the policy, but were unreadable or refused."""
    objection: Problem | None = None
    """A doubt that the planner cannot see by itself, and that only a person's merge settles."""
    derivation: Derivation | None = None
    """The derived part of `policy`."""
    target_uses: tuple[TargetUse, ...] = ()
    """The requests that the user's own routes send to the outgoing revision."""
    services: tuple[FollowedService, ...] | None = None
    """The Services that follow the rollout after this plan; None to keep the recorded ones."""
    pod_selector: dict[str, str] | None = None
    """The adopted object's `Graph.podSelector`; None to keep the recorded one."""
    adopted_label: dict[str, str] | None = None
    """The value for `Routed.adoptedLabel`; None to keep the recorded one."""
    candidate_count: int | None = None
    """The candidate's `Graph.liveCount`; None to keep the recorded one."""
    is_released: bool = False
    """Whether the workload has opted out, and can become a pass-through object without a restart."""
    kept_fields: tuple[KeptField, ...] | None = None
    """The next `State.kept`; None to keep the recorded one."""
    is_tracked: bool | None = False
    """Whether Argo CD assigns a released object to its workload's Application; None if that is unknown."""
    has_opted_out: bool = False
    """Whether its spec is still in the source, but no RevisionRollout names it."""
    may_be_unread: bool = False
    """Whether its HELD spec may be in a file or a chart that cannot be read now."""
    order: PipelineOrder | None = field(default=None, compare=False)
    is_room_coming: bool = False
    """Whether other rollouts are freeing the GPUs that its pods or its next round lack."""

    def find_hold(self, kind: HoldKind) -> Hold | None:
        return next((hold for hold in self.holds if hold.kind is kind), None)


@dataclass(frozen=True, slots=True)
class FolderContents:
    """The objects that a sync would apply from one version of a workload's folder, whoever committed it."""

    objects: Mapping[str, Object] = field(default_factory=dict)
    """Objects of the workload's kind, by name."""
    protected: frozenset[str] = frozenset()
    """The listed objects that have prune protection. They may remain in a cluster after their files go."""
    candidate: Object | None = None
    """The object in the candidate's file. If both revisions share one object, this is the workload."""
    rerouted: bool = False
    """Whether this version sends traffic to a backend that the recorded route does not reference."""
    newer_than_state: bool = False
    """Whether this version was committed after the current state, so that its partitions count."""
    protected_pools: tuple[Pool, ...] = ()
    """The pools that this version protects from pruning, if the service's last commit has others."""


@dataclass(frozen=True, slots=True)
class PublishedState:
    """One workload's folder on the output branch, read along the first-parent history."""

    file: RolloutFile
    """The rollout file to plan from, including any approval merged since the service's last commit."""
    last_written: RolloutFile
    """The rollout file as the service's last commit left it."""
    history: History
    versions: tuple[FolderContents, ...] = ()
    """The versions of the folder that others may have committed, starting with the branch head."""
    recovery_reason: str = ""
    """The reason why the state had to be recovered from an ancestor commit, or ""."""
    was_reset: bool = False
    """Whether the branch was reset to an intact earlier version, rather than an old gate being forced in."""
    damage: tuple[Problem, ...] = ()
    """Problems that make the revision history unusable. They block the workload."""
    highest_seq: int = 0
    """The highest sequence number in those versions. A number is never reused."""
    stale_files: frozenset[str] = frozenset()
    """Files of objects that were restored to an earlier content.

    They get a new sequence number, because that number is how a live object proves which commit was applied.
    """
    has_lost_commits: bool = False
    """Whether the cluster holds changes that neither the branch nor the cache knows."""
    needs_commit: bool = False
    """Whether a commit is due even if the plan changes nothing, because something happened in an outage."""

    @property
    def head_version(self) -> FolderContents:
        """Return the version at the branch head, or an empty one if nobody has touched the folder."""
        return self.versions[0] if self.versions and not self.is_untouched else FolderContents()

    @property
    def candidate_objects(self) -> list[Object]:
        """Return the candidate's object in each version since the service's last commit, newest first."""
        return [
            version.candidate
            for version in self.versions
            if version.newer_than_state and version.candidate is not None
        ]

    @property
    def is_untouched(self) -> bool:
        """Return whether the folder is unchanged since the service's last commit and matches its fence."""
        same = (
            not self.recovery_reason and not self.stale_files and self.file.files == self.last_written.files
        )
        return same and self.file.fence.digest == folder_digest(self.file.files)

    @property
    def edited_files(self) -> set[str]:
        """Return the paths of the files that have changed since the service's last commit."""
        before, after = self.last_written.files, self.file.files
        return {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}


@dataclass(frozen=True, slots=True)
class LiveWorkload:
    """The live object of a workload that has not been published yet. `spec` is None if there is none."""

    spec: Spec | None = None
    uid: str = ""
    legacy_revisions: tuple[LegacyRevision, ...] = ()
    """The revision history that the workload's own controller has recorded."""
    config_maps: Mapping[str, Object | None] = field(default_factory=dict)
    """The live ConfigMaps that `spec` names, if the pipeline versions them. Unreadable ones are left out."""
    pod_labels: Mapping[str, str] = field(default_factory=dict)
    """Our labels that its pods have kept since it opted out. Removing them would restart it."""
    _keeps_count: bool = False
    """Whether its replica count outlasts a sync without one, because no applier owns that field alone."""


@dataclass(frozen=True, slots=True)
class PlanInput:
    """The inputs for planning one workload."""

    key: WorkloadKey
    kind: Kind
    desired: Desired
    now: datetime
    source_commit: str
    """The head commit of the source."""
    installation: str
    """The pipeline's name. It is recorded in the rollout file and affects no decision."""
    command: Command | None = None
    observation: Observation = EMPTY_OBSERVATION
    uses_pull_requests: bool = False
    """Whether gates are pull requests. An automatic gate is then auto-merged, subject to branch rules."""
    live_workload: LiveWorkload | None = None
    """Only set before the first publication. None means that the cluster was not checked."""
    applies_to_cluster: bool = False
    """Whether the pipeline applies the output to the cluster itself."""
    probe_results: Mapping[str, Finding] = field(default_factory=dict)
    """The results of probes of the published candidate, by the name of the check."""
    stable_answers: tuple[StableAnswers, ...] = ()
    """The answers that probes have just taken from a stable that is about to stop."""
    search_change: Callable[[WorkloadKey], str] | None = field(default=None, compare=False)
    """Searches the source's history for `find_change`. Without it, the head counts as the change."""
    sound_probes: tuple[str, ...] = ()
    """The probes that are still running during a downtime, and whose first answers were sound."""
    _stops_other_model: Callable[[], bool] = field(default=lambda: False, compare=False)
    """Returns whether this pass scales another workload to zero. It reads all specs, so it is lazy."""
    compare_commits: Callable[[str, str], bool] | None = field(default=None, compare=False)
    """Answers `is_later_commit` from the source's history. Without it, any other commit counts as later."""
    search_controls: Callable[[WorkloadKey, str], Object | None] | None = field(default=None, compare=False)
    """Returns the controls that came with the source's pods, without the scaling since a given commit."""
    stop: EmergencyStop | None = None
    """An emergency stop that this plan has to record."""
    has_prometheus: bool = True
    missing_metrics: Mapping[str, str] | None = None
    """Before a candidate starts: why metric checks will have no data, by name. None if that is unknown."""

    def find_change(self) -> str:
        """Return the commit that made the source's revision; empty if it is unknown."""
        return self.search_change(self.key) if self.search_change is not None else self.source_commit

    def is_later_commit(self, commit: str, head: str) -> bool:
        """Return whether a source commit is known to have reached the branch after `head`."""
        if not commit or not head or commit == head:
            return False
        return self.compare_commits is None or self.compare_commits(commit, head)

    def with_holds(self, *holds: Hold) -> PlanInput:
        return replace(self, desired=replace(self.desired, holds=(*self.desired.holds, *holds)))


@dataclass(frozen=True, slots=True)
class PublishedPlanInput(PlanInput):
    """The inputs for planning a workload that already has a rollout file."""

    published: PublishedState = field(kw_only=True)

    @classmethod
    def from_inputs(cls, inputs: PlanInput, published: PublishedState) -> PublishedPlanInput:
        """Combine a `PlanInput` with the workload's published state."""
        return cls(
            **{member.name: getattr(inputs, member.name) for member in fields(PlanInput)}, published=published
        )
