"""Invariants of each commit that the service writes to the output branch.

Each check takes a `CommitChange`, which compares the commit with its parent, and returns a description of the
violation, or an empty string. Commits by users are not checked, and several checks are skipped after a manual
edit or a force push, because the service then starts from a state that it did not write.

A new revision is "offered" once its first gate (the pull request of a rollout step) is open, and is the
"candidate" once a step of it is merged. A candidate that is no longer offered is being rolled back. `seq`
counts the service's commits.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property
from itertools import takewhile
from math import ceil

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.policy.gateway import Traffic
from gitops_rollout.api.policy.policy import GateMode, Proof, ReplicasFrom, Step
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, Approvals
from gitops_rollout.planner.state.external_checks import needs_header
from gitops_rollout.planner.state.gate import (
    COMPLETE,
    current_step,
    everything_approved,
    rollout_steps,
)
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.graphs import replicas_of
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.preview.simulate.cluster.controller_counts import (
    list_planners,
    list_scalable,
    read_applied,
)
from gitops_rollout.preview.simulate.cluster.gateway import ROUTE, shares_by_revision
from gitops_rollout.preview.simulate.cluster.manifests import ARGO_PROTECTION, FLUX_PROTECTION, Manifest
from gitops_rollout.preview.simulate.snapshots import PublishedCommit
from gitops_rollout.workloads.dynamograph.observation.pod_labels import COMPONENT_LABEL, GRAPH_LABEL
from gitops_rollout.workloads.observation.owner_label import HASH_LABEL, OWNER_LABEL
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import pool_problems
from tests.preview.simulate.judge.ledger import Ledger, PassContext
from tests.preview.simulate.judge.replica_sizes import weigh_stable_replica
from tests.preview.simulate.judge.snapshot import JudgedSnapshot


@dataclass(frozen=True)
class CommitChange:
    """A commit of the service together with its parent."""

    kind: Kind
    before: PublishedCommit
    after: PublishedCommit
    revision_of: Callable[[Manifest], str]
    """Returns the revision of a workload object."""
    desired_replicas_of: Callable[[Manifest], Mapping[str, int]]
    """Returns the desired replicas of a workload object, by component."""
    revision_specs: Mapping[str, Object]
    """The recorded spec of each revision."""
    ledger: Ledger
    """The history of the run up to the parent commit."""
    context: PassContext = field(default_factory=PassContext)
    cluster: JudgedSnapshot | None = None
    """The world just before the commit."""

    @cached_property
    def states(self) -> tuple[State, State] | None:
        """Return the rollout states before and after the commit.

        Return None if either is unreadable, or if the parent holds an outdated state that a user restored.
        """
        old, new = self.before.state, self.after.state
        if old is None or new is None or old.seq < self.ledger.highest_seq:
            return None
        return old, new


def pool_precedes_reference(change: CommitChange) -> str:
    """Check that a route references only pools that an earlier commit published."""
    before, after = change.before, change.after
    referenced = after.route.backends if after.route is not None else frozenset()
    referenced_before = before.route.backends if before.route is not None else frozenset()
    missing = sorted(referenced - referenced_before - before.pools.keys())
    return f"{_first_name(missing)} is referenced before it is published" if missing else ""


def _first_name(keys: list[tuple[str, str]]) -> str:
    """Return the name of the first of some objects, which are given by kind and name."""
    _, name = keys[0]
    return name


def pool_outlives_reference(change: CommitChange) -> str:
    """Check that a pool is removed only after an earlier commit removed all references to it."""
    removed = change.before.pools.keys() - change.after.pools.keys()
    routes = [commit.route.backends for commit in (change.before, change.after) if commit.route is not None]
    referenced = sorted(name for name in removed if any(name in route for route in routes))
    return f"{_first_name(referenced)} is removed while the route references it" if referenced else ""


def protected_objects_stay(change: CommitChange) -> str:
    """Check that no object is removed while it still has prune protection, and so is left to nobody."""
    before = {**change.before.capacity, **change.before.traffic}
    after = {**change.after.capacity, **change.after.traffic}
    removed = [
        manifest
        for key, manifest in before.items()
        if key not in after and manifest.kind != "ControllerRevision" and not _is_handed_back(manifest, after)
    ]
    protected = [
        manifest
        for manifest in removed
        if manifest.is_protected(ARGO_PROTECTION) or manifest.is_protected(FLUX_PROTECTION)
    ]
    return f"{protected[0].object_name} is removed while it has prune protection" if protected else ""


def _is_handed_back(manifest: Manifest, published: Mapping[tuple[str, str], Manifest]) -> bool:
    """Return whether it is the operator's Service of the only graph, and selects that. It must stay live."""
    graphs = [name for kind, name in published if kind == "DynamoGraphDeployment"]
    graph, component = (manifest.selector.get(label) for label in (GRAPH_LABEL, COMPONENT_LABEL))
    is_operators = manifest.key == ("Service", f"{graph}-{component}".lower().replace(".", "-"))
    return is_operators and graphs == [graph]


