"""Choose the gate that a workload should have open, and gather the details for its description.

A gate may still be waiting for a soak, a freeze or a check. With a forge, it is then shown as a draft pull
request that says what it is waiting for.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from gitops_rollout.api.impact import Impact
from gitops_rollout.api.targets import describe_targets
from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.attempts import read_attempts
from gitops_rollout.output.commit_message import command_trailers, read_trailers
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import command_target, render_gate_message
from gitops_rollout.output.gates.text.rollback_notice import (
    RollbackCause,
    is_abandoning_candidate,
    is_rollback,
)
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.planner.phases.source_spec.succession import NOT_RUN_ELSEWHERE
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.external_checks import external_checks
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.origin import as_requested
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.environments import COUNTERPART_UNKNOWN
from gitops_rollout.reconcile.guards.stable_guard import SELECTORS_UNCHECKED
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.reconcile.report.conditions import AWAITED_FACTS
from gitops_rollout.reconcile.report.merge_reasons import MERGE_REASONS
from gitops_rollout.source.hydrator import read_dry_commit
from gitops_rollout.source.lint.pairing import PAIRS_MIXED
from gitops_rollout.source.passthrough.attachments.findings import POLICY_NOT_ATTACHED
from gitops_rollout.source.passthrough.attachments.objectives import OBJECTIVE_ON_ONE_POOL
from gitops_rollout.source.passthrough.selectors import LAST_PODS_SELECTED
from gitops_rollout.source.passthrough.stale_selectors import GRAPH_RENAMED
from gitops_rollout.source.unversioned_config import CONFIG_UNVERSIONED
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.describe import describe_revision
from gitops_rollout.workloads.routes.kthena.resolve import ROUTE_BYPASSED

_REVIEWER_CODES = (
    *MERGE_REASONS,
    "EDIT_DEFERRED",
    "ROUTES_UNCHECKED",
    "SCRAPED_TWICE",
    "WAITING_FOR_ROLLOUT",
    COUNTERPART_UNKNOWN,
    CONFIG_UNVERSIONED,
    GRAPH_RENAMED,
    LAST_PODS_SELECTED,
    NOT_RUN_ELSEWHERE,
    OBJECTIVE_ON_ONE_POOL,
    PAIRS_MIXED,
    POLICY_NOT_ATTACHED,
    ROUTE_BYPASSED,
    SELECTORS_UNCHECKED,
)
"""The warnings of a pass that a gate repeats."""


@dataclass(frozen=True, slots=True)
class PendingGate:
    """Selects and describes the next gate of one workload."""

    source: Repository
    output_location: str
    """The output that the gate applies to, as `branch:root`."""
    shows_drafts: bool
    """Whether gates that are still waiting are shown as draft pull requests."""
    impact: Impact | None
    """The semantic diff from the stable revision to the one being rolled out."""
    has_commit_statuses: bool = False
    """Whether a forge shows commit statuses. A gate awaiting an external check is then always shown."""
    pipeline_label: str = ""
    """The pipeline's name, where titles and commands have to show it."""
    lineage: Lineage | None = None
    """The workload's earlier states, used to explain a rollback or a weakened policy."""
    command: Command | None = None
    """The command that this pass executes for the workload."""
    may_be_grouped: bool = False
    """Whether the pipeline combines gates in groups."""
    source_paths: tuple[str, ...] = ()

    def select_gate(self, plan: Plan) -> tuple[Gate | None, str]:
        """Return the gate that should have a branch, if any, and why it must wait (empty if mergeable).

        `plan.gate` is the next gate that is due. `plan.gate_to_open` is set only if a gate may be merged now.
        """
        gate = plan.gate_to_open or plan.gate
        wait_reason = "; ".join(_wait_reasons(plan)) if plan.gate_to_open is None else ""
        # An external check reports its verdict as a commit status, which needs a branch even if drafts are
        # off.
        running = [
            check.name for check in external_checks(plan.state, gate, plan.unproven) if check.is_running
        ]
        awaited = (fact for fact in plan.unproven if fact.type is FactType.VERDICT)
        if self.has_commit_statuses and any(fact.subject not in running for fact in awaited):
            return gate, wait_reason
        # A waiting gate becomes a draft only if drafts are on, there is a reason to show, and it is neither
        # an automatic step (`follows`) nor waiting for a scaling change.
        proceeds_automatically = plan.follows or plan.waits_for_scaling
        if gate is None or (
            plan.gate_to_open is None and (proceeds_automatically or not wait_reason or not self.shows_drafts)
        ):
            return None, ""
        return gate, wait_reason

    def describe(self, kind: Kind, rendered: RenderedPlan, gate: Gate, wait_reason: str) -> str:
        """Build the gate's description, which explains the effect of merging it."""
        history, strategy_kind = rendered.plan.pruned_history, kind.under(rendered.state.strategy)
        requested = as_requested(rendered.state, history[gate.approved_revision])
        authorship = self._describe_authorship(requested.commit)
        revision = describe_revision(requested)
        target = command_target(rendered.key, self.pipeline_label)
        warnings = (note.message for note in rendered.plan.notes if note.code in _REVIEWER_CODES)
        has_pools = rendered.state.routed is not None and bool(rendered.state.routed.pools)
        context = GateContext(
            rendered.state,
            self.impact,
            revision,
            target,
            strategy_kind,
            history,
            authorship,
            pipeline=self.pipeline_label,
            warnings=(*warnings, *rendered.plan.checklist),
            targets=() if has_pools else tuple(describe_targets(rendered.plan.targets)),
        )
        if self.lineage is not None and is_rollback(rendered.state):
            context = replace(context, rollback_cause=self._rollback_cause(self.lineage, rendered.state))
        elif self.lineage is not None:
            context = replace(context, policy_weakenings=self.lineage.weakenings(rendered.state))
        if self.lineage is not None and gate.approved_revision == rendered.state.offered:
            attempts = read_attempts(self.lineage, rendered.state.stable)
            setbacks = (
                past for past in attempts if past.revision == gate.approved_revision and past.rejection
            )
            context = replace(context, setbacks=tuple(setbacks))
        external = external_checks(rendered.state, gate, rendered.plan.unproven)
        context = replace(
            context,
            observation=rendered.plan.seen,
            external_checks=external,
            needs_no_merge=rendered.plan.follows,
            may_be_grouped=self.may_be_grouped,
        )
        return render_gate_message(rendered.key, context, gate, self.output_location, wait_reason)

    def _rollback_cause(self, lineage: Lineage, state: State) -> RollbackCause:
        """Find who started a rollback and why.

        The cause is a command, recorded in the commit that began the rollback or executed in this pass, or
        else the manual edit of the output that preceded it.

        Example: a user reverts a merged step with Git instead of running `abort`. No commit has the `Order`
        trailer that records a command, so the author and subject of the revert are returned.
        """
        key, output = lineage.location.key, lineage.location.repository
        # Find the commit that began the rollback: the first that abandoned the candidate, or else the first
        # with the current `held`, which is the target of a `rollback` command.
        began = lineage.first_of_streak(
            (lambda earlier: is_abandoning_candidate(earlier) or earlier._has_recorded_abort)
            if is_abandoning_candidate(state)
            else lambda earlier: earlier.held == state.held
        )
        if began is None:
            # The rollback begins in this pass, so its commit does not exist yet.
            message = "\n".join(command_trailers(key, self.command)) if self.command is not None else ""
            before = lineage.head
        else:
            first_commit, _ = began
            info = output.info(first_commit)
            message, before = info.message, next(iter(info.parents), None)
        trailers = read_trailers(message, key)
        if trailers.get("Order", "").partition(" ")[0] in (CommandKind.ABORT, CommandKind.ROLLBACK):
            return RollbackCause(trailers.get("Ordered-By", ""), trailers.get("Order-Reason", ""))
        # No command is recorded. If a user caused the rollback anyway, blame the folder's last change before
        # it.
        by_hand = state.held is not None or (state.rejected is not None and state.rejected.why == "aborted")
        edits = (
            output.changed_on_first_parent(before, lineage.location.folder, 1) if by_hand and before else ()
        )
        if edits:
            edit = output.info(edits[0])
            return RollbackCause(edit.author, edit.message.partition("\n")[0])
        return RollbackCause()

    def _describe_authorship(self, commit: str) -> str:
        """Describe a source commit by its author and subject; empty if the clone does not have it."""
        author, subject = read_authorship(self.source, commit, self.source_paths)
        if not author and not subject:
            return ""
        return (
            f"written by {code_span(break_autolinks(author), 60)}: "
            f"{code_span(break_autolinks(mask_text(subject)), 100)}"
        )


