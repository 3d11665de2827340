"""What left the source and is needed still: a live revision names it (DESIGN 14.3, Argo Rollouts #2675).

A pod of stable that is made again, and every way back, need the ConfigMap, the ServiceAccount or the claim
template that they were written with, whatever the source says today.

Warnings: STILL_NEEDED it stays published; NAMES_ABSENT a revision is let in whose objects are not there.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.documents.load import Limits, Unreadable, load
from gitops_rollout.kinds.references import made, references
from gitops_rollout.kinds.registry import typed
from gitops_rollout.output.versions import Place
from gitops_rollout.reconcile.world import World
from gitops_rollout.render.root import CLUSTER
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.draft import Head
from gitops_rollout.rollout.state.live import live
from gitops_rollout.rollout.state.record import State

Names = frozenset[tuple[str, str]]
"""Objects as pods know them: (kind, name)."""
_EVERYWHERE = ("kube-root-ca.crt",)
"""What every namespace has without anybody publishing it."""


@dataclass(frozen=True, slots=True)
class Leaving:
    """An object that is published and has left the source. `made`: what kind pods know it by."""

    folder: str
    file: str
    made: str
    name: str


@dataclass(frozen=True, slots=True)
class Needs:
    """What a workload names after this pass, by revision that may run or come back. `coming` is let in, or
    gone back to.
    """

    live: Mapping[str, Names]
    coming: str | None
    """None: nothing is, or its text is not recorded."""


def needs_of(state: State, history: History) -> Needs:
    """Give what a workload names, so that nobody need hold its texts."""
    recorded = {one: text for one in sorted(live(state)) if (text := history.get(one)) is not None}
    found = {one: frozenset(references(revision.text)) for one, revision in recorded.items()}
    coming = state.offered or (state.stable if state.candidate is not None else None)
    return Needs(found, coming if coming in found else None)


After = Mapping[WorkloadKey, Needs | None]
"""Workloads that this pass changes; None: it is gone after it."""


def needed(world: World, after: After, installation: str) -> dict[str, str]:
    """Give the files (as folder/name) that stay, and why. Costs a look at workloads only where any leaves."""
    leaving = list(_leaving(world))
    found: dict[str, str] = {}
    for key in sorted(world.keys) if leaving else ():
        near = [one for one in leaving if one.folder in (f"{key.namespace}/_others", CLUSTER)]
        needs = after[key] if key in after else _needs(world, key, installation)
        for one, why in _named_by(key, near, needs):
            found.setdefault(f"{one.folder}/{one.file}", why)
    return found


def absent(world: World, after: After) -> Iterator[Problem]:
    """Warn of revisions that are let in, or gone back to, whose objects are nowhere among what is published.

    Only of kinds that this namespace publishes at all: others may come from somewhere else.
    """
    for key, needs in sorted(after.items()):
        if needs is None or needs.coming is None:
            continue
        there = set(_published(world, f"{key.namespace}/_others"))
        kinds = {kind for kind, _ in there}
        lacking = sorted(one for one in needs.live[needs.coming] - there if one[0] in kinds)
        names = [f"{kind} {name}" for kind, name in lacking if name not in _EVERYWHERE]
        if names:
            message = (
                f"{typed(key)}: {needs.coming} names {', '.join(names)}, which is not published here. Its "
                "pods cannot start without it. Add it to the source, unless another tool applies it"
            )
            yield Problem(code="NAMES_ABSENT", message=message)


def _published(world: World, folder: str) -> Iterator[tuple[str, str]]:
    listing = world.passthrough.listings.get(folder)
    for raw in (listing.files[name] for name in listing.ours if name in listing.files) if listing else ():
        yield from _identities(raw)
    for one in world.passthrough.wanted.get(folder, ()):
        yield from _identities(one.raw)


def _leaving(world: World) -> Iterator[Leaving]:
    for folder, listing in world.passthrough.listings.items():
        wanted = {one.filename for one in world.passthrough.wanted.get(folder, ())}
        for name in sorted(listing.ours - wanted):
            for kind, called in _identities(listing.files.get(name, b"")):
                yield Leaving(folder, name, kind, called)


def _identities(raw: bytes) -> list[tuple[str, str]]:
    try:
        documents = [one.value for one in load(raw, Limits())]
    except Unreadable:
        return []
    return [made(one) for one in documents]


def _needs(world: World, key: WorkloadKey, installation: str) -> Needs | Problem | None:
    """Read a workload that this pass did not look at; a Problem: what it needs is not known."""
    head = world.head_of(
        Place(world.output.repository, world.output.root, key, world.keys[key]), installation
    )
    if isinstance(head, Head):
        return needs_of(head.file.state, head.history)
    return head if isinstance(head, Problem) else None


def _named_by(
    key: WorkloadKey, leaving: list[Leaving], needs: Needs | Problem | None
) -> Iterator[tuple[Leaving, str]]:
    if not leaving or needs is None:
        return
    if isinstance(needs, Problem):
        yield from ((one, f"the references of {typed(key)} are unknown ({needs.code})") for one in leaving)
        return
    for revision, names in needs.live.items():
        for one in leaving:
            if (one.made, one.name) in names:
                yield one, f"{revision} of {typed(key)} names it, and may still run or come back"
