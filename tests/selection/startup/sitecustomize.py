"""Record the reach of the commands that a test starts. The recorder puts this folder on their PYTHONPATH."""

import os
import runpy
from pathlib import Path

if path := os.environ.get("GITOPS_ROLLOUT_REACH"):
    # Each point is written at once, because a command may be killed or end without cleaning up.
    log = os.open(path, os.O_WRONLY | os.O_APPEND)
    watch = runpy.run_path(str(Path(__file__).parents[1] / "reach.py"))["watch"]
    watch(lambda point: os.write(log, f"{point}\n".encode()))
