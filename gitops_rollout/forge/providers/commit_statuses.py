"""Parse commit statuses, whose JSON is almost the same on GitHub, GitLab and Gitea."""

from collections.abc import Iterable
from datetime import UTC, datetime

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.pull_request import CommitState, CommitStatus
from gitops_rollout.forge.providers.issue_comments import int_field

_OUTCOMES = {
    "success": CommitState.SUCCESS,
    **dict.fromkeys(("failure", "failed", "error"), CommitState.FAILURE),
}
"""Every other state (running, canceled, skipped, warning) counts as pending."""


def parse_statuses(items: Iterable[Json]) -> tuple[CommitStatus, ...]:
    """Return the statuses of one commit, the oldest first."""
    return tuple(
        CommitStatus(
            name=text(status.get("context") or status.get("name")),
            outcome=_OUTCOMES.get(text(status.get("state") or status.get("status")), CommitState.PENDING),
            at=_reported_at(status),
            description=text(status.get("description")),
            link=text(status.get("target_url")),
            author=text(at(status, "creator", "login") or at(status, "author", "username")),
        )
        for status in sorted(map(mapping, items), key=lambda status: int_field(status, "id"))
    )


def _reported_at(status: Object) -> datetime:
    # GitLab updates a pending status in place; the other forges add a new one.
    timestamp = text(status.get("finished_at") or status.get("created_at"))
    try:
        return datetime.fromisoformat(timestamp).astimezone(UTC)
    except ValueError, OverflowError:
        return datetime.fromtimestamp(0, UTC)
