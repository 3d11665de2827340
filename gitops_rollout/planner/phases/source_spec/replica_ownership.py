"""Hand replica counts over from Git to an autoscaler without scaling the workload down.

With server-side apply, removing a field that has no other owner resets it to its default, which is 1 for
replicas. So a published count stays in the output even if the source drops it. It is removed only through the
`replicas` gate, which confirms that an autoscaler or a scaling adapter owns it. Such a count is called
released.

The counts are part of the controls, the fields of a spec that do not belong to a revision. A scaling adapter
is Dynamo's object through which an autoscaler scales one component.

The gate `replicas` opens between rollouts, or before the first step of a parallel one with
`replicasFrom: Cluster`. If that field is derived, nobody expects a gate, and `release_derived_count` acts.
"""

from dataclasses import replace

from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import OWNED, Answer
from gitops_rollout.planner.state.gate import REPLICAS, Gate
from gitops_rollout.planner.state.inputs import LiveWorkload, PublishedPlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.planned_counts import PlannedCount
from gitops_rollout.planner.strategies.autoscaling import scaled_revision
from gitops_rollout.planner.strategies.graphs import graph_name_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.autoscalers.counts import with_observed_of
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.revisions.history import History


def controls_with_retained_counts(
    kind: Kind, policy: Policy, controls: Object, published_controls: Object
) -> Object:
    """Return the source's controls, plus the published counts that must stay.

    With `replicasFrom: Cluster` these are all counts. Otherwise they are the counts that the source no longer
    sets, because deleting a line is not a request to scale down. A count that equals the default can be
    dropped safely, unless a scaling adapter owns it.

    Example: `replicas: 8` is published, and the user deletes that line. The result still has 8.
    """
    counts = kind.written_counts(published_controls)
    controls = with_observed_of(controls, published_controls)
    if leaves_all_counts(kind, policy):
        retained = {name: count for name, count in counts.items() if count != DEFAULT_REPLICAS}
        return kind.with_counts(kind.without_replicas(controls), retained)
    return kind.with_counts(controls, retained_counts(kind, controls, counts))


def first_controls(kind: Kind, policy: Policy, controls: Object, live: LiveWorkload | None) -> Object:
    """Return the controls to publish first. Where the cluster decides, Git's count would scale what runs."""
    retained = controls
    if (
        live is not None
        and live.spec is not None
        and leaves_all_counts(kind, policy)
        and kind.written_counts(controls)
    ):
        retained = kind.without_replicas(controls) if live._keeps_count else live.spec.controls
    return controls_with_retained_counts(kind, policy, controls, retained)


def leaves_all_counts(kind: Kind, policy: Policy) -> bool:
    """Return whether the policy leaves every count to the cluster.

    Of parallel graphs it leaves only those with a scaling adapter: nothing else could size a new graph.
    """
    return policy.replicas_from is ReplicasFrom.CLUSTER and (
        not strategy_traits(kind).object_per_revision or WHOLE in kind.counts({})
    )


def retained_counts(kind: Kind, controls: Object, counts: Thresholds) -> dict[str, int]:
    """Return the `counts` that the controls no longer set but that must stay published."""
    dropped, adapted = counts.keys() - kind.written_counts(controls).keys(), kind.adapter_components(controls)
    return {
        name: counts[name] for name in sorted(dropped) if name in adapted or counts[name] != DEFAULT_REPLICAS
    }


def describe_retained_counts(kind: Kind, policy: Policy, controls: Object, published_controls: Object) -> str:
    """Build a note on the counts that stay published although the source dropped them, or return ""."""
    counts = kind.written_counts(controls_with_retained_counts(kind, policy, controls, published_controls))
    accounted_for = kind.written_counts(controls).keys() | kind.adapter_components(controls)
    retained = {name: count for name, count in counts.items() if name not in accounted_for}
    if leaves_all_counts(kind, policy) or not retained:
        return ""
    return (
        f"the source no longer sets a count: {format_counts(retained)} stays published. To scale to the "
        f"default write {DEFAULT_REPLICAS}; if an autoscaler owns it, commit that too"
    )


def controls_as_published(kind: Kind, policy: Policy, controls: Object, published_controls: Object) -> Object:
    """Return the controls with the counts that a pass would publish, for use in comparisons."""
    retained = kind.written_counts(controls_with_retained_counts(kind, policy, controls, published_controls))
    if not leaves_all_counts(kind, policy):
        return kind.with_counts(controls, retained)
    return kind.with_counts(kind.without_counts(controls, kind.written_counts(controls).keys()), retained)


def warn_of_unknown_count(kind: Kind, policy: Policy, controls: Object, impact: Impact) -> Impact:
    """Add a warning if an impact's pod and GPU totals depend on a count that the cluster owns."""
    written = kind.written_counts(controls)
    restart = {component.name for component in impact.components if component.verdict is Verdict.RESTART}
    names = sorted((kind.adapter_components(controls) - written.keys()) & restart)
    all_unknown = leaves_all_counts(kind, policy) and not written
    if not restart or not (names or all_unknown):
        return impact
    which = "" if all_unknown else f" of {', '.join(names)}"
    message = (
        f"the cluster owns the replicas{which}, and their number is unknown here. Pods and GPUs are counted "
        "for 1 replica: multiply them by the number that runs"
    )
    return replace(impact, warnings=(*impact.warnings, Problem(code="COUNT_UNKNOWN", message=message)))


