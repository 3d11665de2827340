"""Match the objects that broken files may define with the workloads that they would apply to."""

import posixpath
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.freezes import INVALID_FREEZE_REASON
from gitops_rollout.api.policy.merge import LAST_POLICY_STAYS, PolicySelection, merge_policy, select_documents
from gitops_rollout.api.policy.parsing import RolloutPolicy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.broken.outlines import FREEZE, POLICY, RELEASE, ROLLOUT, Outline

ANY_KIND = ""
"""The kind of a suspect of which nothing is legible. It concerns the workloads in and below its folder."""
NO_POLICY = "?"
"""The kind of a suspect that shows no sign of a policy, but may have taken the place of another object."""


@dataclass(frozen=True, slots=True)
class Suspect:
    """An object that the source may define, but that could not be read or was refused."""

    outline: Outline
    file: str
    cause: Problem

    def may_be(self, kinds: Collection[str], namespace: str, names: Collection[str] | None = None) -> bool:
        outline = self.outline
        return (
            outline.kind in kinds
            and (not outline.namespaces or namespace in outline.namespaces)
            and (not outline.names or names is None or any(name in names for name in outline.names))
        )


def encloses(file: str, other: str) -> bool:
    """Return whether `other` is in or below the folder of `file`."""
    return other.startswith(posixpath.join(posixpath.dirname(file), ""))


def select_suspects(
    suspects: Iterable[Suspect],
    key: WorkloadKey,
    selection: PolicySelection,
    policies: Mapping[str, RolloutPolicy],
) -> Iterator[Suspect]:
    """Yield the suspects that may be among a workload's policy documents."""
    by_folder = select_documents(PolicySelection(selection.file), policies)
    names = {selection.annotation, selection.default, *(policy.name for policy in by_folder)}
    names.add(selection.rollout.policy_ref if selection.rollout else None)
    for suspect in suspects:
        outline = suspect.outline
        if outline.kind == POLICY:
            is_nearest = all(encloses(policy.file, suspect.file) for policy in by_folder)
            applies = outline.for_folder and is_nearest and encloses(suspect.file, selection.file)
            applies = applies or not names.isdisjoint(outline.names)
        elif outline.kind == ANY_KIND:
            applies = encloses(suspect.file, selection.file)
        else:
            applies = suspect.may_be([ROLLOUT], key.namespace, [key.name])
        if applies:
            yield suspect


def list_unseen_releases(suspects: Iterable[Suspect], namespace: str) -> list[Suspect]:
    """Return a namespace's refused releases whose charts were not searched, because they name no path."""
    return [
        suspect
        for suspect in suspects
        if suspect.may_be([RELEASE], namespace) and {"from", "repository"} & {*suspect.outline.references}
    ]


def is_suspended(
    suspects: Sequence[Suspect],
    key: WorkloadKey,
    selection: PolicySelection,
    policies: Mapping[str, RolloutPolicy],
) -> bool:
    """Return whether the valid documents suspend a workload, or a broken one legibly does."""
    selections = [selection]
    for suspect in select_suspects(suspects, key, selection, policies):
        selections += [replace(selection, annotation=name) for name in suspect.outline.references]
    return any(
        merge_policy(possible, policies).policy.suspend
        or any(suspect.outline.suspends for suspect in select_suspects(suspects, key, possible, policies))
        for possible in selections
    )


def add_causes(problems: Sequence[Problem], suspects: Sequence[Suspect], file: str) -> tuple[Problem, ...]:
    """Return the problems of the policy of the spec in `file`. With suspects, there is at least one."""
    if not suspects:
        return tuple(problems)
    # Other problems of an incomplete policy may vanish with the repair.
    missing = [problem for problem in problems if problem.code in ("POLICY_UNKNOWN", "ROUTE_UNKNOWN")]
    message = f"a part of its policy may be in a broken file; {LAST_POLICY_STAYS}"
    first, *rest = missing or [Problem(file=file, code="POLICY_UNKNOWN", message=message)]
    return (replace(first, message=f"{first.message}. Correct {suspects[0].cause.located_message}"), *rest)


def assume_freezes(suspects: Iterable[Suspect]) -> Iterator[Freeze]:
    """Yield an endless freeze for each suspect that may be a Freeze."""
    for suspect in suspects:
        if suspect.outline.kind == FREEZE:
            namespaces = tuple(suspect.outline.namespaces)
            yield assume_freeze(suspect.cause.file, namespaces)


def assume_freeze(name: str, namespaces: tuple[str, ...]) -> Freeze:
    """Return the stand-in for a broken Freeze. Without `namespaces`, it freezes everything."""
    reason = "it cannot be read, so its namespaces are frozen; correct it or remove it"
    return Freeze(name=name, reason=reason if namespaces else INVALID_FREEZE_REASON, namespaces=namespaces)
