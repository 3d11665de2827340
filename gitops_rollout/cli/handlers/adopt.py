"""The `adopt` command: compare the output with the objects that already run in the cluster.

It is meant for onboarding. It previews the next pass, dry-runs the resulting output against the cluster, and
prints one row per workload, so a team can see that nothing would restart before it lets the service apply
anything. It also names the old owners, the objects of Flux and Argo CD that applied them so far. With
`--take` it hands the objects over from those and, under `apply: true`, publishes the output and makes
identical objects ours. It ends with a commit in the user's checkout that retires the old owners in Git.
"""

import copy
import shlex
import time
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, closing, nullcontext, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import typer
from rich.markup import escape

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.errors import NotReadable, Refused
from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.tables import show_rows
from gitops_rollout.cli.retiring import RetirementResult, Retiring, with_retirement
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.source_delivery import SourceDelivery
from gitops_rollout.cluster.apply.adoption import (
    Adopter,
    Adoption,
    AdoptionEffect,
    plan_adoption,
    workload_folder,
)
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.sync_tools.hand_over import EditableCluster, HandOver, Survey
from gitops_rollout.cluster.sync_tools.holds import OwnerReviewer
from gitops_rollout.cluster.sync_tools.lacking_fields import find_lacking_fields
from gitops_rollout.cluster.sync_tools.live_variables import LiveVariables
from gitops_rollout.cluster.sync_tools.messages import describe_carried, describe_next_step, describe_owner
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState
from gitops_rollout.cluster.sync_tools.self_heal import find_last_retry
from gitops_rollout.output.listing import Output, read_output
from gitops_rollout.output.manifests import manifest_folders, read_manifests
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.reconcile.report.json_output import problems_json
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.printed_commands import complete_text
from gitops_rollout.service.pipeline.connections import SYNC_CLUSTER_CACHE, resolve_repository_url
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from gitops_rollout.source.lint.steps import why_one_step
from gitops_rollout.source.restriction import restriction_of
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref

if TYPE_CHECKING:
    from gitops_rollout.cluster.client.editor import KubernetesEditor

_MAX_OTHERS = 20
_COLUMNS = ("WORKLOAD", "CLUSTER", "REVISION", "STRATEGY", "CONTROLLER", "REPLICAS BY")


def adopt(
    where: SelectedPipeline, *, take: bool, form: OutputFormat, former_owner: str, accept: str, push: bool
) -> None:
    if (former_owner or push) and not take:
        raise typer.BadParameter("it needs --take", param_hint="--from" if former_owner else "--push")
    outcome = run_adoption(where, take=take, former_owner=former_owner, accept=accept, push=push)
    for warning in outcome.unused_options:
        console.show_warning(warning)
    if form is OutputFormat.JSON:
        console.show_json(outcome.to_json())
    else:
        outcome.show()
    if outcome.retirement.proposed:
        console.show_message("note", "the hand-over waits for that merge; this run has stopped nothing")
    elif take and not outcome.is_made:
        level = "warning" if outcome.takes_fields else "refused"
        console.show_message(level, "the hand-over was not made; see above")
    elif take and outcome.retirement.is_unfinished:
        console.show_message(
            "refused", "the hand-over is not finished, because Git does not have it; see above"
        )
    raise typer.Exit(
        ExitCode.REFUSED if outcome.is_refused or (take and not outcome.is_done) else ExitCode.FINE
    )


