"""Validation rules that depend on a worker's engine, which the operator detects from its command line."""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import FRAMEWORKS, INTER_POD, MAIN_CONTAINER
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, find_container
from gitops_rollout.workloads.dynamograph.validation.versions import SINCE_1_5, SINCE_1_6, SINCE_1_8
from gitops_rollout.workloads.validation.upstream import webhook_rule
from gitops_rollout.workloads.values import problem

_PYTHON, _MODULE_FLAG = re.compile(r"python[0-9.]*\s"), re.compile(r"-m\s")
_ELASTIC_ON_RAY = (
    re.compile(r"(?<!\S)--enable-elastic-ep(?!\S)"),
    re.compile(r"(?<!\S)(--data-parallel-backend|-dpb)[=\s]+ray(?!\S)"),
)


def _written_command(container: Object) -> str:
    return " ".join(map(text, (*sequence(container.get("command")), *sequence(container.get("args")))))


def _detect_engines(component: Component) -> set[str]:
    """Return each engine that a worker starts with `python -m dynamo.ENGINE`."""
    engines = set()
    for group in component.pod_groups if component.is_worker else ():
        line = _written_command(find_container(group.template, "containers", MAIN_CONTAINER))
        for command in re.split(r"[|&;]", line):
            python = _PYTHON.search(command)
            if python and (flag := _MODULE_FLAG.search(command, python.end())):
                engines |= {name for name in FRAMEWORKS if f"dynamo.{name}" in command[flag.end() :]}
    return engines


def _graph_engines(graph: GraphManifest) -> set[str]:
    """Return the declared engine and the detected ones. A worker whose command shows none inherits it."""
    detected = {name for component in graph.components() for name in _detect_engines(component)}
    return (detected | {text(graph.spec.get("backendFramework"))}) - {""}


@webhook_rule(SINCE_1_8)
def check_one_engine(graph: GraphManifest) -> Iterator[Problem]:
    """Check that all workers run the same engine, which is the one in `backendFramework` if that is set."""
    if len(_graph_engines(graph)) < 2:
        return
    declared = text(graph.spec.get("backendFramework"))
    uses = [f"this field says {declared}"] if declared else []
    uses += [
        f"{part.name} runs {name}" for part in graph.components() for name in sorted(_detect_engines(part))
    ]
    yield problem("spec.backendFramework", "STRATEGY", f"a graph has one engine, but {', '.join(uses)}")


@webhook_rule(SINCE_1_8)
def check_cache_path(graph: GraphManifest) -> Iterator[Problem]:
    """Check that a worker's compilation cache has a path, unless its engine has a default."""
    for component in graph.components():
        cache = component.as_v1beta1.get("compilationCache")
        lacks_path = isinstance(cache, dict) and not text(cache.get("mountPath"))
        if component.is_worker and lacks_path and "vllm" not in _graph_engines(graph):
            field = "volumeMounts" if graph.is_v1alpha1 else "compilationCache.mountPath"
            message = "only vllm has a default path for its compilation cache; write the path"
            yield problem(f"{component.path}.{field}", "REQUIRED", message)


@webhook_rule(SINCE_1_5)
def check_elastic_command(graph: GraphManifest) -> Iterator[Problem]:
    """Check that vLLM's elastic expert parallelism on Ray has a command, which the operator wraps."""
    for component in graph.components() if graph.spec.get("backendFramework") == "vllm" else ():
        main = component.main_container
        is_elastic = all(flag.search(_written_command(main)) for flag in _ELASTIC_ON_RAY)
        if is_elastic and not main.get("command") and not component.uses_role_templates:
            message = 'elastic expert parallelism on Ray needs a command in the container "main"'
            yield problem(component.path, "REQUIRED", message)


@webhook_rule(SINCE_1_6)
def check_checkpoint_failover(graph: GraphManifest) -> Iterator[Problem]:
    """Check the conditions under which a standby engine in the same pod can start from a checkpoint."""
    for component in graph.components():
        failover, checkpoint = component.feature("failover"), component.feature("checkpoint")
        if failover is None or at(failover, "mode") == INTER_POD or not component.uses_checkpoint:
            continue
        is_captured = not text(at(checkpoint, "checkpointRef")).strip()
        needs = {
            "vllm or sglang": not _graph_engines(graph) & {"vllm", "sglang"},
            "a single node": component.multinode,
            f"targetContainerName: {MAIN_CONTAINER}": (
                text(at(checkpoint, "targetContainerName")) not in ("", MAIN_CONTAINER)
            ),
            "startupPolicy: WaitForCheckpoint, or a checkpointRef": (
                is_captured and at(checkpoint, "startupPolicy") != "WaitForCheckpoint"
            ),
        }
        for need in (need for need, is_missing in needs.items() if is_missing):
            yield problem(
                component.feature_path("failover"), "STRATEGY", f"with a checkpoint, it needs {need}"
            )
