"""Test that a real `run` process reloads its settings file."""

import os
import re
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
import requests

from tests import gitrepo
from tests.cli.shell import Team, start_process
from tests.cli.support.processes import wait_until
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow


def settings_text(team: Team, *outputs: Path) -> str:
    """Return settings with one pipeline per output repository, named after it."""
    lines = ["interval: 1s", "jitter: 0s", "listen: 127.0.0.1:0", f"cache: {team.folder / 'cache'}"]
    return "\n".join(
        [*lines, "pipelines:"]
        + [
            f"- {{name: {output.stem}, source: {{url: {team.source}}}, output: {{url: {output}}}}}"
            for output in outputs
        ]
    )


def mount_settings(folder: Path, version: str, content: str) -> Path:
    """Write settings the way the kubelet updates a mounted ConfigMap, by swapping a symlink atomically."""
    (folder / version).mkdir()
    (folder / version / "settings.yaml").write_text(content, encoding="utf-8")
    (folder / "new").symlink_to(version)
    (folder / "new").rename(folder / "..data")
    path = folder / "settings.yaml"
    if not path.is_symlink():
        path.symlink_to("..data/settings.yaml")
    return path


def wait_for_dashboard(service: subprocess.Popen[str]) -> Callable[[str], str]:
    """Wait until the dashboard is up, and return a function that fetches a path from it."""
    assert service.stderr is not None
    announcement = next(
        match for line in service.stderr if (match := re.search(r"the dashboard is at (\S+)", line))
    )

    return lambda path: requests.get(announcement[1] + path, timeout=30).text


def test_valid_settings_apply_without_a_restart_and_invalid_ones_are_refused(
    team: Team, tmp_path: Path
) -> None:
    team.commit({"chat.yaml": serving()})
    other, folder = gitrepo.make_bare(team.folder / "other.git"), tmp_path / "config"
    folder.mkdir()
    service = start_process("run", "--config", mount_settings(folder, "1", settings_text(team, team.output)))
    get = wait_for_dashboard(service)
    wait_until(lambda: "serving/chat" in get("/"))
    mount_settings(folder, "2", settings_text(team, other))
    wait_until(lambda: get("/readyz") == "other: ok\n" and "output/serving" not in get("/"))
    mount_settings(folder, "3", "pipelines: [{nothing: here}]")
    wait_until(lambda: "pipelines[0].nothing" in get("/readyz"))
    assert "rollout_settings_accepted 0.0" in get("/metrics")
    team.commit({"chat.yaml": serving(replicas=5)})
    published = "rollouts/serving/chat/capacity/modelserving.yaml"
    wait_until(lambda: "replicas: 5" in gitrepo.read(other, "main", published))
    mount_settings(folder, "4", settings_text(team, team.output, other))
    wait_until(lambda: get("/readyz") == "other: ok\noutput: ok\n" and "replicas: 5" in team.published())
    service.terminate()
    _, log = service.communicate(timeout=60)
    assert (log.count("were refused"), service.returncode, "Traceback" in log) == (1, 0, False)


def test_a_pipeline_that_leaves_the_settings_finishes_its_pass(team: Team, tmp_path: Path) -> None:
    for name in ("started", "go"):
        os.mkfifo(team.output / name)
    gitrepo.install_hook(team.output, "pre-receive", "mkdir held || exit 0; echo on > started; cat go")
    team.commit({"chat.yaml": serving()})
    path = tmp_path / "settings.yaml"
    path.write_text(settings_text(team, team.output), encoding="utf-8")
    service = start_process("run", "--config", path)
    get = wait_for_dashboard(service)
    (team.output / "started").read_text()
    path.write_text(settings_text(team, gitrepo.make_bare(team.folder / "other.git")), encoding="utf-8")
    service.send_signal(signal.SIGHUP)
    wait_until(lambda: get("/readyz") == "other: ok\n")
    (team.output / "go").write_text("")
    wait_until(lambda: gitrepo.head(team.output) is not None)
    service.terminate()
    service.communicate(timeout=60)
    assert service.returncode == 0
