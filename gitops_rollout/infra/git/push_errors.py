"""Map the output of a failed `git push --porcelain` to an exception.

Each refused ref is classified by the first matching rule: a lost race (PushRejected), a server fault
(RemoteUnavailable) or branch protection (BranchProtected). The most severe class is reported for the push.
"""

import re
from fnmatch import fnmatchcase

from gitops_rollout.api.errors import BranchProtected, PushRejected, RemoteUnavailable

_REFUSED = re.compile(r"!\t[^\t]*?:(?P<ref>refs/[^\t:]*)\t\[(?P<by>[^]]+)\](?: \((?P<why>.*)\))?")
"""Matches the line of a refused ref: `!`, `FROM:REF` and `[SUMMARY] (REASON)`, separated by tabs."""

# `[rejected]` comes from the local git, which compares the lease with the refs that the server advertised.
# `[remote rejected]` comes from the server, usually from a hook, but also when a race is lost only at the
# server's own ref lock.
_ERROR_RULES: tuple[tuple[str, str, type[PushRejected | BranchProtected | RemoteUnavailable]], ...] = (
    ("rejected", "*", PushRejected),
    ("remote rejected", "failed to update ref*", PushRejected),
    ("remote rejected", "cannot lock ref*", PushRejected),
    ("remote rejected", "failed to lock*", PushRejected),
    ("remote rejected", "*incorrect old value*", PushRejected),
    ("remote rejected", "*already exists*", PushRejected),
    ("remote rejected", "*but expected*", PushRejected),
    ("remote rejected", "fetch first", PushRejected),
    ("remote rejected", "*atomic*", PushRejected),
    ("remote rejected", "*transaction*", PushRejected),
    ("remote rejected", "unpacker error", RemoteUnavailable),
    ("remote rejected", "*", BranchProtected),
    ("*", "*", RemoteUnavailable),
)  # fmt: skip
_MOST_SEVERE_FIRST = (BranchProtected, RemoteUnavailable, PushRejected)


def parse_push_error(
    output: str, server_message: str
) -> PushRejected | BranchProtected | RemoteUnavailable | None:
    """Return the error for a push's output, or None if it shows no refused ref.

    `server_message` must already be sanitized.
    """
    refused = [match for match in map(_REFUSED.fullmatch, output.splitlines()) if match]
    if not refused:
        return None
    errors = {match["ref"]: _classify(match["by"], match["why"] or "") for match in refused}
    most_severe = next(error for error in _MOST_SEVERE_FIRST if error in errors.values())
    refs = ", ".join(sorted(ref for ref, error in errors.items() if error is most_severe))
    if most_severe is PushRejected:
        return PushRejected(f"{refs} moved since it was read")
    why = server_message or "; ".join(sorted({match["why"] or match["by"] for match in refused}))
    return most_severe(f"{refs} refuses the push: {why}")


def server_messages(stderr: str) -> str:
    """Extract the server's own messages (`remote:` lines) from git's standard error."""
    messages = [
        line.removeprefix("remote:").strip() for line in stderr.splitlines() if line.startswith("remote:")
    ]
    return " ".join(filter(None, messages))


def _classify(summary: str, reason: str) -> type[PushRejected | BranchProtected | RemoteUnavailable]:
    return next(
        error
        for summary_pattern, reason_pattern, error in _ERROR_RULES
        if fnmatchcase(summary, summary_pattern) and fnmatchcase(reason, reason_pattern)
    )
