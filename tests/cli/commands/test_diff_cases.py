"""Run `diff` on the cases of the outside test data, which are reduced from public bug reports, and check the
output that a CI job would read.
"""

from typing import Any

import pytest

from tests.cli.shell import CommandResult, run
from tests.shared import SHARED, case

MEMORY = "decode/containers[engine]/resources/limits/memory"
PORT = "decode/containers[engine]/readinessProbe/httpGet/port"
TIER = "template/networkTopology/rolePolicy/highestTierAllowed"
VerdictCase = tuple[str, str, str, str, list[str], int]

VERDICT_CASES: list[VerdictCase] = [
    ("01", "before", "after", "NO_CHANGE", [], 0),
    ("03", "before", "after", "NO_CHANGE", [], 0),
    ("03", "before", "modern", "NO_CHANGE", [], 0),
    ("03", "before", "after-negative", "RESTART", ["decode/volumes[certs]/secret/defaultMode"], 4),
    ("05", "before", "after", "NO_CHANGE", [], 0),
    ("06", "before", "after", "NO_CHANGE", [], 0),
    ("07", "good-content", "good-content", "NO_CHANGE", [], 0),
    ("16", "before", "after", "RESTART", ["decode/containers[engine]/env"], 4),
    ("16", "before", "map-order", "NO_CHANGE", [], 0),
    ("18", "number", "name", "RESTART", [PORT], 4),
    ("19", "git", "git-explicit-pod-default", "RESTART", ["decode/terminationGracePeriodSeconds"], 4),
    ("20", "before", "after-negative", "RESTART", ["decode/serviceAccount"], 4),
    ("21", "before", "after", "CONTROL_ONLY", ["metadata/annotations/owner", "metadata/labels/cost"], 0),
    ("24", "before", "after", "NO_CHANGE", ["decode/worker/containers[helper]/image"], 0),
    ("25", "before", "after-config", "RESTART", ["plugins[lws-labels]/config/prefix"], 4),
    ("25", "before", "after-key-order", "NO_CHANGE", [], 0),
    ("26", "before", "after", "NO_CHANGE", [], 0),
    ("27", "before", "after-topology", "CONTROL_ONLY", [TIER], 0),
    ("28", "before", "after-rename", "TOPOLOGY", ["decode", "gen"], 4),
    ("29", "before", "after", "NO_CHANGE", [], 0),
    ("32", "before", "after", "RESTART", ["decode/metadata/annotations/title"], 4),
    ("40", "before", "after", "CONTROL_ONLY", ["rolloutStrategy/rollingUpdateConfiguration/partition"], 0),
    ("44", "start", "up", "SCALE_ONLY", ["replicas"], 0),
    ("44", "start", "role-up", "SCALE_ONLY", ["decode/replicas"], 0),
    ("44", "start", "zero", "SCALE_ONLY", ["replicas"], 4),
    ("21", "dgd-before", "dgd-meta", "CONTROL_ONLY", ["metadata/annotations/note"], 0),
    ("21", "dgd-before", "dgd-spec-annotations", "RESTART", ["annotations/note"], 4),
    ("29", "dgd-before", "dgd-after", "NO_CHANGE", [], 0),
]  # fmt: skip
"""Rows of case number, old file, new file, verdict, changed paths and exit code."""

WARNING_CASES = [
    ("20", "before", "after-negative", ["ALIAS_CONFLICT"]),
    ("24", "before", "after", ["INACTIVE"]),
    ("27", "before", "after-topology", ["NOT_APPLIED_TO_RUNNING_PODS"]),
    ("40", "before", "after", ["PARTITION_RAISED", "PAUSED_BY_PARTITION"]),
    ("42", "ms-equal", "ms-equal", ["PAUSED_BY_PARTITION"]),
    ("42", "ms-zero", "ms-zero", []),
    ("47", "before", "after", ["COUNT_DEFERRED", "NO_ENTRY_ADDRESS"]),
]

