"""The Git side of `adopt --take`: the commit that keeps the stopped owners out of a rebuilt cluster."""

import time
from dataclasses import dataclass, field, replace

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.source_commit import SourceCopy, open_source_copy, read_pushed
from gitops_rollout.cli.source_delivery import ProposedChange, SourceDelivery
from gitops_rollout.cluster.sync_tools.hand_over import HandOver, Survey
from gitops_rollout.cluster.sync_tools.owners import Obstacle, OwnerState, with_obstacles
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS, tool_object
from gitops_rollout.infra.git.user_checkout import list_uncommitted
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.reconcile.report.printed_commands import complete_text
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.setup.retirement.retiring import Retirement, Retirer
from gitops_rollout.source.retired_owners import RECORD_FILE, RetirementRecord, read_record

_MESSAGE = """Record the hand-over to gitops-rollout

A rebuilt cluster starts the output instead of the workloads' old owners.
Those stay in Git, stopped, so that nothing is pruned."""
_DANGER = "a cluster that is rebuilt from Git would not know of the hand-over"
_ROUNDS = 60
_ROUND_SECONDS = 1.0


@dataclass(frozen=True, slots=True)
class RetirementResult:
    plan: Retirement = field(default_factory=Retirement)
    is_committed: bool = False
    next_step: str = ""
    record: RetirementRecord = field(default_factory=RetirementRecord)
    """The record before this run."""
    has_checkout: bool = False
    is_unfinished: bool = False
    """Whether Git would still start an owner, and not only because the user has yet to push."""
    proposed: ProposedChange | None = None
    """The commit, while it waits for its merge. Nothing was stopped."""

    @property
    def retired(self) -> set[ObjectName]:
        recorded = (entry for entry in self.record.owners if entry.kind in API_VERSIONS)
        names = {tool_object(entry.kind, entry.namespace, entry.name) for entry in recorded}
        return names.union(self.plan.retired if self.is_committed else ())

    @property
    def is_undelivered(self) -> bool:
        """Whether the source lacks a commit without which no owner should be stopped."""
        return self.is_unfinished and bool(self.next_step)

    def after(self, first: RetirementResult) -> RetirementResult:
        """Include the commit that the same run has made before."""
        if self.is_committed or not first.is_committed:
            return self
        return replace(self, plan=first.plan, is_committed=True)

    def is_retired(self, name: ObjectName) -> bool:
        return name in self.retired

    def to_json(self) -> Object:
        return {
            "owners": [*map(str, self.plan.retired)],
            "files": [*self.plan.files],
            "committed": self.is_committed,
            "next": self.next_step,
            "pullRequest": self.proposed.url if self.proposed else "",
            "warnings": [*self.plan.warnings],
            "finished": not (self.is_unfinished or self.plan.holds or self.plan.unretired or self.next_step),
        }

    def show(self, cli_options: str) -> None:
        for warning in self.plan.warnings:
            console.show_warning(warning)
        for hold in self.plan.holds.values():
            console.show_message("to do:", f"{hold} To go on without that, add: --accept {hold.id}")
        if self.is_committed:
            retired = f", and retires {first_few(self.plan.retired)}" if self.plan.retired else ""
            console.show_message("note", f"a new commit records the hand-over in Git{retired}")
        if self.next_step:
            console.show_message("to do:", complete_text(self.next_step, cli_options))


