"""The clauses that are checked: where each stands, and what it asks of a router in a few words."""

from enum import Enum

_API = "Router management API"
_AFFINITY = "Release groups and revision affinity"
_INVARIANTS = "Status and safety invariants"
OURS = "gitops-rollout"
"""What the proposal leaves open, and safety needs."""


class Clause(Enum):
    """A clause of the proposal for revision-aware graphs (ai-dynamo/dynamo #15214), or one of ours."""

    AUTHENTICATED = (_API, "authenticated, and no public interface")
    ACKNOWLEDGED = (_API, "the answer has the accepted version")
    IDEMPOTENT = (_API, "idempotent by policyVersion")
    VALIDATED = (_API, "what it references is registered and routable")
    ATOMIC = (_API, "applied to new requests at once")
    COMPLETION = (_API, "requests in flight keep their revision until they are complete")
    CANCELLATION = (_API, "requests in flight keep their revision when they are cancelled")
    RETRY = (_API, "requests in flight keep their revision when they are tried again")
    AFFINITY = (_AFFINITY, "a router chooses workers as its revision is bound")
    PAIRED = (_AFFINITY, "prefill and decode are one decision")
    CLOSED = (_INVARIANTS, "invariant 2, not routable before its policy names its revision")
    DRAINING = (_INVARIANTS, "invariant 4, in-flight requests are reported by revision")
    GROWING = (OURS, "versions only grow (R19)")
    FORGETTING = (OURS, "a restarted router gets its policy again (R18)")
    STREAMING = (OURS, "responses are streamed")

    def __str__(self) -> str:
        return f"{self.section}: {self.asks}"

    @property
    def section(self) -> str:
        """Name the section of the proposal; `OURS` for what is none of it."""
        return self.value[0]

    @property
    def asks(self) -> str:
        """Say what it asks."""
        return self.value[1]
