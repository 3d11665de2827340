"""Record scenarios with an earlier release: `python -m tests.upgrade.record CHECKOUT SCENARIO...`."""

import json
import re
import subprocess
import sys
import tempfile
from contextlib import ExitStack, nullcontext
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

from tests import gitrepo
from tests.cluster.support.stage import Stage
from tests.reconcile.support.world import NOON
from tests.servers import api_server, dynamo
from tests.servers.planner import Scalers
from tests.upgrade.cluster import connect, converge, serve_metrics
from tests.upgrade.recordings import RELEASES, STAGING_OUTPUT, create_stage
from tests.upgrade.scenarios import SCENARIOS, UPDATE_IMAGE, Scenario
from tests.upgrade.unpacking import start_passes


@dataclass
class Recorder:
    """Drives a subprocess that runs the old release, and saves snapshots of both repositories."""

    stage: Stage
    release: subprocess.Popen
    scenario: Scenario
    snapshots: dict = field(default_factory=dict)

    def run_pass(self, *, abort=False, **options):
        converge(self.stage)
        self.stage.now += timedelta(seconds=15)
        request = {"settings": self.stage.settings, "now": self.stage.now.isoformat(), "abort": abort}
        engines = self.stage.engines
        request |= {"probes": bool(engines), "force": self.scenario.forces_abort, **options}
        with engines.answering() if engines else nullcontext():
            print(json.dumps(request), file=self.release.stdin, flush=True)
            return json.loads(self.release.stdout.readline())

    def save(self, name):
        """Save the first snapshot of each name."""
        team = self.stage.team
        branches = {"source": gitrepo.head(team.source), "output": gitrepo.branches(team.output)}
        if self.scenario.follows_staging:
            branches["staging"] = gitrepo.head(team.folder / STAGING_OUTPUT)
        return self.snapshots.setdefault(name, {"name": name, "now": self.stage.now.isoformat(), **branches})

    def save_awaited_keys(self):
        for key in self.scenario.awaited_keys:
            output = self.stage.team.output
            (path,) = (path for path in gitrepo.paths(output) if path.endswith("/rollout.yaml"))
            if f" {key}:" in gitrepo.read(output, "main", path):
                self.save(f"update-{key}")

    def advance(self, phase, merges=None):
        """Merge gates until the workload is at rest, or so many times. Save each gate and the first soak."""
        for _ in range(90):
            result = self.run_pass()
            if phase == "update":
                self.save_awaited_keys()
            if result["wrote"]:
                continue
            if result["done"]:
                self.save(f"{phase}-rest")
                return
            if merges == 0 and (result["soaking"] or self.stage.gates()):
                return
            if gates := self.stage.gates():
                step = gates[0].rpartition("/")[2].partition("-")[2].rpartition("-")[0]
                snapshot = self.save(f"{phase}-gate-{step}") if merges is None else {}
                self.stage.merge()
                self.run_pass()
                snapshot.setdefault("merged", gitrepo.head(self.stage.team.output))
                merges = None if merges is None else merges - 1
                continue
            if merges is None and result["draining"]:
                self.save(f"{phase}-draining")
            if result["soaking"] and merges is None:
                self.save(f"{phase}-soaking")
            self.stage.now += timedelta(minutes=3)
        self.save(f"{phase}-stuck")

    def wait_for_room(self):
        """Give the update's pods no node, until the rollout is postponed and stable is whole again."""
        unschedulable = self.stage.players[0].unschedulable
        unschedulable.add(UPDATE_IMAGE)
        for _ in range(60):
            result = self.run_pass()
            if result["postponed"]:
                self.save("update-withdrawing")
            if result["wrote"]:
                continue
            if "update-withdrawing" in self.snapshots and not result["candidate"]:
                break
            if result["waiting"]:
                self.save("update-pending")
            if self.stage.gates():
                self.stage.merge()
            else:
                self.stage.now += timedelta(minutes=6)
        assert "update-withdrawing" in self.snapshots
        self.save("update-postponed")
        unschedulable.clear()
        self.stage.now += timedelta(hours=2)

    def advance_staging(self):
        """Merge the earlier pipeline's gates until it is at rest."""
        output = self.stage.team.folder / STAGING_OUTPUT
        for _ in range(90):
            result = self.run_pass(pipeline=1)
            if result["wrote"]:
                continue
            if result["done"]:
                return
            if gates := [branch for branch in gitrepo.branches(output) if branch != "main"]:
                gitrepo.merge(output, "main", *gates)
            else:
                self.stage.now += timedelta(minutes=3)
        raise AssertionError("staging is stuck")

    def get_past_staging(self):
        self.run_pass()
        if self.scenario.overridden_step:
            self.run_pass(override=self.scenario.overridden_step)
        else:
            self.advance_staging()

    def commit(self, files, patch):
        tag = re.compile(r"(image: \S+:\d+\.\d+\.)\d+")
        self.stage.team.commit({name: tag.sub(rf"\g<1>{patch}", text) for name, text in files.items()})

    def update_at_zero_replicas(self, files):
        stopped = {name: re.sub(r"replicas: \d+", "replicas: 0", text) for name, text in files.items()}
        self.commit(stopped, 97)
        self.advance("scaled")
        self.commit(stopped, 98)
        while self.run_pass()["wrote"]:
            pass
        self.save("update-asleep")

    def play(self, files):
        """Publish the files, roll out the tag x.y.98, then abort the tag x.y.99 half way."""
        scenario = self.scenario
        self.commit(files, 97)
        if scenario.follows_staging:
            self.advance_staging()
        self.advance("first")
        if scenario.follows_staging:
            self.commit(files, 96)
            self.run_pass()
        if scenario.planned_workers:
            Scalers(self.stage.server, self.stage.namespace).plan("chat", "Worker", scenario.planned_workers)
            self.advance("scaled")
        if scenario.sleeps:
            self.update_at_zero_replicas(files)
        files = replace_text(files, scenario.edited)
        self.commit(files, 98)
        self.stage.merged.clear()
        if scenario.follows_staging:
            self.get_past_staging()
            self.save("update-cleared")
        if scenario.lacks_room:
            self.wait_for_room()
        self.advance("update")
        if "update-stuck" not in self.snapshots:
            self.commit(files, 99)
            if scenario.follows_staging:
                self.get_past_staging()
            self.advance("abort", merges=max(1, len(self.stage.merged) // 2))
            self.run_pass(abort=True)
            self.save("abort-ordered")
            self.advance("abort")
        if scenario.edited_after_abort:
            self.commit(replace_text(files, scenario.edited_after_abort), 99)
            self.advance("vetoed")

    def write(self, path):
        """Write the commits of both repositories as one bundle, and the snapshots beside it."""
        team = self.stage.team
        gitrepo.git(team.output, "fetch", "--quiet", str(team.source), "main:source")
        if self.scenario.follows_staging:
            gitrepo.git(team.output, "fetch", "--quiet", str(team.folder / STAGING_OUTPUT), "main:staging")
        commits = {commit for snapshot in self.snapshots.values() for commit in snapshot["output"].values()}
        for number, commit in enumerate(
            gitrepo.git(team.output, "merge-base", "--independent", *commits).split()
        ):
            gitrepo.point(team.output, f"kept/{number}", commit)
        path.parent.mkdir(parents=True, exist_ok=True)
        gitrepo.git(team.output, "repack", "-adfq", "--window=250")
        gitrepo.git(team.output, "bundle", "create", "--quiet", f"{path}.bundle", "--branches")
        lines = [f"{json.dumps(snapshot)}\n" for snapshot in self.snapshots.values()]
        path.with_suffix(".jsonl").write_text("".join(lines), encoding="utf-8")


def replace_text(files, replacements):
    for old, new in replacements.items():
        files = {name: text.replace(old, new) for name, text in files.items()}
    return files


def read_specs(checkout, scenario, namespace):
    example = scenario.example
    if example == "14-in-place" and not (checkout / "examples" / example).exists():
        example = "01-first-rollout"  # its folder before 0.5.0
    paths = (checkout / "examples" / example / "specs").iterdir() if example else ()
    files = {path.name: path.read_text(encoding="utf-8") for path in paths}
    files |= {name: files.get(name, "") + text for name, text in scenario.appended.items()}
    files = replace_text(files, scenario.replaced)
    return {name: re.sub(r"namespace: \w+", f"namespace: {namespace}", text) for name, text in files.items()}


def record(checkout, name):
    with ExitStack() as stack:

        def temporary():
            return Path(stack.enter_context(tempfile.TemporaryDirectory()))

        # A drain counts from the API server's own time of the route's last change.
        start = datetime.now(UTC).replace(microsecond=0) if SCENARIOS[name].cluster else NOON
        stage = create_stage(temporary(), name, start)
        if SCENARIOS[name].cluster:
            server = stack.enter_context(api_server.serve(temporary()))
            stack.enter_context(connect(stage, server, stack.enter_context(serve_metrics(temporary()))))
        recorder = Recorder(stage, stack.enter_context(start_passes(checkout)), SCENARIOS[name])
        recorder.play(read_specs(checkout, SCENARIOS[name], stage.namespace))
        recorder.write(RELEASES / checkout.name / name)
        print(name, *recorder.snapshots)


if __name__ == "__main__":
    dynamo.MODEL = "example/assist-70b"  # f067b3e cannot probe a model whose name starts with a slash
    for scenario_name in sys.argv[2:]:
        record(Path(sys.argv[1]).resolve(), scenario_name)
