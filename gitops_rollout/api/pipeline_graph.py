"""The order that the setting `after` gives to pipelines. Each function takes that setting by pipeline."""

from collections.abc import Mapping, Sequence

After = Mapping[str, Sequence[str]]


def list_earlier(after: After, name: str) -> set[str]:
    """Return the pipelines that one follows, directly or through others."""
    found: set[str] = set()
    pending = list(after.get(name, ()))
    while pending:
        if (earlier := pending.pop()) not in found:
            found.add(earlier)
            pending += after.get(earlier, ())
    return found


def list_connected(after: After, name: str) -> list[str]:
    """Return a pipeline and all that `after` connects with it in either direction, in rollout order."""
    found = {name}
    groups = [{follower, *earlier} for follower, earlier in after.items()]
    while added := {member for group in groups if not group.isdisjoint(found) for member in group} - found:
        found |= added
    names = [other for other in dict.fromkeys((*after, *sorted(found))) if other in found]
    return sorted(names, key=lambda other: len(list_earlier(after, other)))


def list_watched(after: After, name: str) -> list[str]:
    """Return the pipelines before and beside one: all connected ones that do not follow it."""
    others = (other for other in list_connected(after, name) if other != name)
    return [other for other in others if name not in list_earlier(after, other)]
