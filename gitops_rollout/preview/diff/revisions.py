"""Compare two recorded revisions of a workload."""

from dataclasses import replace

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.impact import Impact
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.phases.source_spec.image_updates import describe_recorded_update
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.strategies.parallel.creation import parallel_impact, router_only_notes
from gitops_rollout.planner.strategies.parallel.surge import policy_towards
from gitops_rollout.workloads.config_map_diff import compare_specs
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import Revision


def require_revision(published: PublishedState, name: str) -> Revision:
    """Return a revision by its number, id or a unique prefix. Raises Refused if there is none."""
    revision = published.history.find_named(name)
    if revision is None:
        raise Refused(published.history.why_not_found(name))
    return revision


def compare_revisions(kind: Kind, published: PublishedState, old: str, new: str) -> Impact:
    """Return the semantic diff from revision `old` to `new`, each at its own replica counts."""
    state, key = published.file.state, published.file.key
    revisions = require_revision(published, old), require_revision(published, new)
    before, after = (
        Spec(key, revision.text, controls_of(kind, state, revision.id), config_maps=revision.config_maps)
        for revision in revisions
    )
    # `under` selects the kind's variant for the strategy. `graph` is the revision's own
    # DynamoGraphDeployment, if any. If that has only routers, `holds` names them.
    kind, graph = kind.under(state.strategy), state.graph(new)
    held_components = graph.holds if graph is not None else ()
    policy = policy_towards(kind, state, new)
    impact = parallel_impact(kind, before, after, compare_specs(kind, before, after), held_components, policy)
    impact = describe_recorded_update(kind, state.accepted.parsed_policy, after, revisions, impact)
    return replace(impact, warnings=(*impact.warnings, *router_only_notes(state, new)))