def workload_and_route_change_separately(change: CommitChange) -> str:
    """Check that a commit changes the workload or its route, but not both.

    The two sync in any order. That is harmless if an abort only adds to stable, if downtime is accepted,
    or if a round without surge spreads the traffic over the replicas that keep serving.
    """
    if change.before.specs == change.after.specs or not _route_changed(change.before, change.after):
        return ""
    if _evens_out_round(change):
        return ""
    is_harmless = change.after.has_downtime or _only_restores_stable(change)
    return "" if is_harmless and _returns_traffic(change) else "one commit changes the workload and its route"


def _evens_out_round(change: CommitChange) -> bool:
    """Return whether a round without surge raises the weight, up to the share of the serving replicas.

    The route to them must be in use already, by weight or by header.
    """
    if change.states is None:
        return False
    old, new = change.states
    weight = new.published.weight or 0
    step = current_step(change.kind, new)
    if step is None or step.traffic is None or not (old.published.weight or old.published.header):
        return False
    if (
        not (old.published.weight or 0)
        < weight
        <= (100 if step.traffic.weight is None else step.traffic.weight)
    ):
        return False
    if not strategy_traits(change.kind).object_per_revision:
        counts = change.kind.counts(old.accepted.controls)
        return not old.published.weight and all(
            weight * counts[name] <= 100 * (counts[name] - kept)
            for name, kept in (old.partition or {}).items()
        )
    if not new.accepted.parsed_policy.capacity.forbids_surge:
        return False
    serving = replicas_of(old, old.candidate)
    kept = replicas_of(new, new.stable)
    shrunk = [name for name, count in replicas_of(old, old.stable).items() if kept.get(name, 0) < count]
    return bool(shrunk) and all(
        weight * (serving[name] + int(kept.get(name, 0) * weigh_stable_replica(change.kind, new, name)))
        <= 100 * serving[name]
        for name in serving.keys() & shrunk
    )


def _returns_traffic(change: CommitChange) -> bool:
    state = change.after.state
    if state is None or not state.phase.abandons_candidate:
        return False
    return routed_share(change.after, state.candidate) <= routed_share(change.before, state.candidate)


def _only_restores_stable(change: CommitChange) -> bool:
    """Return whether no object loses replicas, or a shared one is restored while both have traffic."""
    state = change.after.state
    if change.kind.parallel is None:
        return state is not None and routed_share(change.after, state.candidate) > 0
    after = {
        manifest.key: intended_replicas(change, change.after, manifest) for manifest in change.after.workloads
    }
    return all(
        after.get(manifest.key, {}).get(name, 0) >= count
        for manifest in change.before.workloads
        for name, count in intended_replicas(change, change.before, manifest).items()
    )


def intended_replicas(change: CommitChange, commit: PublishedCommit, manifest: Manifest) -> Thresholds:
    """Return an object's desired replicas. If a planner or an autoscaler sets them, the state has them."""
    desired = change.desired_replicas_of(manifest)
    state = commit.state
    graph = state.graph(change.revision_of(manifest)) if state is not None else None
    if state is None or graph is None:
        return desired
    sizes = {**change.kind.counts(controls_of(change.kind, state, graph.revision)), **(graph.replicas or {})}
    unpublished = list_scalable(manifest.value).keys() - read_applied(manifest.value).keys()
    if WHOLE in unpublished:
        return dict.fromkeys(desired, sizes[WHOLE])
    # A planner stops and starts with the resizing of its workers.
    planned = state.planned.get(graph.name, {})
    indirect = unpublished | planned.keys() | (list_planners(manifest.value) if planned else set())
    return {name: sizes.get(name, count) if name in indirect else count for name, count in desired.items()}


