"""Give each commit to two namespaces: one through `kubectl apply`, and one through the service.

Time advances in ticks, of which a model needs two to load. Within a tick, the service runs until it is idle.
"""

import json
import subprocess
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

import yaml

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from tests import gitrepo
from tests.cli.shell import run
from tests.commits.application import Commit, Decision
from tests.commits.node import FAILED, Node
from tests.servers.sync_tools.objects import reference

TICK = timedelta(minutes=15)
LOAD_TIME = 2 * TICK
_MIN_TICKS = 7
"""Plain Kubernetes replaces up to three pods, one after the other."""
_MAX_TICKS = 30
_MAX_PASSES = 6


@dataclass
class Side:
    namespace: str
    answers: list = field(default_factory=list)
    """Those of the latest requests."""
    seen: set = field(default_factory=set)
    failed_ticks: float = 0
    """The sum of the share of failed requests in each tick."""


@dataclass
class Result:
    commit: Commit
    plain: Side
    ours: Side
    original: set = field(default_factory=set)
    """The answers before the commit."""
    original_endpoints: int = 0
    status: str = "Stable"
    messages: dict = field(default_factory=dict)
    """The service's latest warnings and errors, by code."""
    is_aborted: bool = False
    shows_outage: bool = False

    @property
    def has_ended(self):
        return self.commit.decision is Decision.IGNORE or self.status in ("Stable", "Aborted", "Failed")

    def list_faults(self):
        commit = self.commit
        ours = self.ours
        plain_recovers = FAILED not in self.plain.answers
        if not plain_recovers and not commit.has_revision:
            yield from () if self.shows_outage else ["the outage is not reported"]
            return
        if self.shows_outage:
            yield "status shows an outage"
        if not self.has_ended:
            yield f"it stays {self.status}"
        takes_effect = not commit.has_revision or (plain_recovers and commit.decision is Decision.APPROVE)
        if set(ours.answers) != (set(self.plain.answers) if takes_effect else self.original):
            yield f"clients end up with {set(ours.answers)}"
        endpoints = len(self.plain.answers) if takes_effect else self.original_endpoints
        if (takes_effect or commit.before.gpus != commit.after.gpus) and len(ours.answers) != endpoints:
            yield f"it ends with {len(ours.answers)} endpoints, and not {endpoints}"
        if commit.decision is Decision.IGNORE and ours.seen != self.original:
            yield f"without an approval, clients got {ours.seen - self.original}"
        elif FAILED in ours.seen and not commit.accepts_downtime:
            yield "requests failed without an accepted downtime"
        if takes_effect and ours.failed_ticks > self.plain.failed_ticks:
            yield f"requests failed for {ours.failed_ticks} ticks, against {self.plain.failed_ticks}"


