"""Keep requests away from a generated route, rule or pool until the user's policies apply to it.

A policy that is known not to apply holds the gate. If the service cannot tell, the gate needs a merge and
says what to check. A policy that is already lost is reported in every pass, but holds no rollout: that would
not bring it back. The gateway's acceptance is awaited only in a take-over, while the user's route serves.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.gateway import HTTP_ROUTE
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.observe.senders import LiveSenders
from gitops_rollout.output.render.traffic import ROUTE
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.settle import update_capacity_and_pools, with_accepted_strategy
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards.stable_guard import SELECTORS_UNCHECKED
from gitops_rollout.reconcile.guards.stranded_senders import build_finder
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, GitView, Surroundings
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.attachments.acceptance import (
    Unaccepted,
    find_refused,
    find_unaccepted,
    find_unrouted,
)
from gitops_rollout.source.passthrough.attachments.extension import is_moved
from gitops_rollout.source.passthrough.attachments.findings import (
    Attachments,
    LivePolicies,
    Unattached,
    check_attachments,
    name_policy,
)
from gitops_rollout.source.passthrough.attachments.gaps import find_gaps, is_attachment, is_single_pool
from gitops_rollout.source.passthrough.attachments.mentions import find_mentions
from gitops_rollout.source.passthrough.attachments.objectives import (
    find_objectives,
    warn_of_other_routes,
    warn_of_split,
)
from gitops_rollout.source.passthrough.attachments.successors import Successor, SuccessorFinder
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex

IS_LOST = "Requests can be served without it now"
_SOURCE_FIRST = "Check the sync of the output branch, and make the source reachable again"


@dataclass(frozen=True)
class PolicyCheck:
    """Checks the generated objects of one workload against the source and the cluster."""

    finder: SuccessorFinder
    state: State
    written: ReferenceIndex
    cluster: ClusterReader | None
    lacks_source: bool = False
    """Whether the source is unreachable, so that only the cluster's policies are known."""

    @cached_property
    def live(self) -> LivePolicies | None:
        if self.cluster is None:
            return None
        policies = (
            self.written.objects[reference.origin]
            for successor in self.finder.of_state(self.state)
            for reference in filter(is_attachment, self.written.to(successor.old, successor.old_labels))
        )
        return self.cluster.policies.read(self.finder.key.namespace, policies)

    def list_serving(self, state: State) -> list[Successor]:
        """Return the published routes and stable's pool, which is the first."""
        gateway = routing.published_route(state)
        pools = [pool for pool in state.routed.pools if pool.revision == state.stable] if state.routed else []
        return [*self.finder.of_routes(gateway), *self.finder.of_backends(gateway, pools[:1])]

    def find_refused(self, state: State) -> dict[ObjectKey, Unattached]:
        """Return the policies that the gateway refuses on the published routes or on stable's pool."""
        serving = self.list_serving(state)
        return _as_unattached(find_refused(self.live.index, serving) if serving and self.live else ())

    def check_take_over(self, state: State) -> tuple[dict[ObjectKey, Unattached], list[str]]:
        """Return the policies that the gateway refuses only on our side, and what a person must check."""
        if not _is_taking_over(state):
            return {}, []
        gateway = routing.wanted_route(state)
        routed = state.routed
        names = [route.replaces for route in gateway.routes] if gateway else []
        replaced = [name for name in names if routed and routed.has_replaced(name)]
        successors = list(self.finder.of_routes(gateway, skipped=replaced))
        if routed and not replaced:
            successors += self.finder.of_backends(gateway, routed.pools[-1:])
        live = self.live.index if self.live else ReferenceIndex({})
        unaccepted = list(find_unaccepted(live, successors))
        # Under Manual proof, the gate opens before the route has synced, and keeps its text.
        if routed and routed.route and state.accepted.parsed_policy.proof is Proof.MANUAL:
            unaccepted += find_unrouted(live, successors)
        tasks = {
            found.reference.origin: f"that the gateway accepts {name_policy(found.reference.origin)} on "
            f"{found.successor.new.kind} {found.successor.new.name}"
            for found in unaccepted
            if not found.refusal
        }
        for mention in (*find_mentions(self.written, successors), *find_mentions(live, successors)):
            tasks[mention.origin] = (
                f"that requests can do without {name_policy(mention.origin)}, which may refer to "
                f"{mention.target.kind} {mention.target.name} in {mention.place}"
            )
        return _as_unattached(unaccepted), [tasks[key] for key in sorted(tasks)]

    def check_wanted(self) -> Attachments:
        """Check the route that is about to be attached, or to take over. Its pool is the last one."""
        gateway = routing.wanted_route(self.state)
        pools = self.state.routed.pools[-1:] if self.state.routed else ()
        return self.check([*self.finder.of_routes(gateway), *self.finder.of_backends(gateway, pools)])

    def check_candidate(self) -> Attachments:
        """Check that the candidate's pool and rules have the policies that stable's have."""
        state = self.state
        gateway = routing.published_route(state)
        pools = {pool.revision: pool for pool in reversed(state.routed.pools)} if state.routed else {}
        if gateway is None or state.candidate not in pools or state.stable not in pools:
            return Attachments()
        candidate = pools[state.candidate]
        successors = list(self.finder.of_backends(gateway, [candidate]))
        if any(step.traffic and step.traffic.header for step in state.accepted.parsed_policy.steps):
            successors += self.finder.of_canary_rules(gateway)
        result = self.check(successors)
        # A policy that names stable's pool by hand would be lost with that pool.
        renamed = [self.finder.of_stable_pool(gateway, pools[state.stable], candidate)]
        unattached = dict(result.unattached)
        index = self.live.index if self.live else self.written
        for gap in find_gaps(index, renamed):
            if is_moved(index.objects[gap.reference.origin]):
                continue
            remedy = f"Add {candidate.name} to its targets, or attach it to the route"
            if is_single_pool(gap.reference):
                remedy = "Commit it with the name of your own pool, so that it follows the traffic"
            if not unattached and gap.reference.origin not in result.unconfirmed:
                unattached[gap.reference.origin] = Unattached(gap.reference, gap.successor, remedy)
        return replace(result, unattached=unattached)

    def check(self, successors: Sequence[Successor]) -> Attachments:
        result = check_attachments(successors, self.written, self.live) if successors else Attachments()
        if not self.lacks_source:
            return result
        unattached = {key: replace(found, remedy=_SOURCE_FIRST) for key, found in result.unattached.items()}
        return replace(result, unattached=unattached)


