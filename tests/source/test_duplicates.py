"""An object that is defined twice is refused, and so are two workload kinds with the same name."""

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.problems import Problem
from gitops_rollout.source.classify.classification import ParseOptions
from gitops_rollout.source.duplicates import group_documents
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.registry import KINDS
from tests.source.source_repo import SourceRepo, codes, config, key, serving


@pytest.mark.parametrize("paths", [("specs/a.yaml", "specs/b.yaml"), ("specs/z/b.yaml", "specs/c.yml")])
def test_a_spec_in_two_files_is_refused_in_both_with_both_places(
    repo: SourceRepo, paths: tuple[str, str]
) -> None:
    first, second = paths
    repo.write(
        {first: serving("a"), second: serving("a", image="engine:2"), "specs/x.yaml": serving("a", "batch")}
    )
    source = repo.read()
    assert (set(source.specs), set(source.refused)) == ({key("a", "batch")}, {key("a")})
    assert codes(source) == [(path, "DUPLICATE") for path in sorted(paths)]
    assert all(path in problem.message for path in paths for problem in source.problems)
    assert not source.partly_unreadable


def test_the_default_namespace_counts_when_places_are_compared(repo: SourceRepo) -> None:
    bare = serving("a").replace("  namespace: serving\n", "")
    repo.write({"specs/a.yaml": serving("a"), "specs/b.yaml": bare})
    assert set(repo.read().refused) == {key("a")}


def test_an_invalid_spec_and_its_valid_duplicate_are_both_refused(repo: SourceRepo) -> None:
    broken = serving("a").replace("replicas: 2", "replicas: yes")
    repo.write({"specs/a.yaml": serving("a"), "specs/b.yaml": broken})
    source = repo.read()
    assert (len(source.specs), set(source.refused)) == (0, {key("a")})


def test_a_passthrough_object_in_two_files_is_held_and_not_published(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": config("a"), "specs/b.yaml": config("a"), "specs/c.yaml": config("c")})
    source = repo.read()
    assert set(source.passthrough) == {ObjectKey("serving", "", "ConfigMap", "c")}
    assert source.refused_objects == {ObjectKey("serving", "", "ConfigMap", "a")}


def test_versions_of_one_kind_are_one_object(repo: SourceRepo) -> None:
    route = "apiVersion: gateway.networking.k8s.io/{}\nkind: HTTPRoute\nmetadata: {{name: a}}\n"
    repo.write({"specs/a.yaml": route.format("v1"), "specs/b.yaml": route.format("v1beta1")})
    assert [code for _, code in codes(repo.read())] == ["DUPLICATE", "DUPLICATE"]


def spec(kind: str, name: str, file: str) -> SourceItem:
    return SourceItem(ItemCategory.SPEC, 1, "group.example", kind, "serving", name, file)


def test_two_kinds_with_one_name_in_one_namespace_are_both_refused() -> None:
    items = [spec("One", "a", "a.yaml"), spec("Two", "a", "b.yaml"), spec("Two", "b", "c.yaml")]
    compared = group_documents(items, ParseOptions(KINDS))
    assert [item.name for item in compared.specs.values()] == ["b"]
    problems: list[Problem] = [
        problem for refusals in compared.refused_workloads.values() for problem in refusals
    ]
    assert {problem.code for problem in problems} == {"NAME_SHARED"}
    assert all("a.yaml" in problem.message and "b.yaml" in problem.message for problem in problems)


items = st.builds(
    spec,
    st.sampled_from(["One", "Two"]),
    st.sampled_from("ab"),
    st.sampled_from(["a.yaml", "b.yaml", "c.yaml"]),
)


@given(st.lists(items, max_size=6), st.randoms(use_true_random=False))
def test_the_order_of_reading_decides_nothing(found: list[SourceItem], random: Random) -> None:
    shuffled = random.sample(found, len(found))
    first, second = (
        group_documents(found, ParseOptions(KINDS)),
        group_documents(shuffled, ParseOptions(KINDS)),
    )
    assert (first.specs, first.refused_workloads) == (second.specs, second.refused_workloads)


@given(st.lists(items, max_size=6))
def test_every_spec_is_accepted_or_refused_and_no_name_is_accepted_twice(found: list[SourceItem]) -> None:
    compared = group_documents(found, ParseOptions(KINDS))
    assert {(key.kind, key.name) for key in (*compared.specs, *compared.refused_workloads)} == {
        (item.kind, item.name) for item in found
    }
    assert len({key.name for key in compared.specs}) == len(compared.specs)
