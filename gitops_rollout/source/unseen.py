"""A source that cannot be read now: nothing is followed, nothing is gone, ways down go on (DESIGN 14.11)."""

from collections.abc import Mapping

from gitops_rollout.api.problems import Problem
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.source.source import Others, Policies, Source, Specs


def unseen(why: str, kinds: Mapping[str, Kind]) -> Source:
    """Give a source of which nothing is known; `why` says what stands in the way.

    Whoever goes on with it knows no freeze and no policy but those that are recorded: nothing new that
    goes upward may be asked.
    """
    message = f"{why}. No new gate opens. Merged gates, commands and rollbacks still work"
    return Source(
        commit="",
        specs=Specs({}, _nothing),
        refused={},
        others=Others({}, _nothing),
        publishes=False,
        held=frozenset(),
        policies=Policies(),
        marks={},
        problems=(),
        warnings=(Problem(code="SOURCE_UNREACHABLE", message=message),),
        unreadable=True,
        dry=None,
        kinds=kinds,
        unseen=why,
    )


def _nothing(_item: object) -> bytes:
    return b""
