"""Assemble a gate's commit message from its sections, and read values back from it.

The message is also the text of the gate's pull request. In order, it has the title, notices, the summary,
the diff, the body, external checks, how to respond, the details that a forge folds, and trailers.
The notices, the closing instructions and the trailers are worded here.

Approvals are never read from a message, because a forge may rewrite it. The `Gate-Base` trailer only makes
the service more careful: a branch without it counts as a user's and is not overwritten.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from itertools import dropwhile, groupby, takewhile
from typing import assert_never

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.api.text.markdown import break_closing_keywords
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.commit_message import shorten_line
from gitops_rollout.output.gates.text import service_route
from gitops_rollout.output.gates.text.complete_gate import complete_gate_lines
from gitops_rollout.output.gates.text.context import (
    DETAILS_HEADING,
    ChecklistHeading,
    DetailHeading,
    FactsHeading,
    GateContext,
    confirmation_lines,
    is_checked_by_service,
)
from gitops_rollout.output.gates.text.downtime_notice import (
    DOWNTIME_LABEL,
    DOWNTIME_PREFIX,
    begins_downtime,
    describe_downtime,
)
from gitops_rollout.output.gates.text.external_checks_section import (
    external_check_lines,
    external_check_trailers,
    folded_sample_lines,
)
from gitops_rollout.output.gates.text.first_rollout_notice import first_rollout_notices
from gitops_rollout.output.gates.text.member_summary import MemberSummary
from gitops_rollout.output.gates.text.metric_checks_section import (
    evidence_lines,
    metric_check_lines,
    upcoming_checks,
)
from gitops_rollout.output.gates.text.replicas_gate import replicas_gate_lines
from gitops_rollout.output.gates.text.rollback_notice import (
    describe_setback,
    is_rollback,
    quote,
    rollback_line,
)
from gitops_rollout.output.gates.text.route_gates import (
    attach_gate_lines,
    detach_gate_lines,
    route_unprotected_gate_lines,
    take_over_gate_lines,
)
from gitops_rollout.output.gates.text.step_gates.checklist import draft_checklist, step_checklist
from gitops_rollout.output.gates.text.step_gates.in_place import in_place_lines
from gitops_rollout.output.gates.text.step_gates.ordinals import ordinal_lines
from gitops_rollout.output.gates.text.step_gates.parallel import parallel_lines
from gitops_rollout.output.gates.text.step_gates.whole_graph import mid_update_rollback_lines, whole_lines
from gitops_rollout.output.gates.text.step_phrases import step_position, version_names
from gitops_rollout.output.gates.text.title_and_summary import (
    abort_command,
    gate_title,
    summary_items,
    summary_lines,
)
from gitops_rollout.output.gates.text.traffic_and_drain_gates import (
    drained_gate_lines,
    stable_traffic_gate_lines,
    traffic_gate_lines,
)
from gitops_rollout.output.gates.text.what_changes_section import (
    change_items,
    short_diff,
    warning_lines,
    what_changes_section,
)
from gitops_rollout.planner.phases.timing import waking_wait
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.gate import (
    ATTACH,
    COMPLETE,
    DELETE,
    DETACH,
    DRAINED,
    REPLICAS,
    TAKE_OVER,
    TRAFFIC_TO_STABLE,
    UNPROTECTED,
    Gate,
    is_automatic,
)
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.origin import as_requested, grouping_commit
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.suggested_commands import suggest_retry
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.transitions import required_facts
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.describe import describe_revision_by_id

# The text of the two gates that delete a workload. The first removes the prune protection and the second the
# workload, so one mistaken merge cannot delete it.


def _delete_gate_lines(_key: WorkloadKey, _context: GateContext, _gate: Gate) -> list[str]:
    """Return the body of the first deletion gate, which removes the workload's prune protection."""
    return confirmation_lines(
        "no client needs this workload any more", then="Its spec was removed from the source."
    )


def _unprotected_gate_lines(_key: WorkloadKey, _context: GateContext, _gate: Gate) -> list[str]:
    """Return the body of the second deletion gate, which removes the workload from the output."""
    return confirmation_lines(
        "the workload's objects in the cluster no longer have prune protection",
        then="After the merge, its folder is removed, and the next sync deletes the objects.",
    )


_BASE_TRAILER, OUTPUT_TRAILER = "Gate-Base", "Rollout-Output"
WEAKENED_PREFIX = "- Policy weakened: "
RETRY_PREFIX = "- Retry: "
ROLLBACK_PREFIX = "- Rollback: "
WARNING_PREFIX = "- Warning: "
_WAITS_LINE = re.compile(r"^- Wait(?:ing|s): (.*)$", re.MULTILINE)
"""Earlier releases wrote "Waits". Their drafts must still match, or an upgrade would push each again."""
_DRAFT_TRAILERS = re.compile(r"^Rollout-(?:Revision|Step|Attempt|Effect|Checks|Gate): .*$", re.MULTILINE)


