"""Stop mass deletions.

When many objects disappear from the source at once, a mistake such as a wrong path is more likely than an
intended deletion.
"""

from collections import Counter
from collections.abc import Collection

type NamespacedName = tuple[str, str]
"""The namespace and name of a published object."""


def why_deletions_held(gone: Collection[NamespacedName], published: Collection[NamespacedName]) -> str:
    """Explain why deletions are put on hold. Return "" if they may proceed.

    They are held if they would remove everything, a whole namespace, or more than one object and more than a
    fifth of all. `gone` includes deletions that are already in progress.
    """
    if not gone:
        return ""
    if len(gone) >= len(published):
        return "every published workload would be deleted"
    limit = max(1, len(published) // 5)
    if len(gone) > limit:
        return f"{len(gone)} of {len(published)} would be deleted at once, more than {limit}"
    published_counts = Counter(namespace for namespace, _ in published)
    gone_counts = Counter(namespace for namespace, _ in gone)
    emptied = sorted(name for name, count in gone_counts.items() if count >= published_counts[name])
    return f"everything in namespace {emptied[0]} would be deleted" if emptied else ""
