"""Divide a gate's body into the part that a reviewer has to read, and the details that a forge folds."""

from itertools import dropwhile, groupby

from gitops_rollout.gates.text.context import DetailHeading, FactsHeading

DETAILS_HEADING = "Details:"


def without_facts(body: list[str]) -> list[str]:
    """Remove the lists of facts to confirm, for a gate whose facts the service checks."""
    for index, line in enumerate(body):
        if isinstance(line, FactsHeading):
            rest = dropwhile(lambda item: item.startswith(("- ", "  ")), body[index + 1 :])
            return [*body[:index], *without_facts([*rest])]
    return body


def split_details(body: list[str]) -> tuple[list[str], list[str]]:
    """Return the visible and the folded paragraphs, each after an empty line."""
    visible: list[str] = []
    folded: list[str] = []
    for has_text, lines in groupby(body, bool):
        if has_text:
            paragraph = [*lines]
            (folded if isinstance(paragraph[0], DetailHeading) else visible).extend(["", *paragraph])
    return visible, folded
