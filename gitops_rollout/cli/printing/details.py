"""Print one workload in detail: health, steps, change, revisions, checks, and the commands that apply."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import timedelta

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.targets import describe_targets
from gitops_rollout.api.text.wording import plural
from gitops_rollout.cli.printing.console import show_impact
from gitops_rollout.cli.printing.layout import (
    HEALTH_MARKS,
    cut,
    cut_middle,
    plain,
    show_command,
    show_field,
    show_line,
    width,
)
from gitops_rollout.output.gates.text.downtime_notice import begins_downtime
from gitops_rollout.output.gates.text.external_checks_section import report_command
from gitops_rollout.output.gates.text.pod_impact import describe_scaling
from gitops_rollout.output.gates.text.step_phrases import format_pods_and_gpus
from gitops_rollout.output.render.diff_text import change_lines
from gitops_rollout.planner.state.facts import Answer, ContainerOutput, ObservedPod, PodState
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.report.check_rows import CheckResult
from gitops_rollout.reconcile.report.conditions import inspection_command
from gitops_rollout.reconcile.report.health import format_span
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import Health, Reason
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense, Waiting, may_end_early
from gitops_rollout.reconcile.report.workload_view import StepState, WorkloadView, split_image
from gitops_rollout.workloads.registry import workload_ref

_STEP_MARKS = {
    StepState.DONE: "✔",
    StepState.CURRENT: "◐",
    StepState.WAITING: "●",
    StepState.STOPPED: "✖",
    StepState.UPCOMING: "○",
}
_CHECK_HEALTH = {
    CheckResult.FAILED: Health.FAILED,
    CheckResult.NO_DATA: Health.WARNING,
    CheckResult.PENDING: Health.PROGRESSING,
    CheckResult.PASSED: Health.HEALTHY,
}
_PURPOSES = {
    "gate approve": "To approve",
    "gate retry": "To try this revision again",
    "resume": "To follow the source again",
    "once": "To run the pass now",
}
"""The heading for a suggested command, by its subcommand."""
_POD_HEALTH = {
    PodState.FAILING: Health.FAILED,
    PodState.STARTING: Health.PROGRESSING,
    PodState.TERMINATING: Health.PAUSED,
}
"""The states of pods that do not serve, in the order in which they are listed."""
_MAX_OUTPUT_LINES = 8
_MAX_PODS = 5
_MAX_CHANGED_LINES = 6
_NOTABLE_WAIT = timedelta(minutes=2)


@dataclass(frozen=True, slots=True)
class Details:
    """Prints the parts of one workload's status."""

    report: WorkloadReport
    view: WorkloadView
    formatter: StatusFormatter

    def show_all(self, pipeline: str, *, long: bool) -> None:
        """Print the health and the next action first, then the details, and last the name of the state."""
        self.show_heading(pipeline)
        self._show_health()
        self.show_next()
        show_line("")
        self._show_progress(explain=long)
        if long and self.report.change_summary and self.formatter.tense is not Tense.IS:
            show_field("Commit", self.report.shown_change)
        if long and (impact := self.report.impact) is not None:
            # The workload's notes follow on standard error.
            warnings = tuple(warning for warning in impact.warnings if warning not in self.report.notes)
            show_impact(replace(impact, warnings=warnings), plain)
        else:
            self.show_changed_values()
        self.show_revisions()
        self.show_pods(show_all=long)
        self.show_checks()
        show_field("State", self.view.status.reason, "dim")

    def show_heading(self, pipeline: str) -> None:
        name, key = workload_ref(self.view.key).partition(" ")[0], self.view.key
        parts = [name, f"namespace {key.namespace}", *([f"pipeline {pipeline}"] if pipeline else [])]
        heading = "   ".join(parts)
        for line in [heading] if len(heading) <= width() else parts:
            show_line(line, "bold")

    def show_summary(self) -> None:
        """Print health, position and change."""
        self._show_health()
        self._show_progress(explain=False)
        if self.view.status.reason != Reason.STABLE:
            show_field("State", self.view.status.reason, "dim")

    def _show_health(self) -> None:
        view, cause = self.view, self.view.cause_at(self.formatter.now)
        mark, colour = HEALTH_MARKS[view.health]
        headline = f"{cause[0].upper()}{cause[1:]}"
        if view.health is not Health.HEALTHY and not headline.startswith(view.health.label):
            headline = f"{view.health.label}. {headline}"
        show_field("Status", f"{mark} {headline}", colour)
        for doubt in self.report.doubts:
            if doubt.code == "CHECK_INCONCLUSIVE":
                show_field("Cause", doubt.message)
        if view.room is not None:
            show_field("Room", f"{view.room.shortage}: {view.room.message}")
            if view.status.reason != Reason.WAITING_FOR_ROOM:  # otherwise, `Next` has the remedy
                show_field("Remedy", view.room.remedy)

    def _show_progress(self, *, explain: bool) -> None:
        view = self.view
        is_unclear = self.report.unproven or view.status.reason in (Reason.REFUSED, Reason.BLOCKED)
        is_explained = view.status.reason == Reason.WAITING_FOR_ROOM or view.health is Health.NEEDS_APPROVAL
        if explain or (is_unclear and not is_explained):
            show_field("Detail", view.status.message)
        if view.position is not None:
            steps = "   ".join(f"{_STEP_MARKS[step.state]} {step.label}" for step in view.position.steps)
            show_field("Steps", f"{steps}   (step {view.position.number} of {len(view.position.steps)})")
        if view.change is not None:
            subject = f'"{view.change.subject}" ' if view.change.subject else ""
            commit = f"   {subject}({view.change.commit[:7]})" if view.change.commit else ""
            show_field("Change", f"{view.change.summary}{commit}")
        elif view.revisions:
            images = dict.fromkeys(" ".join(split_image(image)) for image in view.revisions[0].images)
            show_field("Images", ", ".join(images))
        if cost := describe_cost(self.report):
            show_field("", f"The whole rollout {cost}.")

    def show_changed_values(self) -> None:
        """Print the first few changed values. Images are left out, because the summary has them."""
        changes = self.report.impact.changes if self.report.impact is not None else ()
        lines = [
            line for change in changes if not change.path.endswith("/image") for line in change_lines(change)
        ]
        for line in lines[:_MAX_CHANGED_LINES]:
            show_line(cut(f"  {line}", width()))
        if lines[_MAX_CHANGED_LINES:]:
            show_line(f"  … and {len(lines) - _MAX_CHANGED_LINES} more lines; --verbose shows all", "dim")

    def show_revisions(self) -> None:
        """Print the objects, pods, GPUs and traffic of each revision, and anything wrong in the cluster."""
        rows = self.view.revisions
        if not rows:
            return
        cells = [_revision_cells(row) for row in rows]
        columns = [name for name in cells[0] if any(row[name] for row in cells)]
        widths = {name: max(len(name), *(len(row[name]) for row in cells)) for name in columns}
        excess = sum(widths.values()) + 2 * (len(columns) - 1) - width()
        widths["OBJECT"] = max(12, widths["OBJECT"] - excess) if excess > 0 else widths["OBJECT"]
        show_line("")
        for row in ({name: name for name in columns}, *cells):
            show_line(
                "  ".join(
                    cut_middle(row[name], widths[name]).ljust(widths[name]) for name in columns
                ).rstrip()
            )
        show_line("")
        for label, text, style in self._cluster_fields():
            show_field(label, text, style)

    def _cluster_fields(self) -> Iterator[tuple[str, str, str]]:
        report, sync = self.report, self.report.sync_status
        for index, row in enumerate(row for row in self.view.revisions if len(row.components) > 1):
            counts = (
                part if row.ready_pods is not None else f"{part.name} {part.desired}"
                for part in row.components
            )
            yield "" if index else "Scale", f"{row.role} replicas: {', '.join(map(str, counts))}", ""
        if self.formatter.has_cluster is False:
            yield "Pods", "Readiness is unknown, because no cluster is configured.", ""
        elif report.seen.read_error:
            yield "Pods", f"Readiness is unknown: {report.seen.read_error}", "yellow"
        if sync is not None and sync.message != report.seen.read_error:
            yield "Cluster", sync.message, "" if sync.answer is Answer.YES else "yellow"
        state = report.state
        if state is None or (route := routing.published_route(state)) is None:
            for index, line in enumerate(
                describe_targets(self.view.targets)
                if state and not (state.routed and state.routed.pools)
                else ()
            ):
                yield "" if index else "Targets", line, ""
            return
        if route.services:
            yield "Route", f"Service {', '.join(route.services)}: traffic follows the ready replicas", ""
        if any(row.header for row in self.view.revisions):
            yield "Header", f"{route.header.name}: {route.header.value} reaches the candidate", ""
        if state.routed and state.routed.stage == "beside":
            yield "Route", f"Your route {route.replaces} may keep the traffic while it exists.", "yellow"

    def show_pods(self, *, show_all: bool = False) -> None:
        """Print the pods that do not serve, each with the command that shows why."""
        observed = self.report.seen.observed_pods or ()
        pods = [pod for state in _POD_HEALTH for pod in observed if pod.state is state]
        listed = pods if show_all else pods[:_MAX_PODS]
        for index, pod in enumerate(listed):
            mark, colour = HEALTH_MARKS[_POD_HEALTH[pod.state]]
            show_field("" if index else "Pods", f"{mark} {self._describe_pod(pod)}", colour)
            if pod.command:
                show_field("", f"  {pod.command}", "bold")
        if len(pods) > len(listed):
            show_field("", f"… and {len(pods) - len(listed)} more; --verbose shows all", "dim")
        state = self.view.state
        if output := self.report.seen.container_output:
            _show_output(output, show_all=show_all)
        elif state is not None and state.candidate is None and state.rejected and state.rejected.unhealthy:
            show_field("Logs", "The failed containers are gone. Look on the dashboard, or in your log store.")

    def _describe_pod(self, pod: ObservedPod) -> str:
        roles = " and ".join(row.role for row in self.view.revisions if row.id in pod.revisions)
        name = f"{pod.name} ({roles})" if roles else pod.name
        restarts = f", {plural(pod.restarts, 'restart')}" if pod.restarts else ""
        crash = f"; {pod.crash}" if pod.crash else ""
        error = f"; {pod.start_error.message}" if pod.start_error and pod.start_error.message else ""
        return f"{name}: {pod.reason or pod.state}{restarts}{crash}{error}"

    def show_checks(self) -> None:
        samples = {check.name: check.samples for check in self.report.external_checks}
        for index, check in enumerate(self.view.checks):
            mark, colour = HEALTH_MARKS[_CHECK_HEALTH[check.result]]
            effect = "rolls back on failure" if check.aborts else "holds on failure"
            text = f"{mark} {check.name} {check.result}: {check.detail} ({effect})"
            show_field("" if index else "Checks", text, colour)
            for sample in samples.get(check.name, ()):
                show_field("", sample, "dim")

    def show_next(self) -> None:
        """Print the next action, and the commands that apply now. The abort command comes last."""
        waiting = self.view.status.waiting
        if self.view.pull_request:
            show_field("Review", self.view.pull_request)
        if (due := self.report.due) is not None:
            for step in due.steps:
                show_command(step.purpose, step.command)
            show_field("Next", f"{due.advice}.")
            return
        if waiting is not None:
            show_field("Next", self._describe_next(waiting))
        for purpose, command in dict(self._commands()).items():
            show_command(purpose, command)

    def _describe_next(self, waiting: Waiting) -> str:
        report = self.report
        if self.view.status.reason == Reason.SOAKING:
            outcome = "it continues automatically" if report.follows else "the next gate opens"
            early = ", or once its checks have enough evidence" if may_end_early(report.state) else ""
            return f"After the soak{early}, {outcome}."
        age = self.formatter.now - parse_timestamp(waiting.since) if waiting.since else timedelta()
        what = waiting.what
        if report.hold is not None and self.view.status.reason == Reason.CLOSED:
            what = "a free slot (maxConcurrent)" if report.hold.kind is HoldKind.QUEUE else what
        elif report.gate is not None:  # The status line already describes the gate.
            what = what.replace(f"gate {report.gate.step}", "approval" if report.gate_branch else "a gate", 1)
        sentence = f"Waiting for {what}{f' ({format_span(age)} so far)' * (age >= _NOTABLE_WAIT)}."
        if self.view.pull_request and self.view.pull_request in waiting.how:
            return f"{sentence} Merge the pull request."
        if waiting.how and not waiting.how.startswith(("kubectl ", "gitops-rollout ")):
            return f"{sentence} {waiting.how[0].upper()}{waiting.how[1:]}."
        if self.view.health is Health.FAILED and report.can_abort:
            return f"{sentence} If the candidate is at fault, abort or commit a fix."
        return sentence

    def _commands(self) -> Iterator[tuple[str, str]]:
        waiting, state = self.view.status.waiting, self.report.state
        target = f"{workload_ref(self.view.key)}{self.formatter.pipeline_options}"
        if inspect := inspection_command(self.report):
            yield "To investigate", inspect
        for verb, purpose in _PURPOSES.items():
            if waiting is not None and waiting.command.startswith(f"gitops-rollout {verb}"):
                yield purpose, waiting.command
        for check in self.report.awaited_checks:
            for result in () if check.is_running else ("pass", "fail"):
                yield f"To {result} {check.name}", report_command(check, target, result)
        pods_fail = any(pod.state is PodState.FAILING for pod in self.report.seen.observed_pods or ())
        if self.report.can_abort:
            yield "To abort", f"gitops-rollout abort {target}"
        elif state is not None and state.candidate is None and state.stables and pods_fail:
            yield "To return to the previous revision", f"gitops-rollout rollback {target}"