def add_base_trailer(message: str, base: str) -> str:
    """Complete a gate's message with the `Gate-Base` trailer, which names the commit it is built on."""
    return f"{message}{_BASE_TRAILER}: {base}\n"


def render_gate_message(
    key: WorkloadKey, context: GateContext, gate: Gate, output: str, wait_reason: str = ""
) -> str:
    """Render a gate's commit message, except for the `Gate-Base` trailer.

    `output` is the output branch and folder, as `branch:root`. `wait_reason` is set for a draft gate, and
    says why it cannot be merged yet.
    """
    name, impact = in_pipeline(f"{key.namespace}/{key.name}", context.pipeline), context.impact
    summary = summary_lines(key, context, gate, is_draft=bool(wait_reason))
    opening = [*_notices(context, gate, wait_reason), *summary]
    body = draft_checklist(context, gate) if wait_reason else gate_body_lines(key, context, gate)
    visible, folded = _split_details(body)
    running = context.state.offered is not None
    may_be_grouped = context.may_be_grouped and not wait_reason
    if impact is not None and (gate.partition is not None or step_position(context, gate) or gate.starts):
        visible = [*short_diff(impact), *warning_lines(impact), *visible]
        folded += what_changes_section(key, context, impact)
    needs_reading = any(
        record.cause is Inconclusive.CHANGED_ANSWERS for record in context.state.approvals.unaccepted
    )
    if not needs_reading:
        folded += folded_sample_lines(context.external_checks)
    label = DOWNTIME_LABEL if begins_downtime(context.state, gate) else ""
    lines = [
        shorten_line(gate_title(label + name, gate, context)),
        *(["", *opening] if opening else []),
        *visible,
        *external_check_lines(
            context.external_checks, context.cli_target, running=running, needs_reading=needs_reading
        ),
        "",
        *_instructions(key, context, gate, wait_reason),
        "",
        DETAILS_HEADING,
        "",
        *_revision_lines(context, gate),
        *folded,
        "",
        f"Rollout-Workload: {key.namespace}/{key.kind}/{key.name}",
        f"Rollout-Revision: {gate.approved_revision}",
        f"Rollout-Step: {gate.step}",
        f"Rollout-Attempt: {gate.attempt}",
        f"Rollout-Effect: {gate.effect}",
        f"Rollout-Source: {_source_commit(context, gate)}",
        *external_check_trailers(context.external_checks if running else ()),
        *(["Rollout-Gate: Automatic"] if is_automatic(context.kind, context.state, gate) else []),
        *([f"Rollout-Pipeline: {context.pipeline}"] if context.pipeline else []),
        *([_summarize(key, name, context, gate, body).trailer] if may_be_grouped else []),
        f"{OUTPUT_TRAILER}: {output}",
    ]
    return "\n".join(map(_inert_line, lines)) + "\n"


def _inert_line(line: str) -> str:
    """Keep the text that a line quotes from adding a line of its own, or from closing an issue."""
    return break_closing_keywords(single_line(line))


def _source_commit(context: GateContext, gate: Gate) -> str:
    revision = context.history[gate.approved_revision]
    if context.may_be_grouped:
        return grouping_commit(context.state, revision)
    return as_requested(context.state, revision).commit


def _split_details(body: list[str]) -> tuple[list[str], list[str]]:
    """Return the visible and the folded paragraphs, each after an empty line."""
    visible: list[str] = []
    folded: list[str] = []
    for has_text, lines in groupby(body, bool):
        if has_text:
            paragraph = [*lines]
            (folded if isinstance(paragraph[0], DetailHeading) else visible).extend(["", *paragraph])
    return visible, folded


def _summarize(
    key: WorkloadKey, name: str, context: GateContext, gate: Gate, body: list[str]
) -> MemberSummary:
    """Collect the parts of a gate that its group repeats."""
    items = summary_items(key, context, gate)
    checklists = [
        "\n".join(map(_inert_line, takewhile(bool, body[index:])))
        for index, line in enumerate(body)
        if isinstance(line, ChecklistHeading)
    ]
    impact = context.impact if gate.partition is not None or gate.starts else None
    diff = [*short_diff(impact), *warning_lines(impact)] if impact is not None else []
    evidence = []
    if "Checks" in items and is_checked_by_service(context.state, gate):
        evidence = [f"- Checks: {items['Checks']}", *evidence_lines(context)]
    if "On failure" in items:
        evidence.append(f"- On failure: {items['On failure']}")
    return MemberSummary(
        effect=shorten_line(gate_title(name, gate, context).removeprefix(name)),
        version=shorten_line(version_names(context, gate.approved_revision)[0]),
        pods=_inert_line(items.get("Pods", "")),
        abort_command=abort_command(context) if "To abort" in items else "",
        notices=[*map(_inert_line, _notices(context, gate, ""))],
        changes=[*map(_inert_line, change_items(context, gate))],
        checklists=checklists,
        diff=[*map(_inert_line, diff)],
        evidence=[*map(_inert_line, evidence)],
    )


