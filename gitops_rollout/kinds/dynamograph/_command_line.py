"""Read the command line of a component's main container."""

import re

from gitops_rollout.api.json_values import at, sequence, text
from gitops_rollout.kinds.dynamograph.manifest import Component, GraphManifest

_VARIABLE = re.compile(r"\$[({]?(\w+)[)}]?")
"""A reference to an environment variable: `$NAME`, `${NAME}` or `$(NAME)`."""


def command_line(graph: GraphManifest, component: Component) -> str:
    """Join command and arguments, with the literal environment variables substituted."""
    words = (
        *sequence(component.main_container.get("command")),
        *sequence(component.main_container.get("args")),
    )
    variables = literal_variables(graph, component)
    return _VARIABLE.sub(lambda match: variables.get(match[1]) or match[0], " ".join(map(text, words)))


def literal_variables(graph: GraphManifest, component: Component) -> dict[str, str]:
    entries = (*sequence(graph.spec.get(graph.env_field)), *sequence(component.main_container.get("env")))
    return {text(at(entry, "name")): text(at(entry, "value")) for entry in entries}
