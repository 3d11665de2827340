"""List a workload's recorded revisions, each with its role or the way in which it ended. No I/O."""

from collections.abc import Sequence

from gitops_rollout.api.json_values import Object
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.reconcile.report.json_output import history_json
from gitops_rollout.service.history.events import Event

OUTCOMES = {"abort": "aborted", "rollback": "rolled back", "failure": "failed"}
"""By `Stop.cause`."""


def list_revisions(published: PublishedState, events: Sequence[Event]) -> list[Object]:
    """Return the revisions, newest first. A state forgets some stops, which the `events` still have."""
    state = published.file.state
    causes = {veto.revision: veto.command for veto in (*state.failures, *state.vetoes) if not veto.completed}
    causes |= {event.stop.revision: event.stop.cause for event in reversed(events) if event.stop}
    # A former stable revision has overcome an abort or a failure.
    outcomes: Object = {
        revision: OUTCOMES[cause]
        for revision, cause in causes.items()
        if revision not in state.stables or state.veto_of(revision)
    }
    return [
        {**row, "role": row["role"] or outcomes.get(str(row["revision"]), "")}
        for row in history_json(published)
    ]