def _route_changed(before: PublishedCommit, after: PublishedCommit) -> bool:
    """Return whether the route changes for any request. Adding or removing the route counts as a change."""
    if any(commit.state is not None and route_of(commit.state).selects_pods for commit in (before, after)):
        return _selected_revisions(before) != _selected_revisions(after)
    old = before.route.serving_spec if before.route is not None else None
    new = after.route.serving_spec if after.route is not None else None
    return old != new


def _selected_revisions(commit: PublishedCommit) -> set[str | None]:
    revisions = (commit.state.stable, commit.state.candidate) if commit.state is not None else ()
    return {revision for revision in revisions if routed_share(commit, revision)}


def selector_stays(change: CommitChange) -> str:
    """Check that the spec of a published pool never changes."""
    both = change.before.pools.keys() & change.after.pools.keys()
    changed = [
        name
        for name in sorted(both)
        if _fixed_spec(change.before.pools[name]) != _fixed_spec(change.after.pools[name])
    ]
    return f"the selector of {_first_name(changed)} has changed" if changed else ""


def _fixed_spec(pool: Manifest) -> Json:
    """Leave out the labels that narrow an adopted Deployment's pool to its own pods. They come and go."""

    def strip(value: Json) -> Json:
        if not isinstance(value, dict):
            return value
        return {key: strip(part) for key, part in value.items() if key not in (HASH_LABEL, OWNER_LABEL)}

    spec = pool.value.get("spec")
    return strip(spec) if pool.labels.get("gitops-rollout.io/kind") == "Deployment" else spec


def route_is_valid(change: CommitChange) -> str:
    """Check that the route and the InferencePools pass API validation."""
    route = change.after.route
    problems = [*(lint_route(route.value) if route is not None and route.kind == ROUTE else ())]
    for (kind, _), pool in change.after.pools.items():
        problems += pool_problems(pool.value) if kind == "InferencePool" else ()
    return str(problems[0]) if problems else ""


def traffic_objects_have_owner(change: CommitChange) -> str:
    """Check that every traffic object carries the service's managed-by label."""
    label = "app.kubernetes.io/managed-by"
    unowned = [
        name
        for name, manifest in change.after.traffic.items()
        if not manifest.follows_rollout or manifest.seq is not None  # or else it is the user's
        if manifest.labels.get(label) != "gitops-rollout"
    ]
    return f"{_first_name(unowned)} has no managed-by label" if unowned else ""


def route_has_at_most_two_revisions(change: CommitChange) -> str:
    """Check that the route references pools of at most two revisions."""
    route = change.after.route
    if route is None:
        return ""
    revisions = {change.after.pools[name].revision for name in route.backends if name in change.after.pools}
    return f"the route references {', '.join(sorted(revisions))}" if len(revisions) > 2 else ""


def share_rises_by_merge(change: CommitChange) -> str:
    """Check that the candidate's traffic rises only as far as was approved, unless stable is down."""
    if change.states is None or _is_traffic_gate_merge(change.before) or replaces_dead_stable(change):
        return ""
    old, new = change.states
    # The candidate was promoted, so the shares before and after are not comparable.
    if old.stable != new.stable or _applies_restored_merge(change, old, new):
        return ""
    if _is_step_merged(change, old, new) and (
        _records_rollback(change, new) or (change.before.has_merged_gate and _evens_out_round(change))
    ):
        return ""
    before, after = old.published, new.published
    rises = (after.weight or 0) > (before.weight or 0) or bool(after.header) > bool(before.header)
    if uses_cluster_proof(new):
        # Under Cluster proof traffic rises without a gate of its own, up to the share of the step whose
        # replicas were approved.
        is_approved = _is_automatic_advance(change, old, new) or _is_approved_round(change, old, new)
        step = current_step(change.kind, new if is_approved else old)
        approved_traffic = (
            step.traffic if step is not None and step.traffic is not None else Traffic(weight=0)
        )
        max_weight = 100 if approved_traffic.weight is None else approved_traffic.weight
        header = approved_traffic.header or needs_header(old, after.step)
        beyond = (after.weight or 0) > max_weight or bool(after.header) > header
        return f"the candidate's weight rises to {after.weight}" if rises and beyond else ""
    # Otherwise only a traffic gate may raise the share, be it in the rollout file or in the route itself.
    route_rises = routed_share(change.after, old.candidate) > routed_share(change.before, old.candidate)
    edited = change.ledger.careless_user  # a user who edits or rewinds the route may have moved traffic
    return f"the candidate's weight rises to {after.weight}" if rises or (route_rises and not edited) else ""


