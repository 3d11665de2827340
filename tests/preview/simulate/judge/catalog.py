"""The catalog of all invariants, and the functions that check them after a commit or a step.

An entry ties an ID and a sentence to a check function and to the workloads that it applies to. The
docstring of each check function states its rule in full. To add an invariant, write its check and list it
here.
"""

from collections.abc import Callable, Iterator
from functools import partial

from gitops_rollout.planner.state.model import State
from tests.preview.simulate.judge import commit_checks as commits
from tests.preview.simulate.judge import in_place_checks as in_place
from tests.preview.simulate.judge import parallel_checks, step_checks, unattended_checks
from tests.preview.simulate.judge import router_checks as routers
from tests.preview.simulate.judge.commit_checks import CommitChange
from tests.preview.simulate.judge.coverage import Coverage
from tests.preview.simulate.judge.definition import (
    Invariant,
    Violation,
    is_parallel,
    is_single_object,
    uses_component_partitions,
    uses_ordinals,
)
from tests.preview.simulate.judge.excuses import Excuse, excuses_of_commit, excuses_of_step
from tests.preview.simulate.judge.snapshot import JudgedSnapshot

PARALLEL_INVARIANTS = (
    Invariant(
        "namespaces-do-not-overlap",
        "no graph's Dynamo namespace is a prefix of another graph's",
        parallel_checks.namespaces_do_not_overlap,
        applies_to=is_parallel,
    ),
    Invariant(
        "replicas-follow-requests",
        "a graph keeps the replicas that its traffic needs",
        parallel_checks.replicas_follow_requests,
        applies_to=is_parallel,
        excuses=(Excuse.OUTDATED_STATE, Excuse.FAILING_CANDIDATE, Excuse.NO_ROOM),
    ),
    Invariant(
        "candidate-grows-by-merge",
        "the candidate's graph grows only by an approved step or when the source scales up",
        parallel_checks.candidate_grows_by_merge,
        applies_to=is_parallel,
        excuses=(Excuse.OUTDATED_STATE, Excuse.CARELESS_USER, Excuse.ROLLBACK),
    ),
    Invariant(
        "prefill-is-removed-last",
        "prefill workers are scaled to zero last",
        parallel_checks.prefill_is_removed_last,
        applies_to=is_parallel,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "removed-graph-is-empty",
        "a graph is scaled to zero before it is removed",
        parallel_checks.removed_graph_is_empty,
        applies_to=is_parallel,
        excuses=(Excuse.OUTDATED_STATE, Excuse.EDITED, Excuse.REWOUND),
    ),
    Invariant(
        "components-grow-in-proportion",
        "prefill and decode of a candidate grow in proportion",
        parallel_checks.components_grow_in_proportion,
        applies_to=is_parallel,
    ),
    Invariant(
        "routers-keep-to-their-graph",
        "a router discovers only workers of its own graph or of the graph that it is bound to",
        step_check=parallel_checks.routers_keep_to_their_graph,
        applies_to=is_parallel,
    ),
    Invariant(
        "every-component-serves",
        "a graph with traffic has a serving replica of each component",
        step_check=parallel_checks.every_component_serves,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(
            Excuse.SCALED_TO_ZERO,
            Excuse.BLIND_ROLLBACK,
            Excuse.BLIND_DRAIN,
            Excuse.ACCEPTED_DOWNTIME,
            Excuse.NOTHING_SERVES,
        ),
    ),
    Invariant(
        "components-cover-traffic-share",
        "each component has enough ready replicas for its traffic weight",
        step_check=parallel_checks.components_cover_traffic_share,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(
            Excuse.SCALED_TO_ZERO,
            Excuse.ROLLBACK_DEADLINE,
            Excuse.BLIND_DRAIN,
            Excuse.ACCEPTED_DOWNTIME,
            Excuse.FAILING_CANDIDATE,
            Excuse.NO_ROOM,
            Excuse.STABLE_DOWN,
        ),
    ),
    Invariant(
        "components-keep-their-floor",
        "stable keeps the protected replicas of each component",
        step_check=parallel_checks.components_keep_their_floor,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(Excuse.SCALED_TO_ZERO,),
    ),
    Invariant(
        "two-graphs-at-most-have-pods",
        "at most two graphs have pods, not counting graphs whose workers they use",
        step_check=parallel_checks.two_graphs_at_most_have_pods,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "routers-have-their-workers",
        "a graph exists as long as another graph's router uses its workers",
        step_check=parallel_checks.routers_have_their_workers,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "nothing-is-changed-in-place",
        "no pod of a graph is changed in place",
        step_check=parallel_checks.nothing_is_changed_in_place,
        applies_to=is_parallel,
    ),
    Invariant(
        "graph-outlives-its-requests",
        "a graph exists as long as it receives traffic or has requests in flight",
        step_check=parallel_checks.graph_outlives_its_requests,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(Excuse.BLIND_DRAIN,),
    ),
    Invariant(
        "desired-replicas-serve",
        "without a route, the desired replicas minus maxUnavailable stay ready",
        step_check=parallel_checks.desired_replicas_serve,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(
            Excuse.SCALED_TO_ZERO,
            Excuse.ROLLBACK_DEADLINE,
            Excuse.ACCEPTED_DOWNTIME,
            Excuse.FAILING_CANDIDATE,
            Excuse.NO_ROOM,
        ),
    ),
)
"""Invariants of the Parallel strategy, where each revision is a separate object."""

