"""Find the cluster that a central Flux or Argo CD must deploy a pipeline's output to.

A wrong destination would start the models in the management cluster or in another region. So only the sync
objects of the pipeline's own folders count, and an unknown destination gets a name that fails if it is wrong.
"""

from gitops_rollout.api.json_values import at, mapping
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.preview.diff.hand_over import review_repository
from gitops_rollout.setup.deploy.carried import find_predecessors
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.lint.manifests.sync_objects import syncs_output
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import Destination, find_destination
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.survey.targets import SyncGraph
from gitops_rollout.source.survey.units import dns_label
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.sync_overlays import title_of


def choose_destination(  # noqa: PLR0913, PLR0917
    kind: str,
    pipeline: Pipeline,
    cluster: ClusterFacts,
    files: SourceFiles | None,
    source: Source | None,
    notes: Notes,
) -> Destination | None:
    """Return the destination for sync objects of this kind; None if the pipeline's folders have several."""
    owners = [
        owner
        for owner in find_predecessors(kind, pipeline, cluster, source)
        if syncs_output(owner) and find_destination(owner).fields
    ]
    may_be_central = pipeline.sync_cluster is not None
    if files is not None and source is not None:
        folders = _read_sync_folders(files, pipeline, cluster)
        deployers = review_repository(folders, pipeline, source).deployers
        # A destination means nothing to the other tool.
        own = [owner for owner in deployers if (owner["kind"] == "Application") == (kind == "Application")]
        may_be_central |= any(find_destination(owner).fields for owner in deployers)
        owners = own or owners
        may_be_central |= not owners and pipeline.cluster is None and _generates_remote(kind, folders)
    found = [find_destination(owner) for owner in owners]
    if any(destination != found[0] for destination in found):
        notes.to_do.append(
            f"Pipeline {pipeline.name} gets no sync objects, because {first_few([*map(title_of, owners)])} "
            "deploy its folders to different clusters. Give each cluster a folder and a pipeline of its own."
        )
        return None
    if found and found[0].fields:
        return found[0]
    if not may_be_central:
        return Destination()
    name = (pipeline.cluster and pipeline.cluster.context) or pipeline.name
    secret = f"{dns_label(name)}-kubeconfig"
    is_flux = kind == "Kustomization"
    assumed = Destination(
        {"kubeConfig": {"secretRef": {"name": secret}}} if is_flux else {"destination.name": name}
    )
    notes.to_do.append(
        f"No sync object shows how the cluster of pipeline {pipeline.name} is reached, so its new ones have "
        f"{assumed}. Correct that name if it is wrong."
    )
    return assumed


def _read_sync_folders(files: SourceFiles, pipeline: Pipeline, cluster: ClusterFacts) -> SyncFolders:
    """A parent or an overlay often patches the destination into a shared declaration."""
    written = SyncFolders(files.base, files.commit, pipeline.source.url)
    patched = SyncGraph(Builder(files, pipeline), written).list_syncers() if written.declared else []
    live = {key_of(value): value for value in (*patched, *cluster.objects)}
    return SyncFolders(files.tree, files.commit, pipeline.source.url, list(live.values()))


def _generates_remote(kind: str, folders: SyncFolders) -> bool:
    """Generators such as `clusters` cannot be followed in Git."""
    templates = (
        at(value, "spec", "template") for value in folders.objects if value["kind"] == "ApplicationSet"
    )
    return kind == "Application" and any(
        find_destination({**mapping(template), "kind": kind}).fields for template in templates
    )
