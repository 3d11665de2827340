"""Time the `abort` command beside a busy pass: `python -m tests.bench.abort [OTHER WORKLOADS]`."""

import sys
import tempfile
import time
from pathlib import Path

import yaml

from tests import gitrepo
from tests.bench.measuring import Cost, lowest, measure, print_comparison, print_comparison_header
from tests.bench.run import spec, spec_path
from tests.cli.shell import start_process
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World, image
from tests.source.helm.charts import chart, config_map, release

RUNS = 3
_HANGING_HELM = f"#!/bin/sh\nexec {sys.executable} -c 'import time; time.sleep(20)'\n"


def prepare(folder: Path, others: int) -> World:
    """Return a world with canaries at their first step, and `others` workloads at rest."""
    folder.mkdir()
    world, names = World(folder), [f"chat-{number}" for number in range(2 * RUNS)]
    world.commit(
        {"specs/steps.yaml": policy(), **{spec_path(number): spec(number, "1") for number in range(others)}}
    )
    for tag in ("engine:1", "engine:2"):
        world.commit({f"specs/{name}.yaml": serving(name, tag, policy="steps") for name in names})
        world.settle()
    for name in names:
        world.merge(world.gate(name))
    (folder / "helm").write_text(_HANGING_HELM)
    (folder / "helm").chmod(0o700)
    pipeline = {"name": "test", "source": {"url": str(world.source)}, "output": {"url": str(world.output)}}
    settings = {
        "cache": str(world.cache),
        "helm": str(folder / "helm"),
        "pipelines": [pipeline | {"kthena": "v1.1"}],
    }
    (folder / "settings.yaml").write_text(yaml.safe_dump(settings))
    with start_process("once", "--config", folder / "settings.yaml") as first:
        first.communicate()
    return world


def time_abort(world: World, number: int, *, beside_pass: bool) -> Cost:
    name, config = f"chat-{number}", ("--config", world.folder / "settings.yaml")

    def abort() -> None:
        with start_process("abort", name, *config) as command:
            errors = command.communicate()[1]
        assert command.returncode == 0, errors
        assert image(world, name=name) == "engine:1"

    if not beside_pass:
        return measure(abort)
    with start_process("once", *config) as busy:
        time.sleep(2)
        cost = measure(abort)
        assert busy.poll() is None, "the pass ended too early"
        busy.terminate()
        busy.communicate()
    return cost


def print_rows(others: int = 500) -> None:
    with tempfile.TemporaryDirectory() as folder:
        small, large = prepare(Path(folder, "small"), 0), prepare(Path(folder, "large"), others)
        alone = lowest(time_abort(small, number, beside_pass=False) for number in range(RUNS))
        gitrepo.commit_files(
            large.source, "main", {spec_path(number): spec(number, "2") for number in range(others)}
        )
        busy = lowest(time_abort(large, number, beside_pass=True) for number in range(RUNS))
        print_comparison(f"`abort`, {others} workloads changing", busy, "alone", alone, 2, by_cpu=False)
        small.commit(chart(settings=config_map("a: b")) | {"specs/release.yaml": release()})
        hanging = lowest(time_abort(small, RUNS + number, beside_pass=True) for number in range(RUNS))
        print_comparison("`abort`, a chart that hangs", hanging, "alone", alone, 2, by_cpu=False)


if __name__ == "__main__":
    print_comparison_header()
    print_rows(*map(int, sys.argv[1:]))