class Comparison:
    def __init__(self, server, user, commits):
        self.user = user
        self.node = Node(server)
        self.now = datetime.now(UTC)
        self.results = [Result(commit, Side(f"plain-{commit.name}"), Side(commit.name)) for commit in commits]
        self.kubeconfig = user.folder / "kubeconfig"
        self.kubeconfig.write_text(json.dumps(server.kubeconfig()))
        self.settings = None

    def run(self):
        with self.node.answering():
            self._adopt()
            self.node.load_time = LOAD_TIME
            self._apply(result.commit.after.to_yaml(result.plain.namespace) for result in self.results)
            self._push(lambda commit: commit.after)
            for tick in range(_MAX_TICKS):
                self._tick()
                if tick >= _MIN_TICKS and all(result.has_ended for result in self.results):
                    break
        self._replace_pods()
        workloads = run("status", "-o", "json").json["workloads"]
        outages = {workload["namespace"] for workload in workloads if workload["outage"]}
        for result in self.results:
            result.shows_outage = result.ours.namespace in outages
        return self.results

    def _apply(self, texts):
        command = [
            "kubectl",
            f"--kubeconfig={self.kubeconfig}",
            "--context=test",
            "apply",
            "--validate=false",
        ]
        command += [f"--cache-dir={self.user.folder / 'kubectl'}", "--filename=-"]
        subprocess.run(command, input="---\n".join(texts), text=True, check=True, stdout=subprocess.DEVNULL)

    def _push(self, choose):
        commits = (result.commit for result in self.results)
        self.user.has({f"specs/{each.name}/chat.yaml": choose(each).to_yaml(each.name) for each in commits})

    def _adopt(self):
        sides = [(result.commit, side) for result in self.results for side in (result.plain, result.ours)]
        for _, side in sides:
            self.node.objects.create(reference("v1", "Namespace", "", side.namespace), "kubectl")
        self._apply(commit.before.to_yaml(side.namespace) for commit, side in sides)
        self.node.settle(self.now)
        self._push(lambda commit: commit.before)
        options = ("--context", "test", "--apply", "--approve-once")
        # By default, `init` proposes downtime for a Deployment under Recreate. A commit may take that back.
        preview = self.user.init(*options, "--dry-run")
        derived = {workload["namespace"]: workload["derived"] for workload in preview["workloads"]}
        proposal = self.user.init(*options, "--no-accept-downtime")
        commits = {result.commit.name: result.commit for result in self.results}
        for workload in proposal["workloads"]:
            policy = yaml.safe_load(preview["files"][workload["file"]])
            commit = commits.pop(policy["metadata"]["namespace"])
            if not commit.has_revision:  # only a first rollout would take its Service over
                policy["spec"]["route"] = derived[workload["namespace"]]["route"]
                self.user.write({workload["file"]: yaml.safe_dump(policy)})
            if commit.accepts_downtime:
                if derived[workload["namespace"]].get("strategy") != "Recreate":
                    policy["spec"]["capacity"] = {"maxSurge": 0, "maxUnavailable": 1, "downtime": "Accepted"}
                self.user.write({workload["file"]: yaml.safe_dump(policy)})
        assert not commits
        (pipeline,) = self.user.pipelines
        self.user.has({"gitops-rollout.yaml": yaml.safe_dump({"pipelines": [pipeline | {"secrets": True}]})})
        self.settings = load_settings(self.user.checkout / "gitops-rollout.yaml")
        self.user("adopt", "--take")
        self._tick()
        for result in self.results:
            result.original = set(result.plain.answers)
            result.original_endpoints = len(result.plain.answers)
            assert result.ours.seen == result.original != {FAILED}, result

    def _tick(self):
        self.now += TICK
        self._call()
        for _ in range(_MAX_PASSES):
            has_changed = self._run_pass()
            if has_changed:
                self._call()
            if not self._merge_gates() and not has_changed:
                break
        for result in self.results:
            for side in (result.plain, result.ours):
                side.failed_ticks += side.answers.count(FAILED) / len(side.answers)

    def _call(self):
        self.node.settle(self.now)
        for result in self.results:
            for side in (result.plain, result.ours):
                services = result.commit.before.services
                side.answers = [
                    answer for name in services for answer in self.node.call(side.namespace, name)
                ]
                side.seen.update(side.answers)

    def _run_pass(self):
        commands = {}
        for result in self.results:
            has_served = result.original and result.ours.seen - result.original - {FAILED}
            if result.commit.decision is Decision.ABORT and has_served and not result.is_aborted:
                result.is_aborted = True
                commands[WorkloadKey(result.ours.namespace, "Deployment", "chat")] = Command(
                    CommandKind.ABORT
                )
        self.now += timedelta(seconds=20)
        unsent = iter([commands])
        (pipeline,) = self.settings.pipelines
        report = run_single_pass(
            self.settings, pipeline, lambda run: run.run_pass(self.now, next(unsent, None))
        )
        results = {result.ours.namespace: result for result in self.results}
        for workload in report.workloads:
            result = results[workload.key.namespace]
            status = status_of(workload)
            result.status = status.reason
            result.messages = {note.code: note.message for note in (*workload.notes, *workload.problems)}
            result.messages["status"] = status.message
        return bool(report.commits)

    def _merge_gates(self):
        prefixes = tuple(
            f"gitops-rollout/gate/{result.ours.namespace}/"
            for result in self.results
            if result.commit.decision is not Decision.IGNORE
        )
        gates = [name for name in gitrepo.branches(self.user.origin) if name.startswith(prefixes)]
        for gate in gates:
            gitrepo.merge(self.user.origin, "rollouts", gate)
        return gates

    def _replace_pods(self):
        """A running pod does not notice that its Secret has lost a key. Its successor does."""
        self.node.load_time = timedelta()
        for pod in self.node.pods.values():
            self.node.objects.delete(pod.manifest)
        self._call()