@dataclass(frozen=True, slots=True)
class AdoptionOutcome:
    where: SelectedPipeline
    report: Report
    survey: Survey
    retirement: RetirementResult
    rows: list[dict[str, str]]
    problems: tuple[Problem, ...]
    would_change: bool
    is_held: bool
    takes_fields: bool
    unused_options: tuple[str, ...]
    """A warning for each name in `--from` and `--accept` that matches nothing."""

    @property
    def is_refused(self) -> bool:
        return self.would_change or self.is_held or self.report.refused or self.report.has_blocked_workload

    @property
    def is_made(self) -> bool:
        """Whether the cluster has no active owner left."""
        is_active = any(owner.state is OwnerState.ACTIVE for owner in self.survey.owners)
        return not (is_active or self.survey.is_blocked)

    @property
    def is_done(self) -> bool:
        return (self.is_made or self.takes_fields) and not self.retirement.is_unfinished

    def to_json(self) -> Object:
        return {
            "workloads": [dict(row) for row in self.rows],
            "owners": [
                _owner_json(owner, self.survey, self.where, self.retirement) for owner in self.survey.owners
            ],
            "errors": problems_json(self.problems),
            "warnings": problems_json(self.report.warnings),
            "retirement": self.retirement.to_json(),
        }

    def show(self) -> None:
        report = self.report
        show_rows([_for_terminal(row) for row in self.rows], _COLUMNS)
        refusals = (
            problem for workload in report.workloads for problem in (*workload.problems, *workload.blocked)
        )
        console.show_problems((*report.problems, *refusals, *self.problems), report.warnings, fold=True)
        _show_owners(self.survey, self.where, self.retirement)
        if self.problems and not self.would_change:
            console.out.print("The output's next sync restores the objects above.")
        else:
            console.out.print(_conclude(would_change=self.would_change, is_held=self.is_held))
        self.retirement.show(self.where.cli_options)


def run_adoption(  # noqa: PLR0915
    where: SelectedPipeline, *, take: bool, former_owner: str = "", accept: str = "", push: bool = False
) -> AdoptionOutcome:
    """Compare the output with the cluster and, with `take`, hand over. The arguments are `adopt`'s."""
    accepted = frozenset(name for name in former_owner.split(",") if "/" in name)
    former_pipeline = "" if accepted else former_owner
    # With Flux or Argo CD as the applier, the objects are only released, and not taken by our field manager.
    takes_fields = take and (where.pipeline.apply or bool(former_pipeline))
    with (
        open_pipeline(where.settings, where.pipeline) as runner,
        console.spinner("Comparing with the cluster"),
        closing(runner.connect_applier()) as cluster,
        open_editor(runner, runner.pipeline.cluster or ClusterSettings(), "cluster") as editor,
        open_sync_editor(runner) as sync_editor,
    ):
        if push:
            SourceDelivery(runner).update_checkout()
        report = (
            _untrack_and_preview(runner, editor, sync_editor) if take else runner.preview(datetime.now(UTC))
        )
        if takes_fields and report.commits and (former_pipeline or _has_rollout(report)):
            raise Refused(
                f"some changes are not published yet; first run: gitops-rollout once{where.cli_options}"
            )
        output = read_output(runner.output, report.output_commit, runner.pipeline.output.root)
        reviewer = _build_reviewer(runner, report, accept, accepted)
        hand_over = HandOver(
            editor, runner.pipeline.output, published_objects(output), accepted, reviewer, sync_editor
        )
        found = hand_over.survey()
        variables = LiveVariables(sync_editor or editor, found, runner.pipeline.output)
        manifests = {name: variables.substitute(value) for name, value in _read_published(output).items()}
        # After a rollout, the output is meant to differ from the source that a returned owner applies.
        has_returned = _has_returned(found, report)
        if not has_returned and (
            lacking := find_lacking_fields(found.owners, manifests, found.lives, cluster)
        ):
            hand_over = replace(hand_over, lacking=lacking)
            found = hand_over.survey()
        retiring = Retiring(runner, report.source_commit, accepted.union(accept.split(",")), take, push)
        if take and reviewer is None and any(owner.syncer for owner in found.owners):
            raise Refused("the source cannot be read, so the old owners cannot be checked against it")
        unused = tuple(_list_unused_options(hand_over, found, retiring))
        survey = with_retirement(found, retiring.preview(found), may_push=push or not take)
        adopter = _build_adopter(runner.pipeline, former_pipeline, variables)
        is_held = any(owner.holds and owner.obstacle for owner in survey.owners)
        is_refused = is_held or report.refused or report.has_blocked_workload
        first = RetirementResult()
        is_possible = take and push and not (is_refused or survey.is_blocked)
        if is_possible and (
            has_returned or not _would_change(plan_adoption(output, cluster, take=False, adopter=adopter))
        ):
            first = retiring.retire_first(survey)
        take = take and not first.is_undelivered
        takes_fields = takes_fields and take and not is_held
        output = _prepare_taking(runner, cluster, report) if takes_fields else output
        by_folder = plan_adoption(output, cluster, take=takes_fields, adopter=adopter)
        would_change = not (retiring.commits and has_returned) and _would_change(by_folder)
        is_refused = is_refused or would_change
        # While the output differs from what runs, a working owner is better than none.
        if take and not (is_refused and any(owner.state is OwnerState.ACTIVE for owner in survey.owners)):
            if found.is_blocked and not survey.is_blocked:
                survey = retiring.await_skipping(hand_over, survey, first)
            survey = hand_over.run(survey)
        retirement = first
        is_stopped = any(owner.state is OwnerState.STOPPED for owner in survey.owners)
        if not first.is_undelivered and (is_stopped or not is_refused):
            retirement = retiring.run(survey).after(first)
        if take:
            hand_over.skip_retired(survey, retirement.retired)
            survey = _outlast_self_heal(hand_over, survey)
        copies = runner.check_old_owners(report, datetime.now(UTC)) if has_returned else None
        rows = [
            _table_row(workload, by_folder.get(workload_folder(workload.key)), runner)
            for workload in report.workloads
        ]
    problems = tuple(
        replace(problem, message=complete_text(variables.mask(problem.message), where.cli_options))
        for adoption in by_folder.values()
        for problem in adoption.problems
    )
    report = replace(report, warnings=(*report.warnings, *(copies.warnings if copies else ())))
    return AdoptionOutcome(
        where, report, survey, retirement, rows, problems, would_change, is_held, takes_fields, unused
    )


