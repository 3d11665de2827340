"""Watch three real canaries on a cluster without GPUs: one is promoted, and two are stopped.

Every state that the trial prints comes from gitops-rollout, and every count from clients in the cluster.
"""

import argparse
import json
import shutil
import signal
import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from examples.trial.cluster import Cluster, TrialError, Unanswered, describe_unready
from examples.trial.service import Service, run_service

HERE = Path(__file__).resolve().parent
PYTHON_IMAGE = "python:3.15-slim"
PROMETHEUS_IMAGE = "prom/prometheus:v3.5.0"
FIRST_ARGUMENTS = "--version=v1, --mode=good"
WAIT_SECONDS = 600
SYMBOLS = {"stable": "○", "candidate": "●"}
SHOWN_STATES = ("WaitingForCheck", "Soaking", "RollingBack", "Stable", "Failed")


class Revision(NamedTuple):
    """A change of the engine's arguments, and the outcome that it must have."""

    version: str
    arguments: str
    title: str
    state: str
    passes_probe: bool
    outcome: str


REVISIONS = (
    Revision("v2", "--mode=good", "which is good", "Stable", passes_probe=True, outcome="promoted"),
    Revision(
        "v3",
        "--mode=blank",
        "whose answers are blank, with status 200",
        "Failed",
        passes_probe=False,
        outcome="stopped by the probe, before it got traffic",
    ),
    Revision(
        "v4",
        "--mode=slow, --slowdown=2.5",
        "which takes 2.5 times as long",
        "Failed",
        passes_probe=True,
        outcome="rolled back",
    ),
)


def main(arguments: list[str]) -> int:
    """Run the trial, and return the exit code."""
    parser = argparse.ArgumentParser(prog="make trial", description=__doc__)
    parser.add_argument("--context", default="", help="the kubeconfig context; there is no default")
    parser.add_argument("--port", type=int, default=8080, help="the dashboard's port")
    parser.add_argument("--python-image", default=PYTHON_IMAGE)
    parser.add_argument("--prometheus-image", default=PROMETHEUS_IMAGE)
    options = parser.parse_args(arguments)
    try:
        check_options(options)
        run(options)
    except TrialError as error:
        print(f"\n{error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("The trial was interrupted.", file=sys.stderr)
        return 130
    print("Done. Nothing of the trial is left, except the two images on the cluster's nodes.")
    return 0


def check_options(options: argparse.Namespace) -> None:
    """Refuse before anything is created."""
    if not options.context:
        raise TrialError(
            "Name the cluster: make trial CONTEXT=NAME\n"
            "The trial never uses the current context. List the names with: kubectl config get-contexts"
        )
    if shutil.which("git") is None:
        raise TrialError("Git is missing. Install it.")
    try:
        socket.create_server(("127.0.0.1", options.port)).close()
    except (OSError, OverflowError) as error:
        raise TrialError(
            f"The dashboard cannot use port {options.port}: {error}\n"
            f"Choose another: make trial CONTEXT={options.context} PORT=8081"
        ) from None


def run(options: argparse.Namespace) -> None:
    """Set up, tell the story, and clean up."""
    cluster = Cluster(options.context)
    images = {PYTHON_IMAGE: options.python_image, PROMETHEUS_IMAGE: options.prometheus_image}
    specs = {file.name: read_manifests(file, images) for file in (HERE / "specs").glob("*.yaml")}
    with Interruptions() as interruptions, ExitStack() as stack:
        stack.enter_context(cluster.own_namespace())
        print(
            f"The trial takes about ten minutes, in the namespace {cluster.namespace} of {cluster.context}."
        )
        print("It removes that namespace at the end, also after Ctrl-C.")
        prometheus = stack.enter_context(cluster.relay_prometheus())
        service = stack.enter_context(run_service(cluster, prometheus, options.port, specs))
        stack.callback(print, "\nRemoving the namespace ...")
        print(f"Dashboard: http://127.0.0.1:{options.port}/    Git repositories: {service.folder}")
        with interruptions.allowed():
            trial = Trial(cluster, service, specs)
            trial.start(images)
            for number, revision in enumerate(REVISIONS, start=2):
                print(f"\n{number}. Commit {revision.version}, {revision.title}")
                trial.roll_out(revision)
            print(f"\nIn all, clients received {describe_received(trial.read_received())}.")


def read_manifests(file: Path, images: dict[str, str]) -> str:
    """Return a file's text with the user's images."""
    text = file.read_text(encoding="utf-8")
    for default, image in images.items():
        text = text.replace(f"image: {default}", f"image: {json.dumps(image)}")
    return text


@dataclass
class Trial:
    """The story. It only commits to Git and watches; gitops-rollout decides."""

    cluster: Cluster
    service: Service
    specs: dict[str, str]
    started: float = field(default_factory=time.monotonic)
    _reported: set[str] = field(default_factory=set)
    _reported_at: float = field(default_factory=time.monotonic)

    def start(self, images: dict[str, str]) -> None:
        """Start Prometheus and the clients, while the service publishes the first revision."""
        print("\n1. Start v1 of the Deployment chat, Prometheus, and clients that call the Service chat")
        files = {"vllm_stand_in.py": "engine.py", "clients.py": "clients.py"}
        programs = {key: (HERE / name).read_text(encoding="utf-8") for key, name in files.items()}
        self.cluster.create(
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "programs"}, "data": programs}
        )
        for name in ("prometheus.yaml", "clients.yaml"):
            for manifest in yaml.safe_load_all(read_manifests(HERE / name, images)):
                self.cluster.create(manifest)
            self._wait(self._find_unready)
        self._wait(self._find_unreachable)
        self._report("all pods are ready; below, ○ is a pod of stable, and ● one of the candidate")

    def _find_unready(self) -> str:
        unready = "; ".join(filter(None, map(describe_unready, self.cluster.list_pods())))
        row = self.service.read_rollout()
        is_serving = row["state"] == "Stable" and row["health"] == "healthy"
        return unready or ("" if is_serving else row["cause"] or row["state"])

    def _find_unreachable(self) -> str:
        self.cluster.read_pod("prometheus", 9090, "/-/ready")
        return "" if self.read_received() else "the clients have no answer yet"

    def roll_out(self, revision: Revision) -> None:
        """Commit a revision, follow its rollout to the end, and check the outcome."""
        stable = self.service.read_rollout()["stable"]
        before = self.read_received()
        self._reported.clear()
        subject = f"Update chat to {revision.version}"
        arguments = f"--version={revision.version}, {revision.arguments}"
        self.service.commit(
            {"chat.yaml": self.specs["chat.yaml"].replace(FIRST_ARGUMENTS, arguments)}, subject
        )

        def follow() -> str:
            row = self.service.read_rollout()
            if row["stable"] == stable and (row["change"] or {}).get("subject") != subject:
                return "the commit is not read yet"
            if row["state"] in SHOWN_STATES:
                self._report(describe_rollout(row))
            return "" if row["state"] in ("Stable", "Failed") else row["cause"] or row["state"]

        self._wait(follow)
        received = subtract(self.read_received(), before)
        print(f"   Clients received {describe_received(received)}.")
        check_outcome(revision, self.service.read_rollout(), received)
        print(f"   {revision.version} was {revision.outcome}.")

    def read_received(self) -> dict[str, Any]:
        """Return the clients' counts since their start."""
        return dict(json.loads(self.cluster.read_pod("clients", 8080)))

    def _wait(self, find_obstacle: Callable[[], str]) -> None:
        """Wait until there is no obstacle. After a long silence, show it."""
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            try:
                obstacle = find_obstacle()
            except Unanswered as error:
                obstacle = str(error)
            if not obstacle:
                return
            if time.monotonic() > deadline:
                raise TrialError(f"The trial gives up after {WAIT_SECONDS // 60} minutes: {obstacle}")
            if time.monotonic() > self._reported_at + 90 and not any(
                obstacle in line for line in self._reported
            ):
                self._report(obstacle)
            time.sleep(1)

    def _report(self, line: str) -> None:
        if line not in self._reported:
            self._reported.add(line)
            self._reported_at = time.monotonic()
            minutes, seconds = divmod(round(time.monotonic() - self.started), 60)
            print(f"{minutes:4}:{seconds:02}  {line}")


