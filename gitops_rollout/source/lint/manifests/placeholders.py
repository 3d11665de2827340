"""Find variables that Flux, envsubst or an Argo CD plugin would have filled in.

Unless its build states Flux's `postBuild`, a placeholder reaches the cluster as text. `${NAME}` is also
shell syntax, and `$(NAME)` is Kubernetes' own, so the field decides:

- In the `command` and `args` of a shell, only the syntax of Argo CD's plugins counts. Other multi-line text,
  such as a script, is left alone.
- In images, names and hosts, `$NAME`, `$(NAME)`, `<name>` and `__NAME__` count too.
- In a ConfigMap's YAML or JSON file, a value counts if it holds an upper-case `${NAME}` and no space.

Annotations are checked for an upper-case `${NAME}`, a ConfigMap's files also for Flux's escape `$${NAME}`,
and Grafana dashboards only for that escape. In other text, `${NAME}`, `${NAME:=default}`, `$ARGOCD_ENV_NAME`
and `<path:secret#key>` count.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import is_exempt, list_open_variables
from gitops_rollout.api.semantics.paths import Path, format_path, iter_scalars

_MODIFIER = r"(?:(?::?[-=+?]|:[0-9]|[/#%^,])[^{}]{0,80})?"
_VAULT = r"<path:[^<>#\s]{1,200}#[^<>\s]{1,80}>"
_ARGO_PLUGIN = re.compile(rf"\$ARGOCD_(?:ENV|APP)_\w{{1,80}}|\$\{{ARGOCD_(?:ENV|APP)_\w{{1,80}}\}}|{_VAULT}")
_VARIABLE = re.compile(rf"\$?\$\{{[A-Za-z_]\w{{0,80}}{_MODIFIER}\}}|{_ARGO_PLUGIN.pattern}")
_UPPER_CASE = re.compile(rf"\$\{{[A-Z_][A-Z0-9_]{{0,80}}{_MODIFIER}\}}|{_VAULT}")
_ANY_SYNTAX = re.compile(
    rf"{_VARIABLE.pattern}|\$[A-Z_][A-Z0-9_]{{0,80}}|\$\([A-Z_][A-Z0-9_]{{0,80}}\)|<[A-Za-z][-\w]{{0,80}}>"
    r"|__[A-Z][A-Z0-9_]{0,80}__"
)
_FLUX_ESCAPE = re.compile(r"\$\$\{[A-Za-z_]\w{0,80}\}")
_YAML_ENTRY = re.compile(r"^[ -]{0,80}(?:\w[-\w.]*:|-) +(\S+)(?: +#.*| *)$", re.MULTILINE)
_JSON_ENTRY = re.compile(r'" ?: ?("[^"\s]+"|\$[^\s,]+)')
_ENTRY_BY_EXTENSION = {"yaml": _YAML_ENTRY, "yml": _YAML_ENTRY, "json": _JSON_ENTRY}
_NAME_FIELD = re.compile(r"image|name|host|hosts|hostnames|namespace|\w+Name")
_SHELL = re.compile(r"(\S*/)?(ba|da|a|z|k)?sh")
_SCRIPT_FLAG = re.compile(r"-[a-z]{0,4}c")
"""As the first argument, it shows that the image's entrypoint is a shell."""
_OWN_SYNTAX = frozenset({"description", "expr", "query", "regex", "replacement", "script", "template"})
"""Fields whose reader has variables of its own."""
_MAX_WARNINGS = 10
_REMEDY = (
    "For a variable of Flux, copy its postBuild into the kustomization's annotation "
    "gitops-rollout.io/post-build. Otherwise set the value in an overlay, or refer to a Secret"
)


