"""The fields that a planning phase may change, so that mypy checks the name and the type of each change."""

from typing import TypedDict

from gitops_rollout.api.json_values import Object
from gitops_rollout.rollout.state import approvals, model
from gitops_rollout.rollout.state.autoscaling import Autoscaling
from gitops_rollout.rollout.state.check_verdict import CheckVerdict
from gitops_rollout.rollout.state.kept_fields import KeptField
from gitops_rollout.rollout.state.load_test_record import LoadTest
from gitops_rollout.rollout.state.planned_counts import PlannedCount
from gitops_rollout.rollout.state.postponement import Postponement
from gitops_rollout.rollout.state.quiet_steps import QuietStep
from gitops_rollout.rollout.state.router_bindings import Bindings, RouterPolicy
from gitops_rollout.rollout.state.stable_answers import StableAnswers
from gitops_rollout.rollout.state.veto import Veto, VetoedOffer


class StateChanges(TypedDict, total=False):
    format: int
    workload: model.Identity
    accepted: model.Accepted
    stable: str
    candidate: str | None
    offered: str | None
    attempt: int
    published: model.Published
    rejected: model.Rejected | None
    held: model.Held | None
    withdraw: model.Withdraw | None
    routed: model.Routed | None
    graphs: tuple[model.Graph, ...]
    routerPolicy: RouterPolicy | None
    bindings: Bindings | None
    since: model.Since
    health: model.Health | None
    baselines: tuple[model.Baseline, ...]
    stables: tuple[str, ...]
    turns: int
    released: tuple[str, ...]
    orphans: dict[str, Object]
    verdicts: tuple[CheckVerdict, ...]
    resumed: int | None
    unparked: bool
    autoscaling: Autoscaling | None
    planned: dict[str, dict[str, PlannedCount]]
    immediate: int | None
    promoted: approvals.Promotion | None
    stableAnswers: tuple[StableAnswers, ...]
    quietSteps: tuple[QuietStep, ...]
    loadTests: tuple[LoadTest, ...]
    undecided: tuple[CheckVerdict, ...]
    approvedOnce: approvals.RolloutApproval | None
    superseded: int | None
    rewound: int | None
    changedVectors: int | None
    changedAnswers: CheckVerdict | None
    formerSizes: bool
    postponed: Postponement | None
    deadlines: dict[str, int]
    origin: model.Origin | None
    forced: int | None
    selectedAlone: int | None
    affectsClients: str | None
    waking: int | None
    earlyTraffic: dict[str, int]
    brokenStable: bool
    lostStable: bool
    hungStable: dict[str, int]
    kept: tuple[KeptField, ...]
    queued: tuple[model.Origin, ...]
    vetoes: tuple[Veto, ...]
    vetoedOffer: VetoedOffer | None
    unplacedStable: dict[str, int]


class PublishedChanges(TypedDict, total=False):
    partition: model.StoredPartition | None
    lowest: model.StoredPartition | None
    step: str | None
    split: int | None
    header: bool | None
    weight: int | None
    emptied: bool
    failing: bool
    awaitsPods: bool
    diverted: int
    groups: int
    goal: dict[str, int] | None


class PostponementChanges(TypedDict, total=False):
    attempt: int
    queuedAt: str | None
    retryAt: str | None
    steps: tuple[str, ...]
    once: bool
    causedOutage: bool
