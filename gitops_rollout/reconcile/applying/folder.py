"""One folder of the output into the cluster: claimed, applied, recorded."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json, at, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.apply import words
from gitops_rollout.apply.inventory import Item, Name, Record
from gitops_rollout.apply.order import goes_back, halves, rank
from gitops_rollout.apply.port import Applier
from gitops_rollout.kinds.registry import typed
from gitops_rollout.output.listing import Output
from gitops_rollout.output.published import Text, texts
from gitops_rollout.reconcile.applying.single import Draft, announced, applied, tried


@dataclass(frozen=True, slots=True)
class Folder:
    """A folder at a head: `tree` is its id there, empty where it is gone; `rollout` its rollout file."""

    output: Output
    path: str
    tree: str
    rollout: Json = None

    def describe(self, name: Name, file: str) -> words.Published:
        """Give an object as messages name it."""
        kind = text(at(self.rollout, "state", "workload", "kind"))
        namespace, _, workload = self.path.partition("/")
        who = typed(WorkloadKey(namespace, kind, workload)) if kind else ""
        return words.Published(self.output.path(self.path, file), name, who)

    @property
    def backwards(self) -> bool:
        """Say whether its workload leaves a revision that serves."""
        return goes_back(self.rollout)

    def follows(self, record: Record) -> bool:
        """Say whether the head follows from what was applied last: only then does anything go (R6)."""
        repository, head = self.output.repository, self.output.head or ""
        return not record.head or (repository.has(record.head) and repository.is_ancestor(record.head, head))


@dataclass(frozen=True, slots=True)
class Done:
    """What became of a folder. `record` is None where another process was faster: that one goes on."""

    folder: Folder
    record: Record | None
    gone: tuple[Item, ...] = ()
    """What left the branch and may still be in the cluster."""
    written: tuple[Name, ...] = ()
    removed: tuple[Name, ...] = ()
    problems: tuple[Problem, ...] = ()


def bring(folder: Folder, record: Record, in_sync: Callable[[Item], bool], cluster: Applier) -> Done:
    """Apply what changed in a folder since it was recorded, or in the cluster since then."""
    found = list(texts(folder.output, folder.path)) if folder.tree else []
    if not found and not record.version:
        return Done(folder, None)  # a folder of people
    known = {one.name: one for one in record.items}
    changed = [one for one in found if not _same(known.get(one.name), one, in_sync)]
    names = {one.name for one in found}
    gone = tuple(one for one in record.items if one.name not in names)
    items = {one.name: announced(one) for one in changed if one.value} | known
    if changed or gone:
        # Whoever was overtaken learns it here, before it writes anything else (R19).
        claimed = cluster.keep(replace(record, tree="", items=tuple(items.values())))
        if claimed is None:
            return Done(folder, None)
        record = claimed
    written: list[Name] = []
    problems: list[Problem] = []
    for one in _applied(folder, changed, cluster):
        if isinstance(one, Problem):
            problems.append(one)
        else:
            items[one.text.name] = one.item
            written += [one.text.name] if one.changes else []
    whole = not problems and not gone
    head = (folder.output.head or "") if not gone or folder.follows(record) else record.head
    kept = replace(record, head=head, tree=folder.tree if whole else "", items=tuple(items.values()))
    return Done(folder, cluster.keep(kept), gone, tuple(written), (), tuple(problems))


def _same(known: Item | None, published: Text, in_sync: Callable[[Item], bool]) -> bool:
    """Say whether an object is applied as it is published, and nobody has written to it since."""
    return known is not None and known.seen is not None and known.oid == published.oid and in_sync(known)


def _applied(folder: Folder, changed: Sequence[Text], cluster: Applier) -> Iterator[Draft | Problem]:
    """Apply objects in their order; those of a half together or not at all.

    On a way back, and beside the workloads, each object is alone: what is refused holds up nothing else.
    """
    for half in halves({one.half for one in changed}, back=folder.backwards):
        here = sorted((one for one in changed if one.half == half), key=_place)
        alone = not half or folder.backwards
        for group in [[one] for one in here] if alone else [here]:
            yield from _together(folder, group, cluster)


def _together(folder: Folder, group: Sequence[Text], cluster: Applier) -> Iterator[Draft | Problem]:
    """Try all before any is written; what fails all the same ends it."""
    drafts = [tried(cluster, one, folder.describe(one.name, one.file)) for one in group]
    problems = [one for one in drafts if isinstance(one, Problem)]
    if problems:
        yield from problems
        return
    for draft in drafts:
        if isinstance(draft, Draft):
            done = applied(cluster, draft, folder.describe(draft.text.name, draft.text.file))
            yield done
            if isinstance(done, Problem):
                return


def _place(one: Text) -> tuple[int, Name]:
    return rank(one.name.kind), one.name
