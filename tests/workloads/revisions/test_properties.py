"""Invariants of revision history under random edits, merges and commands, for both workload kinds."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.planner.phases.source_spec import spec_changes
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import build_pod_labels
from gitops_rollout.workloads.revisions.identity import revision_digest
from gitops_rollout.workloads.revisions.record import Revision
from tests.drawn import drawn
from tests.workloads.revisions.support.lifecycles import LIFECYCLES, Lifecycle, Move, move_sequences

pytestmark = pytest.mark.slow

for_each_kind = pytest.mark.parametrize("kind", LIFECYCLES)
few_examples = drawn(8)


def form(life: Lifecycle, text: Object) -> bytes:
    return canonical_bytes(life.kind.canonical(text))


def revisions_matching_published(life: Lifecycle) -> list[str]:
    """Return which of the stable and the candidate revision render to the published object."""
    state, matching = life.stage.state, []
    for name in dict.fromkeys(revision_id for revision_id in (state.stable, state.candidate) if revision_id):
        revision = life.head.history[name]
        text = (
            life.kind.reorder_components(revision.text, state.turns)
            if name == state.stable
            else revision.text
        )
        rendered = life.kind.render(text, state.accepted.controls, revision.injection, state.partition)
        matching += [name] if at(rendered, "spec") == at(life.published, "spec") else []
    return matching


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_revision_id_depends_only_on_content(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        for revision in life.head.history:
            full = revision_digest(life.kind.canonical(revision.text))
            assert (revision.digest, revision.id) == (full, f"r{full[:10]}")


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_idle_pass_writes_nothing(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        before = len(life.stage.line.versions)
        life.stage.run_pass()
        assert len(life.stage.line.versions) == before


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_recorded_revision_never_changes(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    before: dict[str, bytes] = {}
    texts: dict[str, Object] = {}
    for _ in life.turns(moves):
        now, after = life.revisions, {revision.id: revision.text for revision in life.head.history}
        assert all(now[path] == before[path] for path in before.keys() & now.keys())
        # A revision that is pruned and recorded again may get new labels, but its text is the same.
        assert all(after[name] == texts[name] for name in texts.keys() & after.keys())
        before, texts = now, texts | after


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_numbers_of_a_history_are_unique(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        numbers = [revision.number for revision in life.head.history]
        assert (numbers, min(numbers) > 0) == (sorted(set(numbers)), True)


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_every_referenced_revision_is_recorded(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        state = life.stage.state
        referred = [marker.revision for marker in (state.held, state.rejected) if marker is not None]
        needed = {state.stable, state.candidate, state.offered, *referred, *state.stables[:1]} - {None}
        assert needed <= {revision.id for revision in life.head.history}


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_published_object_is_always_stable_or_candidate(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        assert revisions_matching_published(life)


@for_each_kind
@few_examples
@given(moves=move_sequences())
def test_revert_to_stable_rolls_back_without_a_new_revision(kind: str, moves: list[Move]) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        pass
    # End any hold first: committing the same source revision again would not end it.
    life.make(("command", "resume"))
    stable = life.stage.state.stable
    image = next(name for name in "abcd" if f"engine:{name}" in str(life.head.history[stable].text))
    known = set(life.revisions)
    life.wants(f"engine:{image}", life.replicas)
    state = life.stage.state
    assert (state.stable, state.offered, state.held) == (stable, None, None)
    assert set(life.revisions) <= known


@for_each_kind
@few_examples
@given(moves=move_sequences(), data=st.data())
def test_lost_revision_blocks_rollouts_and_scaling_up(
    kind: str, moves: list[Move], data: st.DataObject
) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        pass
    path = data.draw(st.sampled_from(sorted(life.revisions)))
    for version in life.stage.line.versions:
        version.pop(path, None)
    life.stage.forget()
    before = life.published
    life.wants("engine:e", life.replicas + 1)
    assert (life.published, life.stage.gate) == (before, None)


@for_each_kind
@few_examples
@given(moves=move_sequences(), data=st.data())
def test_any_single_damaged_file_is_restored(kind: str, moves: list[Move], data: st.DataObject) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        pass
    before, revisions, gate = life.published, life.revisions, life.stage.gate
    path = data.draw(st.sampled_from(sorted(life.stage.line.files)))
    life.stage.line.commit({path: data.draw(st.sampled_from([None, b"", b"a: [", b"kind: Other\n"]))})
    life.stage.settle()
    assert at(life.published, "spec") == at(before, "spec")
    gate_after = life.stage.gate
    assert (life.revisions, gate_after and gate_after.step) == (revisions, gate and gate.step)


@for_each_kind
def test_first_revision_records_the_source_without_labels(kind: str) -> None:
    life = LIFECYCLES[kind]()
    spec = life.kind.check(life.write("engine:a", 4), "serving").spec
    assert spec is not None
    (only,) = life.head.history
    assert (only.text, only.injection) == (spec.text, Injection({}))


def injects_more(kind: Kind, stable: Revision, text: Object, whole: str | None) -> Injection:
    """Inject one more pod label, as a later version might."""
    labels = build_pod_labels(kind, stable, text, whole).labels
    return Injection({name: {**added, "example.test/later": "1"} for name, added in labels.items()})


@for_each_kind
@drawn(6)
@given(moves=move_sequences())
def test_version_that_injects_more_labels_leaves_recorded_revisions_alone(
    kind: str, moves: list[Move]
) -> None:
    life = LIFECYCLES[kind]()
    for _ in life.turns(moves):
        pass
    before, files = life.revisions, life.stage.line.files
    with pytest.MonkeyPatch.context() as later:
        later.setattr(spec_changes, "build_pod_labels", injects_more)
        life.stage.run_pass()
        assert life.stage.line.files == files
        life.wants("engine:e", life.replicas)
    after = life.revisions
    assert all(after[path] == before[path] for path in before.keys() & after.keys())
