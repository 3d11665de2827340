"""The `history` and `render` commands, which read a workload's recorded revisions from the output branch.

`history` lists the revisions and the audit log. `render` prints complete manifests, either as published or
rebuilt from a recorded revision.
"""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime

import typer

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import BadSettings, Refused, RolloutError
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cli.audit_log import AuditLog, AuditQuery, read_audit_events
from gitops_rollout.cli.commands.history_and_render import HistoryOptions
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import OutputFormat, parsing_option
from gitops_rollout.cli.pipeline_search import find_one
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.each_pipeline import show_pipeline_error
from gitops_rollout.cli.printing.history import describe_end, show_audit_log, show_revisions
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.planner.controller_profile import select_profile
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.preview.diff.revisions import compare_revisions, require_revision
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.service.history.output_history import (
    fetch_output_history,
    list_deleted_workloads,
    read_recorded_workload,
)
from gitops_rollout.service.history.revisions import list_revisions
from gitops_rollout.service.history.since import DEFAULT_LIMIT, parse_since
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kinds_of, workload_ref
from gitops_rollout.workloads.revisions.record import Revision, build_copy


def history(where: Sequence[SelectedPipeline], options: HistoryOptions) -> None:
    query = _build_query(options)
    if options.workload is None:
        _show_all_workloads(where, query, options.form)
        return
    aim = find_one(where, options.workload, options.namespace, or_deleted=True)
    if options.show is not None:
        shown = require_revision(_read_last_state(aim)[0], options.show)
        _print_document(shown.text, options.form)
        _print_config_maps(aim, shown, options.form)
    elif options.diff is not None:
        _show_comparison(aim, options.diff, options.form)
    else:
        _show_workload(aim, replace(query, namespace=aim.key.namespace, name=aim.key.name), options.form)


def _build_query(options: HistoryOptions) -> AuditQuery:
    """Raises BadSettings for options that would have no effect."""
    if options.show is not None or options.diff is not None:
        if options.workload is None:
            raise BadSettings("--show and --diff need a workload, as in: history chat --show 2")
        if options.since is not None or options.limit is not None or None not in (options.show, options.diff):
            raise BadSettings("--show and --diff list no events: use one of them, without --since or --limit")
    with parsing_option("--since"):
        since = None if options.since is None else parse_since(options.since, datetime.now(UTC))
    limit = DEFAULT_LIMIT if options.limit is None and since is None else options.limit or None
    return AuditQuery(options.namespace or "", "", since, limit, with_routine=options.verbose)


def _show_all_workloads(where: Sequence[SelectedPipeline], query: AuditQuery, form: OutputFormat) -> None:
    """A pipeline that cannot be read does not hide the others."""
    found, errors = {}, {}
    for selected in where:
        try:
            found[selected.pipeline.name] = read_audit_events(selected, query)
        except RolloutError as error:
            if len(where) == 1:
                raise
            errors[selected.pipeline.name] = error
    if found:
        _print_log(AuditLog.merge(found, query.limit), query, form, {}, names_pipelines=len(where) > 1)
    for name, failure in errors.items():
        show_pipeline_error(name, failure)
    if errors:
        console.show_message("error:", f"the events of {', '.join(errors)} are missing")
        raise typer.Exit(ExitCode.FAILED)


def _show_workload(aim: SelectedWorkload, query: AuditQuery, form: OutputFormat) -> None:
    found = read_audit_events(aim.selected_pipeline, query)
    log = AuditLog.merge({aim.selected_pipeline.pipeline.name: found}, query.limit)
    try:
        published, is_deleted = _read_last_state(aim)
    except Refused:
        if found.events and form is OutputFormat.TEXT:  # they show who has damaged its record
            show_audit_log(log, query, names_pipelines=False)
        raise
    rows = list_revisions(published, found.events)
    if form is OutputFormat.TEXT:
        show_revisions(rows, published.history, is_deleted=is_deleted)
    _print_log(
        log, query, form, {**json_output.key_json(aim.key), "deleted": is_deleted, "revisions": [*rows]}
    )


def _print_log(
    log: AuditLog, query: AuditQuery, form: OutputFormat, head: Object, *, names_pipelines: bool = False
) -> None:
    if form is OutputFormat.TEXT:
        show_audit_log(log, query, names_pipelines=names_pipelines)
        return
    events: list[Json] = [{"pipeline": pipeline, **event.to_json()} for pipeline, event in log.entries]
    console.show_json({**head, "events": events, "olderEvents": log.has_older})
    if log.has_older:
        console.show_message("note", describe_end(log, query))


def _show_comparison(aim: SelectedWorkload, revisions: tuple[str, str], form: OutputFormat) -> None:
    impact = compare_revisions(_workload_kind(aim), _read_last_state(aim)[0], *revisions)
    if form is OutputFormat.JSON:
        compared = {**json_output.key_json(aim.key), "from": revisions[0], "to": revisions[1]}
        console.show_json({**compared, **json_output.impact_json(impact)})
    else:
        console.out.print(f"[bold]{workload_ref(aim.key)}[/]: {console.verdict_markup(impact.verdict)}")
        console.show_impact(impact)


def _read_last_state(aim: SelectedWorkload) -> tuple[PublishedState, bool]:
    """Return the workload's last published state, and whether it has been deleted since."""
    with open_for_reading(aim.selected_pipeline) as runner:
        if (current := fetch_output_history(runner)) is not None:
            deleted = list_deleted_workloads(current.output, current.root, current.head, aim.key.name)
            last = replace(current, head=deleted.get(aim.key, current.head))
            if (published := read_recorded_workload(last, aim.key)) is not None:
                return published, aim.key in deleted
    raise _unpublished_error(aim)