ROUTER_INVARIANTS = (
    Invariant(
        "policy-changes-alone",
        "the router policy changes in a commit of its own",
        routers.policy_changes_alone,
        excuses=(Excuse.EDITED, Excuse.REWOUND),
    ),
    Invariant(
        "policy-versions-grow",
        "router policy versions only increase",
        routers.policy_versions_grow,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "policy-is-coherent", "a router policy binds only compatible workers", routers.policy_is_coherent
    ),
    Invariant(
        "serving-routers-acknowledged",
        "a serving router has acknowledged its policy",
        step_check=routers.serving_routers_acknowledged,
    ),
    Invariant(
        "accepted-versions-grow",
        "a router accepts only increasing policy versions, and each version has one body",
        step_check=routers.accepted_versions_grow,
    ),
    Invariant(
        "chosen-workers-are-found",
        "a router discovers the workers that its policy selects",
        step_check=routers.chosen_workers_are_found,
        excuses=(Excuse.CARELESS_USER,),
    ),
)
"""Invariants of routers that receive a policy through the management API."""

IN_PLACE_INVARIANTS = (
    Invariant(
        "nothing-runs-where-the-field-is-pruned",
        "no candidate pod runs while the CRD prunes spec.rollout",
        step_check=in_place.nothing_runs_where_the_field_is_pruned,
        needs_careful_users=True,
        applies_to=uses_component_partitions,
    ),
    Invariant(
        "components-keep-their-partition",
        "each component keeps as many stable replicas as its partition",
        step_check=in_place.components_keep_their_partition,
        needs_careful_users=True,
        applies_to=uses_component_partitions,
    ),
    Invariant(
        "partitions-fit",
        "no partition exceeds its component's replica count",
        in_place.partitions_fit,
        applies_to=uses_component_partitions,
    ),
    Invariant(
        "stable-keeps-complete-groups",
        "stable keeps replicas of all changed components of a release group, or of none",
        in_place.stable_keeps_complete_groups,
        applies_to=uses_component_partitions,
    ),
)
"""Invariants of graph partitions, where one graph runs both revisions."""


