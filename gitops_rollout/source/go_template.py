"""Render the subset of Go templates that ApplicationSets commonly use. Anything else raises ValueError."""

import json
import posixpath
import re
from collections import ChainMap
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.semantics.budget import Budget

_WORD = re.compile(r'"(?:[^"\\]|\\.)*"|`[^`]*`|:=|[()|,=]|[^\s()|,=:]+|\S')


def normalize_name(name: str) -> str:
    return re.sub(r"[^-a-z0-9.]", "-", name.lower())[:253].strip("-.")


def format_value(value: Json) -> str:
    if isinstance(value, dict | list):
        raise ValueError("a list or a mapping is used as text")
    return value if isinstance(value, str) else "<no value>" if value is None else json.dumps(value)


def _index(value: Json, *keys: str | int) -> Json:
    for key in keys:
        value = value[int(key)] if isinstance(value, list) else at(value, str(key))
    return value


def _replace(old: str, new: str, value: str) -> str:
    Budget().spend(value.count(old) * len(new))  # before the result takes any memory
    return value.replace(old, new)


def _indent_on_new_line(width: int, value: str) -> str:
    Budget().spend(width)
    return _replace("\n", "\n" + " " * width, "\n" + value)


_FUNCTIONS: dict[str, Callable[..., Json]] = {
    "and": lambda *values: next((value for value in values if not value), values[-1]),
    "or": lambda *values: next(filter(None, values), values[-1]),
    "not": lambda value: not value,
    "eq": lambda value, *others: value in others,
    "ne": lambda value, other: value != other,
    "default": lambda fallback, value: value or fallback,
    "dig": lambda *path: path[-2] if at(path[-1], *path[:-2]) is None else at(path[-1], *path[:-2]),
    "hasKey": lambda value, key: key in value,
    "print": lambda *texts: "".join(texts),
    "index": _index,
    "base": posixpath.basename,
    "lower": str.lower,
    "normalize": normalize_name,
    "replace": _replace,
    "trimPrefix": lambda prefix, value: value.removeprefix(prefix),
    "trimSuffix": lambda suffix, value: value.removesuffix(suffix),
    "quote": lambda value: "" if value is None else json.dumps(format_value(value), ensure_ascii=False),
    "toJson": lambda value: json.dumps(value, sort_keys=True, separators=(",", ":")),
    "toYaml": lambda value: emit(value).removesuffix("\n"),
    "indent": lambda width, value: _indent_on_new_line(width, value)[1:],
    "nindent": _indent_on_new_line,
}
_LOOKUPS = [_FUNCTIONS[name] for name in ("index", "dig", "hasKey")]
"""Their work does not grow with the size of the mapping."""


@dataclass
class _Action:
    words: list[str]
    body: list[str | _Action] = field(default_factory=list)
    otherwise: list[str | _Action] = field(default_factory=list)


def render_go_template(template: str, parameters: Object, budget: Budget | None = None) -> str:
    """Raises ValueError."""
    root = _Action([])
    budget = budget or Budget()
    budget.spend(len(template), steps=template.count("{{") + template.count(" "))
    try:
        _parse(_split(template), root)
        return "".join(_Renderer(budget).render(root.body, ChainMap({"$": parameters, "": parameters})))
    except TypeError, LookupError, AttributeError, RecursionError:
        raise ValueError("an action is malformed") from None


def _split(template: str) -> Iterator[str | list[str]]:
    """Yield the literal texts, and the words of each action between them."""
    literal, *parts = template.split("{{")
    for part in parts:
        action, closed, rest = part.partition("}}")
        if not closed:
            raise ValueError("an action is not closed")
        yield literal.rstrip() if action.startswith("- ") else literal
        literal = rest.lstrip() if action.endswith(" -") else rest
        action = action.removeprefix("- ").removesuffix(" -")
        if not action.startswith("/*"):
            yield _WORD.findall(action)
    yield literal


def _parse(parts: Iterator[str | list[str]], block: _Action) -> _Action:
    """Fill a block with the parts up to its `end`."""
    nodes = block.body
    for part in parts:
        match part:
            case str():
                nodes.append(part)
            case ["end"] if block.words:
                return block
            case ["else"] if block.words:
                nodes = block.otherwise
            case ["else", "if", *_] if block.words:
                block.otherwise.append(_parse(parts, _Action(part[1:])))
                return block
            case ["if" | "with" | "range", *_]:
                nodes.append(_parse(parts, _Action(part)))
            case _:
                nodes.append(_Action(part))
    if block.words:
        raise ValueError(f"{block.words[0]} has no end")
    return block


@dataclass(frozen=True)
class _Renderer:
    """In a scope, the dot is the variable with the empty name."""

    budget: Budget

    def render(self, nodes: list[str | _Action], scope: ChainMap[str, Json]) -> Iterator[str]:
        for node in nodes:
            if isinstance(node, str):
                self.budget.spend(len(node))
                yield node
                continue
            match node.words:
                case ["if" | "with" as keyword, *words]:
                    value = self._evaluate(iter(words), scope)
                    inner = scope.new_child({"": value} if value and keyword == "with" else {})
                    yield from self.render(node.body if value else node.otherwise, inner)
                case ["range", *words]:
                    yield from self._render_range(node, words, scope)
                case [name, ":=", *words]:
                    scope[name] = self._evaluate(iter(words), scope)
                case [name, "=", *words]:
                    declaring = [variables for variables in scope.maps if name in variables]
                    declaring[0][name] = self._evaluate(iter(words), scope)
                case words:
                    yield format_value(self._evaluate(iter(words), scope))

    def _render_range(self, node: _Action, words: list[str], scope: ChainMap[str, Json]) -> Iterator[str]:
        start = words.index(":=") + 1 if ":=" in words else 0
        values = self._evaluate(iter(words[start:]), scope) or []
        if not isinstance(values, dict | list):
            raise ValueError("range needs a list or a mapping")
        for key, value in sorted(values.items()) if isinstance(values, dict) else enumerate(values):
            self.budget.spend()
            variables: Object = dict(zip(reversed(words[:start:2]), (value, key), strict=False))
            yield from self.render(node.body, scope.new_child({**variables, "": value}))
        yield from self.render([] if values else node.otherwise, scope.new_child())

    def _evaluate(self, words: Iterator[str], scope: ChainMap[str, Json], *piped: Json) -> Json:
        """Evaluate a pipeline up to its closing parenthesis."""
        function = None
        values: list[Json] = []
        while (word := next(words, ")")) not in ("|", ")"):
            self.budget.spend(len(word), steps=0)
            if word == "(":
                values.append(self._evaluate(words, scope))
            elif word in _FUNCTIONS and not function and not values:
                function = _FUNCTIONS[word]
            elif word[0] in ".$":
                name, *path = word.rstrip(".").split(".")
                values.append(at(scope[name], *path))
            elif word[0] in '"`' or word.isdigit() or word in ("true", "false"):
                values.append(word[1:-1] if word[0] == "`" else json.loads(word))
            else:
                raise ValueError(f"{word!r} is not supported")
        arguments = [*values, *piped]
        for argument in arguments:
            if function in _LOOKUPS or not function:
                self.budget.spend(len(argument) if isinstance(argument, str) else 0)
            else:
                self.budget.spend_on(argument)
        value = (function or (lambda only: only))(*arguments)
        self.budget.spend(len(value) if function and isinstance(value, str) else 0)
        return self._evaluate(words, scope, value) if word == "|" else value