def render(
    aim: SelectedWorkload,
    *,
    revision: str | None,
    ordinal: int | None,
    component: str | None,
    form: OutputFormat,
) -> None:
    if revision is not None and ordinal is not None:
        raise BadSettings("name one of --revision and --ordinal, or neither")
    published = _read_published_state(aim)
    if revision is None and ordinal is None:
        _print_manifests(_published_manifests(published), form)
        return
    state = published.file.state
    # Use the controller behaviour (profile) under which a running rollout began, and the variant of the kind
    # that implements the workload's strategy (`under`).
    kind = select_profile(_workload_kind(aim), published).under(state.strategy)
    name = (
        revision if revision is not None else _revision_of_ordinal(kind, published, ordinal or 0, component)
    )
    selected = require_revision(published, name)
    controls = strategy_of(kind).controls_to_render(kind, state)
    # For `--ordinal`, show what Kthena would really create: most versions combine the ordinal's revision with
    # the plugins of the published object.
    spec_text = selected.text
    if revision is None:
        spec_text = kind.recreated_text(spec_text, published.history[_published_revision(state)].text)
    # `injection` holds the labels that were added to this revision's pod templates.
    manifest = kind.render(spec_text, controls, selected.injection, None)
    metadata = {**mapping(manifest.get("metadata")), "name": aim.key.name, "namespace": aim.key.namespace}
    _print_document({**manifest, "metadata": metadata}, form)
    _print_config_maps(aim, selected, form)


def _print_config_maps(target: SelectedWorkload, revision: Revision, output_format: OutputFormat) -> None:
    """Continue a YAML stream with the ConfigMap copies of a revision. JSON stays one document."""
    for version in revision.config_maps if output_format is OutputFormat.TEXT else ():
        if version.uses_copy:
            typer.echo(f"---\n{emit(build_copy(target.key, version))}", nl=False)


def _print_manifests(files: list[bytes], output_format: OutputFormat) -> None:
    """Print files as one YAML stream or one JSON List, ready for kubectl."""
    if output_format is OutputFormat.JSON:
        console.show_json(
            {"apiVersion": "v1", "kind": "List", "items": [load_single_or_none(raw) for raw in files]}
        )
    else:
        typer.echo(b"---\n".join(files).decode(), nl=False)


def _published_manifests(published: PublishedState) -> list[bytes]:
    """Return the published manifests of the workload, its ConfigMap copies, its route and its pools."""
    # Only files directly in these folders. That leaves out the ControllerRevisions in capacity/revisions/.
    folders = ("capacity", "capacity/configmaps", "traffic")
    kustomizations = ("capacity/kustomization.yaml", "traffic/kustomization.yaml")
    return [
        raw
        for path, raw in sorted(published.file.files.items())
        if path.endswith(".yaml") and path not in kustomizations and path.rpartition("/")[0] in folders
    ]


def _revision_of_ordinal(kind: Kind, published: PublishedState, ordinal: int, component: str | None) -> str:
    """Return the revision from which Kthena would re-create an ordinal: stable if it is below the
    partition.
    """
    state = published.file.state
    # `reach` has an entry for each part that has ordinals: each role, or `WHOLE` for the whole workload.
    reach = kind.ordinal_scopes(state.accepted.controls)
    if strategy_traits(kind).object_per_revision or not reach:
        raise BadSettings("its ordinals do not map to revisions: name a --revision")
    by_role = kind.by_component(state.accepted.controls)
    if by_role and component is None:
        raise BadSettings("its roles roll on their own: name one with --role")
    counts = kind.counts(state.accepted.controls)
    scope = (component or WHOLE) if by_role else WHOLE
    if scope not in counts:
        raise BadSettings(f"there is no role {component}; roles are {', '.join(sorted(counts))}")
    # With `in_percent`, an autoscaler owns the replica count, so the last ordinal is unknown.
    if not reach[scope].in_percent and ordinal >= counts[scope]:
        raise BadSettings(
            f"there is no ordinal {ordinal}: {counts[scope]} are wanted, from 0 to {counts[scope] - 1}"
        )
    partition = (state.partition or {}).get(scope, 0)
    if partition and not kind.guarantees(state.accepted.controls).can_raise_partition:
        raise BadSettings("this Kthena makes a replaced group past the last ordinal: name a --revision")
    return _published_revision(state) if ordinal >= partition else state.stable


def _published_revision(state: State) -> str:
    """Return the revision from which the published object is rendered. A rollback publishes stable."""
    return state.stable if state.phase is RolloutPhase.ROLLING_BACK else state.candidate or state.stable


def _read_published_state(target: SelectedWorkload) -> PublishedState:
    """Read the workload's state from the output branch. Raises Refused if it is not published."""
    with open_for_reading(target.selected_pipeline) as runner:
        output_history = fetch_output_history(runner)
        published = read_recorded_workload(output_history, target.key) if output_history is not None else None
    if published is None:
        raise _unpublished_error(target)
    return published


def _unpublished_error(target: SelectedWorkload) -> Refused:
    status_command = f"gitops-rollout status{target.selected_pipeline.cli_options}"
    return Refused(f"{workload_ref(target.key)} is not published; to list the workloads: {status_command}")


def _workload_kind(target: SelectedWorkload) -> Kind:
    pipeline = target.selected_pipeline.pipeline
    kinds = {kind.kind: kind for kind in kinds_of(pipeline).values()}
    if target.key.kind not in kinds:
        raise BadSettings(f"{target.key.kind} has an unknown kind")
    return kinds[target.key.kind]


def _print_document(value: Object, output_format: OutputFormat) -> None:
    if output_format is OutputFormat.JSON:
        console.show_json(value)
    else:
        typer.echo(emit(value), nl=False)
