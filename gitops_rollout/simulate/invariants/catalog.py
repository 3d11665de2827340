"""The catalog of all invariants, and the functions that check them after a commit or a step.

An entry ties an ID and a sentence for users to a check function and to the workloads that it applies to. The
docstring of each check function states its rule in full. To add an invariant, write its check, list it here
and add its ID to docs/internals/simulator.md.
"""

from collections.abc import Iterator

from gitops_rollout.simulate.invariants import commit_checks as commits
from gitops_rollout.simulate.invariants import in_place_checks as in_place
from gitops_rollout.simulate.invariants import parallel_checks, step_checks
from gitops_rollout.simulate.invariants import router_checks as routers
from gitops_rollout.simulate.invariants.commit_checks import CommitChange
from gitops_rollout.simulate.invariants.definition import (
    Invariant,
    Violation,
    is_parallel,
    is_single_object,
    uses_component_partitions,
    uses_ordinals,
)
from gitops_rollout.simulate.snapshots import WorldSnapshot

PARALLEL_INVARIANTS = (
    Invariant(
        "namespaces-do-not-overlap",
        "no graph's Dynamo namespace begins with another one's",
        parallel_checks.namespaces_do_not_overlap,
        applies_to=is_parallel,
    ),
    Invariant(
        "replicas-follow-requests",
        "a graph keeps the replicas that its requests need",
        parallel_checks.replicas_follow_requests,
        applies_to=is_parallel,
    ),
    Invariant(
        "candidate-grows-by-merge",
        "a candidate's graph grows by a merged gate, or with the source's replicas",
        parallel_checks.candidate_grows_by_merge,
        applies_to=is_parallel,
    ),
    Invariant(
        "prefill-is-removed-last",
        "prefill leaves last",
        parallel_checks.prefill_is_removed_last,
        applies_to=is_parallel,
    ),
    Invariant(
        "removed-graph-is-empty",
        "a graph is removed when it is empty",
        parallel_checks.removed_graph_is_empty,
        applies_to=is_parallel,
    ),
    Invariant(
        "components-grow-in-proportion",
        "prefill and decode of a candidate grow in proportion",
        parallel_checks.components_grow_in_proportion,
        applies_to=is_parallel,
    ),
    Invariant(
        "routers-keep-to-their-graph",
        "a router finds workers of its own graph alone, or of the one that it is bound to",
        step_check=parallel_checks.routers_keep_to_their_graph,
        applies_to=is_parallel,
    ),
    Invariant(
        "every-component-serves",
        "a graph with traffic has a serving replica of each component",
        step_check=parallel_checks.every_component_serves,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "components-cover-traffic-share",
        "each component has replicas for its share of the requests",
        step_check=parallel_checks.components_cover_traffic_share,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "components-keep-their-floor",
        "stable keeps the protected replicas of each component",
        step_check=parallel_checks.components_keep_their_floor,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "two-graphs-at-most-have-pods",
        "all pods are of two graphs at most, and of those whose workers these use",
        step_check=parallel_checks.two_graphs_at_most_have_pods,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "routers-have-their-workers",
        "the graph whose workers a router uses is there",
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
        "a graph stays as long as requests are sent to it or in flight in it",
        step_check=parallel_checks.graph_outlives_its_requests,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
    Invariant(
        "desired-replicas-serve",
        "without a route, the desired number of replicas serves",
        step_check=parallel_checks.desired_replicas_serve,
        needs_careful_users=True,
        applies_to=is_parallel,
    ),
)
"""Invariants of the Parallel strategy, where each revision is a separate object."""

ROUTER_INVARIANTS = (
    Invariant(
        "policy-changes-alone",
        "the router policy changes in a commit of its own",
        routers.policy_changes_alone,
    ),
    Invariant("policy-versions-grow", "router policy versions only grow", routers.policy_versions_grow),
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
        "accepted versions grow, each with one body",
        step_check=routers.accepted_versions_grow,
    ),
    Invariant(
        "chosen-workers-are-found",
        "a router finds the workers that it chooses",
        step_check=routers.chosen_workers_are_found,
    ),
)
"""Invariants of routers that receive a policy through the management API."""

