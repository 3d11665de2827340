"""Check whether the cluster has synced the objects that the output branch publishes.

The change number in an object's `seq` annotation shows which published change was applied. Its fields show
whether it was edited since, and `observedGeneration` whether its controller has seen it. Defaults, equivalent
spellings and changes by mutating webhooks do not count as edits (see `find_drift`).
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object, at, kind_and_name
from gitops_rollout.cluster.argocd_tracking import tracking_application, untrack_command
from gitops_rollout.cluster.observe.fields.drift import find_drift
from gitops_rollout.cluster.observe.fields.managers import format_path, managers_of, value_at
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.workloads.rendering.prune_protection import PRUNE_PROTECTION
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN


@dataclass(frozen=True, slots=True)
class SyncStatus:
    """The sync status of one object or a whole workload. `reason` is a stable, machine-readable word."""

    answer: Answer
    reason: str
    message: str
    tool_error: str = ""
    """The error of the Flux or Argo CD object that should have synced it. `message` includes it."""
    is_forbidden: bool = False
    """Whether the answer is unknown because the account lacks a permission."""

    @property
    def finding(self) -> Finding:
        return Finding(self.answer, self.message, is_forbidden=self.is_forbidden)


SYNCED = SyncStatus(Answer.YES, "Applied", "the cluster matches the output branch")
_WORST_FIRST = (Answer.NO, Answer.UNKNOWN, Answer.YES)


def unknown_sync_status(why: str, *, is_forbidden: bool = False) -> SyncStatus:
    """Build the status for an object that could not be read. It never counts as synced."""
    return SyncStatus(Answer.UNKNOWN, "Unknown", why, is_forbidden=is_forbidden)


def sync_status_of(published: Object, live: Live) -> SyncStatus:
    """Return the sync status of a published object whose live state may be unknown."""
    if isinstance(live, Unreadable):
        return unknown_sync_status(live.why, is_forbidden=live.is_forbidden)
    return compare_with_live(published, live)


def is_unapplied(published: Object, live: Live) -> bool:
    """Return whether the cluster is seen to lack an object's published change. Later edits do not count."""
    return not isinstance(live, Unreadable) and (
        live is None or change_number_of(live) != change_number_of(published)
    )


def compare_with_live(published: Object, live: Object | None) -> SyncStatus:
    """Compare a published object with the live one. `live` is None if it does not exist."""
    name = kind_and_name(published)
    if live is None:
        return _not_synced("WaitingForSync", f"{name} is not in the cluster")
    if at(live, "metadata", "deletionTimestamp") is not None:
        return _not_synced("Leaving", f"{name} is being deleted")
    return (
        _check_change_number(name, published, live)
        or _check_fields(name, published, live)
        or _check_generation(name, live)
    )


def unpruned_statuses(unpruned: Listed) -> Iterator[SyncStatus]:
    """Yield a status for each object that was removed from the output but is still in the cluster."""
    if isinstance(unpruned, Unreadable):
        yield unknown_sync_status(unpruned.why, is_forbidden=unpruned.is_forbidden)
        return
    for live in unpruned:
        message = f"{kind_and_name(live)} has left the output, but no sync has pruned it yet"
        yield _not_synced("NotRemoved", message)


def worst_sync_status(statuses: Iterable[SyncStatus]) -> SyncStatus:
    """Combine statuses into one: the first NO, or else the first UNKNOWN, or else synced."""
    all_statuses = list(statuses)
    worst_first = sorted(all_statuses, key=lambda status: _WORST_FIRST.index(status.answer))
    if not worst_first or worst_first[0].answer is Answer.YES:
        return SYNCED
    other_messages = (
        len({status.message for status in all_statuses if status.answer is worst_first[0].answer}) - 1
    )
    more = f", and {other_messages} more" if other_messages else ""
    return replace(worst_first[0], message=f"{worst_first[0].message}{more}")


def _check_change_number(name: str, published: Object, live: Object) -> SyncStatus | None:
    """Compare the change numbers. A ControllerRevision has none, because it never changes."""
    published_change, live_change = change_number_of(published), change_number_of(live)
    if published_change is None or published_change == live_change:
        return None
    if live_change is None:
        message = f"{name} in the cluster was not applied from the output: it has no {LABEL_DOMAIN}/seq"
        if tracking_application(live).endswith(".others"):  # it was a pass-through object
            message += f". To let Argo CD move it out of `_others`, run {untrack_command(live)}"
        return _not_synced("NotOurs", message)
    if live_change > published_change:
        return _not_synced(
            "Ahead",
            f"the cluster holds change {live_change} of {name}, and the branch change {published_change}",
        )
    message = f"the cluster holds change {live_change} of {name}, and change {published_change} is published"
    return _not_synced("WaitingForSync", f"{message}: Argo CD or Flux has not synced it yet")


def _check_fields(name: str, published: Object, live: Object) -> SyncStatus | None:
    path = next(find_drift(published, live), None)
    if path is None:
        return None
    if change_number_of(published) is None and path[-1] in PRUNE_PROTECTION:
        # A ControllerRevision or a copy has no sequence number, and only this part of it ever changes.
        return _not_synced("WaitingForSync", f"the prune protection of {name} is not synced yet")
    owners = managers_of(live, path)
    written_by = f", written by {_printable(' and '.join(owners))}" if owners else ""
    live_value = _format_value(value_at(live, path))
    published_value = _format_value(value_at(published, path))
    difference = (
        f" is {live_value} and not {published_value}"
        if live_value and published_value
        else " is something else"
    )
    return _not_synced("Drifted", f"{name}: {format_path(path)}{difference}{written_by}")


def _check_generation(name: str, live: Object) -> SyncStatus:
    """Check that the controller has observed the current generation, if it reports one."""
    observed, generation = at(live, "status", "observedGeneration"), at(live, "metadata", "generation")
    if isinstance(observed, int) and isinstance(generation, int) and observed < generation:
        return _not_synced("NotTakenUp", f"the controller of {name} has not observed its newest spec")
    return SYNCED


def _not_synced(reason: str, message: str) -> SyncStatus:
    return SyncStatus(Answer.NO, reason, message)


def _format_value(value: Json) -> str:
    """Format a number, a boolean or an absent value.

    Return "" for anything else, so that no live text is printed.
    """
    if value is None:
        return "absent"
    return str(value).lower() if isinstance(value, int | float) else ""


def _printable(untrusted: str) -> str:
    """Replace the control characters in untrusted text from the cluster."""
    return "".join(letter if letter.isprintable() else "�" for letter in untrusted)
