"""Explanations of problem codes, rollout states and alerts, for `explain` and the dashboard.

codes.toml is the source for states, codes and errors. alerts.json is generated from docs/operate/alerts.md
by `make codes`.
"""

import json
import posixpath
import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from importlib.resources import files

EXPLANATION_SECTIONS = (("what", "meaning"), ("pods", "pods"), ("do", "what to do"))
"""The (key, heading) of each section of an explanation. A section may be empty."""

_LINK = re.compile(r"\[([^\]]*)\]\(([^)]*)\)")

Explanation = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Topic:
    """Related states or codes, with their explanations in Markdown."""

    title: str
    intro: str
    entries: Mapping[str, Explanation]


def load_topics() -> list[Topic]:
    """Return the states, codes and errors, grouped as in the manual."""
    return [
        Topic(
            topic["title"],
            topic.get("intro", ""),
            {name: {"pods": topic.get("pods", ""), **entry} for name, entry in topic["entries"].items()},
        )
        for topic in tomllib.loads(_read("codes.toml"))["topic"]
    ]


@cache
def load_explanations() -> Mapping[str, Explanation]:
    """Return each explanation by the name of its code, state or alert.

    `Refused` is both a state and an error, so it has the sentences of both.
    """
    entries_by_name: dict[str, list[Explanation]] = {}
    for entries in (*(topic.entries for topic in load_topics()), json.loads(_read("alerts.json"))):
        for name, entry in entries.items():
            entries_by_name.setdefault(name, []).append(entry)
    return {
        name: {
            key: " ".join(dict.fromkeys(_spell_out_links(entry[key]) for entry in entries))
            for key, _ in EXPLANATION_SECTIONS
        }
        for name, entries in entries_by_name.items()
    }


def _read(name: str) -> str:
    return files("gitops_rollout.api").joinpath(name).read_text(encoding="utf-8")


def _spell_out_links(markdown: str) -> str:
    """Replace each link by its text and the page's path in the repository."""
    return _LINK.sub(lambda link: f"{link[1]} ({posixpath.normpath(f'docs/reference/{link[2]}')})", markdown)
