"""Distinguish a deleted output branch from one that has not been created yet.

A new output branch starts by publishing the source without gates, which would overwrite the running
workloads. So before creating the branch, a pass looks for evidence that it existed before: gate branches that
were based on it, or any ref that contains this pipeline's rollout files.

None of those need be left, and without a cluster nothing shows the running workloads. Such a pipeline
therefore pushes a *marker*: a ref to an empty commit, which only says that the output was published.
"""

import hashlib
import shlex
from collections.abc import Iterator, Mapping, Sequence

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.errors import (
    BranchProtected,
    CredentialsRefused,
    PushRejected,
    Refused,
    RemoteUnavailable,
)
from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import NewCommit, RefUpdate, Repository, Trees
from gitops_rollout.output.commit_message import SOURCE_TRAILER
from gitops_rollout.output.gates.branches import GateOwner, gates_of_output
from gitops_rollout.output.listing import Output, read_output
from gitops_rollout.output.render.object_files import is_numbered
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.workloads.validation.names import workload_stem

_BRANCHES_AND_TAGS = ("refs/heads/*", "refs/tags/*")
_MARKER_DATE = 1_700_000_000
"""A fixed date, so that two processes push the same commit."""


def marker_refs(output: OutputSettings) -> tuple[str, str]:
    """Return the names of an output's marker: a hidden ref, and a branch for servers that refuse that."""
    name = f"gitops-rollout/published/{hashlib.sha256(output.branch_and_root.encode()).hexdigest()[:12]}"
    return f"refs/{name}", f"refs/heads/{name}"


def mark_as_published(repository: Repository, output: OutputSettings) -> tuple[Problem, ...]:
    """Push the marker, or return a warning. It follows the output, so a crash cannot leave it alone."""
    message = (
        f"Mark {output.branch_and_root} as published\n\n"
        "While this ref exists, a lost output is not taken for a first installation.\n"
    )
    commit = repository.write(NewCommit((), {}, message, _MARKER_DATE))
    refusals = []
    for ref in marker_refs(output):
        try:
            repository.push([RefUpdate(ref, None, commit)])
        except (BranchProtected, CredentialsRefused, PushRejected, RemoteUnavailable) as error:
            refusals.append(error)
        else:
            return ()
    warning = (
        "if the output branch and the cache are lost, the source will be published without a gate, because "
        f"{' and '.join(marker_refs(output))} could not be pushed: {refusals[-1]}"
    )
    return (Problem(code="OUTPUT_UNMARKED", message=warning),)


def refuse_if_marked(snapshot: Snapshot, markers: Sequence[str]) -> None:
    """Raise Refused if an output that has these markers is missing, or has lost its history."""
    if markers and snapshot.is_new_output and not _has_history(snapshot.output):
        branch = snapshot.desired_state.pipeline.output.branch
        raise Refused(
            f"the output on branch {branch} is missing, but {markers[0]} proves that it existed. Nothing is "
            "published, and pods stay as they are. Restore the branch from a clone, or set `cluster` in the "
            "settings to rebuild it. To start over instead, and publish the source without a gate, run: "
            f"git push URL --delete {shlex.join(markers)}"
        )


def _has_history(output: Output) -> bool:
    """Return whether a pass has written below the root. Deletions can leave an intact output empty."""
    commits = output.repository.changed_on_first_parent(output.head, output.root, 100) if output.head else ()
    return any(SOURCE_TRAILER in output.repository.info(commit).message for commit in commits)


def refuse_if_branch_lost(
    repository: Repository, owner: GateOwner, gate_refs: Mapping[str, str], pipeline_name: str
) -> None:
    """Raise Refused if the missing output branch of `owner` existed before.

    If none of the repository's `gate_refs` belongs to this output, all branches and tags are fetched. That is
    expensive, but only happens before the first publication.
    """
    branch = owner.output.partition(":")[0]
    bases = [f"{ref}^" for ref in gates_of_output(repository, gate_refs, owner)]
    evidence = bases or list(_refs_with_rollout_files(repository, owner.output, pipeline_name))
    if evidence:
        raise Refused(
            f"the output branch {branch} is missing, but {evidence[-1].removesuffix('^')} proves that it "
            "existed. Nothing is published, and pods stay as they are. Restore it from a backup, or run: "
            f"git push URL {shlex.quote(f'{evidence[-1]}:refs/heads/{branch}')}. To start over instead, "
            "first delete the refs that hold its records"
        )


def find_earlier_outputs(snapshot: Snapshot, source: Trees) -> Iterator[tuple[WorkloadKey, str]]:
    """Yield the workloads that Git shows to have been published before, each with evidence and remedy.

    This lists both repositories, so it is meant for a first publication.
    """
    output = snapshot.output
    by_folder = {(key.namespace, key.name): key for key in snapshot.workload_kinds}
    remedy = "Set `cluster` in the settings, so that it is adopted as it runs"

    def owner_of(path: str) -> WorkloadKey | None:
        *_, namespace, name, _ = f"//{path}".split("/")
        return by_folder.get((namespace, name))

    pipeline = snapshot.desired_state.pipeline.name
    for entry in output.repository.walk(output.head) if output.head else ():
        key = owner_of(entry.path) if entry.path.endswith(f"/{NAME}") else None
        if key and _belongs_to_pipeline(output.repository.blob(entry.oid), pipeline):
            root = entry.path.rsplit("/", 3)[0]
            yield (
                key,
                (
                    f"this pipeline has published it below {root}. {remedy}. Or move that folder to "
                    f"{output.root} on the output branch. If this is a second pipeline, give it another name"
                ),
            )
    exported = f"{remedy}. If it does not run in this pipeline's cluster, remove the export"
    for entry in source.walk(snapshot.source.commit) if snapshot.source.commit else ():
        key = owner_of(entry.path)
        if key is None or (key in snapshot.source.specs and snapshot.source.specs.file(key) == entry.path):
            continue
        stem = snapshot.workload_kinds[key].filename.rpartition(".")[0]
        if entry.path.rpartition("/")[2].startswith(stem) and is_numbered(source.blob(entry.oid)):
            yield key, f"it may run from the export {entry.path}. {exported}"
    for key, kind in snapshot.workload_kinds.items():
        if kind.is_revision_name(key.name):
            original = by_folder.get((key.namespace, workload_stem(key.name) or ""), key)
            yield original, f"{key.name} in the source has the name of an exported object. {exported}"


def _refs_with_rollout_files(repository: Repository, output_location: str, pipeline: str) -> Iterator[str]:
    """Yield the refs that contain a rollout file of this pipeline. `output_location` is `branch:root`."""
    branch, _, root = output_location.partition(":")
    refs = repository.refs(*_BRANCHES_AND_TAGS)
    if f"refs/heads/{branch}" in refs:
        # A concurrent pass created the branch after we listed the refs.
        raise PushRejected(f"{branch} was created meanwhile")
    repository.fetch(refs)
    for ref, commit in sorted(refs.items()):
        output = read_output(repository, commit, root)
        rollout_paths = (
            output.path(namespace, name, NAME) for namespace, name in sorted(output.workload_trees)
        )
        if any(_belongs_to_pipeline(repository.read(commit, path), pipeline) for path in rollout_paths):
            yield ref


def _belongs_to_pipeline(raw: bytes | None, pipeline: str) -> bool:
    """Return whether `raw` is a rollout file that this pipeline wrote."""
    return any(text(at(value, "state", "installation")) == pipeline for value in load_published(raw))
