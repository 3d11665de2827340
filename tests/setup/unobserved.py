"""Run the passes of a pipeline that has no cluster."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.pipeline.settings_file import load_settings
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from tests import gitrepo


class Unobserved:
    """A pipeline without a cluster, whose user merges every gate that opens."""

    def __init__(self, user):
        self.user, self.now = user, datetime.now(UTC)
        self.settings = load_settings(Path("gitops-rollout.yaml"))

    def run_pass(self, commands=None):
        self.now += timedelta(minutes=6)
        *_, self.report = run_single_pass(
            self.settings, self.settings.pipelines[0], lambda runner: runner.run_pass(self.now, commands)
        ).workloads or (self.report,)

    def merge_until(self, last=None):
        merged = []
        for _ in range(40):
            self.run_pass()
            if self.report.gate is None or last in merged:
                return merged
            if self.report.gate_branch:
                merged.append(self.report.gate.step)
                gitrepo.merge(self.user.origin, "rollouts", self.report.gate_branch)
        raise AssertionError(status_of(self.report))
