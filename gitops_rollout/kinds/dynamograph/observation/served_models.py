"""Derive from a DynamoGraphDeployment which models a frontend must serve, and where it finds their workers.

Model names are parsed from the workers' command lines, and the frontend readiness check compares them with
the models that the frontend lists. Only the workers that this frontend uses count, not those of another
revision, because a revision may rename or drop a model.
"""

import re
from collections.abc import Sequence

from gitops_rollout.kinds.dynamograph.command_line import command_line, literal_variables
from gitops_rollout.kinds.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.kinds.dynamograph.rendering.parallel import dynamo_namespace
from gitops_rollout.kinds.observation.observer import ExpectedModels

_NAME_FLAGS = ("--served-model-name", "--model-name", "--model", "--model-path")
_PARTIAL_WORKER = re.compile(r"--disaggregation-mode[=\s]+(prefill|encode)|-(prefill|encode)-worker\b")
"""A flag that marks a prefill or encode worker, which cannot answer a request alone."""


def expected_models(
    namespace: str,
    graph: GraphManifest,
    frontend: Component,
    ready: Sequence[tuple[GraphManifest, Component]],
) -> ExpectedModels:
    """Return the models that `frontend` must serve, given the workload's components with a Ready pod.

    `namespace` is the Kubernetes namespace, and `ready` pairs each such component with its graph. Frontends
    discover workers within a Dynamo namespace, which by default is `<namespace>-<graph name>`.
    """
    variables = literal_variables(graph, frontend)
    custom = "DYN_NAMESPACE" in variables or "--namespace" in command_line(graph, frontend)
    if custom or frontend.as_v1beta1.get("globalDynamoNamespace"):
        # The frontend does not use the default Dynamo namespace, so its workers and models are unknown.
        return ExpectedModels()
    # With the prefix variable, a graph of routers alone uses the workers of another graph.
    scope = variables.get("DYN_NAMESPACE_PREFIX") or dynamo_namespace(namespace, graph.name)
    # A sidecar frontend answers for the worker in its own pod.
    workers = [(graph, frontend)] if frontend.is_worker else ready
    lines = [
        command_line(owner, worker)
        for owner, worker in workers
        if worker.type in ("worker", "decode") and dynamo_namespace(namespace, owner.name) == scope
    ]
    names = {_model_name(line) for line in lines if not _PARTIAL_WORKER.search(line)}
    return ExpectedModels(tuple(sorted(names - {""})), scope)


def _model_name(line: str) -> str:
    """Return the name under which a worker registers its model; empty if the spec does not show it."""
    for flag in _NAME_FLAGS:
        # Matches `--model NAME` and `--model=NAME`, with optional quotes and line continuations.
        if match := re.search(rf"""(?<!\S){flag}[=\s\\]+["']?([^\s"';]+)""", line):
            return "" if "$" in match[1] else match[1]
    return ""
