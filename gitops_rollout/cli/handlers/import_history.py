"""The `import-history` command: record an older Kthena's ControllerRevisions as baseline revisions.

A baseline is a revision that ran before gitops-rollout managed the workload. Once imported, it can be a
rollback target.
"""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json
from gitops_rollout.cli.command_runner import deliver_and_exit
from gitops_rollout.cli.input_files import read_within_limit
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.workloads.registry import kind_named


def import_history(
    aim: SelectedWorkload, files: list[Path] | None, form: OutputFormat, *, undo: bool
) -> None:
    from_cluster = not files and not undo and aim.selected_pipeline.pipeline.cluster is not None
    if bool(files) is undo and not from_cluster:  # both files and --undo, or neither
        raise BadSettings("name files to import, or use --undo to unpin the imported baselines")
    limits = Limits.configured(aim.selected_pipeline.settings.limits)
    values = tuple(value for file in files or () for value in _read_objects(file, limits))
    values = tuple(_read_from_cluster(aim)) if from_cluster else values
    deliver_and_exit(aim, Command(CommandKind.IMPORT, legacy_objects=values, undo=undo), form)


def _read_from_cluster(target: SelectedWorkload) -> Iterator[Json]:
    """Yield the ControllerRevisions and workloads of the namespace.

    The workload's UID identifies its history.
    """
    kind, namespace = kind_named(target.key.kind), target.key.namespace
    with (
        open_pipeline(target.selected_pipeline.settings, target.selected_pipeline.pipeline) as runner,
        closing(runner.connect_applier()) as cluster,
    ):
        yield from cluster.everything("apps/v1", "ControllerRevision", namespace)
        for version in kind.api_versions[:1] if kind is not None else ():
            yield from cluster.everything(version, target.key.kind, namespace)


def _read_objects(file: Path, limits: Limits) -> list[Json]:
    """Read the objects in a file, unwrapping any kubectl `List`."""
    try:
        documents = load(read_within_limit(file, limits), limits)
    except OSError as error:
        raise BadSettings(f"{file}: {error.strerror}") from None
    except Unreadable as error:
        raise BadSettings(f"{file}: {error.problem.message}") from None
    objects: list[Json] = []
    for document in documents:
        value = document.value
        items = value.get("items") if isinstance(value, dict) else None
        objects += items if isinstance(items, list) else [value]
    return objects