def _would_change(by_folder: Mapping[str, Adoption]) -> bool:
    return any(each.effect in (AdoptionEffect.CHANGES, AdoptionEffect.REFUSED) for each in by_folder.values())


def _outlast_self_heal(hand_over: HandOver, survey: Survey) -> Survey:
    """Wait for a stopped owner's last sync, and release what that has marked again."""
    now = datetime.now(UTC)
    due = find_last_retry(survey.owners, now)
    if due is None:
        return survey
    seconds = int((due - now).total_seconds())
    message = f"waiting {format_duration(seconds)}, because Argo CD may self-heal a stopped owner once more"
    console.show_message("note", message)
    time.sleep(seconds)
    destinations = frozenset(owner.syncer.destination for owner in survey.owners if owner.syncer)
    return hand_over.run(hand_over.survey(destinations))


def _has_returned(survey: Survey, preview: Report) -> bool:
    """Return whether an owner applies the source beside an output that has made a rollout."""
    states = (workload.previous_state for workload in preview.workloads)
    has_rolled_out = any(state and (state.stables or state.candidate) for state in states)
    return (
        has_rolled_out
        and survey.is_output_applied
        and any(owner.state is OwnerState.ACTIVE for owner in survey.owners)
    )


def _untrack_and_preview(
    runner: PipelineRunner, editor: EditableCluster, sync_editor: EditableCluster | None
) -> Report:
    """Let Argo CD move the objects that have opted in or out, and preview the pass that follows."""
    preview = runner.preview(datetime.now(UTC))
    output = read_output(runner.output, preview.output_commit, runner.pipeline.output.root)
    published = published_objects(output)
    kinds = {name for name, kind in runner.kinds.items() if kind.needs_opt_in}
    movable = {name: version for name, version in published.items() if name.kind in kinds}
    for workload in preview.workloads:
        if workload.state and workload.state.withdraw and workload.state.withdraw.unlisted:
            key = workload.key
            version = runner.kinds[key.kind].api_versions[0]
            movable[ObjectName(version.rpartition("/")[0], key.kind, key.namespace, key.name)] = version
    hand_over = HandOver(editor, runner.pipeline.output, published, sync_cluster=sync_editor)
    moved = hand_over._untrack_moved(movable) if movable else []
    for name in moved:
        console.show_message("note", f"Argo CD can now move {name} to its new Application")
    return runner.preview(datetime.now(UTC)) if moved else preview


