"""The `simulate` command: it takes two manifests and prints a timeline and a verdict."""

import json
from datetime import datetime, timedelta
from pathlib import Path
from xml.etree import ElementTree

import pytest
from typer.testing import CliRunner, Result

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.cli.app import app
from gitops_rollout.preview.simulate.faults import fault_descriptions
from tests.planner.support.routed import ALL_GATES
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.monitor import Judge
from tests.preview.simulate.judge.strict import judge_by_default
from tests.preview.simulate.support.full_cluster import NO_SURGE, SURGE_ONE, gpu_source
from tests.preview.simulate.support.policies import PLAIN, ROUTED
from tests.preview.simulate.support.role_runs import PAIR, role_source
from tests.preview.simulate.support.runs import SCENARIOS, workload
from tests.project.checkout import ROOT

pytestmark = pytest.mark.slow


@pytest.fixture
def files(tmp_path: Path) -> Path:
    (tmp_path / "before.yaml").write_bytes(workload("a"))
    (tmp_path / "after.yaml").write_bytes(workload("b"))
    (tmp_path / "plain.yaml").write_text(PLAIN)
    (tmp_path / "routed.yaml").write_text(ROUTED)
    return tmp_path


def simulate(files: Path, *words: str, after: str = "after.yaml") -> Result:
    command = ["simulate", str(files / "before.yaml"), str(files / after), *words]
    return CliRunner().invoke(app, command)


def test_change_is_simulated_to_completion(files: Path) -> None:
    result = simulate(files, "--policy", str(files / "plain.yaml"))
    assert result.exit_code == 0
    assert [line for line in result.stdout.splitlines() if "merges complete" in line]
    assert "record the new revision r" in result.stdout
    assert result.stdout.splitlines()[-1].startswith("Passed")


def test_merged_gates_follow_the_policy(files: Path) -> None:
    result = simulate(files, "--kthena", "v1.1", "--policy", str(files / "routed.yaml"), "-o", "json")
    merged = [row["does"] for row in json.loads(result.stdout)["timeline"] if row["who"] == "people"]
    assert [action.removeprefix("merges ") for action in merged] == ["attach", *ALL_GATES]


@pytest.mark.parametrize("words", [(), ("--faults", "some", "--seed", "6")])
def test_canary_example_violates_no_invariant(files: Path, words: tuple[str, ...]) -> None:
    specs = ROOT / "examples/05-canary-by-requests/specs"
    files.joinpath("before.yaml").write_bytes((specs / "chat.yaml").read_bytes())
    files.joinpath("after.yaml").write_bytes((specs / "chat.yaml").read_bytes().replace(b"0.10.1", b"0.10.2"))
    policies = [f"--policy={specs / name}.yaml" for name in ("rollout", "route", "picker")]
    assert simulate(files, "--kthena", "v1.1", *policies, *words).exit_code == 0


def test_docs_list_every_fault() -> None:
    page = (ROOT / "docs/internals/simulator.md").read_text(encoding="utf-8")
    assert [name for name, what in fault_descriptions().items() if name not in page or what not in page] == []


def test_docs_list_every_excuse() -> None:
    page = (ROOT / "tests/preview/simulate/README.md").read_text(encoding="utf-8")
    assert [excuse for excuse in Excuse if f"| `{excuse}` |" not in page] == []


def test_json_has_the_result_and_the_figures(files: Path) -> None:
    report = json.loads(simulate(files, "-o", "json").stdout)
    assert report.keys() == {
        *("fine", "holds", "unfinished", "steps", "seed", "faults", "revisions", "timeline"),
        *("outageMinutes", "reducedCapacityMinutes", "lowestCapacityPercent", "modelLoads"),
    }
    assert (report["fine"], report["holds"], report["unfinished"]) == (True, None, None)
    assert report["lowestCapacityPercent"] == 75


def test_rollout_that_a_careless_user_has_blocked_fails(files: Path) -> None:
    words = write_source(files, SCENARIOS["roles-v1.1"])
    result = simulate(files, *words, "--kthena", "v1.1", "--faults", "all", "--seed", "1000002", "-o", "json")
    report = json.loads(result.stdout)
    assert (result.exit_code, report["fine"], report["holds"]) == (1, False, None)
    assert "is not ready to merge" in report["unfinished"]


def test_workload_that_the_real_controller_refuses_fails_with_the_refusal(files: Path) -> None:
    words = write_source(files, role_source(PAIR, ("decode",)))
    with judge_by_default(Judge):  # the wrong version breaks an invariant on purpose
        result = simulate(files, *words, "--kthena", "v1.1", "--controller", "v1.0")
    assert result.exit_code == 1
    assert "does not finish: the API server refuses the published workload" in " ".join(result.stdout.split())


