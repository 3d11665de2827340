"""Which unsuccessful merges count as refusals."""

from gitops_rollout.forge.merge_refusals import MergeAttempts, MergeWait, StillChecking

CHECKING = StillChecking("it is still checking")
REVIEW = MergeWait("a review is required")


def refusals(*reasons):
    """Return the refusal after each attempt. The attempts are three minutes apart."""
    attempts = MergeAttempts("commit")
    found = []
    for number, reason in enumerate(reasons):
        attempts = attempts.after(reason, 1_800_000_000 + 180 * number)
        found.append(attempts.refusal)
    return found


def test_a_check_is_a_refusal_from_five_minutes_until_it_ends():
    assert refusals(CHECKING, CHECKING, CHECKING, REVIEW) == ["", "", CHECKING, ""]


def test_a_wait_for_a_review_does_not_count_towards_those_minutes():
    assert refusals(CHECKING, REVIEW, REVIEW, CHECKING, CHECKING) == [""] * 5
