"""Display a summary of which only the stored wording is known, as in the output's history. No I/O."""

from gitops_rollout.output.change_summary import read_summary


def plain_summary(summary: str) -> str:
    """Return a stored commit summary in the manual's words."""
    return read_summary(summary).shown
