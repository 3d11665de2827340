"""Measure passes and commands in a large fleet: `python -m tests.bench.run [SPECS]`.

Each command is a new process with the cache of the passes, and ten workloads have an open gate. The specs
have no policy. `status NAME` also lints the policy of every workload that has one, at about 0.5 ms each.
"""

import json
import subprocess
import sys
import tempfile
from copy import replace
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import yaml

from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import open_pipeline
from tests.bench.measuring import (
    Cost,
    lowest,
    measure,
    print_comparison,
    print_comparison_header,
)
from tests.cli.shell import start_process
from tests.gitrepo import commit_files, git, make_bare

NOW = datetime(2026, 1, 1, tzinfo=UTC)
RUNS = 5
SMALL_FLEET = 10
ONE_PASS = """
import gc, sys
gc.set_threshold(20_000)  # as the command line does
from copy import replace
from datetime import UTC, datetime
from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.service.pipeline.runner import open_pipeline

source, output, cache = sys.argv[1:]
settings = replace(settings_from_urls(source, output), cache=cache)
with open_pipeline(settings, settings.pipelines[0]) as pipeline:
    pipeline.run_pass(datetime.now(UTC))
gc.freeze()
"""


@dataclass(frozen=True, slots=True)
class Bench:
    """One source with `size` specs, its output, and the settings of a pass between them."""

    place: Path
    size: int

    @property
    def source(self) -> Path:
        return self.place / "source.git"

    @property
    def output(self) -> Path:
        return self.place / "output.git"

    @property
    def settings(self) -> Settings:
        """The pipeline's settings, with a cache of its own."""
        return replace(
            settings_from_urls(str(self.source), str(self.output)), cache=str(self.place / "cache")
        )

    def once(self) -> Report:
        """Run one pass in this process."""
        settings = self.settings
        with open_pipeline(settings, settings.pipelines[0]) as pipeline:
            return pipeline.run_pass(NOW)

    def settle(self) -> None:
        """Run passes until one has nothing to push."""
        while not self.once().had_nothing_to_push:
            pass

    def publish_change(self) -> None:
        """Run a pass that must open a gate."""
        report = self.once()
        assert report.gate_branch_updates, report

    def run_command(self, *words: str) -> None:
        """Run a command in a new process, with the cache of the passes."""
        pipeline = {"source": {"url": str(self.source)}, "output": {"url": str(self.output)}}
        config = self.place / "settings.yaml"
        config.write_text(json.dumps({"cache": self.settings.cache, "pipelines": [pipeline]}))
        with start_process(*words, "--config", config) as command:
            errors = command.communicate()[1]
        assert command.returncode == 0, errors


def spec(number: int, tag: str) -> str:
    """Return a ModelServing of typical size."""
    return f"""apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata:
  name: model-{number}
  namespace: team-{number % 20}
spec:
  replicas: 4
  schedulerName: volcano
  template:
    roles:
    - name: prefill
      replicas: 1
      workerReplicas: 0
      entryTemplate: &template
        metadata:
          labels:
            app: model-{number}
        spec:
          containers:
          - name: engine
            image: registry.example.com/engine:{tag}
            args: [--model, /models/{number}, --port, "8000"]
            env:
            - name: MODE
              value: fast
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            ports:
            - name: http
              containerPort: 8000
            resources:
              limits:
                cpu: "8"
                memory: 64Gi
                nvidia.com/gpu: 1
              requests:
                cpu: 4
                memory: 32Gi
            volumeMounts:
            - name: models
              mountPath: /models
          volumes:
          - name: models
            persistentVolumeClaim:
              claimName: models
    - name: decode
      replicas: 2
      workerReplicas: 1
      entryTemplate: *template
      workerTemplate: *template
"""


def spec_path(number: int) -> str:
    """Return the path of a spec in the source."""
    return f"specs/team-{number % 20}/model-{number}.yaml"


def build(place: Path, size: int) -> Bench:
    """Create the source with `size` specs, and an empty output."""
    bench = Bench(place, size)
    make_bare(bench.source)
    make_bare(bench.output)
    commit_files(bench.source, "main", {spec_path(i): spec(i, "1.0") for i in range(size)})
    return bench