def test_equal_seeds_give_equal_output(files: Path) -> None:
    words = ("--faults", "all", "--seed", "3", "-o", "json")
    assert simulate(files, *words).stdout == simulate(files, *words).stdout


def test_svg_is_well_formed_and_names_the_gates(files: Path) -> None:
    svg = files / "run.svg"
    simulate(files, "--kthena", "v1.1", "--policy", str(files / "routed.yaml"), "--svg", str(svg))
    texts = [element.text for element in ElementTree.parse(svg).iter("{http://www.w3.org/2000/svg}text")]
    assert {"replicas", "traffic", "canary", "half-traffic", "complete"} <= set(texts)


def test_suspended_rollout_holds_without_a_violation(files: Path) -> None:
    (files / "held.yaml").write_text(f"{PLAIN}  suspend: true\n")
    result = simulate(files, "--policy", str(files / "held.yaml"))
    assert (result.exit_code, "The rollout is held at stable" in result.stdout) == (0, True)


@pytest.mark.parametrize("version", [*Kthena])
def test_source_partition_holds_the_rollout_without_a_violation(files: Path, version: Kthena) -> None:
    held = b"  rolloutStrategy: {rollingUpdateConfiguration: {partition: 2}}\n  template:"
    for name, image in (("before.yaml", "a"), ("after.yaml", "b")):
        (files / name).write_bytes(workload(image).replace(b"  template:", held))
    report = json.loads(simulate(files, "--kthena", version, "-o", "json").stdout)
    assert (report["fine"], "partition 2" in report["holds"]) == (True, True)


def test_controller_of_another_kind_is_refused(files: Path) -> None:
    error = simulate(files, "--controller", "grove").exception
    assert isinstance(error, BadSettings)
    assert "v1.0" in str(error)


@pytest.mark.parametrize(
    ("before", "after", "code"),
    [
        (b"kind: [", workload("b"), 3),
        (workload("a"), b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\n", 3),
        (workload("a") + b"---\n" + workload("a").replace(b"chat", b"talk"), workload("b"), 3),
    ],
    ids=["unreadable", "another workload", "two workloads"],
)
def test_invalid_manifests_are_refused(files: Path, before: bytes, after: bytes, code: int) -> None:
    (files / "before.yaml").write_bytes(before)
    (files / "after.yaml").write_bytes(after)
    result = simulate(files)
    assert (result.exit_code, "refused" in result.stderr) == (code, True)


def test_relative_paths_and_hidden_folders_are_accepted(files: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (files / ".here").mkdir()
    (files / "before.yaml").rename(files / ".here/before.yaml")
    monkeypatch.chdir(files / ".here")
    words = ["simulate", "before.yaml", "../.here/../after.yaml", "--policy", "../plain.yaml"]
    result = CliRunner().invoke(app, words)
    assert (result.exit_code, "after.yaml" in result.stdout, ".." in result.stdout) == (0, True, False)


def test_missing_file_or_unknown_fault_is_a_usage_error(files: Path) -> None:
    assert isinstance(simulate(files, after="nothing.yaml").exception, BadSettings)
    assert isinstance(simulate(files, "--faults", "typo").exception, BadSettings)


def write_source(files, source):
    """Write a simulation's input, and return the options that name its policies."""
    for name, manifest in source.manifests.items():
        (files / f"{name}.yaml").write_bytes(manifest)
    for name, attachment in source.attachments.items():
        (files / name).write_bytes(attachment)
    return [f"--policy={files / name}" for name in source.attachments]


def simulate_with_gpus(files, capacity, *words):
    return simulate(files, *write_source(files, gpu_source("serving", capacity, replicas=2)), *words)


def test_without_a_spare_gpu_each_replica_takes_one_load(files: Path) -> None:
    result = simulate_with_gpus(files, NO_SURGE, "--spare-gpus", "0", "--load-time", "40m", "-o", "json")
    assert result.exit_code == 0
    first, *_, last = (datetime.fromisoformat(row["time"]) for row in json.loads(result.stdout)["timeline"])
    assert (last - first) // timedelta(minutes=40) == 2


def test_a_policy_that_needs_a_spare_gpu_fails_and_names_the_shortage(files: Path) -> None:
    result = simulate_with_gpus(files, SURGE_ONE, "--spare-gpus", "0")
    assert result.exit_code == 1
    assert "waits for room for 1 GPU" in " ".join(result.output.split())


@pytest.mark.parametrize(
    "option", ["--spare-gpus=1", "--spare-gpus=-1", "--load-time=soon", "--load-time=25h"]
)
def test_unusable_gpu_options_are_refused(files: Path, option: str) -> None:
    """The workload requests no GPU."""
    result = simulate(files, option)
    assert result.exit_code == 2 or isinstance(result.exception, BadSettings)
    assert option.partition("=")[0] in f"{result.output}{result.exception}"
