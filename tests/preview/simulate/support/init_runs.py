"""Simulation inputs with the policies that `init` proposes for the Kthena router example."""

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.repository import MemoryRepository
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.setup.planner import propose
from gitops_rollout.setup.proposal.result import Request
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.survey.folders import SourceFiles
from tests.project.checkout import ROOT
from tests.written_policies import write_out

_PIPELINE = {
    "name": "default",
    "source": {"url": "https://git.example.com/specs.git"},
    "output": {"url": "https://git.example.com/specs.git", "branch": "rollouts"},
}
INIT_REQUESTS = {
    "init": Request(_PIPELINE),
    "init-once": Request(
        {**_PIPELINE, "metrics": {"url": "https://prometheus.example.com"}},
        clusters={"": {"context": "simulated"}},
        approves_once=True,
    ),
}


def init_source(name):
    example = ROOT / "examples/12-kthena-router"
    paths = [f"specs/{stem}.yaml" for stem in ("chat", "route", "server")]
    files = {path: (example / path).read_bytes() for path in paths}
    # A selector on the object's name would hold the rollout whenever the policy is unknown.
    label = b"entryTemplate:\n        metadata: {labels: {app: chat}}\n"
    files[paths[0]] = files[paths[0]].replace(b"entryTemplate:\n", label)
    files[paths[2]] = files[paths[2]].replace(b"modelserving.volcano.sh/name: chat", b"app: chat")
    repository = MemoryRepository()
    checkout = SourceFiles(repository, repository.commit(files))
    proposal = propose(INIT_REQUESTS[name], checkout, lambda _settings: ClusterFacts())
    (workload,) = proposal.workloads
    fields = (
        {"proof": "Cluster", "gate": "Once"}
        if INIT_REQUESTS[name].approves_once
        else {"cleanup": "Deadline", "soak": "10m"}
    )
    files["specs/chat-rollout.yaml"] = write_out(workload.to_json(), **fields).encode()
    before = files.pop(paths[0])
    manifests = {BEFORE: before, AFTER: before.replace(b"0.10.1", b"0.10.2")}
    return SimulatedSource(manifests, dict.fromkeys(manifests, paths[0]), files, Kthena.V1_0)
