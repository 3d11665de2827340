"""Whose turn it is: only so many workloads go up at once (`maxConcurrent` in the settings).

A rollout has its turn from the moment its first gate can be merged until it is complete, or taken back. The
others wait in one line, the longest waiting first. Who goes down waits for nobody and holds nobody up.
"""

from collections.abc import Callable, Collection, Iterator, Sequence

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.registry import typed
from gitops_rollout.output.versions import Place
from gitops_rollout.reconcile.drafts import Written
from gitops_rollout.reconcile.report import WorkloadReport
from gitops_rollout.reconcile.world import World
from gitops_rollout.rollout.state.gate import folder_ref, returning

Decision = tuple[Place, WorkloadReport | Written]
Decide = Callable[[WorkloadKey, str], Decision]
"""Plans a workload; the words say why it may not begin now, empty: it may."""


def in_turn(world: World, quiet: Collection[str], most: int | None, decide: Decide) -> Iterator[Decision]:
    """Give the decision about every workload that is not quiet; who would begin comes last, and has to wait
    while `most` are on their way.
    """
    on: list[WorkloadKey] = []
    line: list[tuple[bool, str, WorkloadKey]] = []
    for key in sorted(world.keys):
        asks = bool(world.gates.get(folder_ref(key, world.keys[key].short)))
        if str(key) in quiet:
            on += [key] if asks else []  # all that stands of it is a first gate, which can be merged
            continue
        place, one = decide(key, "")
        if most is not None and isinstance(one, Written) and _begins(one):
            line.append((not asks, one.state.since.changed, key))
            continue
        on += [key] if isinstance(one, Written) and _is_on(one) else []
        yield place, one
    for *_, key in sorted(line):
        if most is not None and len(on) >= most:
            yield decide(key, _waits(on, most))
        else:
            on.append(key)
            yield decide(key, "")


def _begins(one: Written) -> bool:
    """Say whether this pass would let the first of a revision in, or ask people for it."""
    if one.state.offered is None or returning(one.state):
        return False
    had_candidate = one.previous is not None and one.previous.candidate is not None
    return not had_candidate and (one.state.candidate is not None or one.plan.asked is not None)


def _is_on(one: Written) -> bool:
    return one.state.candidate is not None and one.state.offered is not None


def _waits(on: Sequence[WorkloadKey], most: int) -> str:
    names = [typed(one) for one in sorted(on)]
    ahead = " or ".join([*names[:2], *([f"one of {len(names) - 2} more"] if len(names) > 2 else [])])
    return f"{ahead} has to complete first: at most {most} roll out at once (maxConcurrent)"
