"""The main test harness: real source and output repositories, a pipeline between them, and a fake clock."""

import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from copy import copy, replace
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Repository
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.pass_report import ROUTINE_NOTES, Report, WorkloadReport
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from tests import gitrepo

NOON = datetime(2026, 5, 1, 12, tzinfo=UTC)
Files = Mapping[str, str | bytes | None]
RepositoryWrapper = Callable[[Repository], Repository]


def key(name: str = "chat") -> WorkloadKey:
    return WorkloadKey("serving", "ModelServing", name)


def unwrapped(repository: Repository) -> Repository:
    return repository


@dataclass
class World:
    """A source, an output and a cache under `folder`; existing repositories are reused.

    `now` is the clock.
    """

    folder: Path
    now: datetime = NOON
    workload: WorkloadKey = field(default_factory=key)
    """The workload that commands apply to."""
    cache: Path = field(init=False)
    pipeline: Pipeline = field(init=False)
    settings: Settings = field(init=False)
    _kept_time: datetime = field(init=False, default=NOON)

    def __post_init__(self) -> None:
        self.cache = self.folder / "cache"
        if not self.source.exists():
            gitrepo.make_bare(self.source)
            gitrepo.make_bare(self.output)
        self.pipeline = Pipeline(
            name="test",
            source=SourceSettings(url=str(self.source)),
            output=OutputSettings(url=str(self.output)),
            kthena=Kthena.V1_1,
        )
        self.settings = Settings(pipelines=(self.pipeline,), cache=str(self.cache), timeout=20)

    @property
    def source(self) -> Path:
        return self.folder / "source.git"

    @property
    def output(self) -> Path:
        return self.folder / "output.git"

    def replica(self) -> World:
        """Return the same world as a second installation sees it, with a separate cache."""
        other = copy(self)
        other.cache = self.folder / "other-cache"
        other.settings = replace(self.settings, cache=str(other.cache))
        return other

    def beside(self, name: str, branch: str, root: str = "rollouts") -> World:
        """Return a second pipeline with the same source and another branch or root in the output
        repository.
        """
        other = self.replica()
        other.configure(name=name, output=replace(self.pipeline.output, branch=branch, root=root))
        return other

    def configure(self, **changes: object) -> None:
        """Change the pipeline's settings."""
        self.pipeline = replace(self.pipeline, **changes)  # type: ignore[arg-type]
        self.settings = replace(self.settings, pipelines=(self.pipeline,))

    def commit(self, files: Files) -> str:
        """Commit files to the source; None deletes a file."""
        return gitrepo.commit_files(self.source, "main", files)

    def edit(self, files: Files, message: str = "by hand") -> str:
        """Commit a manual edit to the output branch."""
        return gitrepo.commit_files(self.output, "main", files, message)

    @contextmanager
    def open(self, around: RepositoryWrapper = unwrapped) -> Iterator[PipelineRunner]:
        """Open the pipeline; `around` wraps its output repository."""
        with open_pipeline(self.settings, self.pipeline) as pipeline:
            yield replace(pipeline, output=around(pipeline.output))

    def poll(self, command: Command | None = None, around: RepositoryWrapper = unwrapped) -> Report:
        """Run one pass, optionally with a command for the workload."""
        with self.open(around) as pipeline:
            return pipeline.run_pass(self.now, {self.workload: command} if command else None)

    def settle(self) -> Report:
        """Run passes until one writes nothing. Fail if four in a row write.

        If the gate `drained` then waits for its route to take effect, let that time pass and go on.
        """
        for _ in range(4):
            report = self.poll()
            if not report.had_nothing_to_push:
                continue
            return self.settle() if self.wait_for_routes(*report.workloads) else report
        raise AssertionError("the passes come to no end")

    def wait_for_routes(self, *workloads: WorkloadReport) -> bool:
        """Advance the clock until no gate `drained` waits for its route. Return whether one did."""
        holds = (workload.hold for workload in workloads if workload.hold)
        ends = [hold.until for hold in holds if hold.kind is HoldKind.SYNC]
        self.now = max(ends, default=self.now)
        return bool(ends)

    def later(self, **span: float) -> None:
        """Advance the clock."""
        self.now += timedelta(**span)

    def keep(self) -> None:
        """Save the output, the cache and the time, for `back` to restore."""
        self._kept_time = self.now
        for folder in (self.output, self.cache):
            if folder.exists():
                shutil.copytree(folder, self._kept(folder))

    def back(self) -> None:
        """Restore the output, the cache and the time that `keep` saved, and delete a replica's cache."""
        self.now = self._kept_time
        for folder in (self.output, self.cache, self.folder / "other-cache"):
            shutil.rmtree(folder, ignore_errors=True)
            if self._kept(folder).exists():
                shutil.copytree(self._kept(folder), folder)

    def _kept(self, folder: Path) -> Path:
        return self.folder / "kept" / folder.name

    def gates(self, name: str = "") -> list[str]:
        """Return the open gate branches of the workloads whose names start with `name`."""
        branches = gitrepo.branches(self.output)
        gates = [branch for branch in branches if branch.startswith("gitops-rollout/gate/")]
        return [
            branch for branch in gates if any(f"/{kind}-{name}" in branch for kind in ("ms", "dgd", "deploy"))
        ]

    def gate(self, name: str = "") -> str:
        """Return the only open gate branch of a workload."""
        (branch,) = self.gates(f"{name or self.workload.name}/")
        return branch

    def merge(self, gate: str | None = None, how: str = "merge") -> str:
        """Merge a gate into the output branch: merge, squash, rebase, cherry-pick or fast-forward."""
        gate = gate or self.gate()
        if how == "merge":
            return gitrepo.merge(self.output, "main", gate)
        if how == "squash":
            return gitrepo.squash(self.output, "main", gate, "forge's own words (#7)")
        if how == "fast-forward":
            gitrepo.point(self.output, "main", gitrepo.head(self.output, gate))
            return gate
        return self._cherry_pick(gate)

    def _cherry_pick(self, gate: str) -> str:
        """Apply each commit of the gate separately, as a rebase or a cherry-pick does."""
        bare = self.output
        for commit in gitrepo.git(bare, "rev-list", "--reverse", f"main..{gate}").split():
            tree = gitrepo.git(bare, "merge-tree", "--write-tree", "main", commit)
            picked = gitrepo.git(bare, "commit-tree", tree, "-p", "main", "-m", "picked")
            gitrepo.point(bare, "main", picked)
        return self.head()

    def tree(self, branch: str = "main") -> dict[str, str]:
        """Return the blob id of every file of an output branch, by path."""
        listed = gitrepo.git(self.output, "ls-tree", "-r", "-z", branch).split("\0")
        entries = (line.partition("\t") for line in listed if line)
        return {path: about.split()[2] for about, _, path in entries}

    def read(self, path: str, branch: str = "main") -> str:
        """Read a file of the output."""
        return gitrepo.read(self.output, branch, path)

    def refs(self) -> dict[str, str]:
        """Return the head of every output branch."""
        return gitrepo.branches(self.output)

    def log(self, branch: str = "main") -> list[str]:
        """Return the first-parent commit subjects of an output branch, newest first."""
        return gitrepo.git(self.output, "log", "--first-parent", "--format=%s", branch).splitlines()

    def changed(self, since: str) -> list[str]:
        """Return the files that differ between a commit and the output branch."""
        return gitrepo.git(self.output, "diff", "--name-only", "--no-renames", since, "main").splitlines()

    def head(self) -> str:
        """Return the head commit of the output branch."""
        return gitrepo.git(self.output, "rev-parse", "main")

    def checkout(self, folder: Path) -> Path:
        """Clone the output branch into `folder`."""
        subprocess.run(["git", "clone", "-q", str(self.output), str(folder)], check=True)
        return folder


