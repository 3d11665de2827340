"""`import-history` turns the ControllerRevisions of an older Kthena into baselines, or refuses them."""

import pytest

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.planner.state.inputs import Command, CommandKind, PublishedState
from tests.planner.support.stage import OneStepStage, Stage, groups, role_of, rolling
from tests.workloads.revisions.support.histories import (
    HISTORY_UNKNOWN,
    A,
    B,
    C,
    import_command,
    legacy_revision,
    legacy_role,
    lose_revision,
    open_step,
    owner,
    set_source,
)

OLD = "engine:old"


def with_plugin(image: str = A, replicas: int = 1) -> Object:
    """Build the default workload with a plugin. `replicas` is only a value in the plugin's config."""
    value = groups(image)
    spec = mapping(value["spec"])
    return {
        **value,
        "spec": {**spec, "plugins": [{"name": "p", "type": "BuiltIn", "config": {"n": replicas}}]},
    }


def published(wanted: Object) -> Stage:
    return OneStepStage(wanted).settle()


def imported(*objects: Json, wanted: Object | None = None) -> Stage:
    return published(wanted or with_plugin()).run_command(import_command(*(objects or (legacy_revision(),))))


def baselines(stage: Stage) -> list[tuple[str, str]]:
    return [(baseline.source, baseline.uid) for baseline in stage.state.baselines]


def with_value_at(value: Object, *path: str, to: Json) -> Object:
    """Return a copy with the value at a path replaced, or removed if `to` is None."""
    first, *rest = path
    inner = with_value_at(mapping(value.get(first)), *rest, to=to) if rest else to
    return {
        **{name: item for name, item in value.items() if name != first},
        **({first: inner} if inner is not None else {}),
    }


def test_running_revision_becomes_a_baseline_and_stays_unchanged() -> None:
    stage = published(with_plugin())
    before = stage.published
    stage.run_command(import_command(legacy_revision()))
    assert (stage.published, stage.gate, baselines(stage)) == (before, None, [("chat-7d9f", "u-1")])
    assert stage.state.baselines[0].revision == stage.state.stable


def test_older_revision_gets_a_lower_number_and_the_current_plugins() -> None:
    stage = imported(legacy_revision({"data": [legacy_role(OLD)]}))
    head = stage.head()
    assert isinstance(head, PublishedState)
    old, current = head.history
    assert (old.id, current.id) == (stage.revision(OLD), stage.state.stable)
    assert at(old.text, "spec", "plugins") == at(with_plugin(), "spec", "plugins")
    assert old.number < current.number


@pytest.mark.parametrize(
    "data",
    [
        {"data": [legacy_role()]},
        {"data": {"roles": [legacy_role()]}},
        [legacy_role()],
        {"roles": [legacy_role()]},
    ],
)
def test_every_form_of_the_old_data_is_read(data: Json) -> None:
    stage = imported(legacy_revision(data))
    assert stage.state.baselines[0].revision == stage.state.stable


def test_data_of_version_1_keeps_its_own_plugins() -> None:
    data: Object = {
        "spec": {"plugins": [], "schedulerName": "default-scheduler", "template": {"roles": [legacy_role()]}}
    }
    record = with_value_at(
        legacy_revision(data),
        "metadata",
        "annotations",
        to={"modelserving.volcano.sh/revision-data-version": "v1"},
    )
    stage = imported(record)
    assert stage.state.baselines[0].revision != stage.state.stable


@pytest.mark.parametrize("again", [False, True])
def test_plugin_edit_after_an_import_starts_a_rollout(again: bool) -> None:
    stage = imported()
    if again:
        stage.run_command(import_command(legacy_revision()))
    assert open_step(stage.source(with_plugin(replicas=2)).settle()) == "all"
    assert stage.state.stable == stage.state.baselines[0].revision


def test_an_import_does_not_hide_a_change_of_the_replica_owner_in_the_same_pass():
    stage = published(with_plugin())
    stage.policy = Policy(replicas_from=ReplicasFrom.CLUSTER)
    stage.run_pass(import_command(legacy_revision()))
    assert {"BASELINE", "REPLICAS_UNSEEN"} <= stage.codes


def test_the_same_import_again_writes_nothing() -> None:
    stage = imported(legacy_revision(), legacy_revision({"data": [legacy_role(OLD)]}, "chat-6c", number=0))
    before = len(stage.line.versions)
    stage.run_command(import_command(legacy_revision()))
    assert len(stage.line.versions) == before


def test_the_same_import_again_writes_nothing_after_the_plugins_have_changed() -> None:
    stage = imported().source(with_plugin(replicas=2)).settle().through("all", "complete")
    before = len(stage.line.versions)
    stage.run_command(import_command(legacy_revision()))
    assert len(stage.line.versions) == before


def test_history_of_a_recreated_owner_is_refused() -> None:
    assert "u-1" in imported().refusal(import_command(legacy_revision(uid="u-2")))
    assert imported().refusal(import_command(legacy_revision(name="chat-new", uid="u-2")))
    assert published(with_plugin()).refusal(
        import_command(legacy_revision(), legacy_revision(name="chat-new", uid="u-2"))
    )


def test_another_content_under_a_known_name_is_refused() -> None:
    stage = imported()
    assert "other content" in stage.refusal(import_command(legacy_revision({"data": [legacy_role(OLD)]})))


