"""Test `run` as a real process: it polls several pipelines, survives those that fail or hang, and stops
cleanly.
"""

import json
import os
import re
import signal
import socket
import sys
import threading
from pathlib import Path
from types import FrameType
from typing import Any
from urllib.request import Request, urlopen

import pytest
import yaml

from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.service import main_loop
from gitops_rollout.service.main_loop import Service
from gitops_rollout.service.scheduler import MAX_BACKOFF_SECONDS, backoff_seconds
from tests import gitrepo
from tests.cli.shell import Team, start_process
from tests.cli.support.processes import read_log_until_published, wait_for_exit, write_settings
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow


def test_a_failing_pipeline_does_not_stop_the_other(team: Team, tmp_path: Path) -> None:
    team.commit({"chat.yaml": serving()})
    service = start_process("run", "--config", write_settings(team, tmp_path / "nowhere"))
    log = read_log_until_published(service, team, "engine:1")
    team.commit({"other.yaml": serving("other"), "chat.yaml": serving(replicas=5)})
    log += read_log_until_published(service, team, "replicas: 5")
    page = re.search(r"the dashboard is at (\S+)", log)
    assert page is not None
    shown = urlopen(page[1]).read().decode()
    assert ("serving/chat" in shown, "<strong>bad0: " in shown) == (True, True)
    service.send_signal(signal.SIGTERM)
    code, rest = wait_for_exit(service)
    assert (code, "Traceback" in log + rest) == (0, False)


def test_hanging_servers_do_not_delay_other_pipelines(team: Team, tmp_path: Path) -> None:
    """The remote, forge, Prometheus, API server and receiver accept connections and never respond."""
    (team.folder / "token").write_text("secret", encoding="utf-8")
    with socket.create_server(("127.0.0.1", 0), backlog=64) as listener:
        silent_url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        kubeconfig = {
            "clusters": [{"name": "it", "cluster": {"server": silent_url}}],
            "users": [{"name": "me", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {"cluster": "it", "user": "me"}}],
        }
        (team.folder / "kubeconfig").write_text(json.dumps(kubeconfig), encoding="utf-8")
        hanging: dict[str, Any] = {
            "forge": {
                "type": "gitea",
                "url": silent_url,
                "repository": "a/b",
                "tokenFile": f"{team.folder}/token",
            },
            "metrics": {"url": silent_url},
            "cluster": {"context": "test", "kubeconfig": f"{team.folder}/kubeconfig"},
        }
        path = write_settings(team)
        document = yaml.safe_load(path.read_text(encoding="utf-8"))
        (good,) = document["pipelines"]
        remote = {**good, "name": "remote", "output": {"url": f"{silent_url}/a.git"}}
        outputs = {name: str(gitrepo.make_bare(tmp_path / name)) for name in hanging}
        others = [
            {**good, "name": name, "output": {"url": outputs[name]}, name: section}
            for name, section in hanging.items()
        ]
        document |= {"pipelines": [remote, *others, good], "notify": [{"name": "hub", "url": silent_url}]}
        path.write_text(yaml.safe_dump(document), encoding="utf-8")
        team.commit({"chat.yaml": serving()})
        service = start_process("run", "--config", path)
        read_log_until_published(service, team, "engine:1")
        for replicas in (5, 6):
            team.commit({"chat.yaml": serving(replicas=replicas)})
            read_log_until_published(service, team, f"replicas: {replicas}")
    service.terminate()
    assert wait_for_exit(service)[0] == 0


def test_backoff_grows_with_failures_and_is_capped() -> None:
    waits = [backoff_seconds(30, failures) for failures in range(100)]
    assert all(24 <= seconds <= 1.2 * MAX_BACKOFF_SECONDS for seconds in waits)
    assert waits[0] < waits[2] < waits[5]
    assert backoff_seconds(3600, 9) >= 2880


