"""Run several replicas of the service as real processes that coordinate through a real API server."""

import json
import os
import random
import secrets
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from tests import gitrepo
from tests.reconcile.support.specs import serving
from tests.servers.api_server import ApiServer

SECONDS = 240


@dataclass
class Fleet:
    """Three service replicas, one source repository, and an output repository for each destination."""

    folder: Path
    outputs: list[Path]
    settings: Path
    running: dict[int, subprocess.Popen[bytes]] = field(default_factory=dict)
    changes: int = 0

    def start(self, number: int) -> None:
        env = {**os.environ, "XDG_CACHE_HOME": str(self.folder / f"cache-{number}")}
        command = [sys.executable, "-m", "gitops_rollout", "run", "--config", str(self.settings)]
        with (self.folder / f"replica-{number}.log").open("ab") as log:
            self.running[number] = subprocess.Popen(command, env=env, stderr=log)

    def kill(self) -> int:
        """Send SIGKILL to a random replica and return its number."""
        number = random.choice([*self.running])
        dead = self.running.pop(number)
        dead.kill()
        dead.wait()
        return number

    def change(self) -> None:
        """Scale the workload in the source, which should add one commit to every output."""
        self.changes += 1
        text = serving(replicas=self.changes)
        gitrepo.commit_files(self.folder / "specs.git", "main", {"specs/chat.yaml": text})

    def commits(self) -> list[int]:
        """Count the commits in each output."""
        return [
            int(gitrepo.git(output, "rev-list", "--count", "main")) if gitrepo.head(output) else 0
            for output in self.outputs
        ]

    def arrived(self) -> bool:
        """Wait until every output has the latest change. Return False on timeout."""
        wanted, end = f"replicas: {self.changes}\n", time.monotonic() + SECONDS
        path = "rollouts/serving/chat/capacity/modelserving.yaml"
        left = self.outputs
        while left and time.monotonic() < end:
            time.sleep(0.5)
            left = [
                output
                for output in left
                if not gitrepo.head(output) or wanted not in gitrepo.read(output, "main", path)
            ]
        return not left

    def said(self) -> str:
        """Return the logs of all replicas."""
        return "".join(log.read_text() for log in sorted(self.folder.glob("replica-*.log")))


@contextmanager
def start_fleet(server: ApiServer, folder: Path, destinations: int, interval: int) -> Iterator[Fleet]:
    """Run three replicas for the duration of the block."""
    namespace = f"shared-{secrets.token_hex(4)}"
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    source = gitrepo.make_bare(folder / "specs.git")
    outputs = [gitrepo.make_bare(folder / f"output-{number}.git") for number in range(destinations)]
    (folder / "kubeconfig").write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    pipelines = [
        {"name": output.stem, "source": {"url": str(source)}, "output": {"url": str(output)}}
        for output in outputs
    ]
    replicas = {"context": "test", "kubeconfig": str(folder / "kubeconfig"), "namespace": namespace}
    settings = {"interval": f"{interval}s", "replicas": replicas, "pipelines": pipelines}
    (folder / "settings.yaml").write_text(yaml.safe_dump(settings), encoding="utf-8")
    started = Fleet(folder, outputs, folder / "settings.yaml")
    started.change()
    try:
        for number in range(3):
            started.start(number)
        yield started
    finally:
        for process in started.running.values():
            process.terminate()
        for process in started.running.values():
            process.wait(60)
