"""Invariants of router policies, which tell the routers of each revision which workers to use.

A binding is the policy's entry for the routers of one revision. A contract is the users' declaration that two
roles (its "edge") are compatible across revisions.

Checks that take a `CommitChange` run on each commit of the service, and those that take two `JudgedSnapshot`s
run after each step. All return a description of the violation, or an empty string.
"""

import json
from collections.abc import Iterator
from itertools import combinations

from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_bindings import ROUTER_POLICY_PATH
from gitops_rollout.preview.simulate.cluster.routers import HeldPolicy
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.preview.simulate.snapshots import PublishedCommit
from tests.preview.simulate.judge.commit_checks import CommitChange
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.snapshot import JudgedSnapshot

_ROUTER_ROLES, _WORKER_ROLES = ("router", "frontend", "epp"), ("worker", "prefill", "decode")


def policy_changes_alone(change: CommitChange) -> str:
    """Check that a commit which changes the router policy changes neither the workload nor the route."""
    if _policy_body(change.before) == _policy_body(change.after):
        return ""
    if change.before.specs != change.after.specs:
        return "one commit changes the workload and the router policy"
    old_route, new_route = [
        commit.route.serving_spec if commit.route else None for commit in (change.before, change.after)
    ]
    return "one commit changes the route and the router policy" if old_route != new_route else ""


def _policy_body(commit: PublishedCommit) -> Json:
    raw = commit.folder.files.get(ROUTER_POLICY_PATH)
    try:
        return json.loads(raw) if raw is not None else None
    except ValueError:
        return None


def policy_versions_grow(change: CommitChange) -> str:
    """Check that the policy version never decreases, and is never reused for another body."""
    if change.states is None:
        return ""
    old, new = (state.routerPolicy for state in change.states)
    if old is None or new is None or new.version > old.version or new == old:
        return ""
    return f"the router policy changes, but its version goes from {old.version} to {new.version}"


def policy_is_coherent(change: CommitChange) -> str:
    """Check that a binding combines different revisions only where a contract declares them compatible."""
    state, body = change.after.state, mapping(_policy_body(change.after))
    if state is None or not change.after.intact:
        return ""
    for binding in map(mapping, sequence(body.get("routerRevisionBindings"))):
        mixed = next(_incompatible_pairs(binding, state), "")
        if mixed:
            return f"routers of {binding.get('routerRevision')} mix {mixed}"
    return ""


def _incompatible_pairs(binding: Object, state: State) -> Iterator[str]:
    """Yield each pair of roles in a binding that differ in revision without a contract."""
    edges = [set(contract.edge) for contract in state.accepted.parsed_policy.contracts]
    # For example {"router": "r1", "prefill": "r2", "decode": "r2"}.
    members = {name.removesuffix("Revision"): text(revision) for name, revision in binding.items()}
    for first, second in combinations(sorted(members), 2):
        if members[first] != members[second] and not any(
            _contract_covers(edge, first, second) for edge in edges
        ):
            yield f"{first} of {members[first]} with {second} of {members[second]}"


def _contract_covers(edge: set[str], first: str, second: str) -> bool:
    """Return whether a contract's edge covers two roles. A router edge to `worker` covers all workers."""
    ends = {*(end for end in (first, second) if end != "router")}
    routers, workers = edge & set(_ROUTER_ROLES), edge & set(_WORKER_ROLES)
    # A binding says `router`, where a contract may also say `frontend` or `epp` (endpoint picker).
    if "router" in (first, second):
        return bool(routers) and bool(workers & {*ends, "worker"})
    return edge == ends


def serving_routers_acknowledged(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a router serves only after accepting a policy for its revision since it last started."""
    served = after.traffic_split.revisions
    for pod, policy, revision in _routers_with_policies(after):
        if pod.ready and revision in served and not policy.worker_revisions(revision):
            return f"{pod.component} {pod.uid} serves {revision}, which its policy {policy.version} omits"
    return ""


def _routers_with_policies(snapshot: JudgedSnapshot) -> Iterator[tuple[Pod, HeldPolicy, str]]:
    for pod in snapshot.pods:
        policy = snapshot.router_policies.get(pod.uid)
        if policy is not None:
            for revision in sorted(snapshot.revisions_of(pod)):
                yield pod, policy, revision


def accepted_versions_grow(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a router accepts only rising versions between restarts, and that each has one body."""
    if before.accepted_policies is after.accepted_policies:
        return ""
    highest, bodies = dict[tuple[int, int], int](), dict[int, str]()
    for accepted in after.accepted_policies:
        if accepted.version <= highest.get((accepted.uid, accepted.boot), 0):
            previous = highest[accepted.uid, accepted.boot]
            return f"router {accepted.uid} accepts version {accepted.version} after {previous}"
        highest[accepted.uid, accepted.boot] = accepted.version
        if bodies.setdefault(accepted.version, accepted.digest) != accepted.digest:
            return f"version {accepted.version} is accepted with two different bodies"
    return ""


def chosen_workers_are_found(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a ready router discovers the workers that its policy selects.

    It may discover others too, in a graph that runs both revisions, but it sends those no requests. Workers
    that a fault took down are excused until they have recovered.
    """
    if after.ledger.careless_user and after.kind.component_partitions is not None:
        # A revert or a force push removes the candidate's workers before any pass can drain them.
        return Excuse.CARELESS_USER
    routers = {
        pod.uid: (policy, revision) for pod, policy, revision in _routers_with_policies(after) if pod.ready
    }
    for reach in after.reachable_workers:
        policy, revision = routers.get(reach.router.uid, (HeldPolicy(), ""))
        chosen = set(policy.worker_revisions(revision).values())
        if (
            chosen
            and reach.worker_sets
            and not any(map(after.is_recovering, chosen))
            and not any(_all_serve(workers, chosen, after) for workers in reach.worker_sets)
        ):
            return f"routers of {revision} need {sorted(chosen)}, but discover {reach.worker_sets[0][0]}"
    return ""


def _all_serve(workers: tuple[Pod, ...], chosen: set[str], snapshot: JudgedSnapshot) -> bool:
    return all(chosen & snapshot.revisions_served_by(pod) for pod in workers)