@dataclass(frozen=True)
class Retiring:
    """The Git side of one run of `adopt`."""

    runner: PipelineRunner
    commit: str
    """The source's newest."""
    accepted: frozenset[str] = frozenset()
    commits: bool = False
    pushes: bool = False

    def preview(self, survey: Survey) -> RetirementResult:
        """Return the result that a hand-over would have, so that its holds are known before it begins."""
        if not survey.owners:
            return RetirementResult()
        return replace(self, commits=False, pushes=False).run(_as_if_stopped(survey))

    def retire_first(self, survey: Survey) -> RetirementResult:
        """Bring the commit into the source while the owners still run, so that a refusal stops nothing."""
        return self.run(_as_if_stopped(survey))

    def await_skipping(self, hand_over: HandOver, survey: Survey, result: RetirementResult) -> Survey:
        """After `retire_first`, wait until Argo CD ignores the owners that no sync window can stop."""
        if result.next_step:
            raise Refused(f"the hand-over was not made. {result.next_step}")
        hand_over.skip_retired(survey, result.retired)
        for _ in range(_ROUNDS):
            if not (survey := hand_over.survey()).is_blocked:
                return survey
            time.sleep(_ROUND_SECONDS)
        raise Refused("Git now retires the old owners. Let their parent sync that commit, and run this again")

    def run(self, survey: Survey) -> RetirementResult:
        """Nothing is retired until the whole hand-over is made."""
        is_active = any(owner.state is OwnerState.ACTIVE for owner in survey.owners)
        if not self.commit or survey.is_blocked or is_active or not survey.tools.syncers:
            return RetirementResult()
        runner = self.runner
        copy = open_source_copy(runner, self.commit)
        pushed = read_record(runner.reader.parser.repository, self.commit) or RetirementRecord()
        try:
            record = copy.read_record()
            if self.pushes and _is_ahead(pushed, record) and not _is_ahead(record, pushed):
                # The checkout could not follow the merge, and must not propose the same change again.
                copy, record = SourceCopy(read_pushed(runner, self.commit), None, copy.branch), pushed
            plan = Retirer(copy.files, runner.pipeline, survey.tools, record, self.accepted).plan(
                survey.owners
            )
            result = RetirementResult(plan, record=record, has_checkout=copy.checkout is not None)
            if plan.files and not (self.commits and copy.checkout):
                step = "To record it, run this in a checkout of the source: gitops-rollout adopt --take"
                return replace(result, next_step=f"{_DANGER}. {step}", is_unfinished=bool(plan.retired))
            if plan.files:
                copy.commit(plan.files, _MESSAGE)
            elif copy.checkout and list_uncommitted(copy.checkout.root, [RECORD_FILE]):
                raise Refused(f"{RECORD_FILE} is not committed. Commit it, with the files that it names")
        except Refused as error:
            step = f"{_DANGER}: {error}. Then run: gitops-rollout adopt --take"
            return RetirementResult(next_step=step, is_unfinished=True)
        result = replace(result, is_committed=bool(plan.files), is_unfinished=bool(plan.holds))
        return self._deliver(copy, result) if plan.files or _is_ahead(record, pushed) else result

    def _deliver(self, copy: SourceCopy, result: RetirementResult) -> RetirementResult:
        delivery = SourceDelivery(self.runner)
        if not self.pushes or copy.checkout is None or copy.checkout.is_source:
            push = delivery.describe_push(copy, "gitops-rollout adopt --take --push")
            step = f"{push}. Until then, {_DANGER}." if push else ""
            return replace(
                result, next_step=step, is_unfinished=result.is_unfinished or bool(push and self.pushes)
            )
        if (proposed := delivery.deliver(copy.checkout, _MESSAGE, is_new=result.is_committed)) is None:
            return result
        step = f"{proposed.next_step}. Then run: gitops-rollout adopt --take --push"
        return replace(result, is_committed=False, next_step=step, is_unfinished=True, proposed=proposed)


def with_retirement(survey: Survey, preview: RetirementResult, *, may_push: bool) -> Survey:
    """Hold the active owners that Git would start again, and clear the way for those that it can stop."""
    stoppable = {*preview.plan.retired, *preview.retired} if may_push and preview.has_checkout else set()
    owners = []
    for owner in survey.owners:
        obstacles = [
            each
            for each in owner.obstacles
            if each is not Obstacle.WINDOWS_DECLARED or owner.name not in stoppable
        ]
        holds = owner.holds
        # A shared owner that keeps running needs no retirement.
        is_stopping = owner.state is OwnerState.ACTIVE and Obstacle.SHARED not in obstacles
        if is_stopping and owner.name in preview.plan.holds:
            holds += (preview.plan.holds[owner.name],)
            obstacles.append(Obstacle.HELD)
        owners.append(with_obstacles(replace(owner, holds=holds), obstacles))
    return replace(survey, owners=tuple(owners))


def _as_if_stopped(survey: Survey) -> Survey:
    owners = (
        replace(
            owner,
            obstacle=None,
            state=OwnerState.STOPPED if owner.state is OwnerState.ACTIVE else owner.state,
        )
        for owner in survey.owners
    )
    return replace(survey, owners=tuple(owners))


def _is_ahead(record: RetirementRecord, pushed: RetirementRecord) -> bool:
    return not ({*record.owners} <= {*pushed.owners} and record.bootstrap.keys() <= pushed.bootstrap.keys())