IN_PLACE_INVARIANTS = (
    Invariant(
        "nothing-runs-where-the-field-is-pruned",
        "nothing of a candidate runs where the field that holds it back is pruned",
        step_check=in_place.nothing_runs_where_the_field_is_pruned,
        needs_careful_users=True,
        applies_to=uses_component_partitions,
    ),
    Invariant(
        "components-keep-their-partition",
        "stable keeps the partition of each component",
        step_check=in_place.components_keep_their_partition,
        needs_careful_users=True,
        applies_to=uses_component_partitions,
    ),
    Invariant(
        "partitions-fit",
        "no partition is above its replicas",
        in_place.partitions_fit,
        applies_to=uses_component_partitions,
    ),
    Invariant(
        "stable-keeps-complete-groups",
        "what stable keeps of a release group can serve",
        in_place.stable_keeps_complete_groups,
        applies_to=uses_component_partitions,
    ),
)
"""Invariants of the InPlace strategy, where one graph runs both revisions."""


INVARIANTS = (
    Invariant(
        "pool-precedes-reference",
        "what a route names was published in an earlier commit",
        commits.pool_precedes_reference,
    ),
    Invariant(
        "pool-outlives-reference", "a pool goes after every reference to it", commits.pool_outlives_reference
    ),
    Invariant(
        "protected-objects-stay", "nothing is removed with its protection on", commits.protected_objects_stay
    ),
    Invariant(
        "workload-and-route-change-separately",
        "one commit moves pods or requests, never both",
        commits.workload_and_route_change_separately,
    ),
    Invariant("selector-stays", "what a published pool selects never changes", commits.selector_stays),
    Invariant("route-is-valid", "every route and pool is valid", commits.route_is_valid),
    Invariant(
        "traffic-objects-have-owner",
        "whatever serves requests carries its owner",
        commits.traffic_objects_have_owner,
    ),
    Invariant(
        "route-has-at-most-two-revisions",
        "a route sends requests to two revisions at most",
        commits.route_has_at_most_two_revisions,
    ),
    Invariant(
        "share-rises-by-merge",
        "traffic rises only as far as an approved step allows",
        commits.share_rises_by_merge,
    ),
    Invariant(
        "partition-falls-by-merge",
        "a partition falls by a merged gate alone",
        commits.partition_falls_by_merge,
        applies_to=is_single_object,
    ),
    Invariant(
        "scaling-adds-to-stable",
        "replicas that come in mid-rollout start on stable",
        commits.scaling_adds_to_stable,
        applies_to=uses_ordinals,
    ),
    Invariant(
        "only-approved-revisions-are-published",
        "no revision is published without an approval",
        commits.only_approved_revisions_are_published,
    ),
    Invariant("seq-grows", "seq grows and is never used again", commits.seq_grows),
    Invariant(
        "recorded-data-stays", "the data of a recorded revision never changes", commits.recorded_data_stays
    ),
    Invariant(
        "lowest-never-rises",
        "the lowest partition shown never rises in a rollout",
        commits.lowest_never_rises,
    ),
    Invariant(
        "stable-changes-by-complete",
        "stable changes by `complete`, or by what is observed",
        commits.stable_changes_by_complete,
    ),
    Invariant("attempt-never-falls", "attempts are counted upwards", commits.attempt_never_falls),
    Invariant(
        "stable-is-all-that-runs",
        "what becomes stable is all that runs",
        step_check=step_checks.stable_is_all_that_runs,
        needs_careful_users=True,
    ),
    Invariant(
        "rollback-moves-traffic-first",
        "a rollback moves the requests first, at once",
        commits.rollback_moves_traffic_first,
    ),
    Invariant(
        "nothing-runs-before-its-gate",
        "nothing runs without an approval",
        step_check=step_checks.nothing_runs_before_its_gate,
    ),
    Invariant(
        "protected-ordinals-stay",
        "what the partition protects runs stable",
        step_check=step_checks.protected_ordinals_stay,
        needs_careful_users=True,
        applies_to=is_single_object,
    ),
    Invariant(
        "stable-is-restarted-by-steps-only",
        "pods of stable are restarted by approved steps alone",
        step_check=step_checks.stable_is_restarted_by_steps_only,
        needs_careful_users=True,
        applies_to=is_single_object,
    ),
    Invariant(
        "at-most-two-revisions-get-traffic",
        "two revisions at most are sent requests",
        step_check=step_checks.at_most_two_revisions_get_traffic,
    ),
    Invariant(
        "abandoned-revision-never-grows",
        "an abandoned revision never grows",
        step_check=step_checks.abandoned_revision_never_grows,
        needs_careful_users=True,
    ),
    Invariant(
        "requests-find-pods",
        "requests always find a ready pod",
        step_check=step_checks.requests_find_pods,
        needs_careful_users=True,
    ),
    Invariant(
        "replicas-cover-traffic-share",
        "no share is larger than the replicas that carry it",
        step_check=step_checks.replicas_cover_traffic_share,
        needs_careful_users=True,
        applies_to=is_single_object,
    ),
    Invariant(
        "stable-keeps-protected-replicas",
        "stable keeps what is protected",
        step_check=step_checks.stable_keeps_protected_replicas,
        needs_careful_users=True,
        applies_to=is_single_object,
    ),
    Invariant(
        "pools-do-not-overlap",
        "no two live pools select one pod",
        step_check=step_checks.pools_do_not_overlap,
    ),
    Invariant(
        "nothing-in-flight-is-cut",
        "no pod goes while requests that left it are in flight",
        step_check=step_checks.nothing_in_flight_is_cut,
        needs_careful_users=True,
    ),
    Invariant(
        "workers-are-of-one-revision",
        "the workers that answer one request are of one revision",
        step_check=step_checks.workers_are_of_one_revision,
    ),
    Invariant(
        "published-workload-is-admitted",
        "the API server takes what is published",
        step_check=step_checks.published_workload_is_admitted,
    ),
    Invariant(
        "update-respects-max-unavailable",
        "an update respects maxUnavailable",
        step_check=step_checks.update_respects_max_unavailable,
        needs_careful_users=True,
    ),
    Invariant(
        "controller-is-not-wedged",
        "the controller goes on with what it is given",
        step_check=step_checks.controller_is_not_wedged,
        needs_careful_users=True,
    ),
    *PARALLEL_INVARIANTS,
    *ROUTER_INVARIANTS,
    *IN_PLACE_INVARIANTS,
)
"""The invariants that are checked on every commit of the service or after every step."""

