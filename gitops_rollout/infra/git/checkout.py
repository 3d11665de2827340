"""Find the user's checkout of a repository, and read its branch and its origin."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.infra.git.local_trees import ask_checkout, find_checkout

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
