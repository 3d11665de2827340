"""Format counts and lists for messages."""

from collections.abc import Sequence


def plural(count: int, noun: str) -> str:
    """Format a count with its noun: `1 pod`, `2 pods`."""
    return f"{count} {noun}{'s' * (count != 1)}"


def first_few(items: Sequence[object], limit: int = 3) -> str:
    """Join the first `limit` items and count the rest: `a, b, c and 4 more`."""
    more = f" and {len(items) - limit} more" if len(items) > limit else ""
    return ", ".join(map(str, items[:limit])) + more


def describe_absence(unreadable_files: Sequence[str]) -> str:
    """Return the end of a sentence about an object that was not found in the source."""
    if not unreadable_files:
        return "is not in the source"
    return f"was not found, but may be in {first_few(unreadable_files)}, which cannot be read"