def describe_planned_edit(kind: Kind, text: Object, old: Object, new: Object) -> str:
    """Explain that the source changes counts which a planner owns; empty if it changes none."""
    before = kind.written_counts(old)
    after = kind.written_counts(new)
    planned = kind.planned_components(text, old) & kind.planned_components(text, new)
    edited = {name: after[name] for name in planned & after.keys() if after[name] != before.get(name, 1)}
    if not edited:
        return ""
    return (
        f"{format_counts(edited)} scales nothing, because the graph's planner owns the count. Change "
        "`min_endpoint` or `max_gpu_budget` in the planner's configuration, or give the planner `replicas: 0`"
    )


def describe_handover(counts: Thresholds) -> str:
    """Describe the counts that stay published until the `replicas` gate is merged."""
    resets = ", ".join(
        f"{replicas_path(name)} {describe_reset(count)}" for name, count in sorted(counts.items())
    )
    return f"no pod moves yet: the gate `{REPLICAS}` first confirms the new owner ({resets})"


def counts_to_release(kind: Kind, state: State) -> dict[str, int]:
    """Return the counts that are still published although the cluster is meant to own them."""
    controls = state.accepted.controls
    planned = _planned_in_stable(state)
    counts = {name: count for name, count in kind.written_counts(controls).items() if name not in planned}
    if not _cluster_owns_replicas(kind, state):
        adapted = kind.adapter_components(controls)
        unreleased = {name for name in adapted if name not in _released_components(state, name)}
        counts = {name: count for name, count in counts.items() if name in unreleased}
    # An observed cluster shows when a planner has taken its count over.
    if state.accepted.parsed_policy.proof is Proof.MANUAL:
        for name, record in planned.items():
            if record.target is None and record.count not in (None, DEFAULT_REPLICAS):
                counts[name] = record.count or 0
    return counts


def _planned_in_stable(state: State) -> dict[str, PlannedCount]:
    graph = state.graph(state.stable)
    return state.planned.get(graph.name, {}) if graph else next(iter(state.planned.values()), {})


def is_release_due(kind: Kind, state: State) -> bool:
    """Return whether the `replicas` gate is next.

    It waits for the end of a rollout, but precedes a parallel one, whose steps would undo the autoscaler's
    work.
    """
    if is_count_derived(kind, state):
        return False
    from_cluster = state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER
    is_next = state.offered is None or (strategy_traits(kind).object_per_revision and from_cluster)
    return state.candidate is None and is_next and bool(counts_to_release(kind, state))


def is_count_derived(kind: Kind, state: State) -> bool:
    """Return whether a count is still published that only the derived policy leaves to the cluster."""
    return state.accepted.is_derived("replicasFrom") and WHOLE in kind.written_counts(state.accepted.controls)


