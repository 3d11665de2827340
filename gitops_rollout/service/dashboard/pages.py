"""Render the dashboard's Jinja templates, and define their filters.

Autoescaping is on, because much of the text comes from specs and is untrusted.
"""

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from functools import cache, partial
from hashlib import sha256

from jinja2 import Environment, PackageLoader, StrictUndefined, select_autoescape
from markupsafe import Markup

from gitops_rollout.api.codes import load_explanations
from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.controls import replace_controls
from gitops_rollout.api.text.wording import plural
from gitops_rollout.output.render.diff_text import change_lines, component_line
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.summaries import plain_summary
from gitops_rollout.service.dashboard.wording import (
    describe_decision,
    describe_failing,
    describe_images,
    describe_open_gate,
    describe_step_size,
)
from gitops_rollout.workloads.registry import kind_named


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=PackageLoader("gitops_rollout.service.dashboard"),
        autoescape=select_autoescape(default=True, default_for_string=True),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "duration": format_duration,
        "component": component_line,
        "change": change_lines,
        "code": _link_code,
        "linked": _link_problem,
        "drawn": _trusted_svg,
        "described": describe_images,
        "plural": plural,
        "timestamp": _timestamp,
        "sentence": _capitalize,
        "code_spans": _mark_code,
        "plain_summary": plain_summary,
        "with_images": _add_images,
        "decision": describe_decision,
        "open_gate": describe_open_gate,
        "digest": lambda text: sha256(text.encode()).hexdigest()[:12],
        "timed": _mark_times,
        "kind": lambda short: getattr(kind_named(short), "kind", short),
        "without_mail": partial(re.sub, r" <[^<>]*>", ""),
        "failing": describe_failing,
        "step_size": describe_step_size,
    }
    return environment


def render_page(name: str, context: Mapping[str, object]) -> str:
    return replace_controls(_environment().get_template(name).render(context))


def _link_code(name: str) -> str:
    """Link a code or a state to its documentation page, if it has one."""
    return (
        Markup('<a class="code" href="/codes/{0}">{0}</a>').format(name)
        if name in load_explanations()
        else name
    )


def _link_problem(problem: Problem) -> str:
    """Show a problem with a link to its code; the rest is escaped."""
    return Markup("{} [{}]").format(_mark_code(problem.located_message), _link_code(problem.code))


def _mark_code(text: str) -> Markup:
    """Escape a text, and show its parts in backticks as code."""
    return _wrap_matches(r"`([^`]+)`", Markup("<code>{}</code>"), text)


def _trusted_svg(svg: str) -> Markup:
    """Mark a generated SVG timeline as safe. Its text was escaped when it was drawn."""
    return Markup(svg)  # noqa: S704


def _add_images(text: str, labels: Mapping[str, str]) -> str:
    """Add its images to each revision id in a text."""

    def describe(word: re.Match[str]) -> str:
        images = describe_images(labels.get(word[0], ""))
        return f"{word[0]} ({images})" if images else word[0]

    return re.sub(r"[\w-]++(?! \()", describe, text)


def _capitalize(text: str) -> str:
    """Begin a text with a capital, unless its first word is a name such as `p95` or `chat-0`."""
    return text[:1].upper() + text[1:] if text.partition(" ")[0].rstrip(":;,").isalpha() else text


def _mark_times(text: str) -> Markup:
    """Escape a text, and mark its RFC 3339 times so that the browser shows them in local time."""
    pattern = r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)"
    return _wrap_matches(pattern, Markup('<time datetime="{0}" data-form="date">{0}</time>'), text)


def _wrap_matches(pattern: str, element: Markup, text: str) -> Markup:
    """Escape a text, and put the group of each match into an element."""
    parts = re.split(pattern, text)
    return Markup().join(element.format(part) if index % 2 else part for index, part in enumerate(parts))


def _timestamp(seconds: int) -> str:
    return format_timestamp(datetime.fromtimestamp(seconds, UTC))
