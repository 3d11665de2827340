"""Classify each unsuccessful merge of a gate as a temporary wait or as a refusal that needs a repair."""

from dataclasses import dataclass

_DROPPED = (
    "the merge queue or train has dropped it; the checks that it needs may not run on the output branch"
)
_LONGEST_CHECK_SECONDS = 300


class MergeWait(str):
    """A reason of `Forge.merge` that a review or time will end. Any other reason is a refusal."""

    __slots__ = ()


class StillChecking(MergeWait):
    """The forge is working out whether it can merge. That takes seconds, so a long check is a refusal."""

    __slots__ = ()


class InQueue(MergeWait):
    """The pull request is in a merge queue or train."""

    __slots__ = ()


class JoinedQueue(InQueue):
    """This call has added it there."""

    __slots__ = ()


@dataclass(frozen=True)
class MergeAttempts:
    """The service's attempts to merge one commit of an automatic gate."""

    commit: str
    was_queued: bool = False
    refusal: str = ""
    refused_since: float = 0.0
    """Unix time."""
    is_announced: bool = False
    """Whether a comment on the pull request gives this refusal."""
    checking_since: float = 0.0

    def after(self, reason: str, now: float) -> MergeAttempts:
        """Add an attempt that ended with `reason`."""
        checking_since = 0.0
        if isinstance(reason, StillChecking):
            checking_since = self.checking_since or now
            refusal = str(reason) if now - checking_since >= _LONGEST_CHECK_SECONDS else ""
        elif isinstance(reason, JoinedQueue):
            refusal = _DROPPED if self.was_queued else ""
        elif isinstance(reason, InQueue):
            refusal = self.refusal if self.was_queued else ""
        else:
            refusal = "" if isinstance(reason, MergeWait) else reason
        is_same = refusal == self.refusal
        return MergeAttempts(
            self.commit,
            was_queued=self.was_queued or isinstance(reason, InQueue),
            refusal=refusal,
            refused_since=self.refused_since if is_same else now,
            is_announced=self.is_announced and is_same,
            checking_since=checking_since,
        )