def _records_rollback(change: CommitChange, state: State) -> bool:
    """Return whether the commit only records the traffic that a rollback has got while Git was down."""
    stop = change.ledger.emergency_stop
    if stop is None or not stop.is_rollback or stop.attempt != state.attempt:
        return False
    return state.published.traffic_percent <= 100 - stop.weight


def replaces_dead_stable(change: CommitChange) -> bool:
    """Return whether all traffic goes to a candidate that serves, while a fault keeps stable from serving."""
    if change.states is None:
        return False
    _, new = change.states
    return change.context.is_only_candidate_up and uses_cluster_proof(new) and new.published.weight == 100


def _is_approved_round(change: CommitChange, old: State, new: State) -> bool:
    """Return whether the published step was merged earlier, when `maxSurge` let only a part of it start."""
    return new.accepted.parsed_policy.capacity.max_surge is not None and _is_step_merged(change, old, new)


def _is_step_merged(change: CommitChange, old: State, new: State) -> bool:
    file = change.before.folder.file
    return file is not None and new.published.step in Approvals(old, file.approved).steps


def uses_cluster_proof(state: State) -> bool:
    """Return whether the policy uses Cluster proof: facts are observed, not attested by a merge."""
    return state.accepted.parsed_policy.proof is Proof.CLUSTER


def _is_traffic_gate_merge(commit: PublishedCommit) -> bool:
    file = commit.folder.file
    step = file.approved.step if file is not None and file.approved is not None else ""
    return commit.has_merged_gate and step.endswith(TRAFFIC_SUFFIX)


def _applies_restored_merge(change: CommitChange, old: State, new: State) -> bool:
    """Return whether a traffic gate takes effect whose merge was restored from a damaged rollout file."""
    file = change.before.folder.file
    approved = file.approved if file is not None and change.ledger.careless_user else None
    return (
        approved is not None
        and old.published.step != new.published.step
        and (approved.attempt, approved.step) == (new.attempt, f"{new.published.step}{TRAFFIC_SUFFIX}")
        and approved.allows.get("weight") == new.published.weight
    )


def routed_share(commit: PublishedCommit, revision: str | None) -> Fraction:
    """Return the share of requests without the canary header that the route sends to a revision."""
    state = commit.state
    if state is not None and route_of(state).selects_pods:  # the share that the replicas are sized for
        weight = Fraction(state.published.traffic_percent, 100)
        return {state.candidate: weight, state.stable: 1 - weight}.get(revision, Fraction(0))
    if commit.route is None:
        return Fraction(0)
    pools = {key: pool.revision for key, pool in commit.pools.items()}
    return shares_by_revision(commit.route, pools).get(revision or "", Fraction(0))


def partition_falls_by_merge(change: CommitChange) -> str:
    """Check that a partition is lowered only by a merged gate or an automatic step."""
    states = change.states
    if states is None or change.before.has_merged_gate:
        return ""
    old, new = states
    if old.candidate is None:
        return ""
    # No gate is needed if the candidate changes, the last step is already published, or it is a rollback.
    ends = old.candidate != new.candidate or everything_approved(change.kind, old) or new.offered is None
    if ends or _is_automatic_advance(change, old, new) or _gives_step_one_group(change, old, new):
        return ""
    if _is_round_of_step(change, old, new) or _refills_step(change, old, new):
        return ""
    # A partition at or above the replica count protects all replicas, whatever its value.
    counts = change.kind.counts(new.accepted.controls)
    partitions = {
        name: number for name, number in (new.partition or {}).items() if number < counts.get(name, 0)
    }
    # Under graph partitions, a component's partition moves with its replica count.
    if change.kind.component_partitions is not None:
        partitions = {
            name: number for name, number in partitions.items() if not _is_explained_by_scaling(change, name)
        }
    lowered = _is_lowered(change.ledger.lowest_partitions, partitions)
    return f"the partition falls from {old.partition} to {new.partition}" if lowered else ""