REFUSED: dict[str, tuple[Object, str]] = {
    "ownerless": (
        with_value_at(legacy_revision(), "metadata", "ownerReferences", to=[]),
        "no controller owner",
    ),
    "owned, not controlled": (
        with_value_at(
            legacy_revision(), "metadata", "ownerReferences", to=[{**owner(), "controller": False}]
        ),
        "no controller owner",
    ),
    "another kind": (
        with_value_at(legacy_revision(), "metadata", "ownerReferences", to=[owner(kind="StatefulSet")]),
        "StatefulSet",
    ),
    "another name": (
        with_value_at(legacy_revision(), "metadata", "ownerReferences", to=[owner(name="other")]),
        "other",
    ),
    "no uid": (with_value_at(legacy_revision(), "metadata", "ownerReferences", to=[owner(uid="")]), "UID"),
    "no roles": (legacy_revision({"data": []}), "no readable roles"),
    "no data": (legacy_revision({}), "no readable roles"),
    "a role without a template": (legacy_revision({"data": [{"name": "decode"}]}), "no readable roles"),
    "one role twice": (legacy_revision({"data": [legacy_role(), legacy_role()]}), "no readable roles"),
    "a later version": (
        with_value_at(
            legacy_revision(),
            "metadata",
            "annotations",
            to={"modelserving.volcano.sh/revision-data-version": "v9"},
        ),
        "v9",
    ),
}


@pytest.mark.parametrize("which", REFUSED)
def test_doubtful_controller_revision_is_refused_with_the_reason(which: str) -> None:
    value, why = REFUSED[which]
    stage = published(with_plugin())
    assert why in stage.refusal(import_command(value))
    assert "chat-7d9f" in stage.refusal(import_command(legacy_revision(name="chat-0"), value))


@pytest.mark.parametrize(
    "value",
    [
        with_value_at(legacy_revision(), "metadata", "labels", to={"app": "chat"}),
        with_value_at(legacy_revision(), "metadata", "namespace", to="elsewhere"),
        {**legacy_revision(), "kind": "Pod"},
        {**legacy_revision(), "apiVersion": "v1"},
        "words",
        None,
    ],
)
def test_unrelated_objects_are_ignored(value: Json) -> None:
    stage = published(with_plugin())
    assert "no ControllerRevision" in stage.refusal(import_command(value))
    assert baselines(stage.run_command(import_command(value, legacy_revision()))) == [("chat-7d9f", "u-1")]


def test_object_without_a_namespace_is_imported() -> None:
    assert baselines(imported(with_value_at(legacy_revision(), "metadata", "namespace", to=None)))


def test_rollback_can_target_a_baseline() -> None:
    stage = imported(legacy_revision({"data": [legacy_role(OLD)]}))
    stage.run_command(Command(CommandKind.ROLLBACK, revision=stage.revision(OLD))).through("all", "complete")
    assert (stage.image, at(stage.published, "spec", "plugins")) == (
        OLD,
        at(with_plugin(), "spec", "plugins"),
    )


def test_baseline_is_never_pruned() -> None:
    stage = imported(legacy_revision({"data": [legacy_role(OLD)]}))
    stage.policy = Policy(revision_history_limit=0, rollback_window=0)
    set_source(stage, B).through("all", "complete")
    assert stage.revision(OLD) == stage.state.baselines[0].revision
    assert len(stage.state.inventory) == 3


def test_lost_baseline_blocks_and_cannot_be_imported_again() -> None:
    stage = imported(legacy_revision({"data": [legacy_role(OLD)]}))
    path, raw = lose_revision(stage, OLD)
    before = stage.line.files
    assert set_source(stage, C).run_pass().plan.blocked[0].code == HISTORY_UNKNOWN
    assert stage.refusal(import_command(legacy_revision({"data": [legacy_role(OLD)]})))
    assert (stage.line.files, stage.gate) == (before, None)
    stage.line.commit({path: raw})
    assert open_step(stage.settle()) == "all"


def test_import_does_not_disturb_a_running_rollout() -> None:
    stage = rolling("1")
    before = stage.published["spec"], stage.gate
    stage.run_command(import_command(legacy_revision({"data": [legacy_role(OLD)]})))
    assert (stage.published["spec"], stage.gate) == before
    assert stage.through("50pct", "100pct", "complete").image == B


def test_import_does_not_mutate_its_input() -> None:
    value, again = legacy_revision(), legacy_revision()
    assert role_of(imported(value).published, "decode")
    assert value == again


def test_owner_uid_must_match_a_modelserving_given_in_the_input() -> None:
    beside: Object = {
        "kind": "ModelServing",
        "metadata": {"name": "chat", "namespace": "serving", "uid": "u-ms"},
    }
    stage = published(with_plugin())
    assert "u-1, but the workload has u-ms" in stage.refusal(import_command(beside, legacy_revision()))
    assert not stage.refusal(import_command(beside, legacy_revision(uid="u-ms")))


def test_an_import_can_be_undone_and_made_again() -> None:
    stage = imported()
    stage.run_command(Command(CommandKind.IMPORT, undo=True))
    assert stage.state.baselines == ()
    assert baselines(stage.run_command(import_command(legacy_revision(uid="u-2")))) == [("chat-7d9f", "u-2")]
    assert stage.run_command(Command(CommandKind.IMPORT, undo=True)).refusal(
        Command(CommandKind.IMPORT, undo=True)
    )
