"""The HTML of the page. Everything that comes from a spec is escaped by the template engine."""

from collections.abc import Mapping
from functools import cache

from jinja2 import Environment, PackageLoader, StrictUndefined, select_autoescape
from markupsafe import Markup

from gitops_rollout.api.codes import codes
from gitops_rollout.api.duration import written
from gitops_rollout.render.text import change_lines, component_line


@cache
def _templates() -> Environment:
    made = Environment(
        loader=PackageLoader("gitops_rollout.web"),
        autoescape=select_autoescape(default=True, default_for_string=True),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    made.filters |= {
        "duration": written,
        "component": component_line,
        "change": change_lines,
        "code": _code,
        "linked": _linked,
        "drawn": _drawn,
        "parted": _parted,
    }
    return made


def render(name: str, context: Mapping[str, object]) -> str:
    """Render a template."""
    return _templates().get_template(name).render(context)


def _code(name: str) -> str:
    """Link a code or a state to what it means."""
    return Markup('<a class="code" href="/codes/{0}">{0}</a>').format(name) if name in codes() else name


def _linked(message: object) -> str:
    """Link the code that a message ends with; the rest is escaped."""
    words, _, code = str(message).rpartition(" [")
    return Markup("{} [{}]").format(words, _code(code[:-1])) if words and code.endswith("]") else str(message)


def _drawn(svg: str) -> Markup:
    """Take a picture of ours as it is: its words were escaped when it was drawn."""
    return Markup(svg)  # noqa: S704


def _parted(revision: str) -> tuple[str, str]:
    """Part `r4f… (vllm:0.10.2, commit 8a…)` into the name and what people know it by."""
    name, _, known = revision.partition(" (")
    return name, known.removesuffix(")")