def measure_git_change(bench: Bench, number: int) -> Cost:
    """Measure what bare git needs to read one changed file and to publish one: fetch, read, commit, push."""
    clone = bench.place / "bare-source.git"
    work = bench.place / "bare-work.git"
    for url, folder in ((bench.source, clone), (bench.output, work)):
        if not folder.exists():
            subprocess.run(["git", "clone", "--quiet", "--bare", str(url), str(folder)], check=True)
    commit_files(bench.source, "main", {spec_path(number): spec(number, f"1.{number}b")})
    git(bench.output, "branch", "--force", "bench", "main")

    def change() -> None:
        git(clone, "fetch", "--quiet", "origin", "+main:main")
        content = git(clone, "show", f"main:{spec_path(number)}")
        git(work, "fetch", "--quiet", "origin", "+bench:bench")
        commit_one(work, "bench", f"rollouts/team-{number % 20}/model-{number}/x.yaml", content)
        git(work, "push", "--quiet", "origin", "bench:bench")

    return measure(change)


def commit_one(bare: Path, branch: str, path: str, content: str) -> None:
    """Commit a file in a bare repository through a temporary index, as a script would."""
    with tempfile.TemporaryDirectory() as folder:
        index = Path(folder) / "index"
        git(bare, "read-tree", branch, index=index)
        blob = git(bare, "hash-object", "-w", "--stdin", stdin=content.encode())
        git(bare, "update-index", "--add", "--cacheinfo", f"100644,{blob},{path}", index=index)
        tree = git(bare, "write-tree", index=index)
    commit = git(bare, "commit-tree", "-m", "change", "-p", branch, tree)
    git(bare, "update-ref", f"refs/heads/{branch}", commit)


def print_first_pass_row(bench: Bench) -> None:
    """Compare a pass in a new process, with an empty cache and output, with LibYAML on the same specs."""

    def rewrite_specs() -> None:
        for number in range(bench.size):
            yaml.dump(yaml.load(spec(number, "1.0"), yaml.CSafeLoader), Dumper=yaml.CSafeDumper)

    command = [sys.executable, "-c", ONE_PASS, bench.source, bench.output, bench.settings.cache]
    cost = measure(lambda: subprocess.run(command, capture_output=True, check=True))
    assert git(bench.output, "ls-tree", "-r", "main").count("/rollout.yaml") == bench.size
    subject = f"the first pass, {bench.size:,} specs"
    print_comparison(subject, cost, "LibYAML reads and writes them", measure(rewrite_specs), 10)


def print_command_rows(large: Bench) -> None:
    """Compare commands on a workload whose first gate is open with the same in a small fleet."""
    (large.place / "small").mkdir()
    small = build(large.place / "small", SMALL_FLEET)
    small.settle()
    for bench in (large, small):
        commit_files(bench.source, "main", {spec_path(i): spec(i, "3.0") for i in range(SMALL_FLEET)})
        bench.settle()
    for command in ("status", "abort"):
        many, few = [], []
        for number in range(RUNS):
            many.append(measure(partial(large.run_command, command, f"model-{number}")))
            few.append(measure(partial(small.run_command, command, f"model-{number}")))
        subject = f"`{command} NAME`, {large.size:,} specs"
        print_comparison(subject, lowest(many), f"{SMALL_FLEET} specs", lowest(few), 1.5)


def print_rows(size: int = 10_000) -> None:
    with tempfile.TemporaryDirectory() as folder:
        bench = build(Path(folder), size)
        print_first_pass_row(bench)
        bench.once()
        idle, listings, changed, bare = [], [], [], []
        for number in range(1, RUNS + 1):
            bare.append(measure_git_change(bench, size - number))
            bench.settle()
            idle.append(measure(bench.once))
            listings.append(
                measure(lambda: [git(url, "ls-remote", str(url)) for url in (bench.source, bench.output)])
            )
            commit_files(bench.source, "main", {spec_path(number): spec(number, "2.0")})
            changed.append(measure(bench.publish_change))
        print_command_rows(bench)
    specs = f"{size:,} specs"
    print_comparison(
        f"an idle pass, {specs}", lowest(idle), "two `git ls-remote`", lowest(listings), 1.5, by_cpu=False
    )
    print_comparison(
        f"a pass, one change among {specs}", lowest(changed), "bare git", lowest(bare), 2, by_cpu=False
    )


if __name__ == "__main__":
    print_comparison_header()
    print_rows(*map(int, sys.argv[1:]))
