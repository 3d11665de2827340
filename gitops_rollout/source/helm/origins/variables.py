"""Carry the variables that only Flux knows from a HelmRelease's values to the rendered objects.

Flux substitutes before helm runs, but in the output it can only do so afterwards. The result is the same if
the chart merely copies the value. So each variable is rendered as a token, and again as a different one.
"""

import json
import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.semantics.flux_variables import (
    AS_STRING,
    EXPRESSION,
    Variables,
    list_open_variables,
    map_strings,
    mark_for_flux,
)
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.source.helm.objects import (
    RenderedObject,
    Steps,
    align_objects,
    find_differences,
    get_field,
)
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.helm.runner import ChartInput

_TOKEN = "fluxvariable{}x"  # noqa: S105  # no secret
_OTHER_TOKEN = "another.flux-Variable{}x"  # noqa: S105
_QUOTED = "fluxquotedx"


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
            if again is None or [found.value for found in align_objects(objects, again)] != expected:
                message = (
                    f"only Flux knows the value of {first_few(_list_names(expression))}, and the chart does "
                    "more than copy it. Keep it out of the values, and let the pods refer to a Secret"
                )
                raise NotRendered("HELM_UNSUPPORTED", message)


def keep_quotes(
    expressions: Sequence[str],
    given: ChartInput,
    objects: Sequence[RenderedObject],
    render: Callable[[ChartInput], Sequence[RenderedObject] | None],
) -> list[RenderedObject]:
    """Mark the values that the chart quotes, and that a variable could turn into a number or a boolean."""
    marked = [*objects]
    tokens = "|".join(_TOKEN.format(index) for index in range(len(expressions)))
    strings = {string for found in objects for string in iter_strings(found.value)}
    bare = {string for string in strings if re.fullmatch(rf"(?:{tokens}|[-.\d])++", string)}
    for token in sorted({token for string in bare for token in re.findall(tokens, string)}):
        again = render(replace(given, values=[raw.replace(token.encode(), b"7") for raw in given.values]))
        for index, (found, other) in enumerate(
            zip(objects, align_objects(objects, again or ()), strict=False)
        ):
            for steps in find_differences(found.value, other.value):
                value = get_field(found.value, steps)
                if (
                    text(value) in bare
                    and token in text(value)
                    and isinstance(get_field(other.value, steps), str)
                ):
                    marked[index] = replace(
                        found, value=_set(marked[index].value, steps, _QUOTED + text(value))
                    )
    return marked


def _set(value: Json, steps: Steps, new: Json) -> Json:
    if not steps:
        return new
    if isinstance(value, list):
        return [_set(each, steps[1:], new) if index == steps[0] else each for index, each in enumerate(value)]
    return {**mapping(value), str(steps[0]): _set(at(value, str(steps[0])), steps[1:], new)}


def restore_variables(rendered: RenderedObject, expressions: Sequence[str]) -> RenderedObject:
    """Put the variables back, and keep Flux away from the chart's own dollar signs."""
    content = json.dumps(rendered.value)
    by_token = {_TOKEN.format(index): expression for index, expression in enumerate(expressions)}
    used = {token: expression for token, expression in by_token.items() if token in content}

    def restore(string: str) -> str:
        string = string.replace("$", "$$").replace(_QUOTED, AS_STRING)
        return re.sub("|".join(used), lambda match: used[match[0]], string)

    value = map_strings(rendered.value, restore) if used else rendered.value
    return replace(rendered, value=mark_for_flux(mapping(value), _list_names(" ".join(used.values()))))


def _list_names(content: str) -> list[str]:
    return Variables({}, is_complete=False).substitute(content)[1]
