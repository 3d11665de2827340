"""The notices on a gate that renames a workload or takes its route over, unasked by any policy."""

from collections.abc import Iterator

from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.traffic import routing

FIRST_ROLLOUT_PREFIX = "- First rollout: "


def first_rollout_notices(context: GateContext, gate: Gate) -> Iterator[str]:
    state = context.state
    stable, offered = state.graph(state.stable), state.graph(state.offered)
    is_first = gate.starts or (gate.partition is not None and not state.approvals.once)
    if is_first and state.needs_rename and stable is not None and offered is not None:
        strategy = "Recreate" if context.kind.needs_opt_in else "InPlace" if _has_groups(context) else "Whole"
        cost = ". All replicas then stop before the new ones start" if context.kind.needs_opt_in else ""
        yield (
            f"{FIRST_ROLLOUT_PREFIX}the new revision runs as {offered.name}, and afterwards no "
            f"{context.kind.kind} is named {stable.name}. To keep that name, write `strategy: {strategy}` in "
            f"its policy instead of merging{cost}"
        )
    if gate.starts and (route := routing.wanted_route(state)) is not None:
        yield (
            f"{FIRST_ROLLOUT_PREFIX}{_describe_take_over(route)}, so that a revision gets requests only once "
            "it is tested. To avoid that, write `route: []` in its RevisionRollout instead of merging"
        )


def _has_groups(context: GateContext) -> bool:
    return context.kind.under(None).splits


def name_taken_route(route: Gateway) -> str:
    names = route.services or [each.replaces for each in route.routes]
    return f"{'Service' if route.services else route.route_kind} {' and '.join(names)}"


def _describe_take_over(route: Gateway) -> str:
    if route.services:
        return f"from now on, rollouts set the selector of {name_taken_route(route)}"
    return f"the generated route {route.name} replaces {name_taken_route(route)} for this workload"
