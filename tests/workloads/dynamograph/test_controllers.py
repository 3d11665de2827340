"""Which operator modes (managed, Grove, LWS) may run a graph, and how that affects validation.

The graph's annotations take precedence over the `dynamo` setting. Without either, every mode that fits the
graph is possible.
"""

import pytest

from gitops_rollout.api.controllers import Dynamo, parse_dynamo_mode
from gitops_rollout.workloads.dynamograph.controllers import CONTROLLERS, possible_controllers
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from tests.workloads.dynamograph.manifests import accepted, annotated, component, graph


@pytest.mark.parametrize(
    ("several", "annotation", "told", "ways"),
    [
        (False, {}, None, "managed"),
        (True, {}, None, "lws grove"),
        (True, {"enable_grove": "false"}, None, "lws"),
        (True, {"enable_grove": "true"}, None, "grove"),
        (False, {"workload_provider": "grove"}, Dynamo.LWS, "grove"),
        (True, {"workload_provider": "component"}, Dynamo.GROVE, "lws"),
        (True, {}, Dynamo.MANAGED, "lws"),
        (False, {}, Dynamo.LWS, "managed"),
        (False, {}, Dynamo.GROVE, "grove"),
        (False, {"enable_grove": "false"}, Dynamo.GROVE, "managed"),
        (True, {}, Dynamo.PROPOSAL, "proposal"),
    ],
)
def test_annotations_select_the_operator_mode_before_the_settings(
    several: bool, annotation: dict[str, str], told: Dynamo | None, ways: str
) -> None:
    worker = component(multinode={"nodeCount": 2}) if several else component()
    spec = accepted(annotated(graph(worker), **annotation))
    assert (
        " ".join(controller.mode for controller in possible_controllers(told, spec.text, spec.controls))
        == ways
    )


def test_every_operator_mode_has_a_controller_entry() -> None:
    assert [*CONTROLLERS] == [*Dynamo]
    assert all(row.mode is way for way, row in CONTROLLERS.items())


def test_unknown_mode_is_refused_with_the_list_of_modes() -> None:
    with pytest.raises(ValueError, match="managed, grove, lws, proposal"):
        parse_dynamo_mode("argo")


@pytest.mark.parametrize(
    ("annotation", "told", "found"),
    [
        ({}, None, "warned"),
        ({}, Dynamo.GROVE, ""),
        ({}, Dynamo.MANAGED, "refused"),
        ({"enable_grove": "false"}, None, "refused"),
        ({"workload_provider": "grove"}, Dynamo.LWS, ""),
    ],
)
def test_a_field_of_grove_is_refused_where_grove_does_not_run_the_graph(
    annotation: dict[str, str], told: Dynamo | None, found: str
) -> None:
    value = annotated(graph(priorityClassName="high"), **annotation)
    checked = DynamoGraphKind(told).check(value, "serving")
    codes = {"refused": checked.problems, "warned": checked.warnings}
    assert [
        outcome for outcome in codes if any(p.code == "GROVE_ONLY" for p in codes[outcome])
    ] == found.split()


def test_long_name_is_accepted_when_the_settings_rule_out_grove() -> None:
    value = graph(component("d" * 40, multinode={"nodeCount": 2}))
    assert [bool(DynamoGraphKind(mode).check(value, "serving").problems) for mode in (None, Dynamo.LWS)] == [
        True,
        False,
    ]


@pytest.mark.parametrize(
    ("length", "annotations", "mode", "errors", "warnings"),
    [
        (47, {}, Dynamo.MANAGED, [], []),
        (48, {}, Dynamo.MANAGED, ["NAME_TOO_LONG"], []),
        (48, {"nvidia.com/enable-grove": "False"}, Dynamo.GROVE, ["NAME_TOO_LONG"], []),
        (48, {}, None, [], ["GROVE_ONLY"]),
        (56, {}, Dynamo.GROVE, [], []),
        (56, {"nvidia.com/enable-grove": "true"}, Dynamo.GROVE, [], []),
        (57, {}, Dynamo.GROVE, ["NAME_TOO_LONG"], []),
    ],
)
def test_a_workers_hash_counts_against_its_name_only_without_grove(
    length, annotations, mode, errors, warnings
):
    value = graph(component()) | {"metadata": {"name": "g" * length, "annotations": annotations}}
    checked = DynamoGraphKind(mode).check(value, "ml")
    assert [[each.code for each in found] for found in (checked.problems, checked.warnings)] == [
        errors,
        warnings,
    ]


@pytest.mark.parametrize(
    ("mode", "is_refused"), [(Dynamo.GROVE, True), (Dynamo.MANAGED, False), (None, False)]
)
def test_groves_limit_on_a_single_node_component_applies_only_under_grove(mode, is_refused):
    assert bool(DynamoGraphKind(mode).check(graph(component("d" * 42)), "ml").problems) == is_refused


@pytest.mark.parametrize(
    ("annotations", "mode", "outcome"),
    [
        ({"workload_provider": "component"}, Dynamo.GROVE, "refused"),
        ({"workload_provider": "component", "enable_grove": "false"}, Dynamo.GROVE, ""),
        ({"workload_provider": "component"}, Dynamo.LWS, ""),
        ({"workload_provider": "component"}, None, "warned"),
        ({"workload_provider": "grove"}, Dynamo.MANAGED, "refused"),
        ({"workload_provider": "grove", "enable_grove": "false"}, None, "refused"),
        ({"workload_provider": "grove"}, None, ""),
        ({"workload_provider": "disaggregatedset"}, Dynamo.LWS, "refused"),
    ],
)
def test_a_written_provider_must_be_the_one_that_the_operator_chooses(annotations, mode, outcome):
    checked = DynamoGraphKind(mode).check(annotated(graph(), **annotations), "serving")
    assert ("refused" if checked.problems else "warned" if checked.warnings else "") == outcome


@pytest.mark.parametrize(("mode", "is_refused"), [(Dynamo.GROVE, False), (None, True)])
def test_a_provider_that_the_operator_has_overwritten_can_be_corrected(mode, is_refused):
    old, new = (accepted(annotated(graph(), workload_provider=name)) for name in ("component", "grove"))
    assert bool(DynamoGraphKind(mode).check_update(old.text, old.controls, new)) == is_refused
