"""Helpers for reading optional lists and the status conditions of live objects."""

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable


def or_empty(listed: Listed) -> tuple[Object, ...]:
    """Return the listed objects, or none if the list could not be read."""
    return () if isinstance(listed, Unreadable) else listed


def find_condition(value: Object, condition_type: str) -> Object:
    """Return the status condition of this type, or an empty object."""
    conditions = map(mapping, sequence(at(value, "status", "conditions")))
    return next((condition for condition in conditions if condition.get("type") == condition_type), {})


def event_time(event: Object) -> str:
    """Return when an event last occurred."""
    return text(
        at(event, "series", "lastObservedTime") or event.get("lastTimestamp") or event.get("eventTime")
    )