def guard_policies(
    surroundings: Surroundings,
    published: PublishedState,
    run_planner: Callable[[PlanInput, Plan | None], Plan],
    inputs: PlanInput,
    precomputed: Plan | None = None,
) -> Plan:
    """Plan, if need be under a hold or with a gate to merge, and add a note for each policy."""
    planned = run_planner(inputs, precomputed)
    git = surroundings.git
    cluster = surroundings.cluster
    before = published.file.state
    state = planned.state
    gateways = [routing.published_route(state), routing.wanted_route(state)]
    is_rolling_out = state.phase is RolloutPhase.ROLLING_OUT
    stops_pods = bool(planned.room.replaced)
    is_affected = any(
        gateway.route_kind == HTTP_ROUTE
        and (gateway.replaces or gateway.picker or is_rolling_out or stops_pods)
        for gateway in filter(None, gateways)
    )
    if not is_affected or planned.blocked or state.withdraw is not None:
        return planned
    neighbours = git.source.passthrough.neighbours(inputs.key.namespace)
    finder = SuccessorFinder(inputs.key, neighbours, published.file.files.get(ROUTE, b""))
    is_written = git.source.publishes_passthrough and not git.source.repository_error
    written = git.references if is_written else ReferenceIndex({})
    check = PolicyCheck(finder, state, written, cluster, lacks_source=bool(git.source.repository_error))

    # A gate that this plan has taken without a merge can still be stopped.
    current = before if planned.takes_proven_gate else state
    lost = check.check(check.list_serving(current)).unattached
    takes_over = _is_taking_over(current)
    coming = Attachments()
    if stops_pods and current.candidate is None:
        coming = _check_before_stop(check, inputs, planned)
    elif is_rolling_out:
        coming = check.check_candidate()
    elif takes_over or _awaits_attach(current):
        coming = check.check_wanted()
    blocking, tasks = check.check_take_over(current)
    blocking |= {key: found for key, found in coming.unattached.items() if takes_over or key not in lost}
    lost = check.find_refused(current) | dict(lost)
    doubt = (
        "" if current.published.has_traffic else _describe_doubt(check, coming, tasks, takes_over=takes_over)
    )

    guarded = inputs.with_holds(*map(_await_policy, blocking.values()))
    if doubt and cluster is not None:
        guarded = _with_doubt(guarded, doubt, cluster)
    # The commit that starts the candidate also publishes its policies, so it must not wait for them.
    starts_candidate = is_rolling_out and current.candidate != state.candidate
    if guarded != inputs and (stops_pods or not starts_candidate):
        planned = run_planner(guarded, None)
    notes = [found.problem(git.source, IS_LOST) for found in lost.values()]
    for key, found in blocking.items():
        if key not in lost and not found.awaits_sync:
            notes.append(found.problem(git.source, "The next step is held"))
    is_pending = lost or blocking or takes_over
    return replace(
        planned,
        notes=(*planned.notes, *notes, *_warn_of_objectives(git, check, takes_over=takes_over)),
        checklist=(doubt,) if doubt and cluster is None else (),
        watches_cluster=planned.watches_cluster or bool(cluster and (is_pending or cluster.is_unreachable)),
    )


