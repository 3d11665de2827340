"""Show rollouts on two real Git repositories, which stay in demo/. No cluster is needed.

Every count and percentage that the demo prints is read back from the output branch, or from the simulated
cluster of the automatic rollbacks.
"""

import argparse
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import yaml
from demo_probe import PROBED, ProbingObserver, serve
from demo_rollback import simulate, simulate_update
from demo_workspace import Workspace, read_git, read_json

from gitops_rollout.cli.app import app
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot

EXAMPLES = Path(__file__).resolve().parent
FOLDER = Path("demo")
CAPACITY = "main:rollouts/serving/chat/capacity"
OLD, GOOD, BAD = "0.10.1", "0.10.2", "0.11.0"
FAILURE_RATE = 0.05
SYMBOLS = {OLD: "○", GOOD: "●", BAD: "◆"}


def main() -> None:
    """Tell the story, and serve the dashboard if asked to."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--verbose", action="store_true", help="show every command and its output")
    parser.add_argument("--dashboard", action="store_true", help="serve the dashboard on the result")
    parser.add_argument("--port", type=int, default=8080, help="the dashboard's port")
    options = parser.parse_args()
    sys.stdout.reconfigure(errors="replace", line_buffering=True)  # type: ignore[union-attr]

    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir()
    os.chdir(FOLDER)
    workspace = Workspace(options.verbose)
    print("A ModelServing is rolled out from Git. Each step is a gate: a branch to merge.")
    print("No cluster runs, so the pods shown are those that the output branch asks for.")
    print("   ".join(f"{symbol} vllm {version}" for version, symbol in SYMBOLS.items()))
    workspace.create(options.port)
    for chapter in (publish, respell, roll_out, abort, roll_back, show_status, read_answers):
        print()
        chapter(workspace)
    print("\nRepositories: demo/    Every command: make demo VERBOSE=1")
    if options.dashboard:
        print(f"Dashboard: http://127.0.0.1:{options.port}/    Stop it with Ctrl-C.")
        sys.exit(app(["run"], standalone_mode=False))
    print("Dashboard: make demo DASHBOARD=1")


def publish(workspace: Workspace) -> None:
    """Publish the workload, and put a generated route in front of it."""
    specs = EXAMPLES / "05-canary-by-requests/specs/chat.yaml", EXAMPLES / "demo-policy.yaml"
    workspace.add_specs(*specs, message="Serve chat")
    workspace.rollout("once")  # the route's first gate opens in the pass after the publication
    while gate := read_status()["gate"]:
        workspace.merge(gate["branch"])
    report(f"1. Publish chat with vllm {OLD}, and its route")


def respell(workspace: Workspace) -> None:
    """Write a quantity differently, which is no change."""
    before = output_commit()
    workspace.edit_spec("chat.yaml", "gpu: 1", "gpu: 1000m", "Respell the GPU count")
    if output_commit() != before:
        sys.exit("A respelling must not change the output branch.")
    report('2. Rewrite "gpu: 1" as "1000m": nothing restarts')


def roll_out(workspace: Workspace) -> None:
    """Merge every gate of a good revision."""
    workspace.edit_spec("chat.yaml", OLD, GOOD, f"Update vllm to {GOOD}")
    (component,) = read_status()["impact"]["components"]
    report(f"3. Update to {GOOD}: replaces {component['pods']} pods, {component['gpus']} GPUs")
    while read_status()["gate"]:
        merge_gate(workspace)


def abort(workspace: Workspace) -> None:
    """Give a bad revision its first traffic, and take it back."""
    workspace.edit_spec("chat.yaml", GOOD, BAD, f"Update vllm to {BAD}")
    report(f"4. Update to {BAD}, which turns out to be bad")
    while not read_status()["requests"]["weight"]:
        merge_gate(workspace)
    workspace.rollout("abort", "chat")
    report("     gitops-rollout abort chat")
    clean_up(workspace)


def roll_back(_workspace: Workspace) -> None:
    """Repeat the bad update on a simulated cluster, where a check finds the failures."""
    print(f"5. Simulated: {BAD} fails {FAILURE_RATE:.0%} of its requests, and nobody is watching")
    print("   The planner and the check are real; the cluster and its metrics are not.")
    cluster = simulate_update(*read_bad_update(), FAILURE_RATE)
    follow_simulation(cluster, lambda evidence: evidence.partition(" until ")[0])


def read_answers(_workspace: Workspace) -> None:
    """Probe a version that no metric would catch, first by hand and then in a rollout."""
    print(f"7. This time {BAD} answers with status 200, but wrongly. Two scripted servers stand in for vllm")
    with serve("good") as stable, serve("wrong") as candidate:
        command = ["probe", candidate, "--against", stable]
        print("$ gitops-rollout", *command)
        app(command, standalone_mode=False)
        print("\n   A rollout runs the same probe before any traffic. Its cluster is simulated.")
        observe = partial(ProbingObserver, stable=stable, candidate=candidate)
        follow_simulation(
            simulate(*read_bad_update(), PROBED, observe),
            lambda _: "the probe fails, so no user gets one of these answers",
        )


def read_bad_update() -> tuple[str, str, str]:
    """Return the manifest of `chat` before and after the bad update, and its policy."""
    good = Path("source/specs/chat.yaml").read_text(encoding="utf-8").replace(BAD, GOOD)
    return good, good.replace(GOOD, BAD), Path("source/specs/demo-policy.yaml").read_text(encoding="utf-8")


def follow_simulation(cluster: Iterator[WorldSnapshot], describe_failure: Callable[[str], str]) -> None:
    """Print each change of the candidate's pods and traffic."""
    stable = next(cluster).state.stable
    last_pods = 0
    last_share = 0
    has_failed = False
    for snapshot in cluster:
        pods = sum(count.existing for name, count in snapshot.counts.items() if name != stable)
        share = 1 - snapshot.traffic_split.plain[stable]
        symbols = SYMBOLS[GOOD] * snapshot.counts[stable].existing + SYMBOLS[BAD] * pods
        traffic = f"{float(share):.0%} traffic"
        if snapshot.state.rejected and not has_failed:
            has_failed = True
            print(f"     {describe_failure(snapshot.state.rejected.said)}")
        if share != last_share:
            action = "shifts traffic" if share > last_share else "rolls back"
            print_row(f"     the service {action}", symbols, traffic)
        elif pods > last_pods:
            print_row("     the service starts a canary", symbols, traffic)
        elif pods < last_pods:
            print_row("     the service removes unused pods", symbols, "rolled back")
        last_pods = pods
        last_share = share


