"""Simulate and chart the rollout that a source pull request would start, for the preview comment.

The simulator uses models of the Kthena and Dynamo versions that the pipeline's settings name. No cluster is
contacted.
"""

from collections.abc import Sequence

from gitops_rollout.api.controllers import LATEST_KTHENA
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import plural
from gitops_rollout.forge.previews.comment import SimulatedRollout
from gitops_rollout.planner.state.inputs import Desired, Presence
from gitops_rollout.planner.timeline.rows import Timeline
from gitops_rollout.preview.diff.workloads import Side, WorkloadComparison
from gitops_rollout.preview.simulate.engine import NO_FAULTS
from gitops_rollout.preview.simulate.run import Outcome, SimulationResult, run_simulation
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, NotPlayable, SimulatedSource, SourceState
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from gitops_rollout.workloads.registry import UpstreamSettings

# Mermaid's default first colour is barely visible on white.
_COLOURS = """%%{init: {"themeVariables": {"xyChart": {"plotColorPalette": "#8c959f, #1f883d"}}}}%%"""
_MAX_POINTS = 40


def simulate_rollout(
    workload: WorkloadComparison, before: Side, after: Side, pipeline: Pipeline
) -> SimulatedRollout | None:
    """Simulate one workload's rollout from the `before` spec and policy to the `after` ones.

    Return None if the workload is new or deleted, has an unknown policy, or cannot be simulated.
    """
    if workload.old is None or workload.new is None:
        return None
    policies = {BEFORE: before.policy(workload.key), AFTER: after.policy(workload.key)}
    if policies[AFTER].problems:
        return None
    if policies[BEFORE].problems:
        policies[BEFORE] = policies[AFTER]
    states: dict[tuple[str, int | None], SourceState] = {
        (name, None): SourceState(name, name, Desired(Presence.PRESENT, spec, policies[name].policy))
        for name, spec in ((BEFORE, workload.old), (AFTER, workload.new))
    }
    refs = {BEFORE: BEFORE, AFTER: AFTER}
    try:
        source = SimulatedSource(
            {},
            refs,
            states=states,
            kthena=pipeline.kthena,
            dynamo=pipeline.dynamo,
            extra_crd_fields=pipeline.known_fields,
            upstream=UpstreamSettings(pipeline.relaxed_rules, dynamo_version=pipeline.dynamo_version),
            lacks_cluster=pipeline.cluster is None,
        )
        run = run_simulation(source, NO_FAULTS)
    except NotPlayable, BadSettings:
        return None
    kthena = f"Kthena {pipeline.kthena or LATEST_KTHENA}" if workload.key.kind == MODEL_SERVING.kind else ""
    controller = kthena or (f"Dynamo ({pipeline.dynamo})" if pipeline.dynamo else "Dynamo")
    change_tick = next((row.tick for row in run.timeline.rows if row.actor == "source"), 0)
    return SimulatedRollout(
        f"with {controller}, it takes {_summary(run, change_tick)}",
        _render_replica_chart(run.timeline, change_tick),
    )


def _summary(run: SimulationResult, change_tick: int) -> str:
    """Summarize a simulation: the gates merged, the fewest ready replicas, and how it ends."""
    rows = run.timeline.rows
    gates = [f"`{row.merged_gate}`" for row in rows if row.merged_gate and row.tick > change_tick]
    names = f" ({', '.join(gates)})" if gates else ""
    ready_by_tick = [
        (row.tick, sum(count.ready for count in row.replicas.values())) for row in run.timeline.samples
    ]
    ready_before = [ready for tick, ready in ready_by_tick if tick <= change_tick][-1:]
    fewest_ready = min((ready for tick, ready in ready_by_tick if tick > change_tick), default=0)
    served = (
        f"; at least {fewest_ready} of {ready_before[0]} replicas stay ready"
        if ready_before and ready_before[0]
        else ""
    )
    end = {
        Outcome.FINISHED: "",
        Outcome.HELD: f"; it then holds at {run.reason}",
        Outcome.UNFINISHED: "; it does not finish",
    }[run.outcome]
    return f"{plural(len(gates), 'merge')}{names}{served}{end}"


# Draw a simulated rollout as a Mermaid chart for the preview comment. Forges render Mermaid themselves, so no
# image has to be hosted. The chart contains only numbers and fixed labels, so no text from the pull request
# can end up in it.


def _render_replica_chart(timeline: Timeline, since_tick: int) -> str:
    """Chart the ready replicas from `since_tick` on: one line for stable, one for the new revision.

    A tick is one step of the simulated clock. Return "" if there are fewer than two distinct points.
    """
    baseline = [row for row in timeline.samples if row.tick < since_tick][-1:]
    samples = [*baseline, *(row for row in timeline.samples if row.tick >= since_tick)]
    stable_names = set(samples[0].replicas) if samples else set()
    points = []
    for row in samples:
        stable = sum(count.ready for name, count in row.replicas.items() if name in stable_names)
        points.append((stable, sum(count.ready for count in row.replicas.values()) - stable))
    points = _downsample(points)
    if len(points) < 2:
        return ""
    stable_ready, candidate_ready = zip(*points, strict=True)
    lines = [
        _COLOURS,
        "xychart-beta",
        '    title "Serving replicas of stable and candidate"',
        f'    x-axis "what happens, in order" 1 --> {len(points)}',
        f'    y-axis "replicas" 0 --> {max(1, *stable_ready, *candidate_ready)}',
        f"    line {list(stable_ready)}",
        f"    line {list(candidate_ready)}",
    ]
    return "\n".join(lines)


def _downsample(points: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Drop consecutive duplicates, then sample evenly down to about `_MAX_POINTS`, keeping the last point."""
    distinct = [point for i, point in enumerate(points) if i == 0 or point != points[i - 1]]
    stride = -(-len(distinct) // _MAX_POINTS)  # division, rounded up
    return [*distinct[:-1:stride], *distinct[-1:]] if distinct else []
