"""Which questions are asked together: the same step of workloads that one source commit changed. Pure.

A group that stands keeps its members, so that nothing changes under a reviewer; who comes late is asked
alone, or with others who are late.
"""

import hashlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from gitops_rollout.render.pull_request import Asked, GateName
from gitops_rollout.rollout.state.gate import DELETE, GROUPS, UNPROTECTED

MOST = 50
"""So many workloads stand in one question at most: a person is to read it."""
_ALONE = {DELETE, UNPROTECTED}
"""What has two keys keeps both (R6)."""

Member = tuple[str, int, str]


def groups(asked: Sequence[Asked]) -> Iterator[tuple[str, tuple[Asked, ...]]]:
    """Give the branch of each group that is to stand, and its members."""
    free = {member(one.gate): one for one in asked if _may_join(one)}
    for group in asked:
        stay = [free[one] for one in members(group.gate) if one in free]
        if len(stay) > 1 or group.edited:
            for one in stay:
                del free[member(one.gate)]
        if len(stay) > 1 and not group.edited:
            yield _branch(stay), tuple(stay)
    rest = sorted(free.values(), key=_alike)
    for _, found in groupby(rest, _alike):
        alike = list(found)
        for start in range(0, len(alike), MOST):
            if len(some := alike[start : start + MOST]) > 1:
                yield _branch(some), tuple(some)


def apart(asked: Sequence[Asked]) -> tuple[Asked, ...]:
    """Leave out what is asked in a group; the group names the branches of its members."""
    single = {member(one.gate): one for one in asked if not one.gate.members and not one.edited}
    joined: set[str] = set()
    found = []
    for one in asked:
        covers = tuple(single[name].branch for name in members(one.gate) if name in single)
        joined.update(covers)
        found.append(replace(one, covers=covers))
    return tuple(one for one in found if one.branch not in joined)


def member(gate: GateName) -> Member:
    """Name a single question."""
    return str(gate.key), gate.attempt, gate.step


def members(gate: GateName) -> list[Member]:
    """Name the single questions that a group asks; none for one that is single."""
    return [(str(key), attempt, gate.step) for key, attempt in gate.members]


def _may_join(one: Asked) -> bool:
    alone = one.draft or one.edited or one.gate.members or one.gate.automatic or one.gate.step in _ALONE
    return not alone and bool(one.gate.source)


def _alike(one: Asked) -> tuple[str, str]:
    return one.gate.source, one.gate.step


def _branch(some: Sequence[Asked]) -> str:
    """Name the branch by what its merge approves."""
    branches = "\n".join(sorted(one.branch for one in some))
    digest = hashlib.sha256(branches.encode()).hexdigest()[:8]
    gate = some[0].gate
    return f"{GROUPS.removeprefix('refs/heads/')}/{gate.source[:10]}/{gate.step}-{digest}"