def describe_cost(report: WorkloadReport) -> str:
    """Describe the pods that the new revision affects, such as `replaces 4 pods with 4 GPUs`."""
    components = report.impact.components if report.impact is not None else ()
    affected = [part for part in components if part.verdict in (Verdict.RESTART, Verdict.TOPOLOGY)]
    pods, gpus = sum(abs(part.pods) for part in affected), sum(abs(part.gpus) for part in affected)
    verb = "replaces" if all(part.verdict is Verdict.RESTART for part in affected) else "changes"
    if report.state is not None and report.gate is not None and begins_downtime(report.state, report.gate):
        verb = f"stops stable first, with downtime while the model loads, and {verb}"
    scaling = describe_scaling(report.impact) if report.impact and not report.impact.surge else ""
    return f"{verb} {format_pods_and_gpus(pods, gpus)}{scaling}" if pods else ""


def _revision_cells(row: RevisionRow) -> dict[str, str]:
    pods = "?" if row.pods is None else row.pods
    traffic = _describe_traffic(row.traffic, header=row.header)
    if row.is_traffic_unsynced:
        traffic = f"{_describe_traffic(row.live_traffic, header=row.live_header)} live, {traffic} published"
    return {
        "": row.role,
        "REVISION": row.id,
        "OBJECT": row.object,
        "READY": f"{'?' if row.ready_pods is None else row.ready_pods}/{pods}",
        "GPUS": "?" if row.gpus is None else str(row.gpus),
        "TRAFFIC": traffic,
    }


def _describe_traffic(weight: int | None, *, header: bool) -> str:
    if weight is None:
        return ""
    return f"{weight}% + header" if header else f"{weight}%"


def _show_output(output: ContainerOutput, *, show_all: bool) -> None:
    show_field("Output", f"of container {output.container} in {output.pod}, before it failed:")
    for lines in (output.log, output.message):
        if len(lines) > _MAX_OUTPUT_LINES and not show_all:
            show_field("", f"… {len(lines) - _MAX_OUTPUT_LINES} earlier lines; --verbose shows all", "dim")
        for line in lines if show_all else lines[-_MAX_OUTPUT_LINES:]:
            show_field("", f"> {line}")