def show_status(workspace: Workspace) -> None:
    """Revert the bad update, leave a Dynamo graph at its gate and a Deployment in its canary."""
    workspace.edit_spec("chat.yaml", BAD, GOOD, f"Return vllm to {GOOD}")
    workspace.add_specs(EXAMPLES / "04-dynamo-graph/specs/answers.yaml", message="Serve answers")
    workspace.edit_spec("answers.yaml", "1.1.0", "1.1.1", "Update Dynamo to 1.1.1")
    workspace.add_specs(*sorted(EXAMPLES.glob("13-deployment/specs/*")), message="Serve coder")
    workspace.edit_spec("rollout.yaml", "  steps:", "  soak: 1h\n  steps:", "Soak each step of coder")
    workspace.edit_spec("coder.yaml", OLD, GOOD, f"Update coder to vllm {GOOD}")
    workspace.merge(read_status("coder")["gate"]["branch"])
    print("6. Revert the bad update. Update a Dynamo graph, and start a Deployment's canary")
    print("$ gitops-rollout status")
    app(["status"], standalone_mode=False)


def merge_gate(workspace: Workspace) -> None:
    """Merge the open gate of `chat`, and print the result."""
    gate = read_status()["gate"]
    workspace.merge(gate["branch"])
    report(f"     merge gate {gate['step']}")
    clean_up(workspace)


def clean_up(workspace: Workspace) -> None:
    """Run passes until the service has done everything that needs no merge."""
    start, last = output_commit(), None
    while last != (last := output_commit()):
        workspace.rollout("once")
    if last != start:
        report("     the service removes unused pods")


def report(event: str) -> None:
    """Print an event with the pods and the traffic that the output branch now asks for."""
    pods = []
    for name in read_git("-C", "output.git", "ls-tree", "--name-only", CAPACITY).splitlines():
        if name.startswith("modelserving"):
            manifest = read_git("-C", "output.git", "show", f"{CAPACITY}/{name}")
            pods += symbol_of(manifest) * yaml.safe_load(manifest)["spec"]["replicas"]
    oldest_first = "".join(sorted(pods, key=[*SYMBOLS.values()].index))
    print_row(event, oldest_first, describe_traffic(read_status()))


def print_row(event: str, pods: str, traffic: str) -> None:
    """Print one line of the story."""
    print(f"{event:<50}{pods:<9}{traffic}".rstrip())


def symbol_of(manifest: str) -> str:
    """Return the symbol for the image that a manifest names."""
    return next(symbol for version, symbol in SYMBOLS.items() if f"vllm:{version}" in manifest)


def describe_traffic(status: Any) -> str:
    """Describe the candidate's traffic. Without a candidate, name the workload's state."""
    if not status["candidate"]:
        return "" if status["gate"] else str(status["reason"]).lower()
    return f"{status['requests']['weight']}% traffic"


def read_status(name: str = "chat") -> Any:
    """Return the status of a workload as JSON."""
    return next(workload for workload in read_json("status")["workloads"] if workload["name"] == name)


def output_commit() -> str:
    """Return the head of the output branch."""
    return read_git("-C", "output.git", "rev-parse", "main")


if __name__ == "__main__":
    main()
