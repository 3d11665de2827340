"""Find the workload that a command names in the report of a pass, or explain that there is none."""

from gitops_rollout.api.errors import Refused
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.workload_names import similar_names
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.workloads.registry import workload_ref


def find_workload(report: Report, target: SelectedWorkload) -> WorkloadReport:
    """Return the report of the selected workload. Raises Refused if the pipeline has no such workload."""
    key = target.key
    match = next((workload for workload in report.workloads if workload.key == key), None)
    if match is None:
        similar = similar_names(key.name, (other.key.name for other in report.workloads))
        raise unknown_workload_error(
            target, [workload_ref(other.key) for other in report.workloads if other.key.name in similar]
        )
    return match


def unknown_workload_error(target: SelectedWorkload, same_name: list[str]) -> Refused:
    """Build the error for a workload that the pipeline lacks. `same_name` lists others with such a name."""
    hint = (
        f"is it {' or '.join(same_name)}?"
        if same_name
        else f"see gitops-rollout status{target.selected_pipeline.cli_options}"
    )
    return Refused(f"there is no {workload_ref(target.key)} in this pipeline; {hint}")
