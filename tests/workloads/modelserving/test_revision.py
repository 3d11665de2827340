"""Which fields of a ModelServing belong to its revision, and which roles a change affects.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

import os
import subprocess
import sys

import pytest

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.modelserving.revision.canonical_form import source_text
from tests.workloads.modelserving.manifests import BY_ROLE, KIND, accepted, pod, role, rolling, serving

PREFILL, DECODE = role("prefill"), role("decode", pod("engine:2"))
BUSY = role(workerReplicas=2, workerTemplate=pod("worker:1"))


def form(value: Object) -> bytes:
    return canonical_bytes(KIND.canonical(accepted(value).text))


def changed_roles(old: Object, new: Object) -> set[str]:
    """Return the names of the roles whose canonical forms differ."""
    before, after = (KIND.components(accepted(value).text) for value in (old, new))
    return {name for name in before if canonical_bytes(before[name]) != canonical_bytes(after[name])}


def plugins(*written: Object) -> Object:
    return serving(PREFILL, DECODE, plugins=[*written])


def labels(config: Json = None, **scope: Json) -> Object:
    return {"name": "labels", "config": config, "scope": {**scope}}


SAME: list[tuple[Object, Object]] = [
    (serving(), serving(schedulerName="volcano")),
    (serving(), serving(schedulerName=None)),
    (serving(schedulerName=""), serving(schedulerName="default-scheduler")),
    (serving(PREFILL, DECODE), serving(DECODE, PREFILL)),
    (serving(), serving(role(replicas=3))),
    (serving(), serving(role(partition=1), rolloutStrategy=BY_ROLE)),
    (serving(), serving(recoveryPolicy="None", revisionHistoryLimit=2)),
    (serving(), serving(role(entry={"spec": {**mapping(pod()["spec"]), "schedulerName": "x"}}))),
    (serving(), serving(role(workerTemplate=pod("other:1")))),
    (plugins(labels(target="All")), plugins(labels())),
    (plugins(labels(target="Entry")), plugins(labels())),
    (plugins(labels({"a": 1, "b": 2})), plugins(labels({"b": 2, "a": 1}))),
    (plugins(labels({"a": 1})), plugins(labels({"a": 1.0}))),
    (plugins(labels(None)), plugins({"name": "labels", "type": "BuiltIn"})),
    (plugins(labels(roles=["prefill", "decode"])), plugins(labels(roles=["decode", "prefill", "decode"]))),
]  # fmt: skip

DIFFERENT: list[tuple[Object, Object]] = [
    (serving(), serving(schedulerName="")),
    (serving(), serving(role(entry=pod(env=[{"name": "SIZE", "value": "x"}])))),
    (serving(BUSY), serving({**BUSY, "workerReplicas": 3})),
    (serving(BUSY), serving({**BUSY, "workerTemplate": pod("worker:2")})),
    (plugins(labels({})), plugins(labels(None))),
    (plugins(labels({"a": 1})), plugins(labels({"a": True}))),
    (plugins(labels({"a": 1})), plugins(labels({"a": "1"}))),
    (plugins(labels({"a": [1, 2]})), plugins(labels({"a": [2, 1]}))),
    (plugins(labels({"a": 9007199254740993})), plugins(labels({"a": 9007199254740992}))),
    (plugins(labels({"a": 1}), {"name": "b"}), plugins({"name": "b"}, labels({"a": 1}))),
]  # fmt: skip


@pytest.mark.parametrize(("one", "other"), SAME)
def test_equivalent_specs_have_the_same_revision(one: Object, other: Object) -> None:
    assert form(one) == form(other)


@pytest.mark.parametrize(("one", "other"), DIFFERENT)
def test_different_specs_have_different_revisions_and_a_diff(one: Object, other: Object) -> None:
    assert form(one) != form(other)
    assert KIND.impact(accepted(one), accepted(other)).changes


def test_unknown_fields_distinguish_recorded_revisions() -> None:
    texts = [source_text(value) for value in (serving(), serving(turbo=1), serving(turbo=True))]
    assert len({canonical_bytes(KIND.canonical(text)) for text in texts}) == 3


@pytest.mark.parametrize(
    ("old", "new", "roles"),
    [
        (plugins(labels(1, roles=["prefill"])), plugins(labels(2, roles=["prefill"])), {"prefill"}),
        (plugins(labels(1, roles=["prefill"])), plugins(labels(1, roles=["prefill", "decode"])), {"decode"}),
        (plugins(labels(1, target="Worker")), plugins(labels(2, target="Worker")), set()),
        (plugins(), plugins(labels(1)), {"prefill", "decode"}),
        (serving(PREFILL, DECODE), serving(PREFILL, role("decode", pod("engine:3"))), {"decode"}),
    ],
)  # fmt: skip
def test_a_change_reaches_the_roles_that_it_concerns(old: Object, new: Object, roles: set[str]) -> None:
    assert changed_roles(old, new) == roles


def test_the_text_keeps_order_spelling_and_absence() -> None:
    entry = pod(resources={"limits": {"memory": "1024Mi", "cpu": "1000m"}}, env=[])
    spec = accepted(serving(DECODE, role("prefill", entry, replicas=2), rolloutStrategy=rolling(partition=1)))
    assert list(spec.text) == ["apiVersion", "kind", "spec"]
    assert spec.text["spec"] == {"template": {"roles": [DECODE, role("prefill", entry)]}}


@pytest.mark.slow
def test_16_canonical_form_is_independent_of_the_hash_seed() -> None:
    value = serving(PREFILL, DECODE, plugins=[labels({"a": 1, "b": {"c": 2, "d": None}})])
    program = (
        "import sys; from tests.workloads.modelserving.test_revision import form;"
        f"sys.stdout.buffer.write(form({value!r}))"
    )
    seen = {
        subprocess.run(
            [sys.executable, "-c", program],
            env={**os.environ, "PYTHONHASHSEED": str(seed)},
            capture_output=True,
            check=True,
        ).stdout
        for seed in (1, 2, 3)
    }
    assert seen == {form(value)}


def test_76_unknown_top_level_key_is_not_part_of_the_revision() -> None:
    spec = accepted({**serving(), "x-env": {"a": 1}, "status": {"replicas": 1}})
    assert spec.text.keys() == {"apiVersion", "kind", "spec"}
    assert spec.text == accepted(serving()).text
    assert [warning.path for warning in spec.warnings if warning.code == "UNKNOWN_FIELD"] == ["x-env"]


def test_76_unknown_top_level_key_in_a_recorded_revision_is_ignored() -> None:
    text = accepted(serving()).text
    assert canonical_bytes(KIND.canonical({**text, "x-env": [1]})) == canonical_bytes(KIND.canonical(text))