INVARIANTS = (
    Invariant(
        "emergency-stop-holds",
        "a revision that was stopped without Git regains no traffic and does not become stable",
        step_check=unattended_checks.emergency_stop_holds,
        needs_careful_users=True,
        excuses=(Excuse.STABLE_DOWN,),
    ),
    Invariant(
        "pool-precedes-reference",
        "a route references only pools that an earlier commit published",
        commits.pool_precedes_reference,
        excuses=(Excuse.EDITED, Excuse.REWOUND),
    ),
    Invariant(
        "pool-outlives-reference",
        "a pool is removed only after every reference to it",
        commits.pool_outlives_reference,
    ),
    Invariant(
        "protected-objects-stay",
        "no object is removed while it has prune protection",
        commits.protected_objects_stay,
    ),
    Invariant(
        "workload-and-route-change-separately",
        "a commit changes the workload or its route, never both",
        commits.workload_and_route_change_separately,
        excuses=(Excuse.EDITED, Excuse.REWOUND),
    ),
    Invariant("selector-stays", "the selector of a published pool never changes", commits.selector_stays),
    Invariant("route-is-valid", "every route and pool is valid", commits.route_is_valid),
    Invariant(
        "traffic-objects-have-owner",
        "every traffic object has the managed-by label",
        commits.traffic_objects_have_owner,
    ),
    Invariant(
        "route-has-at-most-two-revisions",
        "a route references at most two revisions",
        commits.route_has_at_most_two_revisions,
    ),
    Invariant(
        "share-rises-by-merge",
        "traffic rises only as far as an approved step allows",
        commits.share_rises_by_merge,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "partition-falls-by-merge",
        "a partition is lowered only by a merged gate or an automatic step",
        commits.partition_falls_by_merge,
        applies_to=is_single_object,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "scaling-adds-to-stable",
        "replicas added during a rollout start on stable",
        commits.scaling_adds_to_stable,
        applies_to=uses_ordinals,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "counts-wait-for-their-pods",
        "stable keeps its count when a commit changes the pods and lowers the count, or changes their size",
        commits.counts_wait_for_their_pods,
        excuses=(Excuse.REWOUND, Excuse.OUTDATED_STATE),
    ),
    Invariant(
        "only-approved-revisions-are-published",
        "no revision is published without an approval",
        commits.only_approved_revisions_are_published,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "seq-grows",
        "the sequence number (seq) increases with every commit",
        commits.seq_grows,
        excuses=(Excuse.REWOUND,),
    ),
    Invariant(
        "recorded-data-stays", "the data of a recorded revision never changes", commits.recorded_data_stays
    ),
    Invariant(
        "lowest-never-rises",
        "the lowest recorded partition never rises during a rollout",
        commits.lowest_never_rises,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "stable-changes-by-complete",
        "a revision becomes stable only after it is proven to be fully rolled out",
        commits.stable_changes_by_complete,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "attempt-never-falls",
        "the attempt counter never decreases",
        commits.attempt_never_falls,
        excuses=(Excuse.OUTDATED_STATE, Excuse.REWOUND),
    ),
    Invariant(
        "step-is-served",
        "a step is proven only by pods of the candidate that served in it",
        step_check=step_checks.step_is_served,
        needs_careful_users=True,
        excuses=(
            Excuse.STABLE_LOST,
            Excuse.SKIPPED_STEP,
        ),
    ),
    Invariant(
        "stable-is-all-that-runs",
        "no pod of another revision is left when a revision becomes stable",
        step_check=step_checks.stable_is_all_that_runs,
        needs_careful_users=True,
    ),
    Invariant(
        "rollback-moves-traffic-first",
        "an abort first moves all traffic back to stable",
        commits.rollback_moves_traffic_first,
    ),
    Invariant(
        "nothing-runs-before-its-gate",
        "no pod runs an unapproved revision",
        step_check=step_checks.nothing_runs_before_its_gate,
    ),
    Invariant(
        "protected-ordinals-stay",
        "no replica below the partition runs the candidate",
        step_check=step_checks.protected_ordinals_stay,
        needs_careful_users=True,
        applies_to=is_single_object,
    ),
    Invariant(
        "stable-is-restarted-by-steps-only",
        "only approved steps restart stable pods",
        step_check=step_checks.stable_is_restarted_by_steps_only,
        needs_careful_users=True,
        applies_to=is_single_object,
        excuses=(Excuse.SYNC_BEHIND,),
    ),
    Invariant(
        "at-most-two-revisions-get-traffic",
        "at most two revisions receive traffic",
        step_check=step_checks.at_most_two_revisions_get_traffic,
    ),
    Invariant(
        "abandoned-revision-never-grows",
        "an abandoned revision never gains replicas",
        step_check=step_checks.abandoned_revision_never_grows,
        needs_careful_users=True,
        excuses=(Excuse.SYNC_BEHIND,),
    ),
    Invariant(
        "requests-find-pods",
        "every revision with traffic has a ready pod",
        step_check=step_checks.requests_find_pods,
        needs_careful_users=True,
        excuses=(
            Excuse.SCALED_TO_ZERO,
            Excuse.BLIND_ROLLBACK,
            Excuse.BLIND_DRAIN,
            Excuse.ACCEPTED_DOWNTIME,
            Excuse.NOTHING_SERVES,
        ),
    ),
    Invariant(
        "replicas-cover-traffic-share",
        "the candidate has enough ready replicas for its traffic weight",
        step_check=step_checks.replicas_cover_traffic_share,
        needs_careful_users=True,
        applies_to=is_single_object,
        excuses=(
            Excuse.SCALED_TO_ZERO,
            Excuse.ROLLBACK_DEADLINE,
            Excuse.BLIND_DRAIN,
            Excuse.STABLE_DOWN,
            Excuse.ABORT,
            Excuse.POD_FAULT,
        ),
    ),
    Invariant(
        "traffic-returns-to-restored-stable",
        "before its deadline, an abort returns all traffic only to a stable with half of the replicas",
        step_check=step_checks.traffic_returns_to_restored_stable,
        needs_careful_users=True,
        applies_to=is_single_object,
        excuses=(
            Excuse.SCALED_TO_ZERO,
            Excuse.ROLLBACK_DEADLINE,
            Excuse.CANDIDATE_LOST_PODS,
            Excuse.FAILING_CANDIDATE,
        ),
    ),
    Invariant(
        "stable-keeps-protected-replicas",
        "stable keeps the ready replicas that the partition protects",
        step_check=step_checks.stable_keeps_protected_replicas,
        needs_careful_users=True,
        applies_to=is_single_object,
        excuses=(Excuse.SCALED_TO_ZERO,),
    ),
    Invariant(
        "service-selects-approved",
        "a Service that is the route selects no pod of a revision without traffic",
        step_check=step_checks.service_selects_approved_revisions,
        needs_careful_users=True,
    ),
    Invariant(
        "pools-do-not-overlap",
        "no pod is selected by the pools of two revisions",
        step_check=step_checks.pools_do_not_overlap,
    ),
    Invariant(
        "nothing-in-flight-is-cut",
        "no pod is deleted while its revision is draining requests",
        step_check=step_checks.nothing_in_flight_is_cut,
        needs_careful_users=True,
        excuses=(Excuse.SCALED_TO_ZERO, Excuse.BLIND_DRAIN, Excuse.ACCEPTED_DOWNTIME),
    ),
    Invariant(
        "workers-are-of-one-revision",
        "all workers that serve a request run the same revision",
        step_check=step_checks.workers_are_of_one_revision,
    ),
    Invariant(
        "published-workload-is-admitted",
        "the API server accepts the published workload",
        step_check=step_checks.published_workload_is_admitted,
    ),
    Invariant(
        "update-respects-max-unavailable",
        "an update respects maxUnavailable",
        step_check=step_checks.update_respects_max_unavailable,
        needs_careful_users=True,
    ),
    *PARALLEL_INVARIANTS,
    *ROUTER_INVARIANTS,
    *IN_PLACE_INVARIANTS,
    Invariant(
        "doubt-holds-rollout",
        "only a merge begins a round of a rollout that is suspended, or whose spec or policy is invalid",
        unattended_checks.doubt_holds_rollout,
        excuses=(Excuse.OUTDATED_STATE, Excuse.EDITED, Excuse.ROLLBACK),
    ),
    Invariant(
        "only-faults-lose-stable",
        "stable counts as lost only if a fault keeps it from starting",
        unattended_checks.only_faults_lose_stable,
        needs_careful_users=True,
        excuses=(Excuse.OUTDATED_STATE,),
    ),
    Invariant(
        "only-people-waive-checks",
        "a check without a verdict is accepted only by a merge or a command, and before the rollout ends",
        unattended_checks.only_people_waive_checks,
        excuses=(Excuse.OUTDATED_STATE, Excuse.EDITED),
    ),
    Invariant(
        "held-revision-displaces-nothing",
        "a running rollout goes on while the newer revision waits for a slot or an earlier pipeline",
        unattended_checks.held_revision_displaces_nothing,
        excuses=(Excuse.OUTDATED_STATE, Excuse.EDITED),
    ),
    Invariant(
        "mistakes-keep-the-policy",
        "a broken or stray file changes no step of the policy",
        unattended_checks.mistakes_keep_the_policy,
    ),
    Invariant(
        "lost-commits-void-approval",
        "a step needs a new merge after the output branch has lost commits",
        unattended_checks.lost_commits_void_approval,
    ),
    Invariant(
        "new-commit-is-no-emergency",
        "a newer revision never sends users back to a stable that has stopped or is loading",
        unattended_checks.new_commit_is_no_emergency,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(Excuse.OUTDATED_STATE, Excuse.SCALED_TO_ZERO),
    ),
    Invariant(
        "serving-pods-outlast-deadlines",
        "no deadline stops stable while only its pods can serve",
        unattended_checks.serving_pods_outlast_deadlines,
        needs_careful_users=True,
        applies_to=is_parallel,
        excuses=(Excuse.OUTDATED_STATE, Excuse.SCALED_TO_ZERO),
    ),
)
"""The invariants that are checked on every commit of the service or after every step."""

