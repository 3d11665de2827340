"""Preview and make the hand-over of one pipeline, as `adopt` does."""

import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import NoReturn

import typer

from gitops_rollout.api.errors import Transient
from gitops_rollout.api.pull_request import PullRequestState
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.handlers.adopt import AdoptionOutcome, run_adoption
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.source_delivery import ProposedChange, SourceDelivery
from gitops_rollout.cluster.sync_tools.owners import OwnerState
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.planner.state.model import State

_POLL_SECONDS = 3


@dataclass(slots=True)
class PlannedHandOver:
    preview: AdoptionOutcome
    former_owner: str
    accept: str
    timeout: int
    """The seconds to wait for a merge."""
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
        with open_for_reading(self.where) as runner:
            if SourceDelivery(runner).requires_review:
                return f"{title}, once a pull request has merged any retirement into {pipeline.source.branch}"
        return f"{title}, and push any retirement to {pipeline.source.branch}"

    def run(self) -> str:
        deadline = time.monotonic() + self.timeout
        announced = None
        while proposed := (outcome := self._adopt()).retirement.proposed:
            if proposed != announced:
                message = f"  {proposed.next_step}. Nothing is stopped before that."
                console.out.print(message, markup=False, soft_wrap=True)
            announced = proposed
            self._await_commit(outcome.report.source_commit, proposed, deadline)
        if outcome.is_refused or not (outcome.is_made and outcome.is_done) or outcome.retirement.next_step:
            outcome.show()
            refuse("the hand-over is not finished; see above")
        for warning in outcome.retirement.plan.warnings:
            console.show_warning(warning)
        self.outcome = outcome
        return ""

    def _adopt(self) -> AdoptionOutcome:
        return run_adoption(
            self.where, take=True, former_owner=self.former_owner, accept=self.accept, push=True
        )

    def _await_commit(self, known: str | None, proposed: ProposedChange, deadline: float) -> None:
        """Return once the source has moved on from `known`."""
        ref = f"refs/heads/{self.where.pipeline.source.branch}"
        while time.monotonic() < deadline:
            with suppress(Transient), open_for_reading(self.where) as runner:
                if runner.source.refs(ref).get(ref) != known:
                    return
                if SourceDelivery(runner).read_state(proposed.branch) is PullRequestState.CLOSED:
                    console.show_message("refused", f"{proposed.url} was closed, so nothing was stopped")
                    raise typer.Exit(ExitCode.REFUSED)
            time.sleep(_POLL_SECONDS)
        again = "Then run `gitops-rollout install` again. It continues from here"
        console.show_message("to do:", f"{proposed.next_step}. {again}")
        raise typer.Exit(ExitCode.REFUSED)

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
