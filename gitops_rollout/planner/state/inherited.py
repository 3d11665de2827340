"""The rules of an earlier release that still apply to a workload whose rollout file it wrote."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Inherited:
    """Each flag keeps an open gate valid, or avoids a commit that would rebuild it.

    `migrations` sets them. They are not stored, so they end with the workload's next commit.
    """

    shrinks_early: bool = False
    """Stable shrinks as soon as it loses traffic, even if `maxSurge` is set."""
    lacks_planned_counts: bool = False
    """The counts of a Dynamo planner are not recorded."""
    lacks_addresses: bool = False
    """The Service that keeps a renamed graph's address is not recorded."""
    keeps_addresses: bool = False
    """The Service that the controller has created is published without the annotation for its hand-back."""
    lacks_service_precautions: bool = False
    """The followed Services are recorded without the precautions for a change of their selectors."""
    lacks_deadlines: bool = False
    """The recorded timeouts may not allow for startup probes or init containers."""
    keeps_services_in_place: bool = False
    """The release would move a Service out of `_services` again, and may still be running."""
    skips_pacing: bool = False
    """A step in place is not divided into rounds."""
    has_smaller_rounds: bool = False
    """A round without surge may stop fewer replicas than the budget allows."""
    ignores_ordinal_gaps: bool = False
    """Gaps in the replicas' ordinals get a warning, and hold no gate."""


NOTHING_INHERITED = Inherited()
