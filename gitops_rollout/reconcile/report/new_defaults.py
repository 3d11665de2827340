"""List the defaults that a workload gets with its next revision, and has not had before."""

from collections.abc import Iterable, Iterator, Mapping

from gitops_rollout.api.json_values import sequence
from gitops_rollout.api.policy.merge import DERIVED, MergedPolicy
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.workloads.registry import workload_ref


def list_underived(reports: Iterable[WorkloadReport]) -> dict[WorkloadKey, State]:
    """Return the published workloads that have had no rollout with derived fields."""
    return {
        report.key: report.state
        for report in reports
        if report.state is not None
        and not (report.state.accepted.derived and report.state.accepted.derived.complete)
    }


def describe_new_defaults(
    states: Mapping[WorkloadKey, State], policies: Iterable[tuple[WorkloadKey, MergedPolicy]]
) -> Iterator[Problem]:
    """Yield one notice for all workloads with the same changes."""
    keys_by_changes: dict[str, list[WorkloadKey]] = {}
    for key, merged in policies:
        if key in states and (
            changes := "; ".join(_list_changes(states[key].accepted.parsed_policy, merged))
        ):
            keys_by_changes.setdefault(changes, []).append(key)
    for changes, keys in keys_by_changes.items():
        names = first_few([*map(workload_ref, keys)])
        yield Problem(code="DEFAULTS_PENDING", message=f"{names}: from the next revision on, {changes}")


def _list_changes(accepted: Policy, merged: MergedPolicy) -> Iterator[str]:
    if merged.problems:
        yield f"the policy is refused: {merged.problems[0].message}"
        return
    if merged.derivation is None or merged.policy == accepted:
        return
    for origin in merged.origins:
        if origin.origin == DERIVED and origin.field in merged.derivation.fields and origin.field != "route":
            yield f"{origin.label}: {origin.value}"
    if route := merged.derivation.fields.get("route"):
        yield f"route: {route if isinstance(route, str) else first_few([*map(str, sequence(route))])}"
    before, after = ([step.checks for step in policy.steps] for policy in (accepted, merged.policy))
    if "checks" not in merged.derivation.fields and {*before} != {*after}:
        yield "its checks get the defaults of `onFailure`, `lowTraffic`, the latency limits and the probe"