def _has_rollout(preview: Report) -> bool:
    """Return whether publishing could move a rollout, which is left to the service's passes."""
    states = (state for workload in preview.workloads for state in (workload.previous_state, workload.state))
    return any(state and state.candidate for state in states)


def _prepare_taking(runner: PipelineRunner, cluster: Applier, preview: Report) -> Output:
    """Publish the output, and create the namespace of the inventory, if that has not happened yet."""
    namespace = (runner.pipeline.cluster or ClusterSettings()).namespace
    with suppress(NotReadable):  # an account that may not read it may not create it either
        if cluster.live("v1", ObjectName("", "Namespace", "", namespace)) is None:
            cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
    report = runner.publish(datetime.now(UTC)) if preview.commits else preview
    return read_output(runner.output, report.output_commit, runner.pipeline.output.root)


def _build_adopter(pipeline: Pipeline, former_pipeline: str, variables: LiveVariables) -> Adopter:
    resolved = copy.replace(pipeline.output, url=resolve_repository_url(pipeline.output.url))
    return Adopter(
        resolved, restriction_of(pipeline), former_pipeline, dict if pipeline.apply else variables.substitute
    )


def _build_reviewer(
    runner: PipelineRunner, report: Report, accept: str, forced: frozenset[str]
) -> OwnerReviewer | None:
    if not report.source_commit:
        return None
    source = runner.read_source_after(report.output_commit, report.source_commit)
    return OwnerReviewer(runner.pipeline, source, frozenset(filter(None, accept.split(","))), forced)


def _conclude(*, would_change: bool, is_held: bool) -> str:
    if would_change:
        return "Some objects would change or were refused; see above."
    if is_held:
        return "The hand-over would change more than the objects' owner; see above."
    return "No running object would change, and nothing would be removed."


def _list_unused_options(hand_over: HandOver, survey: Survey, retiring: Retiring) -> Iterator[str]:
    for name in sorted(hand_over.accepted - {owner.id for owner in survey.owners}):
        yield f"--from {name} has no effect: it holds no object of the output"
    if (reviewer := hand_over.reviewer) is not None and reviewer.accepted_holds:
        owners = replace(hand_over, reviewer=replace(reviewer, accepted_holds=())).survey().owners
        known = {hold.id for owner in owners for hold in owner.holds}
        known.update(
            hold.id for hold in replace(retiring, accepted=frozenset()).preview(survey).plan.holds.values()
        )
        for name in sorted({*reviewer.accepted_holds} - known):
            yield f"--accept {name} has no effect: there is no such hold"


def open_editor(runner: PipelineRunner, settings: ClusterSettings, cache: str) -> "closing[KubernetesEditor]":
    # Imported lazily: the Kubernetes client is slow to load.
    from gitops_rollout.cluster.client.editor import KubernetesEditor  # noqa: PLC0415

    return closing(KubernetesEditor(settings, runner.pass_cache_file.parent / cache, runner.settings.timeout))


def open_sync_editor(runner: PipelineRunner) -> "AbstractContextManager[KubernetesEditor | None]":
    central = runner.pipeline.separate_sync_cluster
    return open_editor(runner, central, SYNC_CLUSTER_CACHE) if central else nullcontext()


def published_objects(output: Output) -> dict[ObjectName, str]:
    return {name: text(value.get("apiVersion")) for name, value in _read_published(output).items()}


def _read_published(output: Output) -> dict[ObjectName, Object]:
    return {
        manifest.name: manifest.value
        for folder in manifest_folders(output)
        for manifest in read_manifests(output, folder)
        if manifest.value
    }