def _is_round_of_step(change: CommitChange, old: State, new: State) -> bool:
    """Return whether an unfinished step goes on, to no more replicas than the policy gives it."""
    step = current_step(change.kind, old)
    if step is None or old.published.goal is None or new.published.step != step.name:
        return False
    counts = change.kind.counts(new.accepted.controls)
    return all(
        counts[name] - kept <= step.replicas.count_out_of(counts[name])
        for name, kept in (new.partition or {}).items()
        if name in counts
    )


def _refills_step(change: CommitChange, old: State, new: State) -> bool:
    """Return whether an approved step whose partition updated no replica now updates exactly one."""
    counts, before = change.kind.counts(new.accepted.controls), old.partition or {}
    return old.published.step == new.published.step is not None and all(
        kept == before.get(name) or before.get(name, 0) > kept == counts.get(name, 0) - 1 > 0
        for name, kept in (new.partition or {}).items()
    )


def _gives_step_one_group(change: CommitChange, old: State, new: State) -> bool:
    """Return whether an approved step's percentage updated no live group, and now updates exactly one."""
    is_same_step = old.published.step is not None and old.published.step == new.published.step
    if change.cluster is None or not is_same_step or not old.published.groups:
        return False
    # The autoscaler may act between the service's observation and its commit.
    groups = (
        old.published.groups if change.ledger.replicas_changed else change.cluster.desired_routed_replicas
    )
    kept = [ceil((state.partition or {}).get(WHOLE, 0) * groups / 100) for state in (old, new)]
    return kept == [groups, groups - 1]


def _needs_no_merge(change: CommitChange, state: State, step: Step) -> bool:
    """Return whether a step is automatic, or a user has approved it for this attempt and policy."""
    if state.postponed is not None and (state.rollout_approval, step.name) in change.ledger.merged_steps:
        return True
    if step.gate is GateMode.ONCE:
        return state.rollout_approval in change.ledger.approved_rollouts
    return step.gate is GateMode.AUTOMATIC


def _is_automatic_advance(change: CommitChange, old: State, new: State) -> bool:
    """Return whether the commit advances by one or more steps, none of which needs a merge."""
    # None stands for "no step yet", so a step's index in `names` is the number of steps taken.
    names = [None, *(step.name for step in rollout_steps(change.kind, old))]
    if not uses_cluster_proof(new) or new.published.step not in names:
        return False
    start = names.index(old.published.step) if old.published.step in names else 0
    taken = rollout_steps(change.kind, old)[start : names.index(new.published.step)]
    return bool(taken) and all(_needs_no_merge(change, new, step) for step in taken)


def approved_by_policy(state: State, ledger: Ledger) -> frozenset[str]:
    """Return the offered revision if its first step is automatic, or the merge of its route covers that."""
    gate = state.accepted.parsed_policy.steps[0].gate
    is_covered = gate is GateMode.ONCE and state.rollout_approval in ledger.approved_rollouts
    automatic = uses_cluster_proof(state) and (gate is GateMode.AUTOMATIC or is_covered)
    return frozenset({state.offered} if automatic and state.offered is not None else ())


def furthest_allowed_step(change: CommitChange) -> Step | None:
    """Return the last step that Cluster proof may reach: the approved one, or automatic ones after it."""
    file = change.before.folder.file
    if change.states is None or file is None:
        return None
    old, new = change.states
    if not uses_cluster_proof(new) or new.phase not in (RolloutPhase.IDLE, RolloutPhase.ROLLING_OUT):
        return None
    approved = Approvals(old, file.approved).steps if old.candidate == new.candidate else frozenset()
    steps = rollout_steps(change.kind, new)
    reached = max((number for number, step in enumerate(steps, 1) if step.name in approved), default=0)
    allowed = [*steps[:reached], *takewhile(lambda step: _needs_no_merge(change, new, step), steps[reached:])]
    return allowed[-1] if allowed else None