def in_pipeline(subject: str, pipeline: str) -> str:
    """Add the pipeline's name, if there is one to show, to the subject of a title."""
    return f"{subject} ({pipeline})" if pipeline else subject


def command_target(key: WorkloadKey, pipeline: str) -> str:
    """Return the arguments that name a workload in a command: `ms/chat -n serving --pipeline prod`."""
    return f"{workload_ref(key)} --pipeline {pipeline}" if pipeline else workload_ref(key)


def _outage_notices(context: GateContext, gate: Gate) -> Iterator[str]:
    """Yield the warnings that nothing serves, or that the merge stops all that does."""
    state = context.state
    if begins_downtime(state, gate):
        yield f"{DOWNTIME_PREFIX}{describe_downtime(context)}"
    if wait := waking_wait(context.kind, state, gate):
        yield (
            f"{WARNING_PREFIX}nothing runs until you merge this. Stable starts instead if you decline it, or "
            f"after {format_duration(int(wait.total_seconds()))}; a new gate then follows"
        )
    if state.lostStable and gate.partition is not None:
        yield f"{WARNING_PREFIX}stable has no ready pod and cannot start one, so the last step comes next"
    if state.is_replacing_load:
        yield (
            f"{WARNING_PREFIX}nothing serves, and this merge stops the start of {state.candidate}. If that "
            "gets ready or fails first, a new gate follows"
        )


def _notices(context: GateContext, gate: Gate, wait_reason: str) -> Iterator[str]:
    """Yield the lines that a reviewer must see before the summary, the most important first."""
    state = context.state
    yield from first_rollout_notices(context, gate)
    yield from _outage_notices(context, gate)
    if context.setbacks:
        latest = "; before that, it ".join(map(describe_setback, context.setbacks[:3]))
        yield f"{RETRY_PREFIX}try {len(context.setbacks) + 1} of this revision. Last time it {latest}"
    if state.postponed is not None and state.is_postponed and state.offered is not None:
        outage = ", and nothing served meanwhile" if state.postponed.causedOutage else ""
        cause = "could not be judged" if state.is_unjudged else "found no room"
        yield f"{WARNING_PREFIX}the last try {cause}{outage}: {quote(state.postponed.message)}"
    if context.policy_weakenings:
        yield f"{WEAKENED_PREFIX}{'; '.join(context.policy_weakenings)}"
    if is_rollback(state):
        version = version_names(context, state.offered or state.candidate or "")[0]
        yield f"{ROLLBACK_PREFIX}{rollback_line(state, context.rollback_cause, version)}"
    yield from (f"{WARNING_PREFIX}{warning}" for warning in context.warnings)
    yield from (f"- Target of {target}" for target in context.targets)
    # Warn if the step depends on stable serving and the cluster shows that it does not.
    stable_serves = Fact(FactType.ROUTABLE, state.stable)
    if wait_reason:
        yield f"- Waiting: {wait_reason}"
    elif context.observation.answer_to(stable_serves) is Answer.NO and stable_serves in required_facts(
        state, gate
    ):
        yield f"{WARNING_PREFIX}stable is unhealthy, so an abort would not restore full service."


def _revision_lines(context: GateContext, gate: Gate) -> Iterator[str]:
    """List the revisions that the rest of the text refers to by name, and the author of the gate's own."""
    state = context.state
    authorship = f", {shorten_line(context.source_description)}" if context.source_description else ""
    roles = {state.candidate: "candidate", state.stable: "stable"}
    yield "Revisions:"
    for revision in filter(None, dict.fromkeys((state.stable, state.candidate, gate.approved_revision))):
        graph = state.graph(revision)
        runs_as = f", object {graph.name}" if graph else ""
        description = (
            f"{context.revision_description}{runs_as}{authorship}"
            if revision == gate.approved_revision
            else describe_revision_by_id(context.history, revision) + runs_as
        )
        yield f"- {roles.get(revision, 'new revision')}: {description}"


def waits_for(message: str) -> str:
    """Return the reason that a draft gate's message gives for waiting; empty for any other gate."""
    match = _WAITS_LINE.search(message)
    return match[1] if match else ""


def is_same_draft(message: str, other_message: str) -> bool:
    """Check whether two draft messages are for the same gate and wait for the same reason."""
    before, after = ((waits_for(text), _DRAFT_TRAILERS.findall(text)) for text in (message, other_message))
    return before == after


