"""Find unrendered template expressions in a document that is valid YAML.

Braces are data in free text: PromQL, a Jinja chat template and a Vault annotation all contain `{{`. There
only Helm's built-in objects and includes mark a template. No other field has a use for braces.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json

_FREE_TEXT = frozenset(
    {
        "annotations", "args", "command", "config", "contract", "description", "message", "options",
        "parameters", "query", "reason", "value", "volumeAttributes",
    }
)  # fmt: skip
_HELM = re.compile(
    r"""(?<![\w)\]])\.(Values|Release|Chart|Capabilities|Files)\b|^-?\s*include\s+"[^"]*"\s+[.$(]"""
)


def find_unrendered(value: Json, path: str = "", *, free_text: bool = False) -> Iterator[str]:
    """Yield the path of each key or string that holds an unrendered template expression."""
    if isinstance(value, dict):
        for key, member in value.items():
            if "{{" in key:
                yield path
            below = f"{path}.{key}" if path else key
            yield from find_unrendered(member, below, free_text=free_text or _is_free_text(key, member))
    elif isinstance(value, list):
        for index, member in enumerate(value):
            yield from find_unrendered(member, f"{path}[{index}]", free_text=free_text)
    elif isinstance(value, str) and "{{" in value and (not free_text or uses_helm(value)):
        yield path


def _is_free_text(key: str, value: Json) -> bool:
    """A string such as `chatTemplate` is free text; a mapping such as `entryTemplate` is not."""
    return key in _FREE_TEXT or (isinstance(value, str) and key.lower().endswith("template"))


def uses_helm(text: str) -> bool:
    """Return whether a string contains a template expression that is specific to Helm."""
    return any(_HELM.search(part.partition("}}")[0]) for part in text.split("{{")[1:])
