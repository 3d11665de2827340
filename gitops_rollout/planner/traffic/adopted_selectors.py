"""Translate a selector for the output, where the pods of an adopted object lack the label that names it."""

from collections.abc import Mapping

from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.routes.pools import Pool
from gitops_rollout.workloads.validation.names import workload_stem


def publishable_selector(state: State, selector: Mapping[str, str]) -> dict[str, str]:
    """Replace an adopted object's name by its `podSelector`, for as long as that object exists.

    Under Recreate, the later revisions in that object have a label of their own instead.
    """
    name = selector.get(OWNER_LABEL)
    graph = next((graph for graph in state.graphs if graph.name == name), None)
    if name is None or workload_stem(name) is not None or (state.graphs and graph is None):
        return dict(selector)
    others = {label: value for label, value in selector.items() if label != OWNER_LABEL}
    return others if graph is None or REVISION_LABEL in others else {**others, **(graph.podSelector or {})}


def publishable_pool_selector(state: State, pool: Pool) -> dict[str, str]:
    """Keep the pool of an unlabelled revision empty while another one has its object."""
    running = {state.stable, *(graph.revision for graph in state.published_graphs(""))}
    if pool.revision not in running and REVISION_LABEL not in pool.selector:
        return dict(pool.selector)  # no pod of that object has the owner label
    return publishable_selector(state, pool.selector)