def _instructions(key: WorkloadKey, context: GateContext, gate: Gate, wait_reason: str) -> list[str]:
    """Return the closing instructions: how to approve, and only such alternatives as work for this gate."""
    state = context.state
    if not wait_reason and is_automatic(context.kind, state, gate):
        approve = "This gate is merged automatically as soon as the branch protection rules allow."
    elif context.needs_no_merge:
        approve = (
            "This gate needs no merge: when its checks have passed, it closes and the rollout continues."
        )
    elif wait_reason:
        approve = "You can merge this gate when it is no longer a draft."
    else:
        approve = "Merge this gate to approve it."
    if state.withdraw is not None:  # the workload is being deleted
        return [f"{approve} To keep the workload, put its spec back in the source."]
    # These gates change the route or the owner of the replica counts, and roll out no revision.
    if gate.route_digest or gate.step == REPLICAS:
        return [f"{approve} Nothing changes until you do."]
    match state.phase:
        case RolloutPhase.IDLE | RolloutPhase.ROLLING_BACK:
            if state.rejected is None:
                return [approve]
            retry = suggest_retry(key, state.rejected.revision, context.pipeline)
            return [f"{approve} To try the aborted revision again:", "", f"    {retry}"]
        case RolloutPhase.OFFERED | RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            return [approve, *mid_update_rollback_lines(key, context)]
        case _:
            assert_never(state.phase)


def base_of(message: str) -> str:
    """Return the commit in a gate message's `Gate-Base` trailer, or "" if it has none."""
    last = message.rstrip("\n").rpartition("\n")[2]
    return last.removeprefix(f"{_BASE_TRAILER}: ") if last.startswith(f"{_BASE_TRAILER}: ") else ""


def output_of(message: str) -> str:
    """Return the `branch:root` in a gate message's `Rollout-Output` trailer, or "" if it has none."""
    # It is the last line, or the one before `Gate-Base`.
    for line in message.rstrip("\n").splitlines()[-2:]:
        if line.startswith(f"{OUTPUT_TRAILER}: "):
            return line.removeprefix(f"{OUTPUT_TRAILER}: ")
    return ""


# Select the function that renders a gate's body, by the gate's type and the rollout strategy. The body states
# what the reviewer confirms by merging, what the merge does, and what follows. With `proof: Manual` the
# service does not look at the cluster, and the merge is the evidence that it is healthy. A body therefore
# only asks to confirm things that were published earlier, never the effects of the merge itself.


def gate_body_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return a gate's body and its sections on metric checks, as Markdown that also reads as plain text."""
    lines = _gate_lines(key, context, gate)
    if is_checked_by_service(context.state, gate):
        lines = _without_facts(lines)
    elif context.state.candidate is not None:
        lines += service_route.selector_lines(key, context.state)
    return [
        *lines,
        *metric_check_lines(key, context),
        *upcoming_checks(context, gate),
    ]


def _without_facts(body: list[str]) -> list[str]:
    """Remove the lists of facts to confirm, for a gate whose facts the service checks."""
    for index, line in enumerate(body):
        if isinstance(line, FactsHeading):
            rest = dropwhile(lambda item: item.startswith(("- ", "  ")), body[index + 1 :])
            return [*body[:index], *_without_facts([*rest])]
    return body


def _gate_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    # The step `unprotected` confirms the removal of a workload or, with `route_digest`, of its route.
    if gate.step == UNPROTECTED and gate.route_digest:
        return route_unprotected_gate_lines(key, context, gate)
    if gate.step in _BODY_BY_STEP:
        return _BODY_BY_STEP[gate.step](key, context, gate)
    if gate.partition is None:  # the gate moves no replicas
        return traffic_gate_lines(key, context, gate)
    return _step_lines(key, context, gate)


def _step_lines(key: WorkloadKey, context: GateContext, gate: Gate) -> list[str]:
    """Return the body of a gate that moves replicas: the effect of its merge, and what to check first."""
    traits = strategy_traits(context.kind)
    if traits.object_per_revision:  # the Parallel strategy
        return parallel_lines(context, gate)
    if traits.has_graph_partitions:
        effect = in_place_lines(context, gate)
    else:  # a kind that does not `split` can only be updated all at once
        effect = ordinal_lines(context, gate) if context.kind.splits else whole_lines(context, gate)
    return [*effect, "", *step_checklist(key, context, gate)]


_BODY_BY_STEP: Mapping[str, Callable[[WorkloadKey, GateContext, Gate], list[str]]] = {
    COMPLETE: complete_gate_lines,
    DELETE: _delete_gate_lines,
    UNPROTECTED: _unprotected_gate_lines,
    ATTACH: attach_gate_lines,
    TAKE_OVER: take_over_gate_lines,
    DETACH: detach_gate_lines,
    TRAFFIC_TO_STABLE: stable_traffic_gate_lines,
    DRAINED: drained_gate_lines,
    REPLICAS: replicas_gate_lines,
}
