"""Carry the variables that only Flux knows from a HelmRelease's values to the rendered objects.

Flux substitutes before helm runs, but in the output it can only do so afterwards. The result is the same if
the chart merely copies the value. So each variable is rendered as a token, and again as a different one.
"""

import json
import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.semantics.flux_variables import (
    EXPRESSION,
    Variables,
    list_open_variables,
    map_strings,
    mark_for_flux,
)
from gitops_rollout.source.helm.objects import RenderedObject, _align
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.helm.runner import ChartInput

_TOKEN = "fluxvariable{}x"  # noqa: S105  # no secret
_OTHER_TOKEN = "another.flux-Variable{}x"  # noqa: S105


def hide_variables(manifest: Object, expressions: list[str]) -> Object:
    """Replace the variables of an open object with tokens, and add them to `expressions`."""

    def hide(match: re.Match[str]) -> str:
        if not match["name"]:
            return "$"
        if match[0] not in expressions:
            expressions.append(match[0])
        return _TOKEN.format(expressions.index(match[0]))

    if not list_open_variables(manifest):
        return manifest
    return mapping(map_strings(manifest, lambda string: EXPRESSION.sub(hide, string)))


def require_copied(
    expressions: Sequence[str],
    given: ChartInput,
    objects: Sequence[RenderedObject],
    render: Callable[[ChartInput], Sequence[RenderedObject] | None],
) -> None:
    """Raise NotRendered if the chart encodes, hashes or tests the value of a variable."""
    output = json.dumps([found.value for found in objects])
    for index, expression in enumerate(expressions):
        token = _TOKEN.format(index)
        # A variable that is not in the output is either unused, or a switch.
        for other in (_OTHER_TOKEN.format(index),) if token in output else ("true", "false"):
            values = [raw.replace(token.encode(), other.encode()) for raw in given.values]
            again = render(replace(given, values=values))
            expected = json.loads(output.replace(token, other))
            if again is None or [found.value for found in _align(objects, again)] != expected:
                message = (
                    f"only Flux knows the value of {first_few(_list_names(expression))}, and the chart does "
                    "more than copy it. Keep it out of the values, and let the pods refer to a Secret"
                )
                raise NotRendered("HELM_UNSUPPORTED", message)


def restore_variables(rendered: RenderedObject, expressions: Sequence[str]) -> RenderedObject:
    """Put the variables back, and keep Flux away from the chart's own dollar signs."""
    content = json.dumps(rendered.value)
    by_token = {_TOKEN.format(index): expression for index, expression in enumerate(expressions)}
    used = {token: expression for token, expression in by_token.items() if token in content}

    def restore(string: str) -> str:
        return re.sub("|".join(used), lambda match: used[match[0]], string.replace("$", "$$"))

    value = map_strings(rendered.value, restore) if used else rendered.value
    return replace(rendered, value=mark_for_flux(mapping(value), _list_names(" ".join(used.values()))))


def _list_names(content: str) -> list[str]:
    return Variables({}, is_complete=False).substitute(content)[1]