SETTLES = Invariant("passes-settle", "passes stop writing when their inputs stop changing")
NO_FORCE = Invariant("no-force-push", "the service never force-pushes the output branch")
COUNT_IS_KEPT = Invariant("count-is-kept", "no sync resets a count that a planner or an autoscaler has set")
SOAKS = Invariant("soak-is-kept", "no gate opens before the previous step has soaked")
ENDS = Invariant("rollout-ends", "every rollout ends once faults stop and its gates are merged")
ROLLBACK_ENDS = Invariant("rollback-ends", "an aborted candidate has no traffic after its deadlines")
KEEPS_TO_STEP = Invariant("keeps-to-step", "no gate moves more replicas than its step allows")
PROVEN = Invariant("steps-are-proven", "no gate opens before the previous commit is proven")
CHECKED = Invariant(
    "checks-hold-steps",
    "no step advances before the checks of the previous step pass or are waived, unless stable is lost",
    excuses=(Excuse.STABLE_LOST,),
)
BOUNDED_TIME = Invariant(
    "bounded-time", "within a bounded time, a rollout ends or reports that a person must act"
)
BOUNDED_COMMITS = Invariant("bounded-commits", "unchanged inputs cause a bounded number of commits")
USES_STABLE = Invariant(
    "abort-uses-ready-stable",
    "no ready stable pod is idle while an abandoned revision has traffic",
    needs_careful_users=True,
    excuses=(
        Excuse.LAST_FRONTEND,
        Excuse.REGISTERING,
    ),
)
FREES_GPUS = Invariant(
    "abort-frees-gpus",
    "no abort waits for GPUs that the candidate holds",
    needs_careful_users=True,
    applies_to=is_parallel,
    excuses=(Excuse.NO_ROOM,),
)
KEEPS_TO_CAPACITY = Invariant(
    "replicas-keep-to-capacity",
    "a rollout waits for no replica beyond its maxSurge",
    needs_careful_users=True,
    applies_to=is_parallel,
    excuses=(Excuse.SCALING,),
)
STOP_KEEPS_PODS = Invariant("emergency-stop-keeps-pods", "no pod is stopped while Git is down")
WAITS_FOR_ROOM = Invariant("waiting-is-not-failing", "a lack of GPUs rejects no revision")
KEEPS_CAPACITY = Invariant(
    "capacity-is-kept",
    "capacity is missing only while pods load or stop, or a failing revision is taken out",
    needs_careful_users=True,
    excuses=(
        Excuse.SYNC_BEHIND,
        Excuse.ROOM_TAKEN,
        Excuse.MAKING_ROOM,
        Excuse.ABORT,
        Excuse.POD_FAULT,
        Excuse.AWAITS_MERGE,
        Excuse.HEADER_STEP,
    ),
)
PASS_AND_RUN_INVARIANTS = (
    KEEPS_CAPACITY,
    USES_STABLE,
    FREES_GPUS,
    KEEPS_TO_CAPACITY,
    WAITS_FOR_ROOM,
    STOP_KEEPS_PODS,
    SETTLES,
    NO_FORCE,
    COUNT_IS_KEPT,
    SOAKS,
    KEEPS_TO_STEP,
    PROVEN,
    CHECKED,
    ENDS,
    ROLLBACK_ENDS,
    BOUNDED_TIME,
    BOUNDED_COMMITS,
)
"""The invariants of a whole pass or a whole run.

They have no check function here: the `Judge` checks them as their events arrive.
"""


