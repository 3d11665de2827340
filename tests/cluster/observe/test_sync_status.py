"""Test the comparison of a published object with its live counterpart."""

from copy import deepcopy
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.cluster.observe.fields.drift import differences
from gitops_rollout.cluster.observe.fields.managers import managers_of
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.sync_status import (
    SYNCED,
    compare_with_live,
    sync_status_of,
    unknown_sync_status,
    unpruned_statuses,
    worst_sync_status,
)
from gitops_rollout.planner.state.facts import Answer
from tests.drawn import drawn

SCALARS = st.none() | st.booleans() | st.integers() | st.text(max_size=4)
JSON = st.recursive(
    SCALARS,
    lambda children: (
        st.lists(children, max_size=3) | st.dictionaries(st.text(max_size=3), children, max_size=3)
    ),
    max_leaves=12,
)


def published(seq: int = 7, replicas: int = 4) -> Any:
    """Build a workload as the output branch has it."""
    roles = [{"name": "decode", "image": "engine:a"}]
    return {
        "apiVersion": "workload.serving.volcano.sh/v1alpha1",
        "kind": "ModelServing",
        "metadata": {"name": "chat", "annotations": {"gitops-rollout.io/seq": str(seq)}},
        "spec": {"replicas": replicas, "roles": roles},
    }


def live(**changes: Any) -> Any:
    """Build the same workload with the fields that the API server and other tools add."""
    value = deepcopy(published())
    value["metadata"] |= {"generation": 3, "annotations": {"argocd": "tracks", **seq_annotation(7)}}
    value["spec"] |= {"schedulerName": "volcano", **changes}
    value["status"] = {"observedGeneration": 3}
    return value


def seq_annotation(seq: int) -> dict[str, str]:
    return {"gitops-rollout.io/seq": str(seq)}


def test_fields_added_by_others_are_not_drift() -> None:
    assert compare_with_live(published(), live()) == SYNCED


def live_terminating() -> Any:
    value = live()
    value["metadata"]["deletionTimestamp"] = "2026-12-10T00:00:00Z"
    return value


def live_with_seq(seq: int | None) -> Any:
    value = live()
    value["metadata"]["annotations"] = seq_annotation(seq) if seq is not None else {}
    return value


def live_not_yet_observed() -> Any:
    value = live()
    value["status"]["observedGeneration"] = 2
    return value


@pytest.mark.parametrize(
    ("found", "reason", "said"),
    [
        (None, "WaitingForSync", "ModelServing/chat is not in the cluster"),
        (live_terminating(), "Leaving", "ModelServing/chat is being deleted"),
        (
            live_with_seq(5),
            "WaitingForSync",
            "holds change 5 of ModelServing/chat, and change 7 is published",
        ),
        (live_with_seq(9), "Ahead", "holds change 9 of ModelServing/chat, and the branch change 7"),
        (live_with_seq(None), "NotOurs", "was not applied from the output"),
        (live(replicas=2), "Drifted", "ModelServing/chat: spec.replicas is 2 and not 4"),
        (live(roles=[]), "Drifted", "ModelServing/chat: spec.roles is something else"),
        (live_not_yet_observed(), "NotTakenUp", "has not observed its newest spec"),
    ],
)
def test_each_kind_of_mismatch_has_its_reason_and_message(found: Any, reason: str, said: str) -> None:
    status = compare_with_live(published(), found)
    assert (status.answer, status.reason) == (Answer.NO, reason)
    assert said in status.message


@pytest.mark.parametrize(("application", "has_remedy"), [("rollouts.others", True), ("models", False)])
def test_object_that_argo_cd_has_synced_from_others_gets_the_command_that_moves_it(application, has_remedy):
    found = live_with_seq(None)
    found["metadata"]["namespace"] = "serving"
    found["metadata"]["annotations"] = {"argocd.argoproj.io/tracking-id": f"{application}:chat"}
    command = "kubectl annotate modelserving chat -n serving argocd.argoproj.io/tracking-id-"
    assert (command in compare_with_live(published(), found).message) == has_remedy


def test_live_string_values_never_appear_in_messages() -> None:
    found = live(roles=[{"name": "decode", "image": "token-of-somebody"}])
    assert (
        compare_with_live(published(), found).message
        == "ModelServing/chat: spec.roles[0].image is something else"
    )


def test_out_of_sync_outranks_unknown_which_outranks_synced() -> None:
    no = compare_with_live(published(), None)
    assert worst_sync_status([SYNCED, unknown_sync_status("it sleeps"), SYNCED]).reason == "Unknown"
    assert worst_sync_status([SYNCED, unknown_sync_status("it sleeps"), no]) == no
    other = compare_with_live(published(), live_terminating())
    assert (
        worst_sync_status([no, SYNCED, no, other]).message
        == "ModelServing/chat is not in the cluster, and 1 more"
    )


@given(value=JSON)
@drawn(60)
def test_nothing_differs_from_itself(value: Any) -> None:
    assert list(differences(value, deepcopy(value))) == []


@given(value=st.dictionaries(st.text(max_size=3), JSON), more=st.dictionaries(st.text(min_size=4), JSON))
@drawn(60)
def test_extra_keys_in_a_live_mapping_are_ignored(value: Any, more: Any) -> None:
    assert list(differences(value, {**more, **value})) == []


def managed_fields_entry(manager: str, fields: Any, time: str = "2026-12-10T00:00:00Z") -> Any:
    return {"manager": manager, "time": time, "fieldsV1": {"f:spec": fields}}


@pytest.mark.parametrize(
    "fields",
    [
        {"f:roles": {}},
        {"f:roles": {".": {}, 'k:{"name":"decode"}': {".": {}, "f:image": {}}}},
        {"f:roles": {"i:0": {"f:image": {}}}},
    ],
)
def test_the_manager_of_a_field_is_found_however_its_list_is_owned(fields: Any) -> None:
    found = live()
    found["metadata"]["managedFields"] = [
        managed_fields_entry("flux", {"f:replicas": {}}),
        managed_fields_entry("kubectl-edit", fields),
    ]
    assert managers_of(found, ("spec", "roles", 0, "image")) == ("kubectl-edit",)
    assert managers_of(found, ("spec", "paused")) == ()


def test_the_most_recent_field_manager_is_listed_first() -> None:
    found = live(replicas=2)
    both: Any = {"f:replicas": {}}
    found["metadata"]["managedFields"] = [
        managed_fields_entry("flux", both, "2026-12-10T00:00:00Z"),
        managed_fields_entry("kubectl-scale", both, "2026-12-10T01:00:00Z"),
    ]
    assert compare_with_live(published(), found).message.endswith(
        "is 2 and not 4, written by kubectl-scale and flux"
    )


def test_prune_protection_that_is_not_synced_yet_is_no_edit_in_the_cluster() -> None:
    def copy(options: str) -> Any:
        annotations = {"argocd.argoproj.io/sync-options": options}
        return {"kind": "ConfigMap", "metadata": {"name": "engine-1", "annotations": annotations}}

    assert (
        compare_with_live(copy("Prune=false,Delete=false"), copy("Delete=false")).reason == "WaitingForSync"
    )


@pytest.mark.parametrize("is_forbidden", [False, True])
def test_status_of_several_objects_tells_a_missing_permission_from_an_outage(is_forbidden: bool) -> None:
    failed = Unreadable("cannot read it", is_forbidden)
    for status in (sync_status_of(published(), failed), *unpruned_statuses(failed)):
        finding = worst_sync_status([SYNCED, status]).finding
        assert (finding.answer, finding.is_forbidden) == (Answer.UNKNOWN, is_forbidden)
