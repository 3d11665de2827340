"""Configure a real `run` process and wait for it."""

import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests import gitrepo
from tests.cli.shell import Team


def wait_until(condition: Callable[[], bool]) -> None:
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, "it did not come to it"
        time.sleep(0.1)


def write_settings(team: Team, *others: Path) -> Path:
    """Write settings with the team's pipeline, `good`, and a pipeline `badN` for each other output."""
    outputs = {"good": team.output} | {f"bad{number}": path for number, path in enumerate(others)}
    lines = ["interval: 1s", "jitter: 0s", "listen: 127.0.0.1:0"]
    lines += [f"cache: {team.folder / 'cache'}", "pipelines:"]
    for name, output in outputs.items():
        lines += [f"- name: {name}", f"  source: {{url: '{team.source}'}}", f"  output: {{url: '{output}'}}"]
    path = team.folder / "settings.yaml"
    path.write_text("\n".join(lines), encoding="utf-8")
    return path


def wait_for_exit(service: subprocess.Popen[str]) -> tuple[int, str]:
    """Wait for the process to exit, and return its exit code and remaining log."""
    _, err = service.communicate(timeout=60)
    return service.returncode, err


def read_log_until_published(service: subprocess.Popen[str], team: Team, text: str) -> str:
    """Read the service's log until the published workload contains `text`, and return the lines read."""
    log = ""
    assert service.stderr is not None
    for line in service.stderr:
        log += line
        if gitrepo.head(team.output) and text in team.published():
            return log
    raise AssertionError(log)
