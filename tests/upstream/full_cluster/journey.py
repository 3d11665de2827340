"""Run a pipeline on a fast clock, with the shipped permissions, and merge every gate."""

from collections import Counter
from datetime import timedelta
from unittest.mock import patch

from gitops_rollout.reconcile.report.workload_status import status_of
from tests import gitrepo

LOAD_TIME = timedelta(minutes=40)
NO_SPARE = {"maxSurge": 0, "maxUnavailable": 1}
ONE_SPARE = {"maxSurge": 1}
DOWNTIME = {**NO_SPARE, "downtime": "Accepted"}


def count_tags(pods):
    return Counter(pod.image.rpartition(":")[2] for pod in pods)


class Journey:
    def __init__(self, stage, kubelet, nodes):
        self.stage = stage
        self.kubelet = kubelet
        self.nodes = nodes
        self.reports = {}
        self._messages = {}
        self._start = stage.now
        stage.pace = 30
        stage.as_shipped(
            "gitops-rollout-observe",
            "gitops-rollout-apply",
            "gitops-rollout-apply-others",
            "gitops-rollout-records",
            "gitops-rollout-ask-frontends",
        )
        kubelet.clock = lambda: stage.now

    def start(self):
        """Deploy the source. From then on, models load slowly, and pods are counted."""
        self.until_all("Stable")
        self.kubelet.load_time = LOAD_TIME
        self.kubelet.started.clear()
        del self.kubelet.ready_history[:-1]

    def turn(self):
        """Run a pass, and let the cluster follow. The clock runs faster while nothing changes."""
        stage = self.stage
        before = self._progress()
        for gate in stage.gates():
            gitrepo.merge(stage.team.output, "main", gate)
            stage.merged.append(gate)
        report = stage.once()
        assert not report.refused, report
        self.reports |= {workload.key.name: workload for workload in report.workloads}
        for player in stage.players:
            player.tick()
        stage.pace = 30 if before != self._progress() else self._idle_pace()
        self._print_changes(report)

    def _progress(self):
        return gitrepo.head(self.stage.team.output), len(self.kubelet.ready_history)

    def _idle_pace(self):
        """Return the seconds until the next pass, which comes no later than the end of a load."""
        loading = [pod for pod in list(self.kubelet.pods.values()) if not pod.ready]
        remaining = [
            (pod.placed + self.kubelet.load_time - self.stage.now).total_seconds() for pod in loading
        ]
        remaining = [seconds for seconds in remaining if seconds > 0]
        return max(
            30, min(10 * self.stage.pace, 1200 if loading or self.state.waiting_since else 600, *remaining)
        )

    def _print_changes(self, report):
        for workload in report.workloads:
            status = status_of(workload)
            if self._messages.get(workload.key) == status.message and not workload.change_summary:
                continue
            self._messages[workload.key] = status.message
            print(
                self.stage.now - self._start,
                workload.key.name,
                dict(self.ready()),
                workload.change_summary,
                f"[{status.reason}] {status.message}",
            )

    def until(self, is_reached, hours=10):
        deadline = self.stage.now + timedelta(hours=hours)
        self.turn()
        while not is_reached():
            assert self.stage.now < deadline, self.stage.typed("status").out
            self.turn()

    def until_all(self, reason):
        """Run until every workload rests with this status."""
        self.until(
            lambda: all(
                status_of(report).reason == reason and not report.change_summary
                for report in self.reports.values()
            )
        )

    def wait(self, **duration):
        end = self.stage.now + timedelta(**duration)
        self.until(lambda: self.stage.now >= end)

    @property
    def state(self):
        return self.reports[self.stage.workload[1]].state

    def status(self):
        """Return the output of `status` at the stage's time, on one line."""
        with patch("gitops_rollout.cli.handlers.status.datetime", **{"now.return_value": self.stage.now}):
            output = self.stage.typed("status", self.stage.workload[1]).out
        print(output)
        return " ".join(output.split())

    def ready(self):
        return count_tags(self.kubelet.ready_history[-1])

    def started(self):
        return count_tags(self.kubelet.started)

    def fewest_ready(self, label, value):
        return min(
            sum(pod.manifest["metadata"]["labels"][label] == value for pod in pods)
            for pods in self.kubelet.ready_history
        )