def read_authorship(source: Repository, commit: str, source_paths: tuple[str, ...]) -> tuple[str, str]:
    """Return the author's name and the subject of a source commit; empty if the clone does not have it."""
    if not commit or not source.has(commit):
        return "", ""
    info, dry = source.info(commit), read_dry_commit(source, commit, source_paths)
    author = (dry.author if dry is not None and dry.author else info.author).partition(" <")[0]
    return author, info.message.strip().partition("\n")[0]


def _wait_reasons(plan: Plan) -> Iterator[str]:
    """Yield the reasons why the plan's gate cannot be merged yet."""
    until = f" until {format_timestamp(plan.gate_from)}" if plan.gate_from is not None else ""
    # `closed` is a reason other than the soak, such as a freeze. `gate_from` is when the gate may open.
    if plan.closed:
        yield f"{plan.closed}{until}"
    elif until:
        yield f"step {plan.state.published.step} soaks{until}"
    awaited = (AWAITED_FACTS[fact.type] for fact in plan.unproven if fact.type is not FactType.VERDICT)
    if listed := ", ".join(dict.fromkeys(awaited)):
        yield f"the next step needs {listed}"
    yield from (
        f"check {fact.subject} has not passed" for fact in plan.unproven if fact.type is FactType.VERDICT
    )