def _is_explained_by_scaling(change: CommitChange, name: str) -> bool:
    """Return whether scaling explains a change in a component's partition.

    It does if the replica count changed and the candidate has no more replicas than before, or no more than
    the current step allows.
    """
    if change.states is None:
        return False
    old, new = change.states
    before, after = map(_replica_counter(change, name), change.states)
    step = current_step(change.kind, new)
    on_candidate_before = before - (old.partition or {}).get(name, before)
    on_candidate_after = after - (new.partition or {}).get(name, after)
    return before != after and (
        on_candidate_after <= on_candidate_before
        or (step is not None and on_candidate_after <= step.replicas.count_out_of(after))
    )


def scaling_adds_to_stable(change: CommitChange) -> str:
    """Check that replicas added in mid-rollout start on stable: no gate approved them for the candidate."""
    if change.states is None or change.before.has_merged_gate:
        return ""
    old, new = change.states
    advancing = old.candidate is not None and old.candidate == new.candidate == old.offered == new.offered
    if not advancing or everything_approved(change.kind, old):
        return ""
    # A resized workload has a single step, but not while it has no replicas.
    if old.published.step == new.published.step and everything_approved(change.kind, new):
        return ""
    before, after = (change.kind.counts(state.accepted.controls) for state in (old, new))
    # A component without a partition is the same in both revisions.
    for name in before.keys() & after.keys() & {*(old.partition or {}), *(new.partition or {})}:
        on_candidate_before = before[name] - (old.partition or {}).get(name, 0)
        on_candidate = after[name] - (new.partition or {}).get(name, 0)
        if after[name] > before[name] and max(0, on_candidate) > max(0, on_candidate_before):
            return f"scaled from {before[name]} to {after[name]}, {on_candidate} replicas run the candidate"
    return ""


def counts_wait_for_their_pods(change: CommitChange) -> str:
    """Check that stable alone has its own manifest's counts, if the other's are lower or for another size."""
    kind = change.kind
    state = change.after.state
    if state is None or state.candidate is not None or state.planned:
        return ""
    if state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER:
        return ""

    def measure(spec: Spec) -> frozenset[tuple[int, int]]:
        parts = kind.footprint(replace(spec, controls={}), Verdict.NEW)
        return frozenset((part.pods, part.gpus) for part in parts if part.gpus)

    specs = change.context.unscaled_specs
    written = {measure(spec): spec.controls for spec in specs}
    for manifest in change.after.workloads if specs else ():
        published = kind.observed.read(manifest.value)
        if published is None or change.revision_of(manifest) != state.stable:
            continue
        is_first = kind.canonical(change.revision_specs.get(state.stable, {})) == kind.canonical(
            specs[0].text
        )
        for read_counts in (kind.written_counts, kind.git_owned_counts):
            own = read_counts(written.get(measure(published), {})) if len(written) > 1 else {}
            least = (
                read_counts(specs[0].controls)
                if is_first and all(read_counts(specs[1].controls).values())
                else {}
            )
            for name, count in read_counts(published.controls).items():
                if count != own.get(name, count):
                    return f"{state.stable} has {count} replicas, but {own[name]} were written for its size"
                if count < least.get(name, count):
                    return f"{state.stable} has {count} replicas, but {least[name]} were written for its pods"
    return ""


def count_step_replicas(kind: Kind, state: State, step: Step, name: str, count: int) -> int:
    """Return the replicas that a step allows. Without surge, they fill the room of stable's larger ones."""
    replicas = step.replicas.count_out_of(count)
    if kind.parallel is None or not state.accepted.parsed_policy.capacity.forbids_surge:
        return replicas
    size = weigh_stable_replica(kind, state, name if name in kind.counts(state.accepted.controls) else WHOLE)
    return int(ceil(replicas / size) * size)


def _replica_counter(change: CommitChange, name: str) -> Callable[[State], int]:
    return lambda state: change.kind.counts(state.accepted.controls).get(name, 0)


def _is_lowered(old: Thresholds | None, new: Thresholds | None) -> bool:
    return any(number < (old or {}).get(name, number) for name, number in (new or {}).items())


