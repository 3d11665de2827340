"""Measure the memory of one process over many rollouts: `python -m tests.bench.memory [ROLLOUTS]`.

The pipeline is small but real, with a source, an output, clones, and the data of the dashboard and metrics.
"""

import gc
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from copy import replace
from pathlib import Path

from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings
from tests import gitrepo
from tests.bench.measuring import check_limit, image_environment, print_comparison_header, print_row
from tests.reconcile.support.specs import policy, serving

CHANGE_INTERVAL = 10
"""The number of passes between changes."""


def resident_mb() -> float:
    """Return this process's resident memory in MB, after a garbage collection."""
    gc.collect()
    pages = int(Path("/proc/self/statm").read_text(encoding="ascii").split()[1])
    return pages * 4096 / 2**20


def _make_change(source: Path, output: Path, number: int) -> None:
    """Merge an open gate, or commit a new image if there is none."""
    gates = [name for name in gitrepo.branches(output) if name.startswith("gitops-rollout/gate/")]
    if gates:
        gitrepo.merge(output, "main", gates[0])
        return
    files = {
        "specs/steps.yaml": policy(),
        "specs/chat.yaml": serving(image=f"engine:{number}", policy="steps"),
    }
    gitrepo.commit_files(source, "main", files)


def _start_service(folder: Path) -> tuple[Path, Path, ServiceJobs]:
    source, output = (gitrepo.make_bare(folder / name) for name in ("source.git", "output.git"))
    defaults = settings_from_urls(str(source), str(output), {"kthena": "v1.1"})
    settings = replace(defaults, cache=str(folder / "cache"), listen=("127.0.0.1", 0))
    return source, output, ServiceJobs(ActiveSettings(settings))


def passes(folder: Path, every: int) -> Iterator[tuple[int, float]]:
    """Run passes forever, and yield the pass count and resident memory after each `every` passes."""
    source, output, work = _start_service(folder)
    number = 0
    while True:
        if number % CHANGE_INTERVAL == 0:
            _make_change(source, output, number)
        work.poll_pipeline("default")
        assert not work.board.pass_errors, work.board.pass_errors
        number += 1
        if number % every == 0:
            yield number, resident_mb()


def print_samples(rollouts: int) -> None:
    """Complete rollouts of three steps, and print the resident memory after each fifth of them."""
    with tempfile.TemporaryDirectory() as folder:
        source, output, work = _start_service(Path(folder))
        completions = "rollout_completions", ("default", "serving", "ModelServing", "chat")
        number = 0
        for fifth in range(1, 6):
            while work.metrics.counters[completions] < rollouts * fifth // 5:
                _make_change(source, output, number)
                work.poll_pipeline("default")
                number += 1
                assert number < 10 * (work.metrics.counters[completions] + 1), work.board.pass_errors
            print(f"{resident_mb():.1f}", flush=True)


def print_rows(rollouts: int = 500) -> None:
    script = f"from tests.bench.memory import print_samples; print_samples({rollouts})"
    sizes = subprocess.check_output(
        [sys.executable, "-c", script], env=image_environment(), text=True
    ).split()
    ratio = float(sizes[-1]) / float(sizes[0])
    subjects = f"memory after {rollouts} rollouts", f"after {rollouts // 5}"
    print_row(*subjects, f"{', '.join(sizes)} MB", f"{ratio:.2f}", "", check_limit(ratio, 1.05))


if __name__ == "__main__":
    print_comparison_header()
    print_rows(*map(int, sys.argv[1:]))