def describe_rollout(row: Any) -> str:
    """Describe a row of the dashboard in one line: the published pods, the traffic and the cause."""
    pods = "".join(SYMBOLS[revision["role"]] * (revision["pods"] or 0) for revision in row["published"])
    traffic = "" if row["requests"] is None else f"{row['requests']:3}% traffic"
    return f"{pods:<5}{traffic:<14}{row['cause']}"


def check_outcome(revision: Revision, row: Any, received: dict[str, Any]) -> None:
    """Raise TrialError unless the rollout and the clients saw what the trial promises."""
    failed_probe = any((check["name"], check["result"]) == ("probe", "failed") for check in row["checks"])
    got_traffic = revision.version in received
    if received.keys() & {"wrong", "failed"}:
        fault = "some requests failed or got a wrong answer"
    elif row["state"] != revision.state:
        fault = f"its rollout ended as {row['state']}"
    elif failed_probe == revision.passes_probe:
        fault = "it failed the probe" if failed_probe else "it did not fail the probe"
    elif got_traffic != revision.passes_probe:
        fault = "it got traffic" if got_traffic else "it got no traffic"
    else:
        return
    raise TrialError(f"Unexpected: {revision.version} should be {revision.outcome}, but {fault}.")


def subtract(now: dict[str, Any], before: dict[str, Any]) -> dict[str, Any]:
    """Return the counts of the requests that ended in between."""
    return {
        outcome: {key: value - before.get(outcome, {}).get(key, 0) for key, value in total.items()}
        for outcome, total in now.items()
        if total != before.get(outcome)
    }


def describe_received(received: dict[str, Any]) -> str:
    """Describe the answers of each version, and the bad ones."""
    parts = []
    for version in sorted(received.keys() - {"wrong", "failed"}):
        count = received[version]["count"]
        parts.append(f"{count} answers from {version} ({received[version]['seconds'] / count:.2f} s each)")
    for outcome in ("wrong", "failed"):
        parts.append(f"{received.get(outcome, {}).get('count', 0)} {outcome}")
    return ", ".join(parts)


class Interruptions:
    """Lets a signal end the story, but never the creation or the removal of what the trial makes."""

    def __init__(self) -> None:
        self._is_allowed = False
        self._is_pending = False

    def __enter__(self) -> Interruptions:
        numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
        self._handlers = {number: signal.signal(number, self._handle) for number in numbers}
        return self

    def __exit__(self, *_: object) -> None:
        for number, handler in self._handlers.items():
            signal.signal(number, handler)

    def _handle(self, *_: object) -> None:
        self._is_pending = True
        if self._is_allowed:
            self._is_allowed = False
            raise KeyboardInterrupt

    @contextmanager
    def allowed(self) -> Iterator[None]:
        """Raise KeyboardInterrupt for a signal that arrives in the block, or has arrived before."""
        self._is_allowed = True
        try:
            if self._is_pending:
                self._handle()
            yield
        finally:
            self._is_allowed = False


if __name__ == "__main__":
    sys.stdout.reconfigure(errors="replace", line_buffering=True)  # type: ignore[union-attr]
    sys.exit(main(sys.argv[1:]))
