"""The product under test: pipeline runners and the command line's delivery, on repositories in memory."""

import hashlib
import sys
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import patch

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.errors import Refused
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.approval import SeenGate, approve_gate
from gitops_rollout.cli.delivery import Delivery
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.infra.cache.content_cache import MemoryCache
from gitops_rollout.infra.ports import StoredBlob
from gitops_rollout.preview.simulate.repository import MAIN, MemoryRepository
from gitops_rollout.reconcile.gate_approval import Approver, GateToMerge, merge_gate
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from gitops_rollout.source.reader import make_reader
from tests.programs import program
from tests.reconcile.support.world import NOON
from tests.stories.cluster import Cluster
from tests.stories.source import build_overlay, kind_of

OPERATOR = "operator <operator@localhost>"


@dataclass
class Repository(MemoryRepository):
    on_push: object = None
    """Called with each commit that reaches the main branch."""

    def write(self, commit):
        """Accept references to blobs, and use full-length ids, because the product abbreviates them."""
        changes = commit.changes.items()
        stored = {path: self.blob(blob.oid) for path, blob in changes if isinstance(blob, StoredBlob)}
        number = super().write(replace(commit, changes={**commit.changes, **stored}))
        name = hashlib.sha1(f"{number}{commit.message}".encode()).hexdigest()
        self.commits[name] = self.commits.pop(number)
        return name

    def push(self, updates):
        before = self.head
        super().push(updates)
        if any(update.ref == MAIN for update in updates):
            for commit in self.commits_between(before, self.head):
                self.on_push(commit)


@dataclass
class Fleet:
    setup: object
    folder: Path
    now: datetime = NOON
    source: Repository = field(default_factory=Repository)
    output: Repository = field(default_factory=Repository)
    runners: dict = field(default_factory=dict)
    clusters: dict = field(default_factory=dict)
    cache: MemoryCache = field(default_factory=MemoryCache)

    @property
    def key(self):
        return WorkloadKey("serving", kind_of(self.setup), "chat")

    def configure(self, after):
        """Start the service with these pipelines."""
        pipelines = [
            Pipeline(
                name=name,
                source=SourceSettings(url=str(self.folder / "source.git"), paths=(f"envs/{name}",)),
                output=OutputSettings(url=str(self.folder / "output.git"), root=name),
                kthena=Kthena.V1_1,
                after=earlier,
                cluster=ClusterSettings(context=name, dry_run=False) if self.setup.observes else None,
                one_of_several=len(after) > 1,
            )
            for name, earlier in after.items()
        ]
        # The stand-in needs some file as its binary, and never runs it.
        binary = program("kustomize") if self.setup.kustomize == "real" else sys.executable
        settings = Settings(pipelines=tuple(pipelines), cache=str(self.folder), kustomize=binary)
        self.runners = {pipeline.name: self._open(settings, pipeline) for pipeline in pipelines}

    def _open(self, settings, pipeline):
        name = pipeline.name
        reader = make_reader(settings, pipeline, self.source, self.cache)
        kinds = {kind.kind: kind for kind in reader.parser.options.kinds.values()}
        cache_file = self.folder / name / "memory.json"
        cache_file.parent.mkdir(exist_ok=True)
        fingerprint = f"{name}-of-{len(settings.pipelines)}"
        runner = PipelineRunner(
            settings, pipeline, self.source, self.output, reader, kinds, cache_file, fingerprint
        )
        if pipeline.observes:
            cluster = self.clusters.setdefault(name, Cluster())
            runner.cluster_observer = ClusterObserver(lambda: BatchedCluster(cluster))
        return runner

    def run_pass(self, name):
        return self._runner(name).run_pass(self.now)

    def merge(self, name, branch):
        """Merge a gate as a forge would, without asking the service."""
        runner, gate = self.runners[name], GateToMerge(branch, [self.key])
        merge_gate(self.output, runner.pipeline, gate, runner.committer, Approver(OPERATOR, self.now))

    def deliver(self, name, command=None):
        """Run a command, or else `gate approve`. Return whether it succeeded, and the text that it prints."""
        runner = self._runner(name)
        target = SelectedWorkload(SelectedPipeline(runner.settings, runner.pipeline), self.key)
        delivery = Delivery(target, timeout=0)
        delivery.cache = SimpleNamespace(run=lambda action, **_: action(runner))
        try:
            if command is None:
                outcome = approve_gate(delivery, SeenGate())
            else:
                outcome = delivery.deliver(replace(command, by=OPERATOR))
        except Refused as error:
            return False, str(error)
        (result,) = outcome.results
        return outcome.done, (result.took_effect and result.headline) or result.message

    def _runner(self, name):
        runner = self.runners[name]
        if runner.cluster_observer is not None:
            runner.cluster_observer = ClusterObserver(runner.cluster_observer.connect)
        return runner


@contextmanager
def open_fleet(setup):
    with ExitStack() as stack:
        fleet = Fleet(setup, Path(stack.enter_context(TemporaryDirectory(prefix="story-"))))
        clock = SimpleNamespace(now=lambda _zone: fleet.now)
        for module in ("delivery", "approval"):
            stack.enter_context(patch(f"gitops_rollout.cli.{module}.datetime", clock))
        stack.enter_context(patch("gitops_rollout.cli.approval.current_user_identity", lambda: OPERATOR))
        if setup.kustomize != "real":
            stack.enter_context(patch.object(KustomizeRunner, "build", build_overlay))
        yield fleet
