"""The end of `adopt --take`: commit the change that keeps the stopped owners out of a rebuilt cluster."""

from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.source_commit import open_source_copy
from gitops_rollout.cluster.sync_tools.hand_over import Survey
from gitops_rollout.cluster.sync_tools.owners import OwnerState
from gitops_rollout.errors import Refused
from gitops_rollout.onboarding.retirement.retiring import Retirement, Retirer
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.pipeline.runner import PipelineRunner
from gitops_rollout.report.printed_commands import complete_text
from gitops_rollout.source.retired_owners import RetirementRecord, read_record

_MESSAGE = """Record the hand-over to gitops-rollout

A rebuilt cluster starts the output instead of the workloads' old owners.
Those stay in Git, stopped, so that nothing is pruned."""
_DANGER = "a cluster that is rebuilt from Git would not know of the hand-over"


@dataclass(frozen=True, slots=True)
class RetirementResult:
    plan: Retirement = field(default_factory=Retirement)
    is_committed: bool = False
    next_step: str = ""
    record: RetirementRecord = field(default_factory=RetirementRecord)
    """The record before this run."""

    def is_retired(self, name: ObjectName) -> bool:
        recorded = ((entry.kind, entry.namespace, entry.name) for entry in self.record.owners)
        is_new = self.is_committed and name in self.plan.retired
        return is_new or (name.kind, name.namespace, name.name) in recorded

    def to_json(self) -> Object:
        return {
            "owners": [*map(str, self.plan.retired)],
            "files": [*self.plan.files],
            "committed": self.is_committed,
            "next": self.next_step,
            "warnings": [*self.plan.warnings],
        }

    def show(self, cli_options: str) -> None:
        for warning in self.plan.warnings:
            console.show_warning(warning)
        if self.is_committed:
            retired = f", and retires {first_few(self.plan.retired)}" if self.plan.retired else ""
            console.show_message("note", f"a new commit records the hand-over in Git{retired}")
        if self.next_step:
            console.show_message("to do:", complete_text(self.next_step, cli_options))


def retire_owners(
    runner: PipelineRunner, commit: str, survey: Survey, *, commits: bool, pushes: bool
) -> RetirementResult:
    """`commit` is the source's newest. Nothing is retired until the whole hand-over is made."""
    is_active = any(owner.state is OwnerState.ACTIVE for owner in survey.owners)
    if not commit or survey.is_blocked or is_active or not survey.tools.syncers:
        return RetirementResult()
    copy = open_source_copy(runner, commit)
    try:
        record = copy.read_record()
        plan = Retirer(copy.files, runner.pipeline, survey.tools, record).plan(survey.owners)
        if plan.files and not (commits and copy.checkout):
            step = "To record it, run this in a checkout of the source: gitops-rollout adopt --take"
            return RetirementResult(plan, next_step=f"{_DANGER}. {step}")
        if plan.files:
            copy.commit(plan.files, _MESSAGE)
    except Refused as error:
        return RetirementResult(next_step=f"{_DANGER}: {error}. Then run: gitops-rollout adopt --take")
    pushed = read_record(runner.reader.parser.repository, commit) or RetirementRecord()
    push = copy.describe_push() if plan.files or _is_ahead(record, pushed) else ""
    if push and pushes:
        push = "" if copy.push() else f"The commit could not be pushed. {push}"
    step = f"{push}. Until then, {_DANGER}." if push else ""
    return RetirementResult(plan, bool(plan.files), step, record)


def _is_ahead(record: RetirementRecord, pushed: RetirementRecord) -> bool:
    return not ({*record.owners} <= {*pushed.owners} and record.bootstrap.keys() <= pushed.bootstrap.keys())
