"""Print the output of `history`: a workload's revisions, and the events that changed it."""

from collections.abc import Sequence

from gitops_rollout.cli.printing.layout import show_field, show_line
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.reconcile.report.json_output import history_json
from gitops_rollout.reconcile.report.summaries import plain_summary
from gitops_rollout.service.history.events import Event
from gitops_rollout.workloads.revisions.describe import describe_revision_by_id

_TIME_WIDTH = len("2026-01-05T12:00:00Z: ")


def show_history(published: PublishedState, events: Sequence[Event]) -> None:
    """Print the revisions and then the events, both newest first."""
    show_line("NUMBER  ROLE       REVISION", "bold")
    for row in history_json(published):
        role = "new" if row["role"] == "offered" else row["role"]
        revision = describe_revision_by_id(published.history, str(row["revision"]))
        if row["object"]:
            revision += f", object {row['object']}"
        show_line(f"{row['number']!s:<6}  {role!s:<9}  {revision}")
    show_line("`rollback --to` takes a number, a revision or a unique prefix.", "dim")
    show_line("")
    for event in events:
        links = (event.link, event.merge.url if event.merge else "")
        what = plain_summary(event.what)
        show_field(event.at, f"{what}: {event.why}" if event.why else what, indent=_TIME_WIDTH)
        show_field("", f"by {event.who}, commit {event.commit[:10]}", "dim", indent=_TIME_WIDTH)
        for link in filter(None, links):
            show_field("", link, "dim", indent=_TIME_WIDTH)
