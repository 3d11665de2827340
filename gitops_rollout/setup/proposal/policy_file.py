"""Write a proposed rollout as a commented RevisionRollout."""

import json
import re
import textwrap
from collections.abc import Iterator

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.policy.short_form import SHORT_CAPACITY
from gitops_rollout.api.policy.soak import AUTO
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.canary import Canary
from gitops_rollout.setup.proposal.probe import PROBE_CHECK, STRICT_PROBE_CHECK
from gitops_rollout.workloads.registry import kind_named

SOAK = "10m"
_WIDTH = 100


def render_policy(canary: Canary) -> str:
    """Return the content of the policy's file."""
    key = canary.key
    lines = [
        *_comment("Proposed by `gitops-rollout init`. Review it, then commit it."),
        f"apiVersion: {API_VERSION}",
        "kind: RevisionRollout",
        f"metadata: {_flow({'name': key.name, 'namespace': key.namespace})}",
        "spec:",
        *(f"  {line}" for line in _spec_lines(canary)),
    ]
    objects = canary.route.objects if canary.route is not None else ()
    return "---\n".join(["\n".join(lines) + "\n", *map(emit, objects)])


def _strategy_lines(canary: Canary) -> Iterator[str]:
    if canary.keeps_name:
        yield from _comment("The old pod stops first, so nothing serves while a new revision loads.")
        yield "strategy: Recreate"
    elif canary.is_parallel:
        name, surge = _describe_name(canary.key), canary.surge
        added = f"up to {surge}" if surge.gpus or not canary.size.gpus else "no GPU"
        beside = f"Each revision runs beside stable, as {name}. That adds {added}."
        yield from _comment(f"Each revision runs as {name}." if canary.capacity.accepts_downtime else beside)
        yield from ("strategy: Parallel", "renames: Accepted")
        yield from _capacity_lines(canary)


def _succession_lines(canary: Canary) -> Iterator[str]:
    # During a downtime, a correction must be able to replace a revision that loads.
    if canary.is_ordered and not (canary.keeps_name or canary.capacity.accepts_downtime):
        yield from _comment("A running rollout finishes first, so that later clusters can follow it.")
        yield "onNewRevision: Wait"


def _spec_lines(canary: Canary) -> Iterator[str]:
    yield f"workload: {canary.key.kind}/{canary.key.name}"
    yield from _strategy_lines(canary)
    yield from _succession_lines(canary)
    if canary.is_autoscaled:
        yield "replicasFrom: Cluster"
    if canary.needs_manual_proof:
        yield from _comment("Remove this once the settings name a Prometheus under `metrics`.")
        yield "proof: Manual"
    if canary.automatic:
        yield from ("proof: Cluster", "gate: Automatic")
    if canary.approves_once:
        yield from _comment("One merge starts a rollout. The other steps follow when their checks pass.")
        yield from ("proof: Cluster", "gate: Once")
    if canary.route is not None and not canary.has_cluster_proof:
        yield from _comment("Unused pods stop after timeouts.drain, without a merge.")
        yield "cleanup: Deadline"
    if canary.route is not None:
        for note in canary.route.notes:
            yield from _comment(note)
        yield from _route_lines(canary.route.fields)
    if canary.has_auto_soak:
        yield from _comment(
            "A step ends once its checks have enough evidence. A duration would be a minimum."
        )
    yield f"soak: {AUTO if canary.has_auto_soak else SOAK}"
    yield from _step_and_check_lines(canary)
    if canary.has_probe:
        yield from () if canary.checks else ("checks:",)
        yield from _probe_lines(canary)


def _probe_lines(canary: Canary) -> Iterator[str]:
    yield from _comment("Before any traffic, the service sends test requests to a pod of each revision.")
    yield from _comment("compareAnswers asks for a merge if the answers are sound, but unlike stable's.")
    compares_latency = canary.checks is not None and not canary.checks.remedy
    check: Object = {**(STRICT_PROBE_CHECK if compares_latency else PROBE_CHECK), "compareAnswers": True}
    allows_load = not (canary.is_autoscaled or canary.is_planned or canary.capacity.accepts_downtime)
    yield f"- {_flow({**check, 'loadTest': True} if allows_load and canary.route else check)}"


def _describe_name(key: WorkloadKey) -> str:
    """Return the name that a revision's own object gets, with a placeholder for its hash."""
    kind = kind_named(key.kind)
    parallel = kind.under(Strategy.PARALLEL).parallel if kind else None
    return re.sub("r[0-9a-f]{10}", "r<hash>", parallel.name(key, "0" * 64, ()) if parallel else key.name)


def _capacity_lines(canary: Canary) -> Iterator[str]:
    if canary.capacity.accepts_downtime:
        yield from _comment("A single replica stops first, so nothing serves while a new revision loads.")
    elif canary.capacity.forbids_surge:
        yield from _comment("For lack of spare GPUs, stable gives up a replica before a new one starts.")
    if limits := SHORT_CAPACITY.shorten(canary.capacity.to_json()):
        yield f"capacity: {_flow(limits)}"


def _route_lines(fields: Object) -> Iterator[str]:
    if "route" in fields:
        yield f"route: {_flow(fields['route'])}"
    if gateway := mapping(fields.get("gateway")):
        yield "gateway:"
        yield from (f"  {name}: {_flow(value)}" for name, value in gateway.items())


def _step_and_check_lines(canary: Canary) -> Iterator[str]:
    checks, steps = canary.checks, [step.to_json() for step in canary.steps]
    if any(0 < (step.weight or 0) < step.percent for step in canary.steps):
        yield from _comment("A step has a larger share of replicas than of traffic, as its cache is colder.")
    if steps:
        yield "steps:"
    yield from (f"- {_flow(step)}" for step in steps)
    if checks is None:
        return
    if checks.remedy:
        yield from _comment(f"These have no data until you {checks.remedy}. Set max to your own objective.")
    elif checks.has_only_means:
        yield from _comment("This engine counts no requests or failures, only the time per token.")
    else:
        yield from _comment("maxRatio limits a latency relative to stable's, at equal load and cache hits.")
    if checks.rolls_back:
        yield from _comment("With lowTraffic: Hold, a quiet service would wait for enough requests instead.")
    if checks.rolls_back and not canary.has_probe:
        yield from _comment("Without a probe, each step still waits for one answered request.")
    yield "checks:"
    yield from (f"- {_flow(check)}" for check in checks.to_json())


def _comment(sentences: str) -> list[str]:
    return textwrap.wrap(
        sentences, _WIDTH, initial_indent="# ", subsequent_indent="# ", break_on_hyphens=False
    )


def _flow(value: Json) -> str:
    """Format a value on one line, quoting only the strings that need it."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {_flow(member)}" for name, member in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_flow, value)) + "]"
    is_plain = (
        isinstance(value, str) and re.fullmatch(r"[\w./%-]+", value) and emit([value]) == f"- {value}\n"
    )
    return str(value) if is_plain else json.dumps(value)
