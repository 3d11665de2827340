"""Print the output of `history`: a workload's revisions, and the decisions about one or all workloads."""

from collections.abc import Iterator, Sequence

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.text.wording import plural
from gitops_rollout.cli.audit_log import AuditLog, AuditQuery
from gitops_rollout.cli.printing.layout import show_field, show_line, show_wrapped
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.summaries import plain_summary
from gitops_rollout.service.history.events import Event, EventType
from gitops_rollout.workloads.revisions.describe import describe_revision_by_id
from gitops_rollout.workloads.revisions.history import History

_TIME_WIDTH = len("2026-01-05T12:00:00Z: ")


def show_revisions(rows: Sequence[Object], history: History, *, is_deleted: bool) -> None:
    roles = ["new" if row["role"] == "offered" else str(row["role"]) for row in rows]
    width = max([len("candidate"), *map(len, roles)])
    show_line(f"NUMBER  {'ROLE':<{width}}  REVISION", "bold")
    for row, role in zip(rows, roles, strict=True):
        revision = describe_revision_by_id(history, str(row["revision"]))
        if row["object"]:
            revision += f", object {row['object']}"
        show_line(f"{row['number']!s:<6}  {role:<{width}}  {revision}")
    if is_deleted:
        show_line("This workload is no longer published. These were its last revisions.", "dim")
    else:
        show_line("`rollback --to` takes a number, a revision or a unique prefix.", "dim")
    show_line("")


def show_audit_log(log: AuditLog, query: AuditQuery, *, names_pipelines: bool) -> None:
    """Print the events, newest first, and then where the list ends."""
    for pipeline, event in log.entries:
        is_named = query.name or event.type is EventType.COMMAND  # a command names its workload
        workload = "" if is_named else f"{event.namespace}/{event.name}: "
        headline = f"{f'[{pipeline}] ' * names_pipelines}{workload}{event.headline}"
        show_field(event.at, f"{headline}: {event.why}" if event.why else headline, indent=_TIME_WIDTH)
        for detail in _list_details(event):
            show_field("", detail, "dim", indent=_TIME_WIDTH)
    if log.entries:
        show_line("")
    show_wrapped(describe_end(log, query))
    if log.hidden:
        show_wrapped(f"--verbose adds {plural(log.hidden, 'routine commit')} of the service.", "dim")


def _list_details(event: Event) -> Iterator[str]:
    yield f"by {event.who}, commit {event.commit[:10]}"
    if event.description and event.type is not EventType.ROUTINE:
        yield f"{'stops' if event.stop else 'revision'} {event.description}"
    if event.effect:
        yield f"result: {plain_summary(event.effect)}"
    yield from filter(None, (event.link, event.merge.url if event.merge else ""))


def describe_end(log: AuditLog, query: AuditQuery) -> str:
    period = f" since {format_timestamp(query.since)}" if query.since else ""
    if log.has_older:
        more = "--limit 0" if query.since else "--since 30d or --limit 0"
        return f"There are older events{period}. To list them, add {more}."
    if not log.entries:
        return f"There are no events{f' in namespace {query.namespace}' if query.namespace else ''}{period}."
    return f"These are all events{period or ' on the output branch'}."
