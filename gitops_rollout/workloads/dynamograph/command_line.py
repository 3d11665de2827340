"""Read the command line of a component's main container."""

from gitops_rollout.api.json_values import at, sequence, text
from gitops_rollout.api.semantics.environment_variables import expand_variables
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest


def command_line(graph: GraphManifest, component: Component) -> str:
    """Join command and arguments, with the literal environment variables substituted."""
    words = (
        *sequence(component.main_container.get("command")),
        *sequence(component.main_container.get("args")),
    )
    variables = literal_variables(graph, component)
    return expand_variables(" ".join(map(text, words)), variables)


def literal_variables(graph: GraphManifest, component: Component) -> dict[str, str]:
    entries = (*graph.variables, *sequence(component.main_container.get("env")))
    return {text(at(entry, "name")): text(at(entry, "value")) for entry in entries}