def only_approved_revisions_are_published(change: CommitChange) -> str:
    """Check that no workload is rendered from a revision that was not approved."""
    states = change.states
    if states is None:
        return ""
    old, new = states
    known = {old.stable, new.stable, old.candidate, *map(change.revision_of, change.before.workloads)}
    known |= change.ledger.approved_revisions | approved_by_policy(new, change.ledger)
    unapproved = sorted(
        set(map(change.revision_of, change.after.workloads)) - {name for name in known if name}
    )
    return f"{unapproved[0]} is published without an approval" if unapproved else ""


def seq_grows(change: CommitChange) -> str:
    """Check that the rollout file's `seq` is higher than in any earlier commit."""
    new = change.after.state
    if new is None:
        return ""
    return (
        f"seq {new.seq} comes after {change.ledger.highest_seq}"
        if new.seq <= change.ledger.highest_seq
        else ""
    )


def recorded_data_stays(change: CommitChange) -> str:
    """Check that the data of a ControllerRevision never changes."""
    both = change.before.controller_revisions.keys() & change.after.controller_revisions.keys()
    changed = [
        name
        for name in sorted(both)
        if change.before.folder.is_unedited
        and at(change.before.controller_revisions[name].value, "data")
        != at(change.after.controller_revisions[name].value, "data")
    ]
    return f"the data of {changed[0]} has changed" if changed else ""


def lowest_never_rises(change: CommitChange) -> str:
    """Check that the recorded lowest partition never rises during a rollout."""
    if change.states is None:
        return ""
    old, new = change.states
    if (
        old.candidate is None
        or new.candidate is None
        or old.lowest_partition is None
        or new.lowest_partition is None
    ):
        return ""
    risen = [
        name
        for name, number in new.lowest_partition.items()
        if number > old.lowest_partition.get(name, number)
    ]
    return (
        f"the lowest partition rises from {old.lowest_partition} to {new.lowest_partition}" if risen else ""
    )


def stable_changes_by_complete(change: CommitChange) -> str:
    """Check that a revision becomes stable only when it is fully rolled out, and that is proven.

    The proof is a merged `complete` gate, or the observer under Cluster proof. With `cleanup: Deadline`, it
    is the merge that gave the revision all traffic, once `timeouts.drain` has passed since the last commit.
    """
    if change.states is None:
        return ""
    old, new = change.states
    if old.stable == new.stable:
        return ""
    file = change.before.folder.file
    approved = file.approved if file is not None else None
    complete = change.before.has_merged_gate and approved is not None and approved.step == COMPLETE
    identical = _identical_components(change, old.stable, new.stable)
    # Fully rolled out: every component that differs between the two revisions had partition 0.
    done = not any(number for name, number in (old.partition or {}).items() if name not in identical)
    waited = parse_timestamp(new.since.changed) - parse_timestamp(old.since.changed)
    is_cleanup = (
        old.cleans_up_at_deadline
        and old.published.traffic_percent == 100
        and waited.total_seconds() >= old.accepted.parsed_policy.timeouts.drain
    )
    proven = complete or is_cleanup or uses_cluster_proof(old)
    return "" if proven and done else f"{new.stable} becomes stable before its rollout is proven complete"


def _identical_components(change: CommitChange, first: str, second: str) -> set[str]:
    """Return the components that are identical in two revisions. Their partitions hold nothing back."""
    before, after = (change.kind.components(change.revision_specs.get(name, {})) for name in (first, second))
    return {name for name, template in after.items() if before.get(name) == template}


def attempt_never_falls(change: CommitChange) -> str:
    """Check that the attempt counter never decreases."""
    if change.states is None:
        return ""
    old, new = change.states
    return f"attempt {new.attempt} comes after {old.attempt}" if new.attempt < old.attempt else ""


def rollback_moves_traffic_first(change: CommitChange) -> str:
    """Check that a rollback removes the candidate's traffic at once, unless its drain clock runs."""
    new = change.after.state
    rolling_back = new is not None and new.phase is RolloutPhase.ROLLING_BACK
    draining = new is not None and new.since.drain is not None
    stuck = rolling_back and not draining and new is not None and new.published.has_traffic
    return "the aborted candidate still has traffic" if stuck else ""
