"""The real gitops-rollout on this machine, with two Git repositories in a temporary folder."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from examples.trial.cluster import Cluster, TrialError, Unanswered

# The user's own Git configuration could require signatures or run hooks.
_GIT_ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
_IDENTITY = ("-c", "user.name=Trial", "-c", "user.email=trial@example.com")


@dataclass(frozen=True)
class Service:
    """A running `gitops-rollout run`."""

    folder: Path
    port: int
    process: subprocess.Popen[bytes]

    def commit(self, specs: dict[str, str], message: str) -> None:
        """Commit files to the source, as a team would."""
        _commit(self.folder / "source", specs, message)

    def read_rollout(self) -> Any:
        """Return the dashboard's row of the only workload. Raises Unanswered."""
        if self.process.poll() is not None:
            raise TrialError(f"gitops-rollout has ended with code {self.process.returncode}.")
        connection = HTTPConnection("127.0.0.1", self.port, timeout=30)
        try:
            connection.request("GET", "/api/v1/rollouts")
            return json.load(connection.getresponse())["rollouts"][0]
        except OSError, HTTPException, ValueError, LookupError:
            raise Unanswered("gitops-rollout does not list the workload.") from None
        finally:
            connection.close()


@contextmanager
def run_service(cluster: Cluster, prometheus: str, port: int, specs: dict[str, str]) -> Iterator[Service]:
    """Commit the specs, and run the service on them. A failure of the block gets the end of its log."""
    with TemporaryDirectory(prefix="gitops-rollout-trial-") as name:
        folder = Path(name)
        _git(folder, "init", "--initial-branch=main", "source")
        _git(folder, "init", "--initial-branch=main", "--bare", "output.git")
        (folder / "source/specs").mkdir()
        _commit(folder / "source", specs, "Serve chat")
        pipeline = {
            "name": "trial",
            "source": {"url": str(folder / "source")},
            "output": {"url": str(folder / "output.git")},
            "defaultNamespace": cluster.namespace,
            "allowedNamespaces": [cluster.namespace],
            "cluster": {"context": cluster.context, "namespace": cluster.namespace},
            "metrics": {"url": prometheus},
            "apply": True,
        }
        settings = {
            "pipelines": [pipeline],
            "listen": f"127.0.0.1:{port}",
            "cache": str(folder / "cache"),
            "interval": "5s",
            "jitter": "1s",
        }
        settings_file, log = folder / "gitops-rollout.yaml", folder / "gitops-rollout.log"
        settings_file.write_text(json.dumps(settings, indent=2), encoding="utf-8")
        command = [sys.executable, "-m", "gitops_rollout", "run", "--config", str(settings_file)]
        with log.open("wb") as output:
            process = subprocess.Popen(command, stdout=output, stderr=output, env=_service_environment())
        try:
            yield Service(folder, port, process)
        except TrialError as error:
            end = "\n".join(log.read_text(encoding="utf-8", errors="replace").splitlines()[-10:])
            raise TrialError(f"The log of gitops-rollout ends with:\n{end}\n\n{error}") from None
        finally:
            process.terminate()
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()


def _service_environment() -> dict[str, str]:
    """Drop the user's own variables for gitops-rollout, and keep an HTTP proxy away from the relay."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith("GITOPS_ROLLOUT_")}
    direct = kept.get("no_proxy") or kept.get("NO_PROXY") or "localhost"
    return kept | {"no_proxy": direct if direct == "*" else f"{direct},127.0.0.1"}


def _commit(source: Path, specs: dict[str, str], message: str) -> None:
    for name, text in specs.items():
        (source / "specs" / name).write_text(text, encoding="utf-8")
    _git(source, "add", "--all")
    _git(source, *_IDENTITY, "commit", "--message", message)


def _git(folder: Path, *arguments: str) -> None:
    done = subprocess.run(
        ["git", *arguments], cwd=folder, env=_GIT_ENVIRONMENT, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise TrialError(f"git {' '.join(arguments)}: {done.stderr}")