_ROUTER_IDS = frozenset(invariant.id for invariant in ROUTER_INVARIANTS)


def check_commit(tick: int, change: CommitChange, coverage: Coverage | None = None) -> Iterator[Violation]:
    """Yield the violations in a commit of the service."""
    present = excuses_of_commit(change)
    for invariant in INVARIANTS:
        if invariant.commit_check is not None and invariant.applies_to(change.kind):
            check = partial(invariant.commit_check, change)
            if description := _run_check(invariant, check, change.after.state, present, coverage):
                yield Violation(tick, invariant, description)


def check_step(
    before: JudgedSnapshot, after: JudgedSnapshot, coverage: Coverage | None = None
) -> Iterator[Violation]:
    """Yield the violations after a step."""
    present = excuses_of_step(after)
    for invariant in INVARIANTS:
        if invariant.step_check is not None and invariant.applies_to(after.kind):
            check = partial(invariant.step_check, before, after)
            if description := _run_check(invariant, check, after.state, present, coverage):
                yield Violation(after.tick, invariant, description)


def _run_check(
    invariant: Invariant,
    check: Callable[[], str],
    state: State | None,
    present: set[Excuse],
    coverage: Coverage | None,
) -> str:
    """Return the violation unless it is excused, and count the tick."""
    violation, excuses = "", invariant.accepted_excuses(present) if present else present
    if not excuses:
        violation, excuses = invariant.read_result(check())
    if coverage is not None and (invariant.id not in _ROUTER_IDS or (state and state.routerPolicy)):
        coverage.record(invariant, excuses, has_candidate=bool(state and state.candidate))
    return violation
