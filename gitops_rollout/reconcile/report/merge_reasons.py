"""The codes of the warnings that explain why a gate needs a merge that its policy would not ask for."""

MERGE_REASONS = (
    "CLIENTS_AFFECTED",
    "APPROVAL_LOST",
    "APPROVAL_OUTDATED",
    "CLEANUP_HELD",
    "DRAIN_BYPASSED",
    "RETRY_HELD",
    "ROLLBACK_RUNNING",
    "ROLLBACK_UNCONFIRMED",
    "SERVICE_GAP",
    "VALUES_REJECTED",
)
