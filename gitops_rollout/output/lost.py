"""A missing output branch: is it new, or was it lost? (DESIGN 14.6)

To begin anew publishes whatever the source says, over what runs. So everything else that this repository
holds of ours is a proof that the branch was there: gates that stand on it, and refs that hold our records.
"""

from collections.abc import Iterator, Mapping

from gitops_rollout.api.values import at, text
from gitops_rollout.documents.load import Limits, load
from gitops_rollout.documents.unreadable import Unreadable
from gitops_rollout.errors import PushRejected, Refused
from gitops_rollout.output.gates import Writer, gates_of_output
from gitops_rollout.output.listing import read_output
from gitops_rollout.ports import Repository
from gitops_rollout.rollout.state.file import NAME

_EVERYTHING = ("refs/heads/*", "refs/tags/*")


def not_lost(repository: Repository, writer: Writer, gates: Mapping[str, str], pipeline: str) -> None:
    """Raise Refused where the branch of `writer.output` is missing and was there before.

    `gates` are the gate refs of the repository. Asks the remote for all refs: a beginning is rare.
    """
    branch = writer.output.partition(":")[0]
    bases = [f"{ref}^" for ref in gates_of_output(repository, gates, writer)]
    found = bases or list(_records(repository, writer.output, pipeline))
    if found:
        raise Refused(
            f"the output branch {branch} is missing, but {found[-1].removesuffix('^')} proves that it "
            "existed. Nothing is published, and pods stay as they are. Restore it from a backup, or run: "
            f"git push URL '{found[-1]}:refs/heads/{branch}'. To start over instead, first delete the refs "
            "that hold its records"
        )


def _records(repository: Repository, place: str, pipeline: str) -> Iterator[str]:
    """Name the refs that hold records of this pipeline below its root."""
    branch, _, root = place.partition(":")
    refs = repository.refs(*_EVERYTHING)
    if f"refs/heads/{branch}" in refs:
        # It came into being since it was asked for: another pass was faster.
        raise PushRejected(f"{branch} was created meanwhile")
    repository.fetch(refs)
    for ref, commit in sorted(refs.items()):
        output = read_output(repository, commit, root)
        folders = (output.path(namespace, name, NAME) for namespace, name in sorted(output.folders))
        if any(_is_of(repository.read(commit, path), pipeline) for path in folders):
            yield ref


def _is_of(raw: bytes | None, pipeline: str) -> bool:
    try:
        documents = load(raw, Limits()) if raw is not None else []
    except Unreadable:
        return False
    return any(text(at(one.value, "state", "installation")) == pipeline for one in documents)
