"""How a cluster would meet what is published, or is about to be: by server-side dry run, object by object."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.apply import words
from gitops_rollout.apply.inventory import content
from gitops_rollout.apply.port import Applier
from gitops_rollout.kinds.registry import kind_named
from gitops_rollout.observe.field_owners import managers_of
from gitops_rollout.output.listing import Output
from gitops_rollout.output.published import Text, folders, rollout, texts
from gitops_rollout.reconcile.applying.folder import Folder
from gitops_rollout.reconcile.applying.single import Draft, taken, tried

Meet = Callable[[Applier, Text, words.Published], Draft | Problem]


class Match(Enum):
    """What the first application does to an object; the worst of a workload's counts."""

    REFUSED = "refused"
    CHANGES = "would change"
    NEW = "is made"
    SAME = "unchanged"


_MATCH_BY_CODE = {
    words.NOT_ADOPTED: Match.SAME,
    words.LIVE_DIFFERS: Match.CHANGES,
    words.FIELD_OWNED: Match.CHANGES,
}


@dataclass(frozen=True, slots=True)
class Adoption:
    """How the cluster meets one folder; `owners` are those who wrote the workload's replicas last."""

    folder: str
    match: Match
    problems: tuple[Problem, ...] = ()
    owners: tuple[str, ...] = ()


def adoptions(output: Output, cluster: Applier, *, take: bool = False) -> Mapping[str, Adoption]:
    """Ask the server about every folder. `take`: what says the same and belongs to others is taken over."""
    found = (
        _met(Folder(output, path, tree, rollout(output, path)), cluster, taken if take else tried)
        for path, tree in sorted(folders(output).items())
    )
    return {one.folder: one for one in found if one is not None}


def _met(folder: Folder, cluster: Applier, meet: Meet) -> Adoption | None:
    listed = list(texts(folder.output, folder.path))
    if not listed:
        return None
    found = [meet(cluster, one, folder.describe(one.name, one.file)) for one in listed]
    # History that is recorded for the first time changes nothing that runs.
    runs = [
        _meeting(one)
        for one, text in zip(found, listed, strict=True)
        if isinstance(one, Problem) or text.name.kind != "ControllerRevision"
    ]
    match = min(runs or [Match.SAME], key=list(Match).index)
    problems = tuple(one for one in found if isinstance(one, Problem) and one.code != words.NOT_ADOPTED)
    return Adoption(folder.path, match, problems, tuple(_owners(listed, cluster)))


def _meeting(found: Draft | Problem) -> Match:
    if isinstance(found, Problem):
        return _MATCH_BY_CODE.get(found.code, Match.REFUSED)
    if found.live is None:
        return Match.NEW
    return Match.SAME if content(found.live) == content(found.after) else Match.CHANGES


def _owners(listed: list[Text], cluster: Applier) -> Iterator[str]:
    """Name who wrote `spec.replicas` of the workloads last, the newest first."""
    for one in listed:
        if kind_named(one.name.kind) is not None:
            live = cluster.live(str(one.value.get("apiVersion")), one.name)
            yield from managers_of(live, ("spec", "replicas"))[:1] if live is not None else ()


def folder_of(key: WorkloadKey) -> str:
    """Name a workload's folder below the root."""
    return f"{key.namespace}/{key.name}"
