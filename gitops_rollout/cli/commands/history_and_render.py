"""The `history` and `render` commands, which read a workload's recorded revisions from the output branch.

`history` lists the revisions and the audit events. `render` prints complete manifests, either as published or
rebuilt from a recorded revision.
"""

from contextlib import closing
from typing import Annotated

import typer
from rich.markup import escape

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import BadSettings, Refused
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import FormatOption, OutputFormat
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.history import show_history
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.selection import with_workload
from gitops_rollout.planner.controller_profile import select_profile
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.preview.diff.revisions import compare_revisions, require_revision
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.service.history.events import Event, read_events
from gitops_rollout.service.history.output_history import fetch_output_history, read_recorded_workload
from gitops_rollout.service.history.reviews import with_reviews
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kinds_of, workload_ref
from gitops_rollout.workloads.revisions.record import Revision, build_copy


@with_workload
def history(
    aim: SelectedWorkload,
    show: Annotated[str | None, typer.Option("--show", help="Print the spec of this revision")] = None,
    diff: Annotated[
        tuple[str, str] | None, typer.Option("--diff", help="Show the changes from one revision to another")
    ] = None,
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """List the revisions of a workload, newest first, and who did what when.

    `--show`, `--diff`, `render --revision` and `rollback --to` take a revision's number, its name, or a
    unique prefix of its name.
    """
    published = _read_published_state(aim)
    if show is not None:
        shown = require_revision(published, show)
        _print_document(shown.text, form)
        _print_config_maps(aim, shown, form)
        return
    if diff is not None:
        impact = compare_revisions(_workload_kind(aim), published, *diff)
        if form is OutputFormat.JSON:
            compared = {**json_output.key_json(aim.key), "from": diff[0], "to": diff[1]}
            console.show_json({**compared, **json_output.impact_json(impact)})
        else:
            console.out.print(f"[bold]{workload_ref(aim.key)}[/]: {console.verdict_markup(impact.verdict)}")
            console.show_impact(impact)
        return
    rows, audit_events = json_output.history_json(published), _read_events(aim)
    if form is OutputFormat.JSON:
        entries = [event.to_json() for event in audit_events]
        console.show_json({**json_output.key_json(aim.key), "revisions": [*rows], "events": [*entries]})
        return
    show_history(published, audit_events)


_MAX_EVENTS = 30
"""The number of most recent events that `history` lists."""


def _read_events(target: SelectedWorkload) -> list[Event]:
    """Read the workload's recent events, and add their approvers from the forge if there is one."""
    settings, pipeline = target.selected_pipeline.settings, target.selected_pipeline.pipeline
    with open_for_reading(target.selected_pipeline) as runner, console.spinner("Reading the history"):
        output_history = fetch_output_history(runner)
        recent = (
            list(read_events(output_history, target.key, _MAX_EVENTS)) if output_history is not None else []
        )
    if pipeline.forge is None:
        return recent
    with closing(connect_forge(pipeline.forge, pipeline.output.branch, settings.timeout)) as forge:
        recent, failure = with_reviews(recent, forge)
    if failure:
        console.err.print(escape(f"Approvers are unknown, because the forge cannot be read: {failure}"))
    return recent


@with_workload
def render(
    aim: SelectedWorkload,
    revision: Annotated[
        str | None, typer.Option("--revision", help="A number, revision or unique prefix from `history`")
    ] = None,
    ordinal: Annotated[
        int | None, typer.Option("--ordinal", min=0, help="Print the spec that would re-create this ordinal")
    ] = None,
    component: Annotated[
        str | None, typer.Option("--role", help="Role of the ordinal, under RoleRollingUpdate")
    ] = None,
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """Print a workload as it is published now, or with the pods of a recorded revision.

    Without a revision, it prints the workload with its routes and pools from the output branch, ready for
    kubectl. With one, it uses that revision's whole template: scheduler, plugins, entry and worker layout. A
    role that exists only in that revision gets one replica; a role that exists only in today's spec is left
    out.
    """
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
        status_command = f"gitops-rollout status{target.selected_pipeline.cli_options}"
        raise Refused(f"{workload_ref(target.key)} is not published; to list the workloads: {status_command}")
    return published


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
