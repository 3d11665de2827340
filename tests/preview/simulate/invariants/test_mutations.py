"""Mutation tests: each deliberate planner bug must be caught by the expected invariant."""

from dataclasses import replace
from typing import Any

import pytest

from gitops_rollout.output.render import object_files, traffic, workload
from gitops_rollout.planner.abort import publish as abort_steps
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.phases.observation import checks
from gitops_rollout.planner.phases.output_branch import merges
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.model import Routed
from gitops_rollout.planner.strategies.in_place_update import next_gate, partition
from gitops_rollout.planner.traffic import pool_lifecycle, routing
from gitops_rollout.reconcile import rendered_plan
from tests.preview.simulate.support.capacity_mutations import CAPACITY_MUTATIONS
from tests.preview.simulate.support.graph_mutations import GRAPH_MUTATIONS
from tests.preview.simulate.support.mutations import SENTENCES, Mutation, invariants_catching, partition_falls
from tests.preview.simulate.support.output_mutations import OUTPUT_MUTATIONS
from tests.preview.simulate.support.router_mutations import ROUTER_MUTATIONS
from tests.preview.simulate.support.runs import first_findings
from tests.preview.simulate.support.unattended_mutations import UNATTENDED_MUTATIONS
from tests.preview.simulate.support.version_mutations import VERSION_MUTATIONS

pytestmark = pytest.mark.slow


def _gate_off_by_one(real: Any) -> Any:
    def of_step(history: Any, state: Any, step: Any, partition: Any, land: Any) -> Any:
        lower = {name: max(0, number - 1) for name, number in partition.items()}
        return real(history, state, step, lower, land)

    return of_step


def _weight_with_capacity(real: Any) -> Any:
    def taken(inputs: Any, draft: Any, gate: Any) -> Any:
        draft = real(inputs, draft, gate)
        step = gates.current_step(inputs.kind, draft.state)
        weight = step.traffic.weight if step is not None and step.traffic is not None else None
        return draft.with_published(weight=weight or draft.state.published.weight)

    return taken


def _lowest_is_forgotten(real: Any) -> Any:
    def hold(inputs: Any, draft: Any, **kwargs: Any) -> Any:
        draft = real(inputs, draft, **kwargs)
        counts = inputs.kind.counts(draft.state.accepted.controls)
        return draft if draft.state.candidate is None else draft.with_partition(draft.state.partition, counts)

    return hold


def _pools_go_at_once(real: Any) -> Any:
    def published(draft: Any, routed: Routed) -> Any:
        return real(draft, replace(routed, retiring=()))

    return published


def _edits_stable_template(real: Any) -> Any:
    def render_workload(folder: Any, state: Any, history: Any, seq: int) -> dict[str, bytes]:
        files: dict[str, bytes] = real(folder, state, history, seq)
        label = b"entryTemplate:\n        metadata: {labels: {touched: by-us}}\n"
        changed = {path: raw.replace(b"entryTemplate:\n", label) for path, raw in files.items()}
        return files if seq < 4 else changed

    return render_workload


def _data_is_rewritten(real: Any) -> Any:
    written = []

    def controller_revision(key: Any, revision: Any, **kwargs: Any) -> Any:
        written.append(revision)
        value = real(key, revision, **kwargs)
        return {**value, "data": {**value["data"], **({"touched": True} if len(written) > 6 else {})}}

    return controller_revision


def _pool_added_with_its_reference(real: Any) -> Any:
    def asked(inputs: Any, draft: Any) -> Any:
        state = draft.state
        return [
            (terms, revision)
            for terms, revision in real(inputs, draft)
            if revision != state.candidate or state.published.has_traffic
        ]

    return asked


def _selects_something_else(real: Any) -> Any:
    def pool_object(key: Any, pool: Any, gateway: Any) -> Any:
        counted.append(pool)
        more = {"touched": "by-us"} if len(counted) > 9 else {}
        return real(key, replace(pool, selector={**pool.selector, **more}), gateway)

    counted: list[Any] = []
    return pool_object


