"""Read recorded snapshots, and restore the repositories of one."""

import json
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import yaml

from tests import gitrepo
from tests.cli.shell import create_team
from tests.cluster.support.stage import Stage
from tests.upgrade.scenarios import SCENARIOS

RELEASES = Path(__file__).parent / "releases"
STAGING_OUTPUT = "staging.git"


@dataclass(frozen=True)
class Snapshot:
    """The branches and the clock at one point of a recorded rollout."""

    release: str
    scenario: str
    name: str
    now: str
    source: str
    output: dict[str, str]
    merged: str = ""
    """The output's head after the old release had read the merge of the open gate."""
    staging: str = ""
    """The head of the earlier pipeline's output, which has a repository of its own."""

    def __str__(self):
        return f"{self.release}-{self.scenario}-{self.name}"


def read_snapshots():
    return [
        Snapshot(index.parent.name, index.stem, **json.loads(line))
        for index in sorted(RELEASES.glob("*/*.jsonl"))
        for line in index.read_text(encoding="utf-8").splitlines()
    ]


class RecordedStage(Stage):
    """A stage that may have no cluster."""

    def sync(self):
        if self.server is not None:
            super().sync()


def create_stage(folder, scenario, now):
    """Create empty repositories with the settings of a scenario."""
    team = create_team(folder)
    pipeline = {"name": "default", "source": {"url": str(team.source)}, "output": {"url": str(team.output)}}
    settings = {"cache": str(folder / "cache"), "pipelines": [pipeline | SCENARIOS[scenario].settings]}
    if SCENARIOS[scenario].follows_staging:
        output = {"url": str(gitrepo.make_bare(folder / STAGING_OUTPUT))}
        settings["pipelines"][0]["after"] = ["staging"]
        settings["pipelines"].append(pipeline | {"name": "staging", "output": output})
    namespace = scenario if SCENARIOS[scenario].cluster else "serving"
    return RecordedStage(team, None, namespace, settings, now=now)


def restore(snapshot, folder, **settings):
    """Restore a snapshot with an empty cache. `settings` are added to its pipeline."""
    stage = create_stage(folder, snapshot.scenario, datetime.fromisoformat(snapshot.now))
    stage.settings["pipelines"][0] |= settings
    bundle = RELEASES / snapshot.release / f"{snapshot.scenario}.bundle"
    repositories = {stage.team.source: {"main": snapshot.source}, stage.team.output: snapshot.output}
    if snapshot.staging:
        repositories[folder / STAGING_OUTPUT] = {"main": snapshot.staging}
    for bare, branches in repositories.items():
        gitrepo.git(bare, "bundle", "unbundle", str(bundle))
        for branch, commit in branches.items():
            gitrepo.point(bare, branch, commit)
    return stage


def published_specs(stage, commit="main"):
    """Return the spec of every published workload, route and pool, by path."""
    lines = gitrepo.git(stage.team.output, "grep", "-e", "", commit, "--", "*/capacity/*", "*/traffic/*")
    texts = {}
    for line in lines.splitlines():
        _, path, text = line.split(":", 2)
        texts[path] = f"{texts.get(path, '')}{text}\n"
    objects = {path: yaml.load(text, yaml.CSafeLoader) for path, text in texts.items()}
    return {path: value["spec"] for path, value in objects.items() if "spec" in value}


def other_objects(stage, commit="main"):
    """Return the published objects that belong to no workload, such as Services, by path."""
    paths = gitrepo.git(stage.team.output, "ls-tree", "-r", "--name-only", commit).splitlines()
    return {
        path: yaml.load(gitrepo.git(stage.team.output, "show", f"{commit}:{path}"), yaml.CSafeLoader)
        for path in paths
        if "/_others/" in path or "/_services/" in path
    }
