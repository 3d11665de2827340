"""Apply the objects of an emergency stop, which no commit has yet.

They go through the usual checks and the usual field manager, so the abort's commit follows without a
conflict. The inventory stays as it is. Until that commit, the mark keeps an apply from undoing them.
"""

from collections.abc import Iterable
from dataclasses import replace

from gitops_rollout.api.json_values import Object, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.apply.folder import OutputFolder
from gitops_rollout.cluster.apply.inventory_reader import read_inventory
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.single_object import PreparedApply, apply_object, dry_run_object
from gitops_rollout.output.listing import Output
from gitops_rollout.output.manifests import PublishedManifest
from gitops_rollout.output.object_names import name_of
from gitops_rollout.planner.state.emergency_stop import MARK


def apply_stop(
    output: Output, settings: OutputSettings, cluster: Applier, manifests: Iterable[tuple[str, Object]]
) -> list[Problem]:
    """Apply manifests, given with their paths below the root. Raises ClusterUnavailable."""
    inventory = read_inventory(output, settings, cluster)
    problems = []
    for path, value in manifests:
        namespace, name, file = path.split("/", 2)
        folder = OutputFolder(output, f"{namespace}/{name}", "", claim=inventory.claim)
        manifest = PublishedManifest(file, "", value, name_of(value, namespace))
        item = next(
            (item for item in inventory.record(folder.path).items if item.name == manifest.name), None
        )
        context = replace(folder.context(item), restoring=True, at_rest=False, is_stop_pending=None)
        subject = folder.describe(manifest.name, file)
        result = dry_run_object(cluster, manifest, subject, context)
        if isinstance(result, PreparedApply):
            result = apply_object(cluster, result, subject)
        if isinstance(result, Problem):
            problems.append(result)
    return problems


def set_marks(cluster: Applier, marks: Iterable[tuple[Object, str]]) -> None:
    """Set the emergency-stop annotation on live objects, and nothing else. Raises ClusterUnavailable."""
    for live, mark in marks:
        cluster.annotate(text(live.get("apiVersion")), live, {MARK: mark})
