"""Find the policy of a pass that offers no new revision.

The derived fields stay as they were stored, so that they do not change under an open gate. A workload that
has had no rollout with derived fields gets only those that cannot wait for one.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.merge import MergedPolicy
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.source.derivation import derive
from gitops_rollout.source.derivation.canary import list_standing_fields
from gitops_rollout.source.derivation.route_options import find_written_routing
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.parsed_source import Source


def describe_subject(source: Source, key: WorkloadKey, default: str | None, state: State | None) -> Subject:
    if state is None:
        return Subject(source, key, default)
    accepted = state.accepted
    route = None if is_route_unused(state) else accepted.parsed_policy.gateway
    return Subject(
        source,
        key,
        default,
        earlier=accepted.derived,
        accepted_route=route,
        has_rolled_out=bool(state.stables),
    )


def is_route_unused(state: State) -> bool:
    """Return whether a route was derived for a revision that has ended before its first merge."""
    return state.needs_take_over and state.offered is None and state.candidate is None


def keep_policy(subject: Subject, state: State | None) -> MergedPolicy:
    """Merge the documents with the stored derivation, and amend that only if they no longer fit it."""
    subject = replace(subject, starts_rollout=False)
    stored = subject.earlier
    is_running = state is not None and (state.offered is not None or state.candidate is not None)
    is_complete = stored is not None and stored.complete
    if stored is None and not is_running:
        stored = derive_standing_fields(subject)
    kept = subject.source.policy_with(subject.key, stored, subject.default_policy)
    if kept.problems and derive.find_hidden(subject):
        return kept  # an unreadable route is not a deleted one
    if stored is not None and not stored.basis and not kept.problems and is_running:
        if state is not None and state.candidate is None:
            return kept  # this pass derives it anew
        return replace(kept, derivation=replace(stored, basis=derive.describe_basis(subject)))
    has_new_route = not is_running and subject.accepted_route is None and find_written_routing(subject)
    if not (kept.problems or has_new_route or (stored and _is_outdated(subject, stored, state))):
        return kept
    amended = derive.derive_policy(subject, complete=is_complete).merged
    if amended.derivation is None or amended.problems:
        return amended
    derivation: Derivation | None = amended.derivation
    if not is_complete:
        derivation = _keep_needed(subject, amended.derivation)
    elif state is not None and state.offered is not None and state.candidate is None:
        derivation = replace(amended.derivation, basis="")  # the open gate is outdated anyway
    return subject.source.policy_with(subject.key, derivation, subject.default_policy)


def _is_outdated(subject: Subject, stored: Derivation, state: State | None) -> bool:
    if stored.basis != derive.describe_basis(subject) or (state is not None and is_route_unused(state)):
        return True
    has_several = max(subject.kind.counts(subject.spec.controls).values(), default=0) > 1
    if state is not None and state.offered is not None:
        kind = subject.kind.under(state.strategy)
        own = stable_counts(kind, state)
        # A stable that keeps its own count stays single, however many smaller replicas will replace it.
        has_several &= own == kind.counts(state.accepted.controls) or max(own.values(), default=0) > 1
    is_waiting = state is None or state.candidate is None
    return is_waiting and has_several and stored.complete and stored.spec.strategy is Strategy.RECREATE


def derive_standing_fields(subject: Subject) -> Derivation | None:
    standing = list_standing_fields(subject).items()
    fields: Object = {
        name: value for field, (name, value) in standing if value and field not in subject.written
    }
    return Derivation(fields, derive.describe_basis(subject)) if fields else None


def _keep_needed(subject: Subject, derivation: Derivation) -> Derivation | None:
    """Drop the fields that only a rollout uses, as far as the policy is valid without them."""
    standing = ("proof", "replicasFrom", "route", "gateway")
    for needed in (standing, (*standing, "strategy")):
        fields = {name: value for name, value in derivation.fields.items() if name in needed}
        reduced = replace(derivation, fields=fields) if fields else None
        if not subject.source.policy_with(subject.key, reduced, subject.default_policy).problems:
            return reduced
    return derivation
