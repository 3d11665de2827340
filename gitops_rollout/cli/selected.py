"""The pipeline and the workload that a command acts on. `selection` builds them from the options."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from gitops_rollout.api.settings.settings import Pipeline, Settings
    from gitops_rollout.api.workload import WorkloadKey
    from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
    from gitops_rollout.reconcile.report.workload_status import Tense


@dataclass(frozen=True, slots=True)
class SelectedPipeline:
    """The pipeline that a command acts on, with the settings that it belongs to."""

    settings: Settings
    pipeline: Pipeline
    cli_options: str = ""
    """The options that select this pipeline again, to append to suggested commands.

    Either empty or starting with a space.
    """
    uses_user_token: bool = False
    """Whether a user's own token has replaced the service's credentials."""

    def formatter(self, tense: "Tense") -> "StatusFormatter":
        # Imported lazily: commands that only read files do not load the planner.
        from gitops_rollout.reconcile.report.status_formatter import StatusFormatter  # noqa: PLC0415

        return StatusFormatter(tense, self.cli_options, has_cluster=self.pipeline.cluster is not None)


@dataclass(frozen=True, slots=True)
class SelectedWorkload:
    """The workload that a command acts on, and its pipeline."""

    selected_pipeline: SelectedPipeline
    key: WorkloadKey
