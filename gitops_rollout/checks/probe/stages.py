"""The stages of one probe, for its progress. The cheap and telling ones come first."""

from collections.abc import Callable
from enum import StrEnum

from gitops_rollout.planner.state.facts import Finding


class Stage(StrEnum):
    FIRST_ANSWERS = "first answers"
    OWN_REQUESTS = "your requests"
    VECTORS = "vectors and scores"
    QUESTIONS = "easy questions"
    SCORED = "token probabilities and texts"
    DEFAULTS = "the server's defaults"
    LONG_PROMPTS = "long prompts"
    FORM = "streaming, tools and the form of answers"
    LOAD_TEST = "load test"


OnStage = Callable[[Stage, tuple[Stage, ...], Finding], None]
"""Called as a stage begins, with the stages after it and the result so far."""
