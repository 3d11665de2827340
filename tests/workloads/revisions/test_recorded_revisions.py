"""How the planner renders from, repairs and prunes the revisions recorded on the output branch.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

import inspect
from copy import replace

import pytest
from hypothesis import given

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.modelserving.revision import canonical_form, restarts
from gitops_rollout.workloads.modelserving.revision.canonical_form import source_text
from tests.drawn import drawn
from tests.planner.support.stage import HOME, KIND, Stage, groups, idle_workload, images, rolling
from tests.workloads.modelserving.manifests import accepted
from tests.workloads.modelserving.strategies import servings

A, B = "engine:a", "engine:b"


def file_of(stage: Stage, image: str) -> str:
    return f"{HOME}/capacity/revisions/chat-{stage.revision(image)}.yaml"


@drawn(40)
@given(value=servings())
def test_first_publication_equals_the_source(value: Object) -> None:
    spec = accepted({**value, "metadata": {"name": "chat", "namespace": "serving"}})
    stage = Stage({**value, "metadata": {"name": "chat", "namespace": "serving"}}).settle()
    assert canonical_bytes(source_text(stage.published)) == canonical_bytes(spec.text)


def test_respelling_in_mid_rollout_writes_nothing() -> None:
    stage = rolling("1")
    before = stage.line.files
    respelled = groups(B)
    respelled["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["initContainers"] = []  # type: ignore[index,call-overload]
    assert stage.source(respelled).settle().line.files == before


def with_port(image: str, **more: str) -> Object:
    """Build the workload with one container port, which gets the extra fields in `more`."""
    value = groups(image)
    (role,) = sequence(at(value, "spec", "template", "roles"))
    (container,) = sequence(at(role, "entryTemplate", "spec", "containers"))
    mapping(container)["ports"] = [{"containerPort": 8000, **more}]
    return value


def test_writing_out_a_default_publishes_nothing() -> None:
    stage = Stage(with_port(A)).settle()
    before = stage.line.files
    assert stage.source(with_port(A, protocol="TCP")).settle().line.files == before
    assert stage.source(with_port(B, protocol="TCP")).settle().gate is not None


def test_revisions_that_only_an_older_version_distinguished_restart_nothing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with monkeypatch.context() as older:
        older.setattr(canonical_form, "without_crd_defaults", lambda source: source)
        # bypass the cache, which holds the current version's results
        for module in (canonical_form, restarts):
            older.setattr(module, "projections", inspect.unwrap(canonical_form.projections))
        stage = Stage(with_port(A)).settle()
        stage.source(with_port(A, protocol="TCP")).settle()
        assert stage.gate is not None
        stage.source(with_port(A)).settle()
    before = stage.line.files
    assert stage.settle().line.files == before
    assert stage.source(with_port(A, protocol="TCP")).settle().line.files == before


def test_injected_labels_of_a_revision_never_change() -> None:
    stage = rolling("1", "50pct", "100pct", "complete")
    published = at(stage.published, "spec", "template")
    stage.source(groups("engine:c")).settle().source(groups(B)).settle()
    assert at(stage.published, "spec", "template") == published
    assert at(stage.source(groups(A)).settle().published, "spec", "template") == published


@pytest.mark.parametrize("image", [A, B])
@pytest.mark.parametrize("edit", [b"image: evil", None])
def test_damaged_revision_is_restored_from_an_earlier_commit(image: str, edit: bytes | None) -> None:
    stage = rolling("1")
    path, before = file_of(stage, image), stage.line.files
    raw = before[path]
    stage.line.commit({path: raw.replace(f"image: {image}".encode(), edit) if edit else None})
    stage.settle()
    assert stage.line.files[path] == raw
    assert (stage.image, stage.partition) == (B, 3)


def test_manual_edit_of_recorded_labels_restarts_nothing() -> None:
    stage = rolling("1", "50pct", "100pct", "complete")
    published, path = stage.published["spec"], file_of(stage, B)
    stage.line.commit({path: stage.line.files[path].replace(b'\'{"*":', b'\'{"x":')})
    assert stage.settle().published["spec"] == published


def test_revision_missing_from_every_commit_blocks_and_writes_nothing() -> None:
    stage = idle_workload().source(groups(B)).settle()
    path = file_of(stage, A)
    for version in stage.line.versions:
        version.pop(path, None)
    stage.forget()
    before = len(stage.line.versions)
    assert stage.source(groups("engine:c")).run_pass().plan.blocked[0].code == "HISTORY_UNKNOWN"
    assert (len(stage.line.versions), stage.gate) == (before, None)


def test_case_39_history_is_pruned_in_a_commit_of_its_own_and_only_at_rest() -> None:
    stage = idle_workload()
    assert stage.policy is not None
    stage.policy = type(stage.policy)(steps=stage.policy.steps, revision_history_limit=0, rollback_window=0)
    stage.source(groups(B)).settle().through("1", "50pct", "100pct")
    assert len(stage.state.inventory) == 3
    stage.merge(settle=False)
    before = len(stage.line.versions)
    stage.run_pass()
    first, second = stage.line.versions[before:]
    assert len(first) == len(second) + 1
    assert [*stage.state.inventory] == [f"ControllerRevision/chat-{stage.revision(B)}", "ModelServing/chat"]


def test_case_39_a_pruned_revision_that_is_wanted_again_is_a_new_one() -> None:
    stage = idle_workload()
    assert stage.policy is not None
    stage.policy = type(stage.policy)(steps=stage.policy.steps, revision_history_limit=0)
    stage.source(groups(B)).settle().through("1", "50pct", "100pct", "complete").settle()
    assert stage.source(groups(A)).settle().gate is not None


def test_published_spec_is_rendered_from_the_recorded_revision() -> None:
    stage = rolling("1")
    head = stage.head()
    recorded = next(revision for revision in head.history if revision.id == stage.state.candidate)  # type: ignore[union-attr]
    rendered = KIND.render(recorded.text, stage.state.accepted.controls, recorded.injection, {"*": 3})
    assert at(stage.published, "spec") == at(rendered, "spec")


def test_78_offers_that_nobody_approves_do_not_pile_up() -> None:
    stage = idle_workload()
    assert stage.policy is not None
    stage.policy = replace(stage.policy, revision_history_limit=2)
    for number in range(8):
        stage.source(groups(f"engine:{number}")).settle()
    texts = [revision.text for revision in stage.head().history]  # type: ignore[union-attr]
    assert [images(text)["decode"] for text in texts] == [A, "engine:5", "engine:6", "engine:7"]
    assert stage.gate is not None