POD = "spec.template.roles[0].entryTemplate"
ENTRY = f"{POD}.spec"
PARTITION = "spec.rolloutStrategy.rollingUpdateConfiguration.partition"
NULLS = ("spec.containers[0].args", "spec.containers[0].resources.requests", "spec.volumes")
REFUSAL_CASES = [
    ("01", "before", "after-negative", [(f"{ENTRY}.containers[0].resources.requests.memory", "RESOURCES")]),
    ("02", "before", "after-unquoted", [(f"{ENTRY}.containers[0].env[0].value", "TYPE")]),
    ("05", "before", "cross-document", [("", "UNREADABLE")]),
    ("07", "good-content", "bad-indent", [("", "UNREADABLE")]),
    ("15", "before", "after", [(f"{POD}.{field}", "TYPE") for field in ("metadata.annotations", *NULLS)]),
    ("17", "before", "before", [(f"{ENTRY}.containers[0].env[2]", "DUPLICATE_ENTRY")]),
    ("18", "number", "quoted", [(f"{ENTRY}.containers[0].readinessProbe.httpGet.port", "PORT")]),
    ("30", "dup", "dup", [("spec.template.roles[1].name", "DUPLICATE_NAME")]),
    ("31", "over", "over", [("spec.template.roles[0].name", "NAME_TOO_LONG")]),
    ("32", "before", "bad-name", [("spec.template.roles[0].name", "NAME")]),
    ("32", "before", "bad-image", [(f"{ENTRY}.containers[0].image", "IMAGE")]),
    *(
        ("43", name, name, [(PARTITION, "INT_OR_PERCENT")])
        for name in ("bad-110", "bad-fraction", "bad-string")
    ),
    *(
        (number, name, name, [(f"spec.{path}", code)])
        for number, name, path, code in (
            ("30", "dgd-case", "components[1].name", "DUPLICATE_NAME"),
            ("31", "dgd-multinode-over", "components[1].name", "NAME_TOO_LONG"),
            ("42", "dgd-above", "rollout.components[0].partition", "RANGE"),
            ("42", "dgd-recreate", "rollout.components[0].partition", "STRATEGY"),
            ("42", "dgd-unknown", "rollout.components[0].name", "UNKNOWN_COMPONENT"),
            ("43", "bad-dgd-percent", "rollout.components[0].partition", "TYPE"),
        )
    ),
    ("26", "before", "after-negative", [("spec.schedulerName", "IMMUTABLE")]),
    ("27", "before", "after-gang-value", [("spec.template.gangPolicy.minRoleReplicas", "IMMUTABLE")]),
    ("27", "before", "after-gang-removed", [("spec.template.gangPolicy", "IMMUTABLE")]),
]


def diff(number: str, old: str, new: str, *options: str) -> CommandResult:
    folder = case(next(iter(SHARED.glob(f"cases/{number}-*"))).name if SHARED.exists() else number)
    version = "v1.0" if number in ("25", "28") else "v1.1"  # v1.1 refuses other plugins and role names
    return run("diff", folder / f"{old}.yaml", folder / f"{new}.yaml", "--kthena", version, *options)


def only_workload(result: CommandResult) -> Any:
    (workload,) = result.json["workloads"]
    return workload


def case_ids(rows: list[Any]) -> list[str]:
    return [f"{row[0]}:{row[2]}" for row in rows]


@pytest.mark.parametrize("row", VERDICT_CASES, ids=case_ids(VERDICT_CASES))
def test_json_has_the_expected_verdict_paths_and_exit_code(row: VerdictCase) -> None:
    result = diff(*row[:3], "-o", "json", "--exit-code")
    workload = only_workload(result)
    assert (workload["verdict"], [change["path"] for change in workload["changes"]], result.code) == row[3:]
    assert result.json["errors"] == []


@pytest.mark.parametrize(("number", "old", "new", "codes"), WARNING_CASES, ids=case_ids(WARNING_CASES))
def test_json_has_the_expected_warnings(number: str, old: str, new: str, codes: list[str]) -> None:
    workload = only_workload(diff(number, old, new, "-o", "json"))
    assert sorted({warning["code"] for warning in workload["warnings"]}) == codes


@pytest.mark.parametrize(("number", "old", "new", "errors"), REFUSAL_CASES, ids=case_ids(REFUSAL_CASES))
def test_refused_spec_is_listed_under_errors_and_exits_3(
    number: str, old: str, new: str, errors: list[tuple[str, str]]
) -> None:
    result = diff(number, old, new, "-o", "json", "--exit-code")
    output = result.json
    assert result.code == 3
    assert [(error["path"], error["code"]) for error in output["errors"]] == errors
    assert {error["file"].rpartition("/")[2] for error in output["errors"]} == {f"{new}.yaml"}
    assert all(workload["verdict"] == "REJECT" for workload in output["workloads"])


@pytest.mark.parametrize(("number", "new"), [("26", "after-negative"), ("27", "after-gang-value")])
def test_refused_update_has_the_verdict_reject(number: str, new: str) -> None:
    assert only_workload(diff(number, "before", new, "-o", "json"))["verdict"] == "REJECT"


def test_case_15_setting_an_optional_field_explicitly_is_a_change() -> None:
    assert len(only_workload(diff("15", "before", "after-negative", "-o", "json"))["changes"]) == 4


def test_case_30_invalid_roles_are_refused() -> None:
    for name in ("dup", "upper", "digit", "long", "five"):
        assert diff("30", name, name).code == 3


def test_case_47_scaling_and_restart_are_reported_separately() -> None:
    components = only_workload(diff("47", "before", "after", "-o", "json"))["components"]
    parts = [(component["name"], component["verdict"], component["pods"]) for component in components]
    assert parts == [("prefill", "SCALE_ONLY", -20), ("decode", "SCALE_ONLY", 5), ("decode", "RESTART", 5)]


@pytest.mark.parametrize("row", VERDICT_CASES[:6], ids=case_ids(VERDICT_CASES[:6]))
def test_text_and_markdown_give_the_same_verdict(row: VerdictCase) -> None:
    shown = [diff(*row[:3], "-o", form).out for form in ("text", "markdown")]
    assert all(f": {row[3]}" in text for text in shown)
    assert all(path in text for text in shown for path in row[4])