def release_derived_count(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Stop publishing such a count as soon as another manager owns it, or stable's object is shut down.

    An autoscaler owns a count only once it has changed it. Until then a parallel stable keeps it.
    """
    state, kind = builder.state, inputs.kind
    stable = state.graph(state.stable)
    is_due = is_count_derived(kind, state) and _cluster_owns_replicas(kind, state)
    if is_due and inputs.published.is_untouched and builder.policy.proof is Proof.CLUSTER:
        is_scaled = scaled_revision(state) == state.stable and (stable is not None or state.candidate is None)
        is_owned = is_scaled and inputs.observation.answer_to(OWNED) is Answer.YES
        if is_owned or (stable is not None and stable.stage == "leaving"):
            builder, is_due = release_counts(kind, builder), False
    graphs = tuple(
        replace(graph, keepsCount=is_due and graph.revision == state.stable) for graph in builder.state.graphs
    )
    return builder.with_state(graphs=graphs)


def _cluster_owns_replicas(kind: Kind, state: State) -> bool:
    return leaves_all_counts(kind.under(state.strategy), state.accepted.parsed_policy)


def _released_components(state: State, component: str) -> tuple[str, ...]:
    """Return the released components of the stable object that contains `component`."""
    if not state.graphs:
        return state.released
    holder = graph_name_of(state, state.stable, component)
    return next((graph.released for graph in state.graphs if graph.name == holder), ())


def replicas_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the `replicas` gate, or None if no count is waiting to be handed over."""
    counts = counts_to_release(kind, state)
    if not counts:
        return None
    revision = history[state.stable]
    allows: Object = {replicas_path(name): describe_reset(count) for name, count in sorted(counts.items())}
    return Gate(REPLICAS, state.attempt, revision.id, revision.digest, allows, None, counts)


def replicas_path(component: str) -> str:
    """Return the display path of a component's replica count."""
    return "replicas" if component == WHOLE else f"{component}/replicas"


def describe_reset(count: int) -> str:
    """Describe what happens to a count once it is no longer published."""
    return f"{count} → {DEFAULT_REPLICAS}, the default, unless another manager owns it"


def release_counts(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    """Apply the `replicas` gate: stop publishing the counts that the cluster owns."""
    state = builder.state
    releasing = counts_to_release(kind, state)
    adapted = kind.adapter_components(state.accepted.controls) & releasing.keys()
    planned = {
        holder: {
            name: replace(record, count=None) if name in releasing else record
            for name, record in records.items()
        }
        for holder, records in state.planned.items()
    }
    builder = builder.with_state(planned=planned)
    if _cluster_owns_replicas(kind, state):
        controls = kind.without_replicas(state.accepted.controls)
        builder = builder.with_state(accepted=replace(state.accepted, controls=controls))
    if not state.graphs:
        return builder.with_state(released=tuple(sorted({*state.released, *adapted})))
    graphs = []
    for graph in state.graphs:
        own = {name for name in adapted if graph_name_of(state, state.stable, name) == graph.name}
        graphs.append(replace(graph, released=tuple(sorted({*graph.released, *own}))))
    return builder.with_state(graphs=tuple(graphs))


def prune_released(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    """Clear the released mark of components that no longer have a scaling adapter."""
    adapted, state = kind.adapter_components(builder.state.accepted.controls), builder.state
    if not state.released and not any(graph.released for graph in state.graphs):
        return builder
    graphs = tuple(
        replace(graph, released=tuple(name for name in graph.released if name in adapted))
        for graph in state.graphs
    )
    still_released = tuple(name for name in state.released if name in adapted)
    return builder.with_state(released=still_released, graphs=graphs)


def note_new_owner(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    """Add notes on the counts whose owner changed in this pass."""
    previous = builder.previous or builder.state
    cluster_owned, cluster_owns = (_cluster_owns_replicas(kind, state) for state in (previous, builder.state))
    if cluster_owned != cluster_owns:
        return (
            _note_cluster_ownership(kind, builder) if cluster_owns else _note_source_ownership(kind, builder)
        )
    return builder if cluster_owns else _note_defaulted_counts(kind, builder, previous)


def note_initial_owner(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    """Add the notes for a first publication whose replicas the cluster owns."""
    return _note_cluster_ownership(kind, builder) if _cluster_owns_replicas(kind, builder.state) else builder


def _note_cluster_ownership(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    counts = counts_to_release(kind, builder.state)
    written = format_counts(counts)
    if builder.state.accepted.is_derived("replicasFrom"):
        return _note_role_counts(kind, builder)
    consequence = (
        f"{written} stays published until you confirm its new owner in the gate `{REPLICAS}`"
        if counts
        else f"no count is written: without an autoscaler the API server's default is {DEFAULT_REPLICAS}"
    )
    builder = builder.note("REPLICAS_UNSEEN", f"its policy leaves the replicas to the cluster: {consequence}")
    return _note_role_counts(kind, builder)


def _note_role_counts(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    roles = kind.git_owned_counts(builder.state.accepted.controls)
    fixed = {name: count for name, count in roles.items() if count != DEFAULT_REPLICAS}
    if not fixed:
        return builder
    message = (
        f"{format_counts(fixed)}: Git still owns the replicas of roles, so a sync reverts any other "
        "scaling of a role"
    )
    return builder.note("ROLE_REPLICAS_WRITTEN", message)


def _note_source_ownership(kind: Kind, builder: PlanBuilder) -> PlanBuilder:
    counts = kind.written_counts(builder.state.accepted.controls)
    if not counts:
        return builder
    message = (
        f"its policy has replicasFrom: Source again: {format_counts(counts)} replaces the count of any "
        "autoscaler"
    )
    return builder.note("REPLICAS_WRITTEN", message)


def _note_defaulted_counts(kind: Kind, builder: PlanBuilder, previous: State) -> PlanBuilder:
    before, after = (
        {**kind.written_counts(state.accepted.controls), **kind.git_owned_counts(state.accepted.controls)}
        for state in (previous, builder.state)
    )
    gone = {name: count for name, count in before.items() if name not in after and count != DEFAULT_REPLICAS}
    if not gone:
        return builder
    known = kind.components(builder.history[builder.state.stable].text).keys() | {WHOLE}
    gone = {name: count for name, count in gone.items() if name in known}
    if not gone:
        return builder
    falls_to = ", ".join(
        f"{replicas_path(name)} {count} → {DEFAULT_REPLICAS}" for name, count in sorted(gone.items())
    )
    owned = gone.keys() & kind.written_counts(previous.accepted.controls).keys()
    hint = ". If an autoscaler owns it, write `replicasFrom: Cluster` into its policy" if owned else ""
    message = f"the source no longer sets a count: {falls_to} (the default){hint}"
    return builder.note("REPLICAS_DEFAULTED", message)


def format_counts(counts: Thresholds) -> str:
    return ", ".join(f"{replicas_path(name)} {count}" for name, count in sorted(counts.items()))
