"""Approve a gate or promote a rollout from the command line.

Without a forge, the branch is merged with Git. With one, its pull request is merged through the forge's API,
so that neither command can get around branch protection.
"""

import time
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.steps import RESERVED_STEPS
from gitops_rollout.api.pull_request import CommitState, PullRequest, PullRequestState
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.delivery import CommandOutcome, Delivery
from gitops_rollout.cli.workload_lookup import find_workload
from gitops_rollout.forge.commands.client import newest_gate
from gitops_rollout.forge.pull_requests import gate_status
from gitops_rollout.infra.git.user_identity import current_user_identity
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import gate_of
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.gate import DRAINED
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.gate_approval import Approver, GateToMerge, check_gate, merge_gate
from gitops_rollout.reconcile.report.command_result import CommandResult
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.workloads.registry import workload_ref


@dataclass(frozen=True, slots=True)
class SeenGate:
    """The revision and the step that the user approves, as far as the command names them."""

    revision: str = ""
    step: str | None = None

    def check(self, name: str, revision: str, step: str) -> None:
        """Raise Refused if the open gate is another one."""
        if self.revision not in ("", revision):
            message = f"{name} has an open gate for {revision}, not for {self.revision}"
            raise Refused(f"{message}; see gitops-rollout status {name}")
        if self.step not in (None, step):
            raise Refused(f"{name} has an open gate for step {step}, not for {self.step}")


def approve_gate(delivery: Delivery, seen: SeenGate) -> CommandOutcome:
    """Merge the workload's open gate."""
    if delivery.pipeline.forge is None:
        return delivery.cache.run(lambda runner: _merge_branch(delivery, runner, seen), repeatable=False)
    if delivery.is_service:
        return delivery.cache.run(lambda runner: _merge_as_service(delivery, runner, seen), repeatable=False)
    branch = ""
    if delivery.together and seen.revision:  # a group's pull request names no revisions
        branch = delivery.cache.run(lambda runner: _find_open_gate(delivery, runner, seen)).branch
    # Like the merge button, this needs no access to the source or the cluster.
    with delivery.open_forge() as forge:
        request = _merge_pull_request(delivery, forge, seen, branch)
    message = (
        f"Approved {workload_ref(delivery.target.key)}: merged {request.url}; "
        "the service continues from there"
    )
    return CommandOutcome([CommandResult(True, message)], pull_request=request.url)


def promote_to(delivery: Delivery, command: Command) -> CommandOutcome:
    """Advance the rollout to `command.step`.

    With a forge, gates are skipped only if the output branch requires no reviews, and only by the service. A
    user's command that would skip a gate is therefore sent to the service as a comment.
    """
    pipeline, name = delivery.pipeline, workload_ref(delivery.target.key)
    # No pull requests, so there is no review to get around.
    if pipeline.forge is None:
        return delivery.deliver(command)
    if delivery.is_service:  # run a pass first, so that an abort waiting in a comment wins
        delivery.cache.run(lambda runner: delivery.run_pass(runner, {}))
    with delivery.open_forge() as forge:
        request = newest_gate(forge, pipeline.output.branch_and_root, delivery.target.key)
        open_step = _mergeable_step(request)
        # Nothing is skipped: this is an ordinary approval.
        if open_step == command.step:
            return approve_gate(delivery, SeenGate(command.revision, command.step))
        if not delivery.is_service:
            return delivery.send_as_comment(command, "only the service skips gates")
        # A dry run, which raises if the promotion is refused, before anything is merged.
        delivery.cache.run(lambda runner: runner.preview(datetime.now(UTC), {delivery.target.key: command}))
        # Without a pull request the review rules cannot be looked up, so assume that reviews are required.
        if request is None or pipeline.forge.independent_approval or forge.requires_review(request):
            raise Refused(
                f"{name} is not promoted: {pipeline.output.branch} requires reviews, so no gate or soak can "
                f"be skipped. Have each gate reviewed and merged{f': {request.url}' if request else ''}"
            )
        # If a gate starts the pods of an earlier step, merge it first. The merge of any other gate would
        # confirm a fact, such as a finished drain, which this command does not know.
        if not open_step or open_step in RESERVED_STEPS or open_step.endswith(TRAFFIC_SUFFIX):
            return delivery.deliver(command)
        _merge_pull_request(delivery, forge, SeenGate(command.revision, open_step))
    # The merge starts a soak. Skip it: the preview above showed that the promotion may go past this step.
    onward = replace(command, skip_soak=True, reason=command.reason or f"promote --to {command.step}")
    try:
        return replace(delivery.deliver(onward), pull_request=request.url)
    except Refused as error:
        raise Refused(f"step {open_step} is merged, but {command.step} was not reached: {error}") from None


def _mergeable_step(request: PullRequest | None) -> str:
    """Return the step of an open, non-draft pull request for a single workload, or else an empty string."""
    if request is None or request.state is not PullRequestState.OPEN or request.content.draft:
        return ""
    gate = gate_of(request)
    # `members` is set only on a gate that several workloads share.
    return gate.step if gate is not None and not gate.members else ""


