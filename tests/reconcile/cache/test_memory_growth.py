"""The memory that the process uses does not grow with the number of passes."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.bench.measuring import image_environment

PASSES = 1_000
SCRIPT = """
import itertools, pathlib, sys
from gitops_rollout.output import lineage
from tests.bench.memory import passes
for _, megabytes in itertools.islice(passes(pathlib.Path(sys.argv[1]), int(sys.argv[2])), 2):
    print(megabytes)
    lineage.parse_state.cache_clear()  # it is bounded, but takes 5,000 of these passes to fill
"""


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_memory_does_not_grow_with_more_passes(tmp_path: Path) -> None:
    # A process of its own: this one collects garbage rarely, and reuses memory that other tests have freed.
    command = [sys.executable, "-c", SCRIPT, tmp_path, str(PASSES)]
    output = subprocess.check_output(command, env=image_environment(), cwd=Path(__file__).parents[3])
    first, second = map(float, output.split())
    print(f"after {PASSES} passes {first:.1f} MB, after twice as many {second:.1f} MB")
    assert second - first < 4
