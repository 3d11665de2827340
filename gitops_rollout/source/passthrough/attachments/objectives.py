"""Let an InferenceObjective with a single `poolRef` follow the traffic, and warn of the requests it misses.

An endpoint picker looks an objective up by the name in a request's header, and knows only those of its own
pool. So a copy would have no effect, and the objective itself has to move.
"""

from collections.abc import Iterable, Iterator

from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.model import State
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.attachments.gaps import find_gaps, is_single_pool
from gitops_rollout.source.passthrough.attachments.successors import Successor, SuccessorFinder
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex
from gitops_rollout.source.passthrough.references import OBJECTIVE, Ref
from gitops_rollout.source.passthrough.selectors import replaced_objects
from gitops_rollout.source.passthrough.ways_in import InboundFinder, SenderIndex

OBJECTIVE_ON_ONE_POOL = "OBJECTIVE_ON_ONE_POOL"
Objectives = dict[Ref, list[ObjectKey]]
"""The objectives with a single `poolRef`, by the user's pool that they name."""


def find_main_pool(state: State) -> str:
    """Return the name of the generated pool with most of the traffic; empty if the user's pool has it."""
    routed = state.routed
    if routed is None or routed.route is None or routed.route.backend is not Backend.POOL:
        return ""
    has_taken_over = routed.stage == "alone" or bool(routed.replaced)
    # The gate that follows the stage "delete" removes the pools.
    is_being_deleted = state.withdraw is not None and state.withdraw.stage != "delete"
    if not has_taken_over or is_being_deleted:
        return ""
    revision = state.candidate if (state.published.weight or 0) > 50 else state.stable
    return next((pool.name for pool in routed.pools if pool.revision == revision), "")


def find_objectives(written: ReferenceIndex, successors: Iterable[Successor]) -> Objectives:
    found: Objectives = {}
    for gap in find_gaps(written, successors):
        if is_single_pool(gap.reference) and not gap.obstacle:
            keys = found.setdefault(gap.successor.old, [])
            if gap.reference.origin not in keys:
                keys.append(gap.reference.origin)
    return found


def warn_of_split(source: Source, objectives: Objectives) -> Iterator[Problem]:
    for keys in objectives.values():
        message = (
            f"{_name(keys)} can name only the pool with most of the traffic, so while traffic is split, "
            "requests to the other revision get the default priority; poolRefs avoids this, where the CRD "
            "has it"
        )
        file = source.passthrough.file(keys[0]) if keys[0] in source.passthrough else ""
        yield Problem(file=file, code=OBJECTIVE_ON_ONE_POOL, message=message)


def warn_of_other_routes(finder: InboundFinder, objectives: Objectives) -> Iterator[Problem]:
    """Warn of each route that still leads to the user's pool when its objectives have left it."""
    for pool, keys in objectives.items():
        named = set()
        for way in finder.to([(pool.kind, pool.name)]):
            if way.percent and way.origin not in named:
                named.add(way.origin)
                message = (
                    f"{way.name} {way.action}, and those get the default priority once the generated route "
                    f"has taken over, because that takes {_name(keys)} along. Add this route to `route` in "
                    "the RevisionRollout, or write poolRefs, where the CRD has it"
                )
                yield way.problem(OBJECTIVE_ON_ONE_POOL, message)


def forecast_objectives(
    source: Source, key: WorkloadKey, gateway: Gateway | None, written: ReferenceIndex, *indexes: SenderIndex
) -> Iterator[Problem]:
    """Warn from the source's spec, for `init`, `validate` and `diff`."""
    successors = SuccessorFinder(key, source.passthrough.neighbours(key.namespace)).forecast(gateway)
    objectives = find_objectives(written, successors)
    yield from warn_of_split(source, objectives)
    finder = InboundFinder(indexes, key.namespace, replaced_objects(source, key, gateway), gateway)
    yield from warn_of_other_routes(finder, objectives)


def _name(keys: Iterable[ObjectKey]) -> str:
    return f"{OBJECTIVE} {first_few([key.name for key in keys])}"
