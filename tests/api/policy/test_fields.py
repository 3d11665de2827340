"""Every field that a user can write reaches the policy and the rollout file.

The values come from the CRD's schema, so a new number, duration, flag or choice is tested without an edit.
"""

import json

import pytest

from gitops_rollout.api.policy.fields import Ranking, Weaker
from gitops_rollout.api.policy.merge import PolicySelection, merge_policy
from gitops_rollout.api.policy.parsing import read_rollout
from gitops_rollout.api.policy.policy import (
    DOCUMENT_FIELDS,
    POLICY_FIELDS,
    TIMEOUT_FIELDS,
    Policy,
    PolicySpec,
)
from gitops_rollout.api.policy.weakening import find_weakenings
from tests.api.policy.field_values import EXAMPLES, NOT_MERGED, PROPERTIES, values_of


def merged(**spec):
    document = {"metadata": {"name": "own"}, "spec": {"workload": "ms/chat", "proof": "Cluster", **spec}}
    rollout, problems = read_rollout(document, "serving", {"ms": "ModelServing"})
    assert problems == ()
    return merge_policy(PolicySelection(rollout=rollout), {}).policy


def test_every_field_of_the_schema_is_merged():
    assert {field.key for field in DOCUMENT_FIELDS.values()} == PROPERTIES.keys() - NOT_MERGED - {"renames"}


def test_every_stored_field_declares_what_weakens_it():
    assert [name for name, field in {**POLICY_FIELDS, **TIMEOUT_FIELDS}.items() if field.weaker is None] == []


@pytest.mark.parametrize("name", sorted(PROPERTIES.keys() - NOT_MERGED))
def test_each_written_value_gives_its_own_policy_and_survives_storing(name):
    values = values_of(name)
    policies = {merged(**{name: value}) for value in values}
    assert len(policies) == len(values)
    assert policies != {merged()}
    for policy in policies:
        assert Policy.from_json(json.loads(json.dumps(policy.to_json()))) == policy


@pytest.mark.parametrize("name", [f.key for f in POLICY_FIELDS.values() if f.key not in NOT_MERGED])
def test_a_field_weakens_the_policy_only_if_it_is_declared_to(name):
    (field,) = (field for field in POLICY_FIELDS.values() if field.key == name)
    policies = [merged(), *(merged(**{name: value}) for value in values_of(name))]
    found = [find_weakenings(policies, policy, {}) for policy in policies]
    # The steps inherit the soak, and Recreate sets the capacity.
    assert any(found) == (field.weaker is not Weaker.NEVER or name in ("soak", "strategy"))


def test_a_ranking_has_every_choice():
    for field in POLICY_FIELDS.values():
        if isinstance(field.weaker, Ranking):
            assert sorted(field.weaker.choices) == sorted(values_of(field.key))


def test_a_written_default_differs_from_an_omitted_or_null_field():
    policy = merged(
        rollbackWindow=3, parking=None, renamesGraph="Accepted", steps=[{"replicas": "100%", "soak": 0}]
    )
    assert policy.model_fields_set == {"proof", "rollback_window", "renames", "steps"}
    assert policy.steps[0].model_fields_set == {"replicas", "soak"}
    assert merge_policy(PolicySelection(observed=True), {}).policy.model_fields_set == set()
    assert Policy.from_json(policy.to_json()).model_fields_set == set()


@pytest.mark.parametrize(
    ("written", "omitted"),
    [({"suspend": False}, {}), ({"steps": [{"replicas": "100%", "soak": 0}]}, {"steps": ["100%"]})],
)
def test_caches_tell_a_written_default_from_an_omitted_field(written, omitted):
    first, second = map(PolicySpec.model_validate, (written, omitted))
    assert first != second
    assert repr(first) != repr(second)


def test_stored_keys_keep_their_order():
    order = (
        "steps soak proof suspend deletion revisionHistoryLimit onNewRevision replicasFrom rollbackWindow "
        "timeouts windows strategy renamesGraph capacity releaseGroups compatibility retireDelay parking "
        "routerPolicy failureThreshold"
    )
    policy = merged(**{name: values_of(name)[-1] for name in sorted(order.split())})
    assert " ".join(policy.to_json()) == f"{order} cleanup"


def test_weakenings_keep_their_order():
    old = merged(deletion="Keep", windows=EXAMPLES["windows"][0], parking=True, retireDelay="5m", soak="1h")
    new = merged(
        proof="Manual",
        capacity={"maxUnavailable": 1},
        failureThreshold=4,
        rollbackWindow=5,
        timeouts={"drain": "1m", "rollback": "1m", "progress": "2h", "settle": "1s"},
    )
    assert find_weakenings([new], old, {}) == ()
    assert find_weakenings([old], new, {}) == (
        "soak 1h → 0s",
        "proof Cluster → Manual",
        "deletion Keep → Gate",
        "windows removed",
        "parking removed",
        "capacity.maxUnavailable 0 → 1",
        "failureThreshold 3 → 4",
        "rollbackWindow 3 → 5",
        "timeouts.progress 1h → 2h",
        "timeouts.settle 10s → 1s",
        "timeouts.drain 10m → 1m",
        "retireDelay 5m → 0s",
    )
