"""The `export` command: write plain manifests that equal what runs, in order to stop using gitops-rollout."""

import os
import shlex
from collections import Counter
from collections.abc import Mapping
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory

import typer

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.reconcile.report.printed_commands import complete_text
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.setup.export import Export, plan_export

_DO_NOT_EDIT = (
    "the names of workloads and ConfigMap copies: a change restarts pods",
    "the gitops-rollout.io labels of pod templates: a change restarts pods, and Services select them",
    "a missing `replicas`: an autoscaler owns that count, and writing it resets the count",
)


def export(where: SelectedPipeline, folder: Path, form: OutputFormat) -> None:
    with open_pipeline(where.settings, where.pipeline) as runner, console.spinner("Reading the output"):
        result = plan_export(runner)
        if result.obstacles:
            raise Refused("\n  ".join(["nothing is exported:", *result.obstacles]))
        report = runner.preview(datetime.now(UTC))
    if report.commits or report.refused or report.source_error:
        warning = "the source may have changes that the export lacks; see: gitops-rollout plan"
        result.warnings.append(complete_text(warning, where.cli_options))
    if not result.verified:
        command = f"kubectl diff -k {shlex.quote(str(folder))}"
        result.warnings.append(f"the settings name no cluster, so compare the export with it: {command}")
    files = result.render_files()
    _write_new_files(folder, files)
    if form is OutputFormat.JSON:
        console.show_json(_export_json(result, folder, list(files)))
    else:
        _show_export(result, folder, where.cli_options)


def _write_new_files(folder: Path, files: Mapping[str, bytes]) -> None:
    """Write all files or none. A partial export would let a sync prune the objects that it lacks."""
    if taken := [path for path in files if os.path.lexists(folder / path)]:
        raise Refused(f"{folder / taken[0]} exists, and export overwrites nothing; name a new folder")
    target = folder.resolve()
    try:
        # Stage the files on the same file system. A new folder then appears in one step, even after a kill.
        existing = next(path for path in (target, *target.parents) if path.exists())
        with TemporaryDirectory(prefix=".export-", dir=existing) as staging:
            for path, raw in files.items():
                file = Path(staging, target.relative_to(existing), path)
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(raw)
            with ExitStack() as undo:
                _move_contents(Path(staging), existing, undo)
                undo.pop_all()
    except OSError as error:
        raise Refused(f"cannot write {folder}: {error.strerror}; name another folder") from None


def _move_contents(staged: Path, target: Path, undo: ExitStack) -> None:
    """Merge one folder into another. Folders go first, so that a kustomization follows its resources."""
    for entry in sorted(staged.iterdir(), key=Path.is_file):
        destination = target / entry.name
        if destination.is_dir():
            _move_contents(entry, destination, undo)
        else:
            undo.callback(_move_back, destination, entry)
            entry.rename(destination)


def _move_back(destination: Path, entry: Path) -> None:
    if not entry.exists():
        destination.rename(entry)


def _show_export(result: Export, folder: Path, cli_options: str) -> None:
    for warning in result.warnings:
        console.show_warning(warning)
    typer.echo(f"Wrote {len(result.objects)} objects of output commit {result.commit[:7]} to {folder}.")
    if result.verified:
        typer.echo("They were compared with the cluster.")
    typer.echo("Left out: rollout policies and state, and these, which no pod needs:")
    for kind, count in sorted(Counter(name.kind for name in result.left_out).items()):
        typer.echo(f"  {kind}: {count}")
    typer.echo("Do not edit:")
    for rule in _DO_NOT_EDIT:
        typer.echo(f"  {rule}")
    typer.echo("Next: stop the service and its sync, and then apply the folder.")
    typer.echo(
        f"With a cluster, this says when they are gone: gitops-rollout give-back --exported{cli_options}"
    )


def _export_json(result: Export, folder: Path, files: list[str]) -> Object:
    return {
        "folder": str(folder),
        "output": result.commit,
        "verified": result.verified,
        "files": [*files],
        "objects": [{**_name_json(exported.name), "file": exported.path} for exported in result.objects],
        "leftOut": [_name_json(name) for name in result.left_out],
        "doNotEdit": [*_DO_NOT_EDIT],
        "warnings": [*result.warnings],
    }


def _name_json(name: ObjectName) -> Object:
    return {"group": name.group, "kind": name.kind, "namespace": name.namespace, "name": name.name}
