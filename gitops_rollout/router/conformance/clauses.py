"""The requirements that the conformance suite checks, each with its source and a short summary."""

from enum import Enum

_API = "Router management API"
_AFFINITY = "Release groups and revision affinity"
_INVARIANTS = "Status and safety invariants"
OWN_SECTION = "gitops-rollout"
"""The section for requirements that Dynamo's proposal leaves open and that safe rollouts need."""


class Clause(Enum):
    """A requirement of Dynamo's proposal for revision-aware graphs, or one that gitops-rollout adds."""

    AUTHENTICATED = (_API, "the API requires authentication and is not public")
    ACKNOWLEDGED = (_API, "the response contains the accepted version")
    IDEMPOTENT = (_API, "idempotent by policyVersion")
    VALIDATED = (_API, "the workers that a policy references are registered and routable")
    ATOMIC = (_API, "a policy applies to new requests atomically")
    COMPLETION = (_API, "requests in flight keep their revision until they are complete")
    CANCELLATION = (_API, "requests in flight keep their revision when they are cancelled")
    RETRY = (_API, "requests in flight keep their revision when they are retried")
    AFFINITY = (_AFFINITY, "a router chooses the workers that its revision is bound to")
    PAIRED = (_AFFINITY, "prefill and decode workers are chosen together")
    CLOSED = (_INVARIANTS, "invariant 2, a router is not routable until its policy names its revision")
    DRAINING = (_INVARIANTS, "invariant 4, in-flight requests are reported by revision")
    GROWING = (OWN_SECTION, "policy versions only increase")
    FORGETTING = (OWN_SECTION, "a restarted router gets its policy again")
    STREAMING = (OWN_SECTION, "responses are streamed")

    def __str__(self) -> str:
        return f"{self.section}: {self.asks}"

    @property
    def section(self) -> str:
        """Return the section of Dynamo's proposal, or "gitops-rollout" for an added requirement."""
        section, _ = self.value
        return section

    @property
    def asks(self) -> str:
        """Return the summary of the requirement."""
        _, summary = self.value
        return summary
