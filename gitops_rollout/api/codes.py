"""Explanations of problem codes, rollout states and alerts, for `explain` and the dashboard.

They are read from codes.json, which `make codes` generates from docs/reference/codes.md and
docs/operate/on-call.md.
"""

import json
from collections.abc import Mapping
from functools import cache
from importlib.resources import files

EXPLANATION_SECTIONS = (("what", "meaning"), ("pods", "pods"), ("do", "what to do"))
"""The (key, heading) of each section of an explanation. A section may be empty."""


@cache
def load_explanations() -> Mapping[str, Mapping[str, str]]:
    """Return each explanation by the name of its code, state or alert."""
    return dict(json.loads(files("gitops_rollout.api").joinpath("codes.json").read_text(encoding="utf-8")))
