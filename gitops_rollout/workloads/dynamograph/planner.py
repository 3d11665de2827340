"""Find a graph's Dynamo planner, and the workers whose replica counts it sets."""

import re

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.dynamograph.command_line import command_line
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision.controls import component_replicas

_SCALES_NOTHING_HERE = re.compile(
    r"""dynamo\.global_planner\b
    | advisory[\\"']*\s*:\s*true
    | environment[\\"']*[:=\s]+[\\"']*virtual""",
    re.VERBOSE,
)
"""The global planner scales other graphs, and the other two only report their decisions."""
_ONLY_RETUNES = (
    re.compile(r"""\benable_load_scaling[\\"']*\s*:[\s\\"']*false""", re.IGNORECASE),
    re.compile(r"""\benable_throughput_scaling[\\"']*\s*:[\s\\"']*false""", re.IGNORECASE),
    re.compile(r"""\bretune[\\"']*\s*:(?!\s*null)"""),
)
"""All three must be written. Otherwise the planner may turn scaling by load back on."""
_SINGLE_ROLE = re.compile(r"""["']mode[\\"']*\s*:\s*[\\"']*(prefill|decode)\b""")
_MINIMUM = re.compile(r"""(prefill_|decode_|)min[_-]endpoint[\\"']*[:=\s]+(\d+)""")


def find_planners(source_text: Object) -> list[Component]:
    """Return the planners that scale this graph. One whose configuration is in a file is assumed to."""
    graph = GraphManifest(source_text)
    return [
        component
        for component in graph.components()
        if component.type == "planner" and _scales_workers(command_line(graph, component))
    ]


def _scales_workers(line: str) -> bool:
    return not _SCALES_NOTHING_HERE.search(line) and not all(part.search(line) for part in _ONLY_RETUNES)


def planned_components(source_text: Object, controls: Object) -> frozenset[str]:
    """Return the workers that a running planner scales."""
    graph = GraphManifest(source_text)
    names = set()
    for planner in find_planners(source_text):
        if not component_replicas(controls, planner.name):
            continue
        role = _SINGLE_ROLE.search(command_line(graph, planner))
        for component in graph.components():
            is_other_role = role is not None and component.type in {"prefill", "decode"} - {role[1]}
            if component.is_worker and not is_other_role:
                names.add(component.name)
    return frozenset(names)


def planned_minimums(source_text: Object) -> dict[str, int]:
    """Return the fewest replicas that the planner leaves each worker, where its arguments say so."""
    graph = GraphManifest(source_text)
    minimums = {}
    for planner in find_planners(source_text):
        by_role = {role: int(count) for role, count in _MINIMUM.findall(command_line(graph, planner))}
        for component in graph.components():
            role = "prefill_" if component.type == "prefill" else "decode_"
            if component.is_worker and (count := by_role.get(role, by_role.get(""))):
                minimums[component.name] = count
    return minimums
