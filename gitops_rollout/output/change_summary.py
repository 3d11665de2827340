"""The one-line summary of a commit's change to a workload, in its stored and its displayed wording.

The stored wording is in Git and in JSON output (`change`, `what`), so it is a fixed format. Displays use the
manual's words instead. `Wording` lists the changes for which the two differ.
"""

import re
from dataclasses import dataclass
from enum import Enum
from functools import cache


@dataclass(frozen=True, slots=True)
class ChangeSummary:
    stored: str
    shown: str

    @classmethod
    def of(cls, summary: ChangeSummary | Wording | str) -> ChangeSummary:
        """Accept a wording without fields, or a text that is both stored and shown."""
        if isinstance(summary, Wording):
            return summary.format()
        return cls(summary, summary) if isinstance(summary, str) else summary

    def followed_by(self, suffix: str) -> ChangeSummary:
        return ChangeSummary(self.stored + suffix, self.shown + suffix)


class Wording(Enum):
    """The stored and the displayed template of a change."""

    OFFER = ("offer {revision}", "record the new revision {revision}")
    DROP_OFFER = ("no longer offer {revision}", "drop the new revision {revision}")
    TAKE_BACK = ("take {revision} back", "start to remove the candidate {revision}")
    BACK_ON_STABLE = ("back on {revision}", "return to stable {revision}")
    HOLD_ROLLBACK = ("hold {revision}", "hold the rollback to {revision}")
    UPDATE_ALL = ("all replicas to {revision}", "update all replicas to {revision}")
    START = ("{revision} at partition {counts}", "start {revision} at partition {counts}")
    PARTITION = ("partition {counts}", "set the partition to {counts}")
    ALL_TO_STABLE = ("no request to None", "route all traffic to stable")
    """Only earlier releases store this."""
    NO_TRAFFIC = ("no request to {revision}", "route no traffic to {revision}")
    WEIGHT = ("{weight} % of the requests to {revision}", "route {weight}% of the traffic to {revision}")
    HEADER = ("marked requests to {revision}", "route requests with the header to {revision}")
    HEADER_AND_WEIGHT = (
        "marked requests and {weight} % of the requests to {revision}",
        "route the header and {weight}% to {revision}",
    )
    GROUPS = ("{object} at groups {groups}", "scale {object} to {groups} groups")
    RETRY = ("try again", "retry the revision")
    DRAINED = ("its requests have ended", "finish draining")
    CONTROLS = ("follow its controls", "update replicas or other fields outside the revision")
    POLICY = ("follow its policy", "update the policy")
    AUTOSCALER = ("follow its autoscaler", "record the autoscaler's change")
    HAND_OVER = ("hand its replicas over to the cluster", "leave the replica counts to the autoscaler")
    RESIZE = ("size its steps for {counts}", "resize the steps for {counts}")
    PROVEN = ("its step is proven", "the step is ready")
    UNPROVEN = ("its step is not proven any more", "the step is no longer ready")
    FOLLOW_SOURCE = ("its rollback is no longer held", "follow the source again")
    SPEC_GONE = ("its spec is gone", "start the deletion, because the spec was removed")
    SPEC_BACK = ("its spec is back", "cancel the deletion, because the spec is back")
    END_PARKING = ("lift its parking", "end parking")
    FORMER_STABLES = ("remember what was stable", "record the earlier stable revisions")
    RESTORING = ("step (restored)", "restore the replicas of stable")
    NO_STEP = ("step None", "leave the current step")
    RESTORE = ("restore its record", "restore the rollout file")
    BOOKKEEPING = ("bring its record up to date", "update the rollout file")

    def format(self, **fields: object) -> ChangeSummary:
        stored, shown = self.value
        return ChangeSummary(stored.format(**fields), shown.format(**fields))


RESTART_SUFFIX = ", and restart its pods"
_FIELD_PATTERNS = {
    "revision": "r[0-9a-f]{10}",
    "weight": r"\d+",
    "counts": "[^:]+?",
    "object": "[a-z0-9.-]+",
    "groups": r"\d+",
}


def read_summary(stored: str) -> ChangeSummary:
    """Read a summary back from a commit. Any other text, such as a user's subject, is shown as it is."""
    for wording in Wording:
        if match := _stored_pattern(wording).match(stored):
            return wording.format(**match.groupdict()).followed_by(stored[match.end() :])
    return ChangeSummary.of(stored)


@cache
def _stored_pattern(wording: Wording) -> re.Pattern[str]:
    """Compile the stored template. The cause of a failure, or a restart, may follow it."""
    fields = {name: f"(?P<{name}>{pattern})" for name, pattern in _FIELD_PATTERNS.items()}
    template = re.sub(r"[()]", r"\\\g<0>", wording.value[0])
    return re.compile(f"{template.format(**fields)}(?=$|: |{RESTART_SUFFIX}$)")
