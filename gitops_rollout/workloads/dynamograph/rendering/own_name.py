"""Make a graph's references to its own name follow it when strategy Parallel renames it.

There are three kinds: a selector on the graph's label, as in a pod affinity; and, in a command line or an
environment variable, the graph's Dynamo namespace or the URL of one of its Services. Other occurrences of the
name, such as that of a model or a volume claim, mean something else and stay.
"""

import re

from gitops_rollout.api.json_values import Json, Object, sequence
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.observation.pod_labels import GRAPH_LABEL

_SETTINGS = ("command", "args", "value")
_NAMESPACE_OPTION = r"""(?:(?:namespace|prefix|endpoint)["']?[=:\s]+["']?|dyn://)"""


def dynamo_namespace_pattern(namespace: str, name: str) -> str:
    """Match an option with a graph's Dynamo namespace as its value. Group 1 precedes the graph's name.

    A variable may stand for the Kubernetes namespace.
    """
    first_part = rf"(?:{re.escape(namespace)}|\$[({{]\w*NAMESPACE[)}}])"
    return rf"((?i:{_NAMESPACE_OPTION}){first_part}-){re.escape(name.replace('.', '-'))}(?![\w-])"


def with_own_name(source_text: Object, namespace: str, old: str, new: str) -> Object:
    """Return a graph in which the references to the graph `old` lead to `new`."""
    components = "|".join(re.escape(name.lower()) for name in GraphManifest(source_text).by_name())
    host = rf"(?:{components})(?![\w-])(?!\.(?!{re.escape(namespace)}(?![\w-])))"
    patterns = (
        dynamo_namespace_pattern(namespace, old),
        rf"(https?://){re.escape(old.replace('.', '-'))}(?=-{host})",
    )

    def rename_setting(option: Json, value: Json) -> Json:
        """Rename within an argument or a variable, given the argument before it or the variable's name."""
        if not isinstance(value, str):
            return value
        prefix = f"{option} " if re.fullmatch(r"[\w-]+", str(option)) else ""
        line = prefix + value
        for pattern in patterns:
            line = re.sub(pattern, rf"\g<1>{new.replace('.', '-')}", line)
        return line.removeprefix(prefix)

    def rename(value: Json, field: str, parent: Object) -> Json:
        if field == "matchLabels" and isinstance(value, dict) and value.get(GRAPH_LABEL) == old:
            return {**value, GRAPH_LABEL: new}
        if field == "values" and parent.get("key") == GRAPH_LABEL and old in sequence(value):
            return [new if name == old else name for name in sequence(value)]
        if isinstance(value, dict):
            return {name: rename(member, name, value) for name, member in value.items()}
        if isinstance(value, list) and field in _SETTINGS:
            return list(map(rename_setting, ["", *value], value))
        if isinstance(value, list):
            return [rename(member, "", {}) for member in value]
        return rename_setting(parent.get("name"), value) if field in _SETTINGS else value

    return {field: rename(value, field, source_text) for field, value in source_text.items()}
