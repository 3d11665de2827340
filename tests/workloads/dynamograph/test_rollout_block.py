"""Validation of `spec.rollout`, the proposed Dynamo field for partitions, release groups and contracts."""

import pytest

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    annotated,
    checked,
    component,
    frontend,
    graph,
    refused,
    warned,
)

PATH = "spec.rollout"
PAIR = (component("prefill", "prefill"), component("decode", "decode", replicas=4))


def with_rollout(**rollout: Json) -> Object:
    """Build a graph of router, prefill and decode (4 replicas) with this `spec.rollout`."""
    return graph(frontend(), *PAIR, rollout={**rollout})


def with_entries(*written: Json) -> Object:
    return with_rollout(components=[*written])


def with_release_groups(*written: list[Json]) -> Object:
    named: list[Json] = [{"name": f"g{at}", "components": members} for at, members in enumerate(written)]
    return with_rollout(releaseGroups=named)


def with_partition(partition: Json) -> Object:
    return with_entries({"name": "decode", "partition": partition})


CONTRACT: Json = {"edge": ["prefill", "decode"], "contract": "nixl/0.7"}
PARTED: Json = {"name": "g", "components": ["router", "decode"]}
MULTI = component("decode", multinode={"nodeCount": 2})

REFUSALS: list[tuple[Object, str, str]] = [
    (with_entries({"partition": 1}), "components[0].name", "REQUIRED"),
    (with_entries({"name": "ghost"}), "components[0].name", "UNKNOWN_COMPONENT"),
    (with_entries({"name": "Decode"}), "components[0].name", "UNKNOWN_COMPONENT"),
    (with_entries({"name": "decode"}, {"name": "decode"}), "components[1].name", "DUPLICATE_NAME"),
    (with_partition(5), "components[0].partition", "RANGE"),
    (with_partition(-1), "components[0].partition", "RANGE"),
    (with_partition("50%"), "components[0].partition", "TYPE"),
    (with_partition("2"), "components[0].partition", "TYPE"),
    (with_partition(1.5), "components[0].partition", "TYPE"),
    (with_partition(True), "components[0].partition", "TYPE"),
    (with_entries({"name": "decode", "paused": "yes"}), "components[0].paused", "TYPE"),
    (
        graph(MULTI, rollout={"components": [{"name": "decode", "partition": 1}]}),
        "components[0].partition",
        "STRATEGY",
    ),
    (
        graph(
            component(),
            annotations={"nvidia.com/deployment-strategy": "Recreate"},
            rollout={"components": [{"name": "decode", "partition": 1}]},
        ),
        "components[0].partition",
        "STRATEGY",
    ),
    (with_release_groups([]), "releaseGroups[0].components", "REQUIRED"),
    (
        with_release_groups(["ghost", "prefill", "decode"]),
        "releaseGroups[0].components[0]",
        "UNKNOWN_COMPONENT",
    ),
    (with_release_groups(["router", "router"]), "releaseGroups[0].components[1]", "OVERLAP"),
    (
        with_release_groups(["prefill", "decode", "router"], ["router"]),
        "releaseGroups[1].components[0]",
        "OVERLAP",
    ),
    (with_release_groups(["router", "decode"]), "releaseGroups[0].components", "PARTED"),
    (with_rollout(releaseGroups=[{"components": ["router"]}]), "releaseGroups[0].name", "REQUIRED"),
    (
        with_rollout(releaseGroups=[{"name": "g", "components": ["router"], "revisionAffinity": "maybe"}]),
        "releaseGroups[0].revisionAffinity",
        "ENUM",
    ),
    (
        with_rollout(releaseGroups=[PARTED], compatibility=[{"edge": ["router", "worker"], "contract": "x"}]),
        "releaseGroups[0].components",
        "PARTED",
    ),
    (
        with_rollout(compatibility=[{"edge": ["prefill"], "contract": "x"}]),
        "compatibility[0].edge",
        "REQUIRED",
    ),
    (with_rollout(compatibility=[{"edge": ["prefill", "decode"]}]), "compatibility[0].contract", "REQUIRED"),
    (
        with_rollout(compatibility=[{"edge": ["prefill", "ghost"], "contract": "x"}]),
        "compatibility[0].edge[1]",
        "UNKNOWN_COMPONENT",
    ),
]


@pytest.mark.parametrize(("value", "path", "code"), REFUSALS, ids=[f"{r[1]}:{r[2]}" for r in REFUSALS])
def test_invalid_rollout_block_is_refused_with_its_path(value: Object, path: str, code: str) -> None:
    assert refused(value) == [(f"{PATH}.{path}", code)]


@pytest.mark.parametrize(
    ("value", "path"),
    [
        (with_rollout(partitions={"decode": 2}), "partitions"),
        (with_entries({"name": "decode", "partitions": 2}), "components[0].partitions"),
        (
            with_rollout(releaseGroups=[{"name": "g", "components": ["router"], "affinity": "x"}]),
            "releaseGroups[0].affinity",
        ),
    ],
)
def test_unknown_field_is_refused_without_an_extra_warning(value: Object, path: str) -> None:
    assert refused(value) == [(f"{PATH}.{path}", "UNKNOWN_FIELD")]
    assert checked(value).warnings == ()


def test_revision_affinity_warns_under_the_whole_strategy() -> None:
    group: Json = {"name": "g", "components": ["prefill", "decode"], "revisionAffinity": "required"}
    value = with_rollout(releaseGroups=[group])
    assert warned(value) == [(f"{PATH}.releaseGroups[0].revisionAffinity", "AFFINITY_NOT_KEPT")]
    (warning,) = checked(value).warnings
    heeds = [
        DYNAMO_GRAPH.under(strategy).warning_applies(warning)
        for strategy in (None, Strategy.WHOLE, Strategy.NEW_GRAPH)
    ]
    assert heeds == [True, True, False]


def test_component_rolling_update_annotation_is_published_unchanged() -> None:
    value = annotated(graph(), dgd_component_rolling_update="decode=paused", dgd_spec="{}")
    assert [path for path, _ in warned(value)] == ["metadata.annotations[nvidia.com/dgd-spec]"]
    assert at(accepted(value).controls, "metadata", "annotations") == {
        "nvidia.com/dgd-component-rolling-update": "decode=paused"
    }


@pytest.mark.parametrize(
    "value",
    [
        with_release_groups(["router"], ["prefill", "decode"]),
        with_release_groups(["router"]),
        with_rollout(releaseGroups=[PARTED], compatibility=[CONTRACT]),
        with_entries({"name": "decode", "partition": 0}),
        graph(frontend(), component(), rollout={"releaseGroups": [PARTED]}),
    ],
)
def test_valid_rollout_block_has_no_warnings(value: Object) -> None:
    assert warned(value) == []


def test_partition_and_pause_warn_that_they_hold_the_whole_graph() -> None:
    value = with_entries({"name": "decode", "partition": 4}, {"name": "prefill", "paused": True})
    assert warned(value) == [
        (f"{PATH}.components[0].partition", "HOLDS_WHOLE_GRAPH"),
        (f"{PATH}.components[1].paused", "HOLDS_WHOLE_GRAPH"),
    ]


def test_rollout_block_is_validated_in_v1alpha1_too() -> None:
    rollout: Object = {"components": [{"name": "decode", "partition": 2}]}
    assert refused(alpha_graph(rollout=rollout)) == [(f"{PATH}.components[0].partition", "RANGE")]
