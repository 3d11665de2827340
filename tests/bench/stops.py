"""Time a stop's push while another system hangs: `python -m tests.bench.stops`.

Commands and `once` are timed from the start of their process. For the running service, which polls every
five seconds, a pass is left hanging in a request, and the time runs from the crash of the candidate's pod.
The control has the same settings, with a server that answers at once. Each figure is the best of `RUNS`.
"""

import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

from tests import gitrepo
from tests.abort.troubles import (
    STABLE,
    crash_candidate,
    depend_on,
    has_failed,
    settings_of,
    start_canaries,
    start_soak,
)
from tests.bench.measuring import check_limit, print_header, print_row
from tests.reconcile.support.world import World, image
from tests.servers.api_server import serve, wait_until
from tests.servers.troubled import HANGS, WORKS, serve_troubled

RUNS = 2
LIMIT_SECONDS = 2
SYSTEMS = ("prometheus", "source", "forge")


@contextmanager
def running(*arguments):
    command = [sys.executable, "-m", "gitops_rollout", *map(str, arguments)]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.kill()


@contextmanager
def configured(settings, hanging, folder):
    """Yield a settings file with a Prometheus, and the server of the system that hangs, if any."""
    with serve_troubled(WORKS) as prometheus, serve_troubled(HANGS) as silent:
        prometheus.released.set()
        config = depend_on(settings, "prometheus", prometheus.url, folder)
        yield (depend_on(settings, hanging, silent.url, folder), silent) if hanging else (config, prometheus)


def time_push(output, is_stopped):
    started, head = time.monotonic(), None
    while True:
        wait_until(lambda: gitrepo.head(output) != head)  # noqa: B023
        seconds, head = time.monotonic() - started, gitrepo.head(output)
        if is_stopped():
            return seconds


def time_command(words, name, folder, hanging):
    world = World(folder, datetime.now(UTC) - timedelta(minutes=10))
    start_canaries(world)
    with configured(settings_of(world), hanging, folder) as (config, _), running(*words, "--config", config):
        return time_push(world.output, lambda: image(world, name=name) == STABLE)


def time_crash(server, folder, hanging):
    stage = start_soak(server, folder)
    settings = stage.settings | {"interval": "5s", "jitter": "0s"}
    with configured(settings, hanging, folder) as (config, asked), running("run", "--config", config):
        wait_until(lambda: asked.witnessed)
        time.sleep(4)
        crash_candidate(stage)
        return time_push(stage.team.output, lambda: has_failed(stage))


def print_case(subject, systems, measure):
    def best(hanging):
        times = []
        for _ in range(RUNS):
            with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
                times.append(measure(Path(folder), hanging))
        return min(times)

    control = best("")
    for system in systems:
        seconds = best(system)
        verdict = check_limit(seconds - control, LIMIT_SECONDS, " s later")
        print_row(subject, system, f"{seconds:.1f} s", f"{control:.1f} s", verdict)


def print_rows():
    print_header("stop", "hanging", "pushed after", "control", "limit")
    for command in ("abort", "rollback"):
        print_case(f"`{command}`", SYSTEMS, partial(time_command, (command, "chat"), "chat"))
    print_case("a failed check, `once`", SYSTEMS[1:], partial(time_command, ("once",), "wrong"))
    with tempfile.TemporaryDirectory() as servers, serve(Path(servers)) as server:
        print_case("a crash, `run`", SYSTEMS, partial(time_crash, server))


if __name__ == "__main__":
    print_rows()
