"""`History`: lookup by content, numbering, name collisions, pruning, and the pod labels of a new revision.

A case number in a test's name refers to a folder of the shared test data.
"""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING as KIND
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import (
    REVISION_LABEL,
    ROLE_LABEL,
    History,
    build_pod_labels,
    unused_revision_id,
)
from gitops_rollout.workloads.revisions.identity import revision_digest, revision_id
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from tests.workloads.modelserving.manifests import accepted, pod, role, serving


def text(image: str = "engine:1", other: str = "router:1") -> Object:
    return accepted(serving(role(entry=pod(image)), role("router", entry=pod(other)))).text


def revision(
    image: str = "engine:1", number: int = 1, name: str = "", injection: Injection = NO_INJECTION
) -> Revision:
    full = revision_digest(KIND.canonical(text(image)))
    return Revision(name or revision_id(full), full, number, text(image), injection, "c0ffee")


def history(*revisions: Revision) -> History:
    result = History()
    for entry in revisions:
        result = result.record(entry)
    return result


TWELVE = history(*[revision(f"engine:{number}", number, f"r{number}") for number in range(1, 13)])


def id_numbers(revisions: History) -> list[int]:
    return [int(entry.id[1:]) for entry in revisions]


def test_a_revision_is_found_however_it_is_spelled() -> None:
    respelled = text()
    respelled["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["volumes"] = []  # type: ignore[index,call-overload]
    assert history(revision()).find_equal(KIND, respelled) == revision()
    assert history(revision()).find_equal(KIND, text("engine:2")) is None


def test_of_equal_revisions_the_newest_is_found() -> None:
    twice = history(revision(name="ra"), revision(number=2, name="rb"))
    match = twice.find_equal(KIND, text())
    assert match is not None
    assert match.id == "rb"


def test_next_number_starts_at_one_and_exceeds_all_others() -> None:
    assert History().next_number == 1
    assert TWELVE.next_number == 13
    assert TWELVE.with_newest("r3").next_number == 14


def test_case_36_an_older_revision_comes_back_under_the_next_number() -> None:
    raised = TWELVE.with_newest("r3")
    assert (id_numbers(raised)[-1], raised["r3"].number, len(list(raised))) == (3, 13, 12)
    assert raised["r3"].text == TWELVE["r3"].text


def test_the_newest_revision_keeps_its_number() -> None:
    assert TWELVE.with_newest("r12") == TWELVE


def test_unknown_id_gives_none_or_key_error() -> None:
    assert TWELVE.get("r99") is None
    with pytest.raises(KeyError):
        TWELVE["r99"]


@pytest.mark.parametrize("collisions", [0, 1, 2, 3])
def test_case_35_colliding_id_is_skipped_deterministically(collisions: int) -> None:
    full = revision_digest(KIND.canonical(text()))
    taken = history(*[revision(f"other:{n}", n + 1, revision_id(full, n)) for n in range(collisions)])
    assert unused_revision_id(taken, full) == unused_revision_id(taken, full) == revision_id(full, collisions)
    assert list(taken.record(revision(number=9, name=unused_revision_id(taken, full))))[:-1] == list(taken)


def test_a_name_is_r_and_ten_hex_and_collisions_give_others() -> None:
    full = revision_digest(KIND.canonical(text()))
    ids = {revision_id(full, number) for number in range(20)}
    assert len(ids) == 20
    assert all(len(name) == 11 and name[0] == "r" and int(name[1:], 16) >= 0 for name in ids)


def test_case_39_the_limit_counts_only_what_is_not_live() -> None:
    assert id_numbers(TWELVE.pruned({"r2", "r9", "r12"}, 3)) == [2, 8, 9, 10, 11, 12]


def test_case_39_a_limit_of_zero_keeps_what_is_live() -> None:
    assert id_numbers(TWELVE.pruned({"r2", "r9", "r12"}, 0)) == [2, 9, 12]


@given(live=st.sets(st.integers(1, 12)), limit=st.integers(0, 15))
def test_nothing_live_is_ever_pruned_and_the_oldest_go_first(live: set[int], limit: int) -> None:
    kept = id_numbers(TWELVE.pruned({f"r{number}" for number in live}, limit))
    rest = [number for number in range(1, 13) if number not in live]
    assert kept == sorted([*live, *rest[max(0, len(rest) - limit) :]])


def test_whole_workload_update_labels_all_pods_with_the_revision() -> None:
    assert build_pod_labels(KIND, revision(), text("engine:2"), "rnew") == Injection(
        {"*": {REVISION_LABEL: "rnew"}}
    )


def test_role_update_labels_only_changed_roles() -> None:
    labels = build_pod_labels(KIND, revision(), text("engine:2"), None).labels
    assert list(labels) == ["decode"]
    assert list(labels["decode"]) == [ROLE_LABEL]


@pytest.mark.parametrize("stable", [Injection({"*": {"a": "1"}}), Injection({"router": {"a": "1"}})])
def test_role_update_keeps_the_stable_labels_on_unchanged_roles(stable: Injection) -> None:
    assert build_pod_labels(KIND, revision(injection=stable), text("engine:2"), None).labels["router"] == {
        "a": "1"
    }


def test_by_role_equal_roles_of_two_revisions_carry_the_same_label() -> None:
    second, third = (
        build_pod_labels(KIND, revision(), text("engine:2", other), None)
        for other in ("router:1", "router:2")
    )
    assert second.labels["decode"] == third.labels["decode"]
