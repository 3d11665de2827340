"""One object into the cluster: looked at, tried, written; and out of it again."""

from dataclasses import dataclass, replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Object, at, mapping, sequence
from gitops_rollout.apply import words
from gitops_rollout.apply.answers import Refusal
from gitops_rollout.apply.inventory import Item, change_of, content, is_others, is_ours, seen_of
from gitops_rollout.apply.port import Applier
from gitops_rollout.errors import NotReadable
from gitops_rollout.observe.applied import differences
from gitops_rollout.output.published import Text
from gitops_rollout.semantics.paths import Path, written

TRIES = 4
"""Controllers write, too: an object that has changed since it was read is read again, so many times."""


@dataclass(frozen=True, slots=True)
class Draft:
    """An object that the server would take: as it is sent, as it is now, and as it would be."""

    text: Text
    value: Object
    live: Object | None
    after: Object

    @property
    def changes(self) -> bool:
        """Say whether anything would be written, ownership of fields included."""
        return self.live != self.after

    @property
    def item(self) -> Item:
        """Give what is recorded of it once it is written."""
        return replace(announced(self.text), oid=self.text.oid, seen=seen_of(self.after))


def announced(text: Text) -> Item:
    """Give what is recorded of an object before it is written."""
    return Item(text.name, str(text.value.get("apiVersion")), text.file)


def tried(cluster: Applier, text: Text, described: words.Published) -> Draft | Problem:
    """Ask the server what an object would become; nothing is written."""
    if not text.value:
        return described.problem("NOT_TAKEN", "it is listed here, and is missing or cannot be read")
    try:
        live = cluster.live(str(text.value.get("apiVersion")), text.name)
    except NotReadable as error:
        return described.problem("NOT_TAKEN", str(error))
    here, there = change_of(text.value), change_of(live or {})
    if here is not None and there is not None and there > here:
        return words.ahead(described, there, here)
    value = _exactly(text, live)
    strange = live is not None and not is_ours(live)
    path = _difference(cluster.tried_over(value), live) if strange else ""
    if path:
        return words.differs(described, path)
    after = cluster.tried(value)
    if isinstance(after, Refusal):
        return (
            words.owned_by_others(described) if strange and after.owners else words.refused(described, after)
        )
    return Draft(text, value, live, after)


def _difference(after: Object | Refusal, live: Object | None) -> str:
    """Say where an object would change besides its name, its marks and its status; empty: nowhere."""
    if live is None or isinstance(after, Refusal) or content(after) == content(live):
        return ""
    path: Path = None
    for step in next(differences(content(after), content(live)), ()):
        path = (path, step)
    return written(path) or "spec"


def applied(cluster: Applier, draft: Draft, described: words.Published) -> Draft | Problem:
    """Write what was tried; where somebody wrote to the object since, it is tried again."""
    found: Draft | Problem = draft
    for _ in range(TRIES):
        if isinstance(found, Problem) or not found.changes:
            return found
        answer = cluster.apply(found.value)
        if not isinstance(answer, Refusal):
            return replace(found, after=answer)
        if not answer.moved:
            return words.refused(described, answer)
        if change_of(draft.text.value) is None:
            break  # nothing tells an older text of it from a newer one
        found = tried(cluster, draft.text, described)
    return words.overtaken(described)


def taken(cluster: Applier, text: Text, described: words.Published) -> Draft | Problem:
    """Take over an object that others applied and that says the same: nothing but its owners changes."""
    found = tried(cluster, text, described)
    if isinstance(found, Problem) and found.code != words.NOT_ADOPTED:
        return found
    live = cluster.live(str(text.value.get("apiVersion")), text.name)
    if live is None or not any(map(is_others, sequence(at(live, "metadata", "managedFields")))):
        return found
    value = _exactly(text, live)
    over = cluster.tried_over(value)
    if isinstance(over, Refusal) or content(over) != content(live):
        return found
    after = cluster.take(value)
    return words.refused(described, after) if isinstance(after, Refusal) else Draft(text, value, live, after)


def _exactly(text: Text, live: Object | None) -> Object:
    """Name the object that was read, so that a writer who was overtaken changes nothing (R19).

    An object that is not there is made only while it is not: no object has version 1 (seen on 1.34 and 1.36).
    """
    metadata = {**mapping(text.value.get("metadata"))}
    if text.name.namespace:
        metadata["namespace"] = text.name.namespace
    there = mapping(live.get("metadata")) if live is not None else {"resourceVersion": "1"}
    metadata |= {name: there[name] for name in ("uid", "resourceVersion") if name in there}
    return {**text.value, "metadata": metadata}
