"""Compare a workload's costs on an old output branch and a young one: `python -m tests.bench.age [COMMITS]`.

The other workloads' commits come before the workload's first commit, or after its last, while its gate is
open. The cache has seen them, as that of a running service has. Commands run in this process, because
Python's start-up would hide a difference.
"""

import io
import json
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from pathlib import Path

from gitops_rollout.cli.app import app
from tests import gitrepo
from tests.bench.measuring import lowest, measure, print_comparison, print_comparison_header, print_row
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World, image

NAMES = [f"chat-{number}" for number in range(5)]
"""Each action is measured once for each workload, so that no run profits from an earlier one."""
OTHER_WORKLOADS = 20
LIMIT = 1.3


def run(world, *words):
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()) as errors:
        status = app([*words, "--config", str(world.folder / "settings.yaml")], standalone_mode=False)
    assert not status, errors.getvalue()


def add_other_commits(world, count):
    """Append commits of the service that change other folders. Return the cost of catching up with them."""
    committer = gitrepo.git(world.output, "log", "-1", "--format=%cn <%ce>", "main")
    commands = ["reset refs/heads/main\nfrom refs/heads/main^0\n"]
    for number in range(count):
        path = f"rollouts/serving/other-{number % OTHER_WORKLOADS}/notes.txt"
        commands.append(
            f"commit refs/heads/main\ncommitter {committer} {time.time():.0f} +0000\ndata 4\nstep"
        )
        commands.append(f"M 100644 inline {path}\ndata 8\n{number:08}\n")
    gitrepo.git(world.output, "fast-import", "--quiet", stdin="\n".join(commands).encode())
    gitrepo.git(world.output, "gc", "--quiet")  # as a Git server does
    time.sleep(2)  # Git's walks rely on later commits having later dates
    return measure(partial(run, world, "once"))


def commit_image(world, tag, names):
    world.commit({f"specs/{name}.yaml": serving(name, tag, policy="steps") for name in names})


def merge_gate(world, name):
    """Merge with today's date, as a forge does."""
    gate = gitrepo.head(world.output, world.gate(name))
    tree = gitrepo.git(world.output, "merge-tree", "--write-tree", "main", gate)
    user = f"Ada <ada@example.test> {time.time():.0f} +0000"
    text = f"tree {tree}\nparent {world.head()}\nparent {gate}\nauthor {user}\ncommitter {user}\n\nmerge\n"
    commit = gitrepo.git(world.output, "hash-object", "-t", "commit", "-w", "--stdin", stdin=text.encode())
    gitrepo.point(world.output, "main", commit)


def prepare(folder, before, after):
    """Return a world in which each workload waits at its first gate, and the cost of the last catching up."""
    world = World(folder)
    pipeline = {"source": {"url": str(world.source)}, "output": {"url": str(world.output)}, "kthena": "v1.1"}
    (folder / "settings.yaml").write_text(json.dumps({"cache": str(world.cache), "pipelines": [pipeline]}))
    world.commit({"specs/steps.yaml": policy(), "specs/first.yaml": serving("first")})
    run(world, "once")
    add_other_commits(world, before)
    for tag in ("engine:1", "engine:2"):
        commit_image(world, tag, NAMES)
        run(world, "once")
    return world, add_other_commits(world, after)


def measure_actions(world, name):
    yield "`history`", measure(partial(run, world, "history", name))
    merge_gate(world, name)
    merged = world.head()
    yield "a step", measure(partial(run, world, "once"))
    assert world.head() != merged
    assert image(world, name=name) == "engine:2"
    yield "`abort`", measure(partial(run, world, "abort", name))
    assert image(world, name=name) == "engine:1"
    run(world, "once")
    commit_image(world, "engine:1", [f"new-{name}"])
    yield "a new workload", measure(partial(run, world, "once"))


def print_rows(commits=30_000):
    with tempfile.TemporaryDirectory() as folder:
        young, _ = prepare(Path(folder, "young"), OTHER_WORKLOADS, 1)
        before, _ = prepare(Path(folder, "before"), commits, 1)
        after, catching_up = prepare(Path(folder, "after"), OTHER_WORKLOADS, commits)
        costs = defaultdict(lambda: defaultdict(list))
        for name in NAMES:
            for world in (young, before, after):
                for action, cost in measure_actions(world, name):
                    costs[action][world.folder.name].append(cost)
    for action, runs in costs.items():
        for place in ("before", "after"):
            subject = f"{action}, {commits:,} other commits {place} its own"
            print_comparison(subject, lowest(runs[place]), "a young branch", lowest(runs["young"]), LIMIT)
    print_row(f"fetching and indexing {commits:,} commits", "", f"CPU {catching_up.cpu:.3g} s", "", "", "")


if __name__ == "__main__":
    print_comparison_header()
    print_rows(*map(int, sys.argv[1:]))