SETTLES = Invariant("passes-settle", "passes that nobody disturbs come to rest and then write nothing")
NO_FORCE = Invariant("no-force-push", "the service never sets the branch back")
SOAKS = Invariant("soak-is-kept", "no gate opens before its step has soaked")
ENDS = Invariant("rollout-ends", "once faults stop and people merge, every rollout ends")
ROLLBACK_ENDS = Invariant("rollback-ends", "a rolled-back candidate has no traffic after its deadlines")
KEEPS_TO_STEP = Invariant("keeps-to-step", "no gate moves more replicas than its step allows")
PROVEN = Invariant("steps-are-proven", "no gate opens before the previous commit is proven")
CHECKED = Invariant("checks-hold-steps", "no step advances before the checks of the previous step pass")
BOUNDED_TIME = Invariant(
    "bounded-time", "a rollout ends, or names the person it waits for, within a bounded time"
)
BOUNDED_COMMITS = Invariant("bounded-commits", "an unchanged world causes a bounded number of commits")
PASS_AND_RUN_INVARIANTS = (
    SETTLES,
    NO_FORCE,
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

They have no check function here: the actors, the engine, the world and `Liveness` report them.
"""


def check_commit(tick: int, change: CommitChange) -> Iterator[Violation]:
    """Yield the violations in a commit of the service."""
    for invariant in INVARIANTS:
        description = (
            invariant.commit_check(change)
            if invariant.commit_check is not None and invariant.applies_to(change.kind)
            else ""
        )
        if description:
            yield Violation(tick, invariant, description)


def check_step(before: WorldSnapshot, after: WorldSnapshot) -> Iterator[Violation]:
    """Yield the violations after a step.

    Invariants that rely on careful users are skipped once one was careless.
    """
    for invariant in INVARIANTS:
        if (
            invariant.step_check is None
            or not invariant.applies_to(after.kind)
            or (invariant.needs_careful_users and after.ledger.careless_user)
        ):
            continue
        description = invariant.step_check(before, after)
        if description:
            yield Violation(after.tick, invariant, description)
