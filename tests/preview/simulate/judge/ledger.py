"""The events of a run that invariants depend on, and how commits and passes add to them."""

from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.state.approvals import RolloutApproval
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.preview.simulate.mistakes import Mistake


@dataclass(frozen=True, slots=True)
class Ledger:
    """The events of a run so far that invariants depend on, mostly actions of users.

    The flags are the causes of excuses, and are reset when those expire.
    """

    approved_revisions: frozenset[str] = frozenset()
    """The revisions that may run: published initially, by a merge, by an automatic step or by hand."""
    lowest_partitions: Thresholds | None = None
    """The lowest partitions that any commit has published during the current rollout."""
    careless_user: bool = False
    """Whether a user merged a gate whose facts were untrue, or edited or rewound the output branch."""
    forced_by_deadline: bool = False
    """Whether a deadline ended a wait for capacity, so that pods may get more traffic than they can carry."""
    replicas_changed: bool = False
    """Whether the replica counts have changed, and pods or traffic have yet to follow."""
    rewound: bool = False
    """Whether the branch was rewound. A restarted service cannot know what the lost commits held."""
    highest_seq: int = 0
    """The highest `seq` that the branch has had."""
    fully_released: frozenset[str] = frozenset()
    """The revisions whose partition reached 0 during this rollout.

    The controller may have made such a revision its current one, and then re-creates protected pods from it
    until another revision is fully rolled out.
    """
    approved_rollouts: frozenset[RolloutApproval] = frozenset()
    """The attempts and policies for which a user merged a gate that approves all steps."""
    forced_blindly: bool = False
    """Whether a deadline moved traffic while the service could not see the pods."""
    candidate_lost_pods: bool = False
    """Whether traffic went back to stable because a fault took down pods of the candidate, or seemed to."""
    revived_objects: frozenset[str] = frozenset()
    """The objects that the retry of an old sync has created although they were no longer published."""
    drained_blindly: bool = False
    """Whether a deadline stopped pods while the service could not see the route."""
    scaled_to_zero: bool = False
    """Whether users asked for no replicas, and the pods have not come back."""
    fewest_replicas: Thresholds | None = None
    """The lowest replica counts since `replicas_changed` was set."""
    approval_lost: bool = False
    """Whether a service without a cache has found the cluster ahead of the branch since the last merge."""
    superseded: bool = False
    """Whether a newer revision, and no abort, revert or failure, is why the candidate is being removed."""
    downtime: bool = False
    """Whether one revision was stopped for the other under `capacity.downtime`, which does not serve yet."""
    candidate_fails: bool = False
    """Whether the candidate that is being removed fails most of its requests."""
    merged_steps: frozenset[tuple[RolloutApproval | None, str]] = frozenset()
    """The steps that users have approved. A postponed rollout may take them again."""
    stable_lacks_room: bool = False
    """Whether an abort found no GPUs for stable beyond those that the candidate's traffic needs."""
    stable_down: bool = False
    """Whether the candidate got all traffic because a fault kept stable from serving."""
    lost_stable: str | None = None
    """The stable revision, if a fault has left one of its components without a pod that could start."""
    load: int = 0
    """The replicas that all traffic needs, where a scaler follows that. 0 means those of the old spec."""
    served_steps: frozenset[tuple[int, str | None]] = frozenset()
    """The attempts and steps in which the candidate has had a ready replica of every component."""
    emergency_stop: EmergencyStop | None = None
    """The last one that rejected a candidate or continued a rollback, with the traffic that it left."""

    def with_scaling(self, before: Thresholds, after: Thresholds) -> Ledger:
        """Record a change of the replica counts."""
        known = (after, before, self.fewest_replicas or {})
        fewest = {name: min(counts[name] for counts in known if name in counts) for name in after}
        return replace(self, replicas_changed=True, fewest_replicas=fewest)


@dataclass(frozen=True, slots=True)
class PassContext:
    """The true circumstances of a pass, whatever the service made of them."""

    mistake: Mistake | None = None
    written_policy: Policy | None = None
    """If there is a mistake, the policy that the source has without it."""
    is_behind_cluster: bool = False
    """Whether the pass had no cache, and could read a live object that is newer than the branch."""
    source_text: Object | None = None
    """The revision in the source, if the pass could read it."""
    has_command: bool = False
    orders_rollback: bool = False
    """Whether a user's command asks for a former stable revision at once, which stands in for a merge."""
    is_suspended: bool = False
    is_only_candidate_up: bool = False
    """Whether the candidate could serve and stable could not, when the pass's observation was made."""
    unscaled_specs: tuple[Spec, ...] = ()
    """The old and the new spec, unless a commit has changed only their replicas."""
    holds_newest: bool = False
    """Whether the source has the third revision, which a queue or an earlier pipeline holds."""