MUTATIONS = {
    "a gate's partition is off by one": Mutation(
        next_gate, "build_step_gate", _gate_off_by_one, "no gate moves more replicas than its step allows"
    ),
    "weight comes with capacity": Mutation(
        merges,
        "_apply_step_gate",
        _weight_with_capacity,
        "traffic rises only as far as an approved step allows",
    ),
    "lowest is raised": Mutation(
        partition,
        "update_partition",
        _lowest_is_forgotten,
        "the lowest recorded partition never rises during a rollout",
        seed=4,
    ),
    "a pool goes with its protection on": Mutation(
        pool_lifecycle,
        "_store_routed",
        _pools_go_at_once,
        "no object is removed while it has prune protection",
    ),
    "the drain is skipped": Mutation(
        abort_steps,
        "with_abort",
        lambda real: lambda draft, value: real(draft, replace(value, since=None)),
        "a commit changes the workload or its route, never both",
        faults="lag,changes,orders",
    ),
    "a way back waits for people": Mutation(
        abort_steps,
        "drain_abandoned_candidate",
        lambda _real: lambda _inputs, draft: draft,
        "an abort first moves all traffic back to stable",
        policy="routed",
        seed=9,
        also=("rollback-ends",),
    ),
    "a candidate is rendered before its gate": Mutation(
        workload,
        "_revision_to_render",
        lambda real: lambda kind, state: state.offered or real(kind, state),
        "no revision is published without an approval",
    ),
    "a number is used again": Mutation(
        rendered_plan,
        "stamp_plan",
        lambda real: lambda plan, seq, commit, now: real(plan, max(1, seq - 1), commit, now),
        "the sequence number (seq) increases with every commit",
    ),
    "recorded data is rewritten": Mutation(
        object_files,
        "build_controller_revision",
        _data_is_rewritten,
        "the data of a recorded revision never changes",
    ),
    "the template of stable is touched": Mutation(
        workload,
        "_render_workload_objects",
        _edits_stable_template,
        "no revision is published without an approval",
    ),
    "nothing soaks": Mutation(
        timing,
        "_soak_end",
        lambda _real: lambda _inputs, _draft, _gate: None,
        "no gate opens before the previous step has soaked",
    ),
    "a share is larger than its replicas": Mutation(
        routing.ReplicaSplit,
        "max_candidate_weight",
        lambda _real: lambda _self, _floor: 100,
        "the candidate has enough ready replicas for its traffic weight",
        policy="greedy",
        faults="none",
    ),
    "a pool comes with its reference": Mutation(
        pool_lifecycle,
        "_needed_pools",
        _pool_added_with_its_reference,
        "a route references only pools that an earlier commit published",
    ),
    "a pool selects something else": Mutation(
        traffic, "render_pool", _selects_something_else, "the selector of a published pool never changes"
    ),
    "a check is not waited for": Mutation(
        checks,
        "unpassed_checks",
        lambda _real: lambda _inputs, _draft: (),
        "no step advances before the checks of the previous step pass, unless stable cannot start a pod",
        policy="checked",
        faults="unknown-facts",
    ),
    "an idle pass writes": Mutation(
        rendered_plan,
        "needs_commit",
        lambda _real: lambda _plan, _head: True,
        "passes stop writing when their inputs stop changing",
        policy="plain",
        faults="none",
        also=("bounded-commits",),
    ),
    "a partition falls by itself": Mutation(
        partition,
        "update_partition",
        partition_falls,
        "a partition is lowered only by a merged gate or an automatic step",
    ),
}
TABLES = (
    MUTATIONS,
    GRAPH_MUTATIONS,
    ROUTER_MUTATIONS,
    VERSION_MUTATIONS,
    OUTPUT_MUTATIONS,
    UNATTENDED_MUTATIONS,
    CAPACITY_MUTATIONS,
)
ALL_MUTATIONS = {name: mutation for table in TABLES for name, mutation in table.items()}


def test_mutation_names_are_unique() -> None:
    assert len(ALL_MUTATIONS) == sum(map(len, TABLES))


def test_every_invariant_of_traffic_capacity_or_approval_has_a_mutation() -> None:
    caught = {sentence for mutation in ALL_MUTATIONS.values() for sentence in mutation.expected}
    without = {name for name, sentence in SENTENCES.items() if sentence not in caught}
    # These concern counters and history. test_bounds.py has the mutations of the time bound,
    # test_planners.py that of the counts, and test_git_outage.py those of the emergency stop.
    assert without == {
        "accepted-versions-grow",
        "attempt-never-falls",
        "no-force-push",
        "bounded-time",
        "count-is-kept",
        "emergency-stop-holds",
        "emergency-stop-keeps-pods",
    }


@pytest.mark.parametrize("mutation", ALL_MUTATIONS.values(), ids=list(ALL_MUTATIONS))
def test_mutation_is_caught_by_its_invariant(mutation: Mutation, monkeypatch: pytest.MonkeyPatch) -> None:
    assert mutation.expected <= invariants_catching(mutation, monkeypatch)


def test_ordinary_faults_do_not_hide_traffic_to_unready_pods(monkeypatch):
    bug = ALL_MUTATIONS["requests follow before routers answer"]
    monkeypatch.setattr(bug.where, bug.name, bug.change(getattr(bug.where, bug.name)))
    assert sum(bool(first_findings(bug.policy, "some", seed)) for seed in range(10)) >= 5
