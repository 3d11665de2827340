"""Open the source for `init`: the working tree of a checkout, or else the remote's default branch."""

import re
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.errors import RolloutError
from gitops_rollout.git.local_trees import DiskTree, ask_checkout, find_checkout
from gitops_rollout.git.repository import GitRepository, open_repository
from gitops_rollout.pipeline.connections import commit_identity, configured_remote
from gitops_rollout.ports import Trees

_HEADS = "refs/heads/"


@dataclass(frozen=True, slots=True)
class Checkout:
    """A working tree of the source."""

    root: Path
    url: str
    """The repository that pipelines read: its origin, or the checkout itself."""

    @property
    def is_source(self) -> bool:
        """Whether pipelines read the checkout itself, so that a commit needs no push."""
        return self.url == str(self.root)

    @property
    def branch(self) -> str:
        """The branch that is checked out; empty if HEAD is detached."""
        return ask_checkout(self.root, "symbolic-ref", "--quiet", "HEAD").removeprefix(_HEADS)

    @property
    def default_branch(self) -> str:
        """The default branch of its origin as of the clone; empty if that is unknown."""
        prefix = "refs/remotes/origin/"
        return ask_checkout(self.root, "symbolic-ref", "--quiet", f"{prefix}HEAD").removeprefix(prefix)

    def paths_of(self, files: Iterable[Path]) -> list[str]:
        """Return the paths in the repository of those files that are inside the checkout."""
        root, locations = self.root.resolve(), (file.resolve() for file in files)
        return [file.relative_to(root).as_posix() for file in locations if file.is_relative_to(root)]


@dataclass(frozen=True, slots=True)
class OpenedSource:
    """The files of the source. `tree` is None if there are none to read."""

    branch: str
    tree: Trees | None = None
    commit: str = ""
    error: RolloutError | None = None
    """Why the repository cannot be reached with the settings' credentials."""


def locate_checkout(url: str | None, folder: Path) -> Checkout | None:
    """Return the checkout of `url` that is that path or contains `folder`; without `url`, any around it."""
    if url is not None and Path(url).is_absolute() and (Path(url) / ".git").exists():
        return Checkout(Path(url), url)
    root = find_checkout(folder)
    if root is None:
        return None
    origin = _origin(root)
    if url is None:
        return Checkout(root, origin or str(root))
    return Checkout(root, url) if origin and same_repository(origin, url) else None


def _origin(root: Path) -> str:
    """Return the URL of a checkout's origin, without the token that CI systems put into it."""
    url = re.sub(r"^(https?://)[^/]*@", r"\1", ask_checkout(root, "config", "--get", "remote.origin.url"))
    return str((root / url).resolve()) if url.startswith(".") else url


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