def _merge_branch(delivery: Delivery, runner: PipelineRunner, seen: SeenGate) -> CommandOutcome:
    """Merge the gate branch with Git and run a pass. For pipelines without a forge."""
    gate = _find_open_gate(delivery, runner, seen)
    merge_gate(
        runner.output,
        runner.pipeline,
        gate,
        runner.committer,
        Approver(current_user_identity(), datetime.now(UTC)),
    )
    return delivery.outcome_from_report(delivery.run_pass(runner, {}), gate.keys, None)


def _merge_as_service(delivery: Delivery, runner: PipelineRunner, seen: SeenGate) -> CommandOutcome:
    """Merge the gate's pull request as the service, with a pass before and after the merge."""
    gate = _find_open_gate(delivery, runner, seen)
    check_gate(runner.output, runner.pipeline, gate, runner.committer)
    delivery.run_pass(runner, {})  # handles pending comment commands; updates the gate's commit status
    with delivery.open_forge() as forge:
        request = _merge_pull_request(delivery, forge, seen, gate.branch)
    return replace(
        delivery.outcome_from_report(delivery.run_pass(runner, {}), gate.keys, None), pull_request=request.url
    )


def _find_open_gate(delivery: Delivery, runner: PipelineRunner, seen: SeenGate) -> GateToMerge:
    """Return the gate that can be merged now. Raises Refused if there is none, or it is not `seen`."""
    workload = find_workload(runner.workload_status(datetime.now(UTC), delivery.target.key), delivery.target)
    hold = workload.hold
    if hold is not None and hold.kind is HoldKind.SYNC and hold.until and seen.step in (None, DRAINED):
        # The wait is short, and a script that approves one gate after another should not fail at it.
        report_progress(f"Waiting for {hold.message}")
        time.sleep(max(0.0, (hold.until - datetime.now(UTC)).total_seconds()))
        delivery.run_pass(runner, {})
        workload = find_workload(
            runner.workload_status(datetime.now(UTC), delivery.target.key), delivery.target
        )
    name, gate = workload_ref(workload.key), workload.gate
    if workload.blocked:
        raise Refused(f"{name} is blocked: {'; '.join(map(str, workload.blocked))}")
    # A gate opens only once no soak, freeze, closed window or external check holds it back.
    # `gate_from` is the time at which it may open, and `closed` is the reason why it may not.
    if gate is None or workload.gate_from is not None or workload.closed or workload.awaited_checks:
        waiting = StatusFormatter(Tense.IS, delivery.target.selected_pipeline.cli_options)(workload).waiting
        raise Refused(f"{name} has no open gate" + (f": it {waiting}" if waiting else ""))
    # A gate is due, but it has no branch that can be merged now.
    if not workload.gate_branch:
        raise Refused(f"{name}: the next pass replaces its gate: gitops-rollout once")
    seen.check(name, gate.approved_revision, gate.step)
    return (
        runner.gate_groups.group_containing(workload.key)
        if delivery.together
        else GateToMerge(workload.gate_branch, [workload.key])
    )


def _merge_pull_request(delivery: Delivery, forge: Forge, seen: SeenGate, branch: str = "") -> PullRequest:
    """Merge the workload's open pull request, which must come from `branch` if one is given."""
    name = workload_ref(delivery.target.key)
    request = newest_gate(forge, delivery.pipeline.output.branch_and_root, delivery.target.key)
    gate = gate_of(request) if request is not None else None
    if request is None or gate is None or request.state is not PullRequestState.OPEN:
        raise Refused(f"{name} has no open pull request; see gitops-rollout status {name}")
    if gate.members and not delivery.together:
        raise Refused(f"{request.url} is about {len(gate.members)} workloads; to approve all, add --together")
    if delivery.together and not gate.members:
        raise Refused(f"{name} is in no gate group: leave out --together")
    if branch not in ("", request.branch):
        raise Refused(f"{name}: the next pass replaces {request.url}: gitops-rollout once")
    seen.check(name, seen.revision if gate.members and branch else gate.revision, gate.step)
    keys = [key for key, _ in gate.workload_attempts]
    if obstacle := _why_not_ready(delivery, forge, request, keys) or forge.merge(request):
        raise Refused(f"{request.url} is not merged: {obstacle}")
    return request


def _why_not_ready(delivery: Delivery, forge: Forge, request: PullRequest, keys: list[WorkloadKey]) -> str:
    """Return why the pull request must not be merged yet, or an empty string if it may be.

    The commit status that a pass sets on the gate is enforced even if branch protection does not require it.
    """
    if request.content.draft:
        return "it is still a draft"
    for status in reversed(forge.statuses(request.commit)):
        if status.name == gate_status.GATE_STATUS_NAME:
            passed = status.outcome is CommitState.SUCCESS
            return "" if passed else f"{status.name}, as of the last pass: {status.description}"
    if not delivery.is_service:  # no pass has checked this commit yet, so it may be a manual edit
        gate = GateToMerge(request.branch, keys)
        delivery.cache.run(lambda runner: check_gate(runner.output, runner.pipeline, gate, runner.committer))
    forge_settings = delivery.pipeline.forge
    required = forge_settings is not None and forge_settings.independent_approval
    return f"no pass has set its status {gate_status.GATE_STATUS_NAME} yet" if required else ""
