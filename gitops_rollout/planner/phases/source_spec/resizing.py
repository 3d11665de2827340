"""Keep the counts that were written for new pods away from the revisions that have other pods.

A commit that changes the pods changes no count of another revision if it lowers one, or changes the size of
a replica. That revision keeps the counts that it had. Zero replicas are the exception, and apply to all.

If the source's counts change after that, its own change by the same factor. They do not fall below the GPUs
that the source asks for, because that commit may only supply the count that the earlier one forgot. Replicas
of the source's size grow only once its count exceeds theirs.

For example, stable has 8 replicas, and one commit asks for 4 on faster GPUs. Stable keeps 8. A later count of
2 gives it 4, one of 6 leaves it at 8, and one of 10 gives it 10.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.planner.phases.source_spec.replica_ownership import (
    controls_with_retained_counts,
    format_counts,
    leaves_all_counts,
)
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.strategies import graphs, own_sizes
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.rounds import is_forced_to_surge
from gitops_rollout.workloads.own_counts import (
    OwnCounts,
    list_counts,
    read_own_counts,
    with_listed_counts,
    with_own_counts,
)
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.replica_size import (
    check_abort,
    compare_gpus,
    compete_for_gpus,
    digest_size,
    is_resized,
    keeps_own_counts,
    list_changed_counts,
    lowers_count,
    measure_replicas,
    scale_count,
    scale_same_size,
)
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.worker_counts import has_no_workers

_CODE = "COUNT_DEFERRED"


def warn_of_waiting_counts(kind: Kind, old: Spec, new: Spec, impact: Impact) -> Impact:
    message = _describe_waiting_counts(kind, old, new)
    if not message:
        return impact
    # The old pods are not scaled first, and two commits would do just that.
    others = (warning for warning in impact.warnings if warning.code != "COMBINED_CHANGE")
    components = []
    for component in impact.components:
        is_removed = component.verdict is Verdict.SCALE_ONLY and component.gpus < 0
        ratio = compare_gpus(old, new, component.name) if is_removed else 1  # those pods have the old size
        components.append(replace(component, gpus=int(component.gpus / ratio)))
    warnings = (*others, Problem(code=_CODE, message=message))
    return replace(impact, components=tuple(components), warnings=warnings)


def _describe_waiting_counts(kind: Kind, old: Spec, new: Spec) -> str:
    """Explain that the counts of `new` do not apply to stable, which is `old`; empty if they do."""
    before = list_counts(kind, old.controls)
    after = list_counts(kind, new.controls)
    common = {WHOLE, *kind.components(old.text).keys() & kind.components(new.text)}
    changed = list_changed_counts(before, after) & common
    if not changed or has_no_workers(kind, new.text, new.controls) or not keeps_own_counts(kind, old, new):
        return ""
    written, kept = (
        format_counts({name: counts.get(name, DEFAULT_REPLICAS) for name in changed})
        for counts in (after, before)
    )
    if has_no_workers(kind, old.text, old.controls):
        return f"{written} is for replicas of another size. If stable has to start, it gets as many GPUs"
    has_own_object = strategy_traits(kind).object_per_revision
    if not is_resized(kind, old, new):
        until = "the new revision takes over or can use its GPUs" if has_own_object else "the first step"
        return (
            f"{written} came with other pods, so stable keeps {kept} until {until}, and an abort restores "
            "that. A commit that changes only the count still scales stable"
        )
    until = "the new revision takes over" if has_own_object else "one step replaces it"
    return (
        f"{written} is for replicas of another size, so stable keeps {kept} until {until}, and an abort "
        "restores that. Changing only the count scales both revisions by the same factor, but stable shrinks "
        "no further than to the GPUs of the new spec"
    )


def note_waiting_counts(inputs: PlanInput, builder: PlanBuilder, spec: Spec) -> PlanBuilder:
    state = builder.state
    if not read_own_counts(state.accepted.controls):
        return builder
    controls = own_sizes.controls_of(inputs.kind, state, state.stable)
    stable = builder.history.spec(inputs.key, builder.history[state.stable].text, controls)
    source = _Resizer(inputs, builder, spec).source
    message = _describe_waiting_counts(inputs.kind, stable, source)
    return builder.note(_CODE, message) if message else builder


def find_last_source(state: State, history: History) -> Revision | None:
    """Return the revision that the source had when a state was written, as far as that shows."""
    if state.held is not None:
        return next((revision for revision in history if revision.digest == state.held.insteadOf), None)
    waiting = state.rejected or state.postponed
    current = state.offered or (waiting.revision if waiting else state.stable)
    pending = filter(None, map(history.get, (current, *(entry.revision for entry in state.queued))))
    return max(pending, key=lambda revision: revision.number, default=None)


def check_way_back(inputs: PlanInput, builder: PlanBuilder, kind: Kind, new: Spec) -> tuple[Problem, ...]:
    """Return why a rollout from stable to `new` could not be aborted."""
    state = builder.state
    controls = own_sizes.controls_of(kind, state, state.stable)
    stable = builder.history.spec(inputs.key, builder.history[state.stable].text, controls)
    return check_abort(kind, stable, new)


def needs_room_of_stable(inputs: PlanInput, state: State, history: History) -> bool:
    """Return whether a candidate with its own object can start only on GPUs that stable frees."""
    kind = inputs.kind.under(state.strategy)
    if state.phase is not RolloutPhase.ROLLING_OUT or not strategy_traits(kind).object_per_revision:
        return False
    stable, candidate = (
        history.spec(inputs.key, history[revision].text, own_sizes.controls_of(kind, state, revision))
        for revision in (state.stable, state.candidate or "")
    )
    if state.runs_without_stable or not compete_for_gpus(stable, candidate):
        return False
    promoted = state.approvals.promotion
    if inputs.desired.find_hold(HoldKind.ROOM) and not (promoted and promoted.override):
        return False
    if is_forced_to_surge(kind, state, candidate):
        return True
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    if wait is None or state.waiting_since is None:
        return False
    return wait.shortage not in (Shortage.NO_MATCHING_NODE, Shortage.NODE_COMING)


def record_sizes(inputs: PlanInput, builder: PlanBuilder, spec: Spec) -> PlanBuilder:
    """Record which counts came with new pods, but scale nothing. That may have to wait for traffic."""
    state = builder.state
    running = {
        state.stable,
        state.candidate,
        *(each.revision for each in state.graphs if each.stage != "named"),
    }
    by_revision = _Resizer(inputs, builder, spec).compute(lambda old, _: old, running)
    if any(own.kept != own.written for own in by_revision.values()):
        controls = with_own_counts(state.accepted.controls, by_revision)
        state = replace(state, accepted=replace(state.accepted, controls=controls))
    return replace(builder, state=own_sizes.with_current_counts(inputs.kind, state))


def apply_sizes(
    inputs: PlanInput, builder: PlanBuilder, spec: Spec, limit: Callable[[Object, Object], Object]
) -> tuple[Object, Object]:
    """Return the wanted controls, and those that `limit` lets through. It gets old and new controls."""
    kind = inputs.kind
    state = builder.state
    resizer = _Resizer(inputs, builder, spec)
    by_revision = resizer.compute(limit, (state.stable, state.candidate))
    wanted = resizer.source.controls
    written = list_counts(kind, wanted)
    if not all(own.is_redundant(written) for own in by_revision.values() if own.size or own.kept):
        unlimited = resizer.compute(limit, ()).get(own_sizes.counted_revision(kind, state), OwnCounts({}))
        wanted = with_listed_counts(kind, with_own_counts(wanted, by_revision), unlimited.replicas)
    return wanted, limit(state.accepted.controls, wanted)


@dataclass(frozen=True)
class _Resizer:
    inputs: PlanInput
    builder: PlanBuilder
    spec: Spec

    def compute(
        self, limit: Callable[[Object, Object], Object], limited: Collection[str | None]
    ) -> dict[str, OwnCounts]:
        """Return the counts of every recorded revision, or nothing if they cannot differ."""
        kind = self.inputs.kind
        state = self.builder.state
        accepted = state.accepted.controls
        if not self._recorded and list_counts(kind, accepted) == list_counts(kind, self.source.controls):
            return {}
        result = {}
        for revision in self.builder.history:
            old = self._read_spec(revision)
            own = self._keep_dropped(self._follow_source(revision, old), old)
            if revision.id == state.stable:
                own = self._give_way(own)
            if revision.id in limited:
                new = with_listed_counts(kind, self.source.controls, own.replicas)
                allowed = list_counts(kind, limit(old.controls, new))
                own = replace(
                    own, replicas={name: allowed.get(name, DEFAULT_REPLICAS) for name in own.replicas}
                )
            result[revision.id] = own
        # After a revision that changed only routers, stable's workers are in an earlier one's object.
        lender = graphs.workers_graph(state, state.stable)
        if lender is not None and lender.revision in result and state.stable in result:
            result[lender.revision] = result[state.stable]
        # Forgetting a pruned revision is not worth a commit, which would rebuild the open gate.
        return self._recorded if result.items() <= self._recorded.items() else result

    @cached_property
    def source(self) -> Spec:
        """The source's spec, with the counts that stay published although it has dropped them."""
        kind = self.inputs.kind
        state = self.builder.state
        published = with_listed_counts(
            kind, state.accepted.controls, self._recorded.get(state.stable, OwnCounts({})).replicas
        )
        controls = controls_with_retained_counts(kind, self.builder.policy, self.spec.controls, published)
        return self.builder.history.spec(self.inputs.key, self.spec.text, controls)

    @cached_property
    def _recorded(self) -> dict[str, OwnCounts]:
        return read_own_counts(self.builder.state.accepted.controls)

    def _read_spec(self, revision: Revision) -> Spec:
        controls = own_sizes.controls_of(self.inputs.kind, self.builder.state, revision.id)
        return self.builder.history.spec(self.inputs.key, revision.text, controls)

    @cached_property
    def _last_source(self) -> Spec | None:
        found = find_last_source(self.builder.previous or self.builder.state, self.builder.history)
        return self._read_spec(found) if found is not None else None

    @cached_property
    def _has_new_pods(self) -> bool:
        kind = self.inputs.kind
        last = self._last_source
        return last is None or kind.canonical(last.text) != kind.canonical(self.source.text)

    @cached_property
    def _unscaled_controls(self) -> Object:
        """The source's controls without the last commits that only scale, which one pass may see too."""
        inputs = self.inputs
        since = self.builder.state.accepted.commit
        found = inputs.search_controls(inputs.key, since) if inputs.search_controls and since else None
        if found is None:
            return self.source.controls
        return controls_with_retained_counts(inputs.kind, self.builder.policy, found, self.source.controls)

    def _follow_source(self, revision: Revision, old: Spec) -> OwnCounts:
        kind = self.inputs.kind
        source = self.source
        names = self._list_names(revision, old)

        def read_counts(controls: Object) -> Thresholds:
            counts = list_counts(kind, controls)
            return {name: counts.get(name, DEFAULT_REPLICAS) for name in names}

        def lowers(own: OwnCounts) -> bool:
            return lowers_count(kind, old, source, {**list_counts(kind, old.controls), **own.replicas})

        before = read_counts(old.controls)
        after = read_counts(source.controls)
        if kind.canonical(old.text) == kind.canonical(source.text):
            return OwnCounts(after)
        basis = self._find_basis(revision, old, before, after)
        if has_no_workers(kind, source.text, source.controls):  # zero means the same for all pods
            return replace(basis, replicas=after)
        own = self._scale(basis, old, before, after)
        if not self._has_new_pods or not lowers(own):
            return own
        written = read_counts(self._unscaled_controls)
        if not lowers(self._scale(basis, old, before, written)):
            return own
        return self._scale(OwnCounts(before, basis.size, before, written), old, before, after)

    def _scale(self, basis: OwnCounts, old: Spec, before: Thresholds, counts: Thresholds) -> OwnCounts:
        """Return a revision's counts while the source has `counts`."""
        if not basis.size and not basis.kept:
            return OwnCounts(counts)
        kind = self.inputs.kind
        smallest = kind.under(Strategy.PARALLEL).guarantees(old.controls).min_replicas
        was_parked = has_no_workers(kind, old.text, old.controls)
        kept, written, replicas = {}, {}, {}
        for name, count in counts.items():
            kept[name] = basis.kept.get(name, before[name])
            written[name] = basis.written.get(name) or count
            if basis.size:
                ratio = compare_gpus(old, self.source, name)
                if written[name] == kept[name] == before[name] == count * ratio:
                    written[name] = count  # it only gives smaller replicas the GPUs that stable has
                if was_parked and count and not kept[name]:  # nothing shows how many replicas it had
                    kept[name] = max(1, int(count * ratio))
                scaled = scale_count(kept[name], written[name], count, ratio)
            else:
                scaled = scale_same_size(kept[name], written[name], count)
            replicas[name] = scaled and max(scaled, min(kept[name], smallest.get(name, 0)))
        return OwnCounts(replicas, basis.size, kept, written)

    def _give_way(self, own: OwnCounts) -> OwnCounts:
        """Lower stable to the candidate's counts, if that needs the room which the lower counts free.

        That lasts until the candidate has gone, because an abort finds no more room either.
        """
        inputs = self.inputs
        builder = self.builder
        state = builder.state
        if state.candidate is None or not own.kept:
            return own
        had_given_way = self._recorded.get(state.stable, own).full
        if not had_given_way and not needs_room_of_stable(inputs, state, builder.history):
            return own
        candidate = builder.history[state.candidate]
        counts = self._follow_source(candidate, self._read_spec(candidate)).replicas
        replicas = {name: min(count, counts.get(name, count)) for name, count in own.replicas.items()}
        return replace(own, replicas=replicas, full=own.replicas)

    def _keep_dropped(self, own: OwnCounts, old: Spec) -> OwnCounts:
        """Deleting the line with a count is no request to scale."""
        kind = self.inputs.kind
        before = kind.written_counts(old.controls)
        unwritten = own.replicas.keys() - kind.written_counts(self.spec.controls).keys()
        unwritten -= {*kind.git_owned_counts(old.controls), *kind.git_owned_counts(self.spec.controls)}
        dropped = {name: before.get(name, DEFAULT_REPLICAS) for name in unwritten}
        return replace(own, replicas={**own.replicas, **dropped})

    def _list_names(self, revision: Revision, old: Spec) -> list[str]:
        """Return the counts that Git sets, apart from those of components that only one side has."""
        kind = self.inputs.kind
        sides = (old.controls, self.source.controls)
        names = {name for controls in sides for name in kind.git_owned_counts(controls)}
        if not leaves_all_counts(kind, self.builder.policy):
            names.update(name for controls in sides for name in kind.written_counts(controls))
        own, new = (kind.components(text).keys() for text in (revision.text, self.source.text))
        return sorted(name for name in names if name == WHOLE or name in own & new)

    def _find_basis(self, revision: Revision, old: Spec, before: Thresholds, after: Thresholds) -> OwnCounts:
        """Return the counts from which a revision's own follow. They are empty if it has the source's."""
        kind = self.inputs.kind
        source = self.source
        recorded = replace(self._recorded.get(revision.id, OwnCounts({})), full={})
        size = measure_replicas(source)
        last = self._last_source
        if size == measure_replicas(old):
            size = {"size": size, "roles": {**kind.git_owned_counts(source.controls)}}
            is_regrouped = (self._has_new_pods or recorded.size) and is_resized(kind, old, source)
            if not is_regrouped and recorded.size != digest_size(size):
                return OwnCounts({}) if recorded.size else recorded
        if recorded.size == digest_size(size):
            return recorded
        # While all counts are equal nothing is recorded, although the size may have changed earlier.
        is_only_scaled = not self._recorded and last is not None and not is_resized(kind, last, source)
        kept = before
        if recorded.size and has_no_workers(kind, old.text, old.controls):
            kept = recorded.kept
        return OwnCounts(before, digest_size(size), kept, before if is_only_scaled else after)