def find_placeholders(manifest: Object, raw: bytes) -> Iterator[Problem]:
    """Yield one warning for each distinct placeholder, at the first field that holds it."""
    is_intended = is_exempt(manifest) or list_open_variables(manifest)
    may_have_any = b"$" in raw or b"<" in raw or b"__" in raw
    if is_intended or manifest["kind"] == "CustomResourceDefinition" or not may_have_any:
        return
    paths: dict[str, Path] = {}
    # Dynamo's operator starts a container that has no command with `sh -c`.
    for path, placeholder in _search(manifest, None, "", manifest["kind"] == "DynamoGraphDeployment"):
        paths.setdefault(placeholder, path)
    for placeholder, path in islice(paths.items(), _MAX_WARNINGS):
        if placeholder.startswith("$$"):
            message = (
                f"{_quote(placeholder)} is escaped for Flux's substitution, which does not run on the "
                "output. If Flux removed the first $, remove it here"
            )
        else:
            shown = "a placeholder" if manifest["kind"] == "Secret" else _quote(placeholder)
            message = f"{shown} is published as written: no variables are substituted. {_REMEDY}"
        yield Problem(path=format_path(path), code="PLACEHOLDER", message=message)


def blame_placeholders(problems: Iterable[Problem], manifest: Object) -> tuple[Problem, ...]:
    """Rewrite each problem whose field holds a placeholder, such as `replicas: ${N}`, to name that cause."""
    messages = {
        format_path(path): f"holds {_quote(match[0])}, but no variables are substituted. {_REMEDY}"
        for path, value in iter_scalars(manifest)
        if (match := _ANY_SYNTAX.fullmatch(text(value)) or _VARIABLE.match(text(value)))
    }
    return tuple(
        replace(problem, message=messages.get(problem.path, problem.message)) for problem in problems
    )


def _quote(placeholder: str) -> str:
    """Format a placeholder without its default value, which may be a secret."""
    shown = re.sub(r"(?<=\w)[^\w}][^}]*\}$", "…}", placeholder) if "${" in placeholder else placeholder
    return f"`{shown}`" if shown.isprintable() else "a placeholder"


def _search(value: Json, path: Path, field: str, shell_by_default: bool) -> Iterator[tuple[Path, str]]:
    """Yield the placeholders below a value. `field` is its key, or that of its list."""
    if isinstance(value, dict):
        scripts = ("command", "args") if _runs_shell(value, shell_by_default) else ()
        for key, member in value.items():
            if key in scripts:
                script = " ".join(iter_strings(member))
                yield from (((path, key), placeholder) for placeholder in _ARGO_PLUGIN.findall(script))
            else:
                yield from _search(member, (path, key), key, shell_by_default)
    elif isinstance(value, list):
        for index, member in enumerate(value):
            yield from _search(member, (path, index), field, shell_by_default)
    elif isinstance(value, str) and field not in _OWN_SYNTAX:
        yield from ((path, placeholder) for placeholder in _search_string(value, path, field))


def _search_string(value: str, path: Path, field: str) -> list[str]:
    parent = path[0][1] if path is not None and path[0] is not None else ""
    if parent == "data" and ("\n" in value.strip() or re.search(r"\.[a-z0-9]{1,4}$", field)):  # a file
        entry = _ENTRY_BY_EXTENSION.get(field.rpartition(".")[2])
        is_dashboard = field.endswith("board.json") or '"panels"' in value  # Grafana fills in its variables
        entries = entry.findall(value) if entry and not is_dashboard else []
        return _FLUX_ESCAPE.findall(value) or _UPPER_CASE.findall(" ".join(entries))
    if "\n" in value.strip():
        return []
    if parent == "annotations":  # controllers such as ingress-nginx have lower-case variables of their own
        return _UPPER_CASE.findall(value)
    found = (_ANY_SYNTAX if _NAME_FIELD.fullmatch(field) else _VARIABLE).findall(value)
    # Kubernetes itself reduces `$$` to `$` in these fields.
    unescapes = field in ("command", "args", "value")
    return [placeholder for placeholder in found if not (unescapes and placeholder.startswith("$$"))]


def _runs_shell(container: Object, by_default: bool) -> bool:
    command, args = container.get("command"), container.get("args")
    if isinstance(command, str) or (by_default and not command):
        return True
    words = [text(word) for word in (*sequence(command), *sequence(args))]
    return any(map(_SHELL.fullmatch, words)) or any(map(_SCRIPT_FLAG.fullmatch, words[:1]))
