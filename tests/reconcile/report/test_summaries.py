"""Test that stored commit summaries are reworded for display only."""

import pytest

from gitops_rollout.output.change_summary import Wording, read_summary
from gitops_rollout.reconcile.report.summaries import plain_summary


@pytest.mark.parametrize(
    ("stored", "shown"),
    [
        ("offer r0123456789", "record the new revision r0123456789"),
        ("50 % of the requests to r0123456789", "route 50% of the traffic to r0123456789"),
        ("partition decode 1, prefill 2", "set the partition to decode 1, prefill 2"),
        ("follow its policy, and restart its pods", "update the policy, and restart its pods"),
        (r"back on r0123456789: ttft \1 try again", r"return to stable r0123456789: ttft \1 try again"),
        ("try again with more memory", "try again with more memory"),
        ("step (restored)", "restore the replicas of stable"),
        ("chat at groups 2", "scale chat to 2 groups"),
        ("hold replicas", "hold replicas"),
    ],
)
def test_only_a_whole_summary_is_reworded(stored, shown):
    assert plain_summary(stored) == shown


@pytest.mark.parametrize("wording", Wording)
def test_the_history_reads_every_wording_back(wording):
    summary = wording.format(
        revision="r0123456789", weight=10, counts="decode 1, prefill 2", object="chat", groups=2
    )
    assert read_summary(summary.stored) == summary