def _warn_of_objectives(git: GitView, check: PolicyCheck, *, takes_over: bool) -> list[Problem]:
    """Warn of the requests that miss an objective. Between rollouts, only those of other routes do."""
    state = check.state
    key = check.finder.key
    pools = state.routed.pools[-1:] if state.routed else ()
    objectives = find_objectives(check.written, check.finder.of_backends(routing.wanted_route(state), pools))
    if not objectives:
        return []
    is_active = takes_over or bool(state.offered or state.candidate)
    live = check.cluster.senders.read(key.namespace) if check.cluster and is_active else LiveSenders()
    warnings = list(warn_of_split(git.source, objectives)) if is_active else []
    return [*warnings, *warn_of_other_routes(build_finder(git, key, state, live), objectives)]


def _check_before_stop(check: PolicyCheck, inputs: PlanInput, planned: Plan) -> Attachments:
    """Find the policies that the candidate would lack even after a sync, while stable is still whole."""
    builder = PlanBuilder(planned.state, planned.approved, planned.history)
    if planned.state.candidate is None and planned.gate is not None:
        inputs = with_accepted_strategy(inputs, builder)
        builder = update_capacity_and_pools(
            inputs, take_gate(inputs, builder, planned.gate, planned.gate.approval(""))
        )
    found = replace(check, state=builder.state).check_candidate().unattached
    return Attachments({key: policy for key, policy in found.items() if not policy.awaits_sync})


def _with_doubt(inputs: PlanInput, doubt: str, cluster: ClusterReader) -> PlanInput:
    """Wait for the end of an outage. A missing permission does not end by itself, so it asks for a merge."""
    if cluster.is_unreachable:
        message = "the cluster, to check the policies of the route"
        return inputs.with_holds(Hold(HoldKind.CLUSTER_UNREACHABLE, message))
    objection = Problem(code=SELECTORS_UNCHECKED, message=doubt)
    return replace(inputs, desired=replace(inputs.desired, objection=objection))


def _awaits_attach(state: State) -> bool:
    routed = state.routed
    if routed is None or state.candidate is not None:
        return False
    return routed.awaits_pool_switch or routed.route != routing.wanted_route(state)


def _is_taking_over(state: State) -> bool:
    """Return whether a route of the user's is still to be replaced."""
    wanted = routing.wanted_route(state)
    if wanted is None or not wanted.replaces or state.candidate is not None:
        return False
    return not all(state.routed and state.routed.has_replaced(route.replaces) for route in wanted.routes)


def _describe_doubt(
    check: PolicyCheck, coming: Attachments, unclear: Sequence[str], *, takes_over: bool
) -> str:
    """Return the reviewer's instructions for policies that are unreadable or `unclear`; empty if none is."""
    tasks = []
    if coming.unconfirmed:
        names = first_few([name_policy(key) for key in coming.unconfirmed])
        tasks.append(f"that the cluster has the output branch's version of {names}")
        if takes_over and check.state.routed and check.state.routed.route:
            tasks.append("that the gateway accepts that version")
    is_blind = (
        check.lacks_source and check.live is not None and "customresourcedefinitions" in check.live.unreadable
    )
    if is_blind and check.state.phase is RolloutPhase.ROLLING_OUT:
        tasks.append("that the policies of stable's backend apply to the candidate's")
    wanted = routing.wanted_route(check.state)
    if wanted is not None and takes_over and (check.live is None or check.live.unreadable):
        replaced = [f"{HTTP_ROUTE} {route.replaces}" for route in wanted.routes]
        replaced += [f"{kind} {name}" for kind, name in wanted.backends]
        tasks.append(
            f"that no policy outside the source, such as authentication, targets {' or '.join(replaced)}"
        )
    if not tasks and not unclear:
        return ""
    cause = "the service reads no cluster"
    if not tasks:
        cause = "the service cannot tell whether every policy applies to the generated objects"
    elif check.live is not None:
        cause = f"the service cannot list {first_few(check.live.unreadable) or 'that kind of policy'}"
    return f"{cause}. Before you merge, check {', and '.join([*tasks, *unclear])}"


def _as_unattached(unaccepted: Iterable[Unaccepted]) -> dict[ObjectKey, Unattached]:
    remedy = "Remove the cause that the gateway names, or the policy"
    return {
        found.reference.origin: Unattached(found.reference, found.successor, remedy, refusal=found.refusal)
        for found in unaccepted
        if found.refusal
    }


def _await_policy(found: Unattached) -> Hold:
    name = name_policy(found.reference.origin)
    message = f"the sync of {name}" if found.awaits_sync else f"a fix: {found.cause}. {found.remedy}"
    return Hold(HoldKind.POLICY_NOT_ATTACHED, message, (name,), remedy=found.remedy)
