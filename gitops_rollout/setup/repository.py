"""Open the source for `init`: the working tree of a checkout, or else the remote's default branch."""

from collections.abc import Collection, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.infra.git.checkout import Checkout
from gitops_rollout.infra.git.local_trees import DiskTree, ask_checkout
from gitops_rollout.infra.git.repository import GitRepository, open_repository
from gitops_rollout.infra.ports import Trees
from gitops_rollout.service.pipeline.connections import commit_identity, configured_remote

_HEADS = "refs/heads/"


@dataclass(frozen=True, slots=True)
class OpenedSource:
    """The files of the source. `tree` is None if there are none to read."""

    branch: str
    tree: Trees | None = None
    commit: str = ""
    error: RolloutError | None = None
    """Why the repository cannot be reached with the settings' credentials."""


@contextmanager
def open_specs(
    settings: Settings, checkout: Checkout | None, branch: str | None, *, prefers_main: bool
) -> Iterator[OpenedSource]:
    """Open the only pipeline's source, at `branch` if one is named. An unreachable remote is no error.

    With `prefers_main`, the default branch is chosen only if there are branches and none is `main`.
    """
    if checkout is not None and checkout.is_source:
        heads = ask_checkout(checkout.root, "for-each-ref", "--format=%(refname:lstrip=2)", _HEADS).split()
        preferred = _main_among(heads) if prefers_main else ""
        yield OpenedSource(branch or preferred or checkout.branch or "main", DiskTree(checkout.root))
        return
    with ExitStack() as stack:
        remote = configured_remote(settings, settings.pipelines[0], "source")
        try:
            clone = Path(stack.enter_context(TemporaryDirectory()), "source.git")
            repository = stack.enter_context(
                closing(open_repository(remote, clone, commit_identity(settings)))
            )
            opened = _read_remote(repository, branch, prefers_main=prefers_main, fetches=checkout is None)
        except RolloutError as error:
            opened = OpenedSource(branch or "", error=error)
        if checkout is None:
            yield OpenedSource(opened.branch or "main", opened.tree, opened.commit, opened.error)
        else:
            chosen = opened.branch or checkout.default_branch or checkout.branch or "main"
            yield OpenedSource(chosen, DiskTree(checkout.root), error=opened.error)


def _main_among(heads: Collection[str]) -> str:
    return "main" if "main" in heads or not heads else ""


def _read_remote(
    repository: GitRepository, branch: str | None, *, prefers_main: bool, fetches: bool
) -> OpenedSource:
    heads = {ref.removeprefix(_HEADS): commit for ref, commit in repository.refs(f"{_HEADS}*").items()}
    # A bare repository's HEAD often names a branch that was never pushed.
    usual = (name for name in ("main", "master", *sorted(heads)) if name in heads)
    preferred = _main_among(heads) if prefers_main else ""
    chosen = branch or preferred or repository.default_branch() or next(usual, "")
    if chosen not in heads or not fetches:
        return OpenedSource(chosen)
    repository.fetch({f"{_HEADS}{chosen}": heads[chosen]})
    return OpenedSource(chosen, repository, heads[chosen])
