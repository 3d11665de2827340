"""Read the events that `history` lists, with the approvers from the forge and the reasons from the source."""

import heapq
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from itertools import islice

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.infra.git.transport import limit_timeouts
from gitops_rollout.service.history.events import Event, EventList, read_events, select_events
from gitops_rollout.service.history.output_history import fetch_output_history
from gitops_rollout.service.history.reviews import with_reviews
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.service.pipeline.runner import PipelineRunner

_SOURCE_SECONDS = 10
"""The source only adds the subjects of commits, so it must not delay the answer for long."""


@dataclass(frozen=True, slots=True)
class AuditQuery:
    """An empty name or namespace selects all, and a limit of None the whole period."""

    namespace: str
    name: str
    since: datetime | None
    limit: int | None
    with_routine: bool


@dataclass(frozen=True, slots=True)
class AuditLog:
    """The events of one or several pipelines, newest first, each with the name of its pipeline."""

    entries: Sequence[tuple[str, Event]]
    has_older: bool
    hidden: int

    @classmethod
    def merge(cls, by_pipeline: Mapping[str, EventList], limit: int | None) -> AuditLog:
        # Within a pipeline, the order of the commits counts, whatever their dates.
        listed = ([(name, event) for event in found.events] for name, found in by_pipeline.items())
        merged = heapq.merge(*listed, key=lambda entry: entry[1].at, reverse=True)
        entries = [*islice(merged, limit)]
        has_older = any(merged) or any(found.has_older for found in by_pipeline.values())
        return cls(entries, has_older, sum(found.hidden for found in by_pipeline.values()))


def read_audit_events(selected: SelectedPipeline, query: AuditQuery) -> EventList:
    """Read one pipeline's events. A forge or a source that cannot be read causes a warning."""
    pipeline = selected.pipeline
    with (
        open_for_reading(selected, takes_long=query.limit is None) as runner,
        console.spinner("Reading the history"),
    ):
        history = fetch_output_history(runner)
        if history is None:
            return EventList()
        events = read_events(history, query.namespace, query.name, query.since)
        found = select_events(events, query.limit, with_routine=query.with_routine)
        found = replace(found, events=_with_source_subjects(found.events, runner))
    if pipeline.forge is None:
        return found
    connect = partial(connect_forge, pipeline.forge, pipeline.output.branch, selected.settings.timeout)
    with console.spinner("Looking up the approvers"):
        reviewed, failure = with_reviews(found.events, connect)
    if failure:
        console.show_warning(f"Approvers are unknown, because the forge cannot be read: {failure}")
    return replace(found, events=tuple(reviewed))


def _with_source_subjects(events: Sequence[Event], runner: PipelineRunner) -> tuple[Event, ...]:
    """Use the source commit's subject as the reason of each event that has none."""
    source, commits = runner.source, {event.source for event in events if event.source}
    subjects = {}
    try:
        if not all(map(source.has, commits)):
            with limit_timeouts(_SOURCE_SECONDS):
                source.fetch(source.refs(f"refs/heads/{runner.pipeline.source.branch}"))
        for commit in filter(source.has, commits):
            subjects[commit] = source.info(commit).message.strip().partition("\n")[0]
    except RolloutError as error:
        console.show_warning(
            f"The reasons of changes are unknown, because the source cannot be read: {error}"
        )
    return tuple(replace(event, why=event.why or subjects.get(event.source, "")) for event in events)
