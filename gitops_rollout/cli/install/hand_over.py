"""Preview and make the hand-over of one pipeline, as `adopt` does."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NoReturn

import typer

from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.cli.commands.adopt import AdoptionOutcome, run_adoption
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cluster.sync_tools.owners import OwnerState
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.planner.state.model import State


@dataclass(slots=True)
class PlannedHandOver:
    preview: AdoptionOutcome
    former_owner: str
    accept: str
    outcome: AdoptionOutcome | None = None
    """None until `run` has made it."""

    @property
    def where(self) -> SelectedPipeline:
        return self.preview.where

    @property
    def states(self) -> list[State]:
        return [workload.state for workload in self.preview.report.workloads if workload.state]

    @property
    def is_refused(self) -> bool:
        preview = self.preview
        return preview.is_refused or preview.survey.is_blocked or bool(preview.retirement.plan.holds)

    @property
    def has_been_made(self) -> bool:
        """Whether the workloads are published, and both the cluster and Git have their owners stopped."""
        preview = self.preview
        is_published = all(workload.previous_state for workload in preview.report.workloads if workload.state)
        return is_published and preview.is_made and not preview.retirement.next_step

    def describe(self) -> str:
        pipeline = self.where.pipeline
        title = f"Hand over {plural(len(self.states), 'workload')}"
        if len(self.where.settings.pipelines) > 1:
            title += f" of {pipeline.name}"
        owners = [owner.name for owner in self.preview.survey.owners if owner.state is OwnerState.ACTIVE]
        title += f" from {first_few(owners)}" if owners else ""
        return f"{title}, and push any retirement to {pipeline.source.branch}"

    def run(self) -> str:
        outcome = run_adoption(
            self.where, take=True, former_owner=self.former_owner, accept=self.accept, push=True
        )
        if outcome.is_refused or not (outcome.is_made and outcome.is_done) or outcome.retirement.next_step:
            outcome.show()
            refuse("the hand-over is not finished; see above")
        for warning in outcome.retirement.plan.warnings:
            console.show_warning(warning)
        self.outcome = outcome
        return ""

    def list_unfinished(self) -> Iterator[str]:
        """Yield the cause and the remedy for each owner that Git would start again."""
        plan = (self.outcome or self.preview).retirement.plan
        remedies: dict[ObjectName, str] = {name: str(hold).rstrip(".") for name, hold in plan.holds.items()}
        for name, remedy in (remedies | plan.unretired).items():
            yield (
                f"The hand-over is not finished: {name} is stopped only in the cluster, so a commit or a "
                f"rebuilt cluster can start a second copy. {remedy}."
            )


def refuse(cause: str) -> NoReturn:
    console.show_message("refused", f"{cause}. `install` takes --accept and --from too. Then run it again")
    raise typer.Exit(ExitCode.REFUSED)