def kubectl_for(cluster: ClusterSettings | None) -> str:
    """Return the start of a printed kubectl command that reaches this cluster."""
    settings = cluster or ClusterSettings()
    options = {"--kubeconfig": settings.kubeconfig, "--context": settings.context}
    return shlex.join(["kubectl", *(f"{name}={value}" for name, value in options.items() if value)])


def _next_step(owner: OldOwner, survey: Survey, where: SelectedPipeline, retirement: RetirementResult) -> str:
    step = describe_next_step(
        owner,
        is_safe_to_remove=survey.is_safe_to_remove(owner),
        kubectl=kubectl_for(where.pipeline.separate_sync_cluster),
        is_retired=retirement.is_retired(owner.name),
        is_unfinished=owner.name
        in (*retirement.plan.retired, *retirement.plan.holds, *retirement.plan.unretired),
    )
    return complete_text(step, where.cli_options)


def _owner_json(
    owner: OldOwner, survey: Survey, where: SelectedPipeline, retirement: RetirementResult
) -> Object:
    return {
        "kind": owner.name.kind,
        "namespace": owner.name.namespace,
        "name": owner.name.name,
        "state": owner.state.value,
        "safeToRemove": survey.is_safe_to_remove(owner),
        "objects": [*map(str, owner.objects)],
        "otherObjects": [*map(str, owner.others)],
        "next": _next_step(owner, survey, where, retirement),
        "holds": [{"id": hold.id, "message": str(hold)} for hold in owner.holds],
    }


def _show_owners(survey: Survey, where: SelectedPipeline, retirement: RetirementResult) -> None:
    for owner in survey.owners:
        others = (
            f"Its objects outside the output: {first_few(owner.others, _MAX_OTHERS)}." if owner.others else ""
        )
        carried = "" if retirement.is_retired(owner.name) else describe_carried(owner)
        details = filter(None, [others, carried, *_next_step(owner, survey, where, retirement).split("\n")])
        for line in (describe_owner(owner), *(f"  {detail}" for detail in details)):
            printable = "".join(letter if letter.isprintable() else "?" for letter in line)
            console.out.print(escape(printable), soft_wrap=True)


_TERMINAL_WORDS = {
    AdoptionEffect.NEW.value: "would be created",
    "beside each other": "Parallel",
    "in place, by steps": "in place, in steps",
    "what the graph says": "inferred",
}
"""Clearer words for the table. Scripts may match the values of the JSON output, so those do not change."""


def _for_terminal(row: dict[str, str]) -> dict[str, str]:
    return {
        column: _TERMINAL_WORDS.get(value, value).replace("as a whole: ", "all at once: ", 1)
        for column, value in row.items()
    }


def _table_row(report: WorkloadReport, adoption: Adoption | None, runner: PipelineRunner) -> dict[str, str]:
    kind = runner.kinds.get(report.key.kind)
    setting = kind.controller_setting() if kind else None
    managers = adoption.replica_managers if adoption is not None else ()
    return {
        "WORKLOAD": workload_ref(report.key),
        "CLUSTER": adoption.effect.value if adoption is not None else "not published",
        "REVISION": report.state.stable if report.state is not None else "",
        "STRATEGY": escape(_describe_strategy(kind, report.state)),
        "CONTROLLER": str(getattr(runner.pipeline, setting.name) or setting.fallback) if setting else "",
        "REPLICAS BY": escape(sanitize_cluster_text(", ".join(managers))),
    }


def _describe_strategy(kind: Kind | None, state: State | None) -> str:
    """Describe how the workload moves to a new revision, with the reason if it cannot move in steps."""
    if kind is None or state is None:
        return ""
    kind = kind.under(state.strategy)
    if state.strategy is Strategy.RECREATE:
        return Strategy.RECREATE.value
    if strategy_traits(kind).object_per_revision:  # each revision is an object of its own
        return "beside each other"
    one_step_reason = why_one_step(kind, state.accepted.controls)
    return f"as a whole: {one_step_reason}" if one_step_reason else "in place, by steps"
