"""Substitute variables in the syntax of Flux's `postBuild`, as far as their values are known.

An object with variables that only Flux can resolve is *open*: it keeps Flux's escape `$$`, and lists the
variables in an annotation. Any other object has its final text, and tells Flux to leave that alone.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import reduce

from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.budget import Budget
from gitops_rollout.api.text.wording import first_few

OPEN_VARIABLES = "gitops-rollout.io/variables"
SUBSTITUTE = "kustomize.toolkit.fluxcd.io/substitute"
AS_STRING = "${GITOPS_ROLLOUT_UNSET:=!!str }"
"""Makes the rest of a value a string. Flux drops quotes before it substitutes, but not this YAML tag."""
_OPERATION = reduce(lambda inner, _: rf"(?:\$\{{{inner}\}}|(?!\$\{{)[^}}])*+", range(4), "")
"""It ends at a variable that is not closed, or else each of those would scan the rest of the text."""
EXPRESSION = re.compile(rf"\$\$|\$\{{(?P<name>#?\w++)(?P<operation>{_OPERATION})\}}")
"""Matches an escaped dollar sign, or a variable. Its default may hold further variables."""


@dataclass(frozen=True, slots=True)
class Variables:
    values: Mapping[str, str | None]
    """None for a variable that is defined, but whose value only the cluster has."""
    is_complete: bool = True
    """Whether no other variable is defined."""
    overriding: Mapping[str, str] = field(default_factory=dict)
    """By variable: an object that only the cluster has, and whose value would win."""
    budget: Budget = field(default_factory=Budget, compare=False)

    def substitute(self, content: str) -> tuple[str, list[str]]:
        """Return the new text, and the variables that remain, which leave it escaped. Raises TooLarge."""
        remaining = set()

        def replace(match: re.Match[str]) -> str:
            value = self._evaluate(match["name"], match["operation"]) if match["name"] else "$"
            if value is None:
                remaining.add(match["name"])
            return match[0] if value is None else value.replace("$", "$$")

        escaped = EXPRESSION.sub(replace, content)
        return escaped if remaining else escaped.replace("$$", "$"), sorted(remaining)

    def _evaluate(self, name: str, operation: str) -> str | None:
        default = re.fullmatch(r"(?::?=|:-)(.*)", operation, re.DOTALL)
        value = self.values.get(name, "" if default and self.is_complete else None)
        self.budget.spend(len(value or ""))
        if value is None:
            return None
        value = value.replace("\n", "")
        if default and not value:
            value, remaining = self.substitute(default[1])
            return None if remaining else value
        if part := re.fullmatch(r":(\d{1,9})(?::(\d{1,9}))?", operation):
            return value[int(part[1]) :][: int(part[2]) if part[2] else None]
        if swap := re.fullmatch(r"/(/?)([^/\\$#%]+)/([^/\\$]*)", operation):
            self.budget.spend(value.count(swap[2]) * len(swap[3]) if swap[1] else 0)
            return value.replace(swap[2], swap[3], -1 if swap[1] else 1)
        return value if default else {"": value, "^^": value.upper(), ",,": value.lower()}.get(operation)


def list_open_variables(manifest: Json) -> list[str]:
    return text(at(manifest, "metadata", "annotations", OPEN_VARIABLES)).split()


def refuse_open_variables(manifest: Json, reason: str) -> Problem:
    names = first_few(list_open_variables(manifest))
    return Problem(code="PLACEHOLDER", message=f"only Flux knows the value of {names}, and {reason}")


def holds_only_variables(secret: Object) -> bool:
    """Return whether each value of a Secret is left to Flux, so that publishing it reveals nothing."""
    values = [*mapping(secret.get("data")).values(), *mapping(secret.get("stringData")).values()]
    return bool(list_open_variables(secret)) and all(
        re.fullmatch(r"\$\{\w+\}", text(value).removeprefix(AS_STRING).strip()) for value in values
    )


def is_exempt(manifest: Json) -> bool:
    """Return whether Flux substitutes nothing in an object."""
    return any(at(manifest, "metadata", part, SUBSTITUTE) == "disabled" for part in ("annotations", "labels"))


def has_expressions(value: Json) -> bool:
    """Return whether Flux would change any text in a value."""
    if isinstance(value, str):
        return "${" in value or "$$" in value
    members = value if isinstance(value, list) else [*mapping(value), *mapping(value).values()]
    return any(map(has_expressions, members))


def mark_for_flux(manifest: Object, remaining: list[str]) -> Object:
    """Mark an object as open, or protect its final text from a second substitution."""
    if remaining:
        return with_at(manifest, ("metadata", "annotations", OPEN_VARIABLES), " ".join(remaining))
    if has_expressions(manifest) and not is_exempt(manifest):
        return with_at(manifest, ("metadata", "annotations", SUBSTITUTE), "disabled")
    return manifest


def map_strings(value: Json, change: Callable[[str], str]) -> Json:
    """Return a value with each string and key changed."""
    if isinstance(value, dict):
        return {change(key): map_strings(member, change) for key, member in value.items()}
    if isinstance(value, list):
        return [map_strings(member, change) for member in value]
    return change(value) if isinstance(value, str) else value
