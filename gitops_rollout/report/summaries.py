"""Reword the one-line summary of an output commit for display. No I/O.

The summaries of `output.commit_message` are stored in Git and returned as JSON (`change`, `what`), so their
wording is fixed. Displays pass them through `plain_summary`. Any other text, such as the subject of a manual
commit, is returned unchanged.
"""

import re

_WORDINGS = {
    r"offer (<revision>)": r"record the new revision \1",
    r"no longer offer (<revision>)": r"drop the new revision \1",
    r"take (<revision>) back": r"start to remove the candidate \1",
    r"back on (<revision>)": r"return to stable \1",
    r"hold (<revision>)": r"hold the rollback to \1",
    r"all replicas to (<revision>)": r"update all replicas to \1",
    r"(<revision>) at partition ([^:]+?)": r"start \1 at partition \2",
    r"partition ([^:]+?)": r"set the partition to \1",
    r"no request to None": "route all traffic to stable",
    r"no request to (<revision>)": r"route no traffic to \1",
    r"(\d+) % of the requests to (<revision>)": r"route \1% of the traffic to \2",
    r"marked requests to (<revision>)": r"route requests with the header to \1",
    r"marked requests and (\d+) % of the requests to (<revision>)": r"route the header and \1% to \2",
    "try again": "retry the revision",
    "its requests have ended": "finish draining",
    "follow its controls": "update replicas or other fields outside the revision",
    "follow its policy": "update the policy",
    "follow its autoscaler": "record the autoscaler's change",
    "hand its replicas over to the cluster": "leave the replica counts to the autoscaler",
    r"size its steps for ([^:]+?)": r"resize the steps for \1",
    "its step is proven": "the step is ready",
    "its step is not proven any more": "the step is no longer ready",
    "its rollback is no longer held": "follow the source again",
    "its spec is gone": "start the deletion, because the spec was removed",
    "its spec is back": "cancel the deletion, because the spec is back",
    "lift its parking": "end parking",
    "remember what was stable": "record the earlier stable revisions",
    "restore its record": "restore the rollout file",
    "bring its record up to date": "update the rollout file",
}
"""The display text for each stored summary. Those that are clear already are not listed."""
_SUFFIX = r"(?=$|: |, and restart its pods$)"
"""A summary may be followed by the cause of a failure, or by a restart."""


def plain_summary(summary: str) -> str:
    """Return a stored commit summary in the manual's words."""
    for stored, shown in _WORDINGS.items():
        if match := re.match(stored.replace("<revision>", "r[0-9a-f]{10}") + _SUFFIX, summary):
            return match.expand(shown) + summary[match.end() :]
    return summary
