"""Describe a proposal to the user."""

from collections.abc import Iterator

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.engines import TITLES
from gitops_rollout.api.text.wording import plural
from gitops_rollout.setup.proposal.advice import ProposedCanary
from gitops_rollout.setup.proposal.result import Proposal, WorkloadProposal
from gitops_rollout.workloads.registry import workload_ref

_MAX_DETAILED = 6
"""With more workloads, only those with a limitation get more than a line."""
_MAX_EVIDENCE = 20


def summarize(proposal: Proposal) -> Iterator[tuple[str, list[str]]]:
    """Yield the sections of the summary, each as a heading and its entries."""
    if proposal.found:
        yield "Found", [*proposal.found]
    if proposal.evidence:
        lines = [f"{evidence.path}: {evidence.reason}." for evidence in proposal.evidence]
        more = len(lines) - _MAX_EVIDENCE
        yield "Taken", lines if more <= 0 else [*lines[:_MAX_EVIDENCE], f"{more} more are in -o json."]
    if proposal.left_out:
        yield "Left out", [*describe_left_out(proposal)]
    if proposal.assumed:
        yield "Assumed", [*proposal.assumed]
    has_pipelines = len({workload.pipeline for workload in proposal.workloads}) > 1
    is_brief = len(proposal.workloads) > _MAX_DETAILED
    sections = []
    for workload in proposal.workloads:
        title = workload_ref(workload.key) + (f" ({workload.pipeline})" if has_pipelines else "")
        details = [] if is_brief or workload.canary is None else [*_describe(workload.canary)]
        merges = workload.canary.merges if is_brief and workload.canary else None
        count = "" if merges is None else f"; {plural(merges, 'merge')}"
        sections.append((title, f"{_verdict(workload)}{count}", [*details, *_limitations(workload)]))
    yield from _group_repeated(sections)
    if is_brief and any(map(_has_generated_route, proposal.workloads)):
        yield (
            "Routes",
            ["If a policy describes a new route, send your clients through it before the first rollout."],
        )
    if proposal.workloads:
        yield (
            "Restarts",
            ["None, if the cluster runs these specs. Later changes go through gates."],
        )


def _has_generated_route(workload: WorkloadProposal) -> bool:
    canary = workload.canary
    return canary is not None and canary.route is not None and not canary.route.is_service


def _group_repeated(sections: list[tuple[str, str, list[str]]]) -> Iterator[tuple[str, list[str]]]:
    """Yield each workload's title and verdict with its own lines, then the lines that several share."""
    titles_by_line: dict[str, list[str]] = {}
    for title, _, lines in sections:
        for line in dict.fromkeys(lines):
            titles_by_line.setdefault(line, []).append(title)
    for title, verdict, lines in sections:
        yield f"{title}: {verdict}", [line for line in lines if len(titles_by_line[line]) == 1]
    shared: dict[str, list[str]] = {}
    for line, titles in titles_by_line.items():
        if len(titles) > 1:
            names = "these workloads" if len(titles) == len(sections) else ", ".join(titles)
            shared.setdefault(f"Each of {names}", []).append(line)
    yield from shared.items()


def describe_left_out(proposal: Proposal) -> Iterator[str]:
    """Name every workload, but each reason only once."""
    by_reason: dict[str, dict[str, list[str]]] = {}
    for workload in proposal.left_out:
        names = by_reason.setdefault(workload.reason, {}).setdefault(workload.path, [])
        names += [workload.key.name] if workload.key else []
    for reason, by_path in by_reason.items():
        places = (f"{', '.join(names)} in {path}" if names else path for path, names in by_path.items())
        yield f"{'; '.join(places)}: {reason.rstrip('.')}."


def _verdict(workload: WorkloadProposal) -> str:
    canary = workload.canary
    if canary is None:
        return "keeps its policy"
    if not canary.steps:
        return "no canary yet; one gate updates all replicas"
    if not canary.is_parallel:
        return "canary in place, no extra GPUs"
    if canary.capacity.accepts_downtime:
        return "stops first, with downtime while the model loads"
    if canary.size.gpus and not canary.surge.gpus:
        return "Parallel canary, no extra GPUs"
    scale = " at its written size" if canary.is_autoscaled else ""
    if canary.is_planned and canary.has_cluster_proof:
        scale = " at its present size"
    cost = f"adds up to {canary.surge} to its {canary.size.gpus or canary.size.pods}{scale}"
    return f"Parallel canary, {cost}{', and has NO ROOM for that' if canary.lacks_room else ''}"


def _describe(canary: ProposedCanary) -> Iterator[str]:
    soak = f"for {format_duration(canary.soak)}" if canary.soak else "until your next merge"
    soak = "until its checks pass" if canary.has_auto_soak else soak
    length = f"each {soak}"
    if canary.route is not None and canary.route.is_service:
        percentages = ", ".join(f"{step.percent}%" for step in canary.steps)
        yield f"Steps: {percentages} of the replicas, behind {canary.route.title}; {length}."
        yield "Clients keep their address. Traffic follows the ready replicas that the Service selects."
        yield from canary.route.notes
    elif canary.route is not None:
        weights = ", ".join(f"{step.weight}%" if step.weight else "x-canary header" for step in canary.steps)
        yield f"Steps: {weights} of the traffic, through {canary.route.title}; {length}."
        yield "The gate `attach` publishes the generated route, at the latest with the first rollout."
        yield from canary.route.notes
    elif len(canary.steps) > 1:
        percentages = ", ".join(f"{step.percent}%" for step in canary.steps)
        yield f"Steps: {percentages} of the replicas; {length}. Traffic follows the replicas."
    elif canary.steps and not canary.capacity.accepts_downtime:
        yield f"Steps: a new replica shares the traffic with the old one {soak}."
    if canary.merges is not None:
        yield _describe_merges(canary, canary.merges)
    if canary.has_probe:
        when = "before any traffic" if canary.route else "as soon as a new pod is ready"
        yield f"Probe: test requests {when}, from inside the cluster. A failure rolls back."
    if canary.checks is not None:
        measured = "the time per token" if canary.checks.has_only_means else "errors and latency"
        yield f"Checks: {measured} of {TITLES[canary.checks.engine]}. A failure rolls back."


def _describe_merges(canary: ProposedCanary, merges: int) -> str:
    bound = "up to " if (canary.is_autoscaled or canary.is_planned) and merges > 1 else ""
    first = ", and one more for the first, which deletes the original graph" if canary.merges_address else ""
    count = f"Merges: {bound}{merges} for each new revision{first}."
    return f"{count} With --context, 1." if merges > 1 and not canary.has_cluster_proof else count


def _limitations(workload: WorkloadProposal) -> Iterator[str]:
    canary = workload.canary
    label = "Limited by" if canary is not None and canary.steps else "Reason"
    yield from (f"{label}: {objection.rstrip('.')}." for objection in workload.objections)
    yield from canary.notes if canary is not None else ()
    yield from filter(None, [workload.live])
