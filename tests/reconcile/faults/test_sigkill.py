"""The next pass finishes the work of a real process that was killed with SIGKILL during a push."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests import gitrepo
from tests.reconcile.support.crashes import settled_refs
from tests.reconcile.support.scenarios import two_changes
from tests.reconcile.support.world import World

pytestmark = [pytest.mark.slow, pytest.mark.derived]  # as the killed process is

ROOT = Path(__file__).resolve().parents[3]
ONE_PASS = """
from pathlib import Path
import sys
from tests.reconcile.support.world import World
World(Path(sys.argv[1])).poll()
"""

KILL_POINTS = {
    "before the branch moves": ("pre-receive", "refs/heads/main"),
    "after the branch has moved": ("post-receive", "refs/heads/main"),
    "before the gates are there": ("pre-receive", "refs/heads/gitops-rollout"),
    "after the gates are there": ("post-receive", "refs/heads/gitops-rollout"),
}


@pytest.mark.parametrize("moment", KILL_POINTS)
def test_a_process_that_is_killed_is_finished_by_the_next(world: World, moment: str) -> None:
    two_changes(world)
    world.keep()
    expected = settled_refs(world)
    world.back()
    hook, ref = KILL_POINTS[moment]
    # A Git hook kills the pushing process, so the timing is exact.
    kill = f'if grep -q " {ref}"; then kill -9 "$(cat "$GIT_DIR/victim")"; exit 1; fi'
    gitrepo.install_hook(world.output, hook, kill)
    starting = f'echo $$ > "{world.output}/victim"; exec "$0" -c "$1" "$2"'
    command = ["sh", "-c", starting, sys.executable, ONE_PASS, str(world.folder)]
    process = subprocess.run(command, cwd=ROOT, env=dict(os.environ), capture_output=True, check=False)
    assert process.returncode == -signal.SIGKILL, process.stderr.decode()
    gitrepo.install_hook(world.output, hook, "exit 0")
    assert settled_refs(world) == expected