def image(world: World, branch: str = "main", name: str = "chat") -> str:
    """Return the published image of a workload."""
    text = world.read(f"rollouts/serving/{name}/capacity/modelserving.yaml", branch)
    return next(line.split("image:")[1].strip() for line in text.splitlines() if "image:" in line)


def partition(world: World, branch: str = "main") -> str | None:
    """Return the published partition of `chat`, or None if it has none."""
    text = world.read("rollouts/serving/chat/capacity/modelserving.yaml", branch)
    return next((line.split(":")[1].strip() for line in text.splitlines() if "partition:" in line), None)


def codes(report: Report) -> list[str]:
    """Return the sorted codes of all problems, warnings and notes in a report."""
    problems = [*report.problems, *report.warnings]
    for workload in report.workloads:
        problems += [*workload.notes, *workload.problems, *workload.blocked]
    return sorted({problem.code for problem in problems})


def list_warnings(report: Report) -> set[str]:
    """Return the codes of the warnings that the terminal, the log and the dashboard show for a pass."""
    warnings = [*report.warnings]
    for workload in report.workloads:
        warnings += [note for note in workload.notes if note.code not in ROUTINE_NOTES]
        warnings += workload.impact.warnings if workload.impact else ()
    return {warning.code for warning in warnings}


REJECT_MAIN_HOOK = 'case "$1" in refs/heads/main) echo "changes need a review" >&2; exit 1;; esac'