def write_webhook_settings(team: Team) -> Path:
    """Write settings with so long an interval that only a webhook triggers a second pass."""
    path = write_settings(team)
    (team.folder / "secret").write_text("a-secret\n", encoding="utf-8")
    text = path.read_text(encoding="utf-8").replace("interval: 1s", "interval: 1h")
    path.write_text(f"{text}\nwebhooks: {{secretFile: '{team.folder / 'secret'}'}}\n", encoding="utf-8")
    return path


def send_webhook(log: str) -> None:
    """Send a webhook to the address that the service announced in `log`."""
    page = re.search(r"the dashboard is at (\S+)", log)
    assert page is not None
    with urlopen(Request(f"{page[1]}/webhooks/good", b"{}", {"X-Gitlab-Token": "a-secret"})) as answer:
        assert answer.status == 202


def test_webhook_triggers_a_pass_before_the_interval_ends(team: Team) -> None:
    team.commit({"chat.yaml": serving()})
    service = start_process("run", "--config", write_webhook_settings(team))
    log = read_log_until_published(service, team, "engine:1")
    team.commit({"chat.yaml": serving(replicas=5)})
    send_webhook(log)
    read_log_until_published(service, team, "replicas: 5")
    service.send_signal(signal.SIGTERM)
    assert wait_for_exit(service)[0] == 0


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_running_pass_finishes_before_shutdown(team: Team, number: signal.Signals) -> None:
    for name in ("started", "go"):
        os.mkfifo(team.output / name)
    gitrepo.install_hook(team.output, "pre-receive", "mkdir held || exit 0; echo on > started; cat go")
    team.commit({"chat.yaml": serving()})
    service = start_process("run", "--config", write_webhook_settings(team))
    (team.output / "started").read_text()
    # A webhook during a pass queues a follow-up pass, which is scheduled when this one ends.
    assert service.stderr is not None
    send_webhook(service.stderr.readline())
    service.send_signal(number)
    (team.output / "go").write_text("")
    code, log = wait_for_exit(service)
    assert (code, "Traceback" in log) == (0, False)
    assert "engine:1" in team.published()


def test_an_idle_service_writes_nothing(stable: Team) -> None:
    before = gitrepo.branches(stable.output)
    service = start_process("run", "--config", write_settings(stable))
    assert service.stderr is not None
    service.stderr.readline()
    service.send_signal(signal.SIGTERM)
    assert wait_for_exit(service)[0] == 0
    assert gitrepo.branches(stable.output) == before


def run_with_signal(settings: Settings, moment: int) -> int:
    """Run a service that is already stopping, raise SIGTERM at traced line `moment`, and return the line
    count.
    """
    service, lines = Service(settings), 0

    def trace(frame: FrameType, event: str, _argument: object) -> Any:
        nonlocal lines
        is_traced = frame.f_code.co_filename in (threading.__file__, main_loop.__file__)
        if event == "line" and is_traced and signal.getsignal(signal.SIGTERM) is not signal.SIG_IGN:
            lines += 1
            if lines == moment:
                signal.raise_signal(signal.SIGTERM)
        return trace

    service.signal_sockets[1].send(b"-")
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.settrace(trace)
    try:
        service.run()
    finally:
        sys.settrace(None)
    return lines


def test_a_signal_stops_the_service_at_whatever_moment_it_comes(tmp_path: Path) -> None:
    pipeline = Pipeline(
        name="one",
        source=SourceSettings(url=str(tmp_path / "a")),
        output=OutputSettings(url=str(tmp_path / "b")),
    )
    settings = Settings(pipelines=(pipeline,), cache=str(tmp_path / "cache"))
    before = [(number, signal.getsignal(number)) for number in (signal.SIGTERM, signal.SIGINT)]
    try:
        lines = run_with_signal(settings, 0)
        assert lines > 20
        assert all(run_with_signal(settings, moment) for moment in range(1, lines + 1))
    finally:
        for number, handler in before:
            signal.signal(number, handler)
