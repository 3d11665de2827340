"""A team in production whose clients call a Deployment through its Service."""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.workload import WorkloadKey
from tests.commits.node import FAILED, Node
from tests.manual.production import NAMESPACE, Production


class Team(Production):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.node = self.engines = Node(self.server)
        self.command = None

    def _sync(self, _commit):
        self.tool.resync()

    def _run_pass(self, runner):
        commands = self.command and {WorkloadKey(NAMESPACE, "Deployment", "chat"): self.command}
        self.command = None
        return replace(runner, sync_requests=None).run_pass(self.now, commands)

    def serve_requests(self):
        self.now += timedelta(minutes=15)
        assert FAILED not in self.call()

    def call(self):
        """Return the tags that answer clients."""
        self.node.settle()
        return {answer.partition("server-")[2][:1] or FAILED for answer in self.node.call(NAMESPACE)}

    def run_until_served_by(self, *tags):
        next(None for _ in self.passes() if self.sync_and_call() == set(tags))

    def sync_and_call(self):
        self.tool.resync()
        return self.call()
