"""What each code, state and alert means: made of docs/codes.md and docs/how-to/on-call.md by `make codes`."""

import json
from collections.abc import Mapping
from functools import cache
from importlib.resources import files

PARTS = (("what", "meaning"), ("pods", "pods"), ("do", "what to do"))
"""The members of an entry, with their headings; one may be empty."""


@cache
def codes() -> Mapping[str, Mapping[str, str]]:
    """Give the entries by name."""
    return dict(json.loads(files("gitops_rollout.api").joinpath("codes.json").read_text(encoding="utf-8")))
