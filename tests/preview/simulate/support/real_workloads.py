"""The real manifests of the outside data, each with the policy that `init` proposes for it."""

import json
from dataclasses import replace
from functools import cache

import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import mapping
from gitops_rollout.preview.simulate.repository import MemoryRepository
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.setup.planner import propose
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.routes import GatewayChoice
from gitops_rollout.source.survey.folders import SourceFiles
from tests.preview.simulate.support.init_runs import INIT_REQUESTS
from tests.shared import shared

_FILE = "specs/workload.yaml"
_FOLDERS = {"DynamoGraphDeployment": "dynamo", "ModelServing": "kthena"}


@cache
def read_workloads(kind):
    """Return the workloads that have distinct specs, by file and position."""
    folder = shared("data", _FOLDERS[kind])
    by_spec = {}
    for file in sorted(folder.rglob("*.yaml")):
        for index, value in enumerate(yaml.load_all(file.read_bytes(), yaml.CSafeLoader)):
            if isinstance(value, dict) and value.get("kind") == kind and "spec" in value:
                by_spec.setdefault(json.dumps(value["spec"]), (f"{file.relative_to(folder)}:{index}", value))
    return {
        name: {**value, "metadata": {**mapping(value.get("metadata")), "namespace": "models"}}
        for name, value in by_spec.values()
    }


def propose_files(workload, spare_gpus=None):
    """Return the proposal of `init --approve-once`."""
    repository = MemoryRepository()
    checkout = SourceFiles(repository, repository.commit({_FILE: json.dumps(workload).encode()}))
    gateway = GatewayChoice("edge", "gateways", "istio")
    # Pods with host ports would otherwise stop first, although the spare GPUs stand for a free node.
    request = replace(
        INIT_REQUESTS["init-once"], gateway=gateway, spare_gpus=spare_gpus, _refuses_downtime=bool(spare_gpus)
    )
    return propose(request, checkout, lambda _settings: ClusterFacts())


def propose_canary(workload, spare_gpus=None):
    """Return the files of `init --approve-once`; None if it proposes no canary with GPUs."""
    proposal = propose_files(workload, spare_gpus)
    canary = proposal.workloads[0].canary if proposal.workloads else None
    return proposal.files if canary and canary.steps and canary.size.gpus else None


def build_source(workload, files, **policy_fields):
    """Return a change to all pods of the workload. `policy_fields` are added to its policy."""
    attachments = {}
    for path, content in files.items():
        documents = list(yaml.safe_load_all(content))
        for document in documents:
            if document["kind"] in ("RevisionRollout", "RolloutPolicy"):
                document["spec"] |= policy_fields
        attachments[path] = yaml.safe_dump_all(documents).encode()
    manifests = {BEFORE: json.dumps(workload).encode(), AFTER: _change(workload).encode()}
    names = dict.fromkeys(manifests, _FILE)
    return SimulatedSource(manifests, names, attachments, Kthena.V1_0, observes=True, has_metrics=True)


def _change(workload):
    if workload["kind"] == "ModelServing":
        return json.dumps(workload).replace('"image": "', '"image": "mirror.example.com/')
    spec = workload["spec"]
    field = "envs" if "services" in spec else "env"
    variables = [*spec.get(field, ()), {"name": "RELEASE", "value": "2"}]
    return json.dumps({**workload, "spec": {**spec, field: variables}})
