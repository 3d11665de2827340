"""An upgrade is a no-op: this version reads and continues the repositories that earlier versions wrote."""

import re
from pathlib import Path

import pytest

from gitops_rollout.planner.state.format_version import FORMAT
from tests import gitrepo
from tests.corpus.bundles import SIDES, corpus, pack, unpack
from tests.corpus.scenarios import SCENARIOS
from tests.reconcile.support.world import World, codes, image, partition

pytestmark = pytest.mark.slow

EVERY = [folder for number in range(1, FORMAT + 1) for folder in corpus(f"format-{number}")]
CURRENT = corpus(f"format-{FORMAT}")
every = pytest.mark.parametrize("folder", EVERY, ids=lambda folder: f"{folder.parent.name}-{folder.name}")

REMAINING_GATES = {
    "aborted": ["complete"],
    "asked_to_go": ["delete", "unprotected"],
    "attached": [],
    "behind_services": ["drained", "100pct", "100pct-traffic", "drained", "drained", "complete"],
    "by_role": ["complete"],
    "completed": [],
    "declined": [],
    "draining": ["drained", "complete"],
    "everything": ["complete"],
    "first_step": ["50pct", "100pct", "complete"],
    "graph": [],
    "graph_moved": ["complete"],
    "graph_offered": ["all", "complete"],
    "half": ["100pct", "complete"],
    "half_of_the_requests": ["all", "all-traffic", "drained", "complete"],
    "held": [],
    "marked_requests": ["half", "half-traffic", "all", "all-traffic", "drained", "complete"],
    "offered": ["1", "50pct", "100pct", "complete"],
    "replaced": ["50pct", "100pct", "complete"],
    "resized": ["all", "complete"],
    "rolling_back": ["complete"],
    "stable": [],
    "taken_over": ["100pct", "complete"],
    "unprotected": ["unprotected"],
    "vetoed": ["1", "50pct", "100pct", "complete"],
    "with_baseline": ["1", "50pct", "100pct", "complete"],
    "with_others": ["50pct", "100pct", "complete"],
}
"""The merges that finish each scenario. The earlier version opened the first of these gates."""


def open_steps(world: World) -> list[str]:
    """Return the steps of the open gates, whose branches end in `ATTEMPT-STEP-DIGEST`."""
    return [re.sub(r".*/\d+-(.+)-\w+", r"\1", branch) for branch in world.gates("chat/")]


def gate(world: World) -> str:
    (branch,) = [name for name in world.refs() if "-chat/" in name]
    return branch


@every
def test_the_next_pass_plans_nothing_and_moves_no_ref(folder: Path, tmp_path: Path) -> None:
    world = unpack(folder, tmp_path / "world")
    before = world.refs()
    report = world.poll()
    assert (
        report.had_nothing_to_push,
        report.refused,
        [workload.change_summary for workload in report.workloads if workload.change_summary],
    ) == (
        True,
        False,
        [],
    )
    assert not any(workload.blocked for workload in report.workloads)
    assert world.refs() == before


@every
def test_a_respelled_source_moves_no_ref(folder: Path, tmp_path: Path) -> None:
    world = unpack(folder, tmp_path / "world")
    before = world.refs()
    # Skip the pass-through object: it is published byte for byte, including comments.
    paths = [path for path in gitrepo.paths(world.source) if "notes" not in path]
    world.commit({path: f"# said anew\n{gitrepo.read(world.source, 'main', path)}" for path in paths})
    assert world.poll().had_nothing_to_push
    assert world.refs() == before


@every
def test_open_gates_can_still_be_merged(folder: Path, tmp_path: Path) -> None:
    world = unpack(folder, tmp_path / "world")
    for step in REMAINING_GATES[folder.name]:
        # A merge that approved nothing would leave its step due, perhaps on a branch with another digest.
        assert open_steps(world) == [step]
        world.merge()
        assert "GATE_STALE" not in codes(world.poll())  # only the pass that reads the merge reports it
        world.settle()
    assert open_steps(world) == []
    assert world.poll().had_nothing_to_push


@every
def test_old_revision_history_is_readable(folder: Path, tmp_path: Path) -> None:
    world = unpack(folder, tmp_path / "world")
    with world.open() as pipeline:
        reports = pipeline.preview(world.now).workloads
    assert reports
    assert all(report.revision_names and not report.blocked for report in reports)


def test_old_rollout_runs_to_completion(tmp_path: Path) -> None:
    world = unpack(EVERY[0].parent / "half", tmp_path / "world")
    for step in ("100pct", "complete"):
        assert step in gate(world)
        world.merge()
        world.settle()
    assert (image(world), partition(world)) == ("engine:2", None)


def test_current_format_has_a_small_bundle_for_every_scenario() -> None:
    assert {folder.name for folder in CURRENT} == set(SCENARIOS)
    bundles = [folder / f"{side}.bundle" for folder in CURRENT for side in SIDES]
    assert [bundle for bundle in bundles if bundle.stat().st_size > 20_000] == []


def test_a_bundle_holds_every_ref(tmp_path: Path) -> None:
    then = unpack(EVERY[0].parent / "first_step", tmp_path / "then")
    pack(then, tmp_path / "again")
    assert unpack(tmp_path / "again", tmp_path / "now").refs() == then.refs()
