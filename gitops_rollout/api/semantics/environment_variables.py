"""Find and expand references to environment variables in a container's command."""

import re
from collections.abc import Mapping

VARIABLE = re.compile(r"\$[({]?(\w+)[)}]?")
"""Matches `$NAME`, `${NAME}` or `$(NAME)`."""


def expand_variables(line: str, variables: Mapping[str, str]) -> str:
    """Replace each reference whose value is known and not empty."""
    return VARIABLE.sub(lambda match: variables.get(match[1]) or match[0], line)
