"""Commit a command's changes to the source, in the user's checkout."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.infra.git.checkout import Checkout, locate_checkout
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.infra.git.user_checkout import commit_new_files, list_ignored, list_uncommitted
from gitops_rollout.service.pipeline.connections import resolve_repository_url
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.source.retired_owners import RECORD_FILE, RetirementRecord, read_record
from gitops_rollout.source.survey.folders import SourceFiles


@dataclass(frozen=True, slots=True)
class SourceCopy:
    """The checkout around the current folder or, without one, the source's newest commit."""

    files: SourceFiles
    checkout: Checkout | None
    branch: str

    def read_record(self) -> RetirementRecord:
        return require_record(self.files)

    def commit(self, files: Mapping[str, str], message: str) -> None:
        """Commit all files or change none. An empty one is deleted. Raises Refused."""
        if self.checkout is None:
            raise Refused("this is no checkout of the source; run the command in one")
        root = self.checkout.root
        if changed := list_uncommitted(root, list(files)):
            raise Refused(f"{first_few(changed)} has uncommitted changes; commit or stash them")
        if links := [path for path in files if (root / path).resolve() != root.resolve() / path]:
            raise Refused(f"{first_few(links)} is reached through a symbolic link")
        former = {path: (root / path).read_bytes() if (root / path).exists() else b"" for path in files}
        try:
            for path, content in files.items():
                _write(root / path, content.encode())
            commit_new_files(root, list(files), message)
        except BaseException:
            for path, raw in former.items():
                _write(root / path, raw)
            raise


def open_source_copy(runner: PipelineRunner, commit: str) -> SourceCopy:
    source = runner.pipeline.source
    checkout = locate_checkout(resolve_repository_url(source.url), Path.cwd())
    if checkout is None:
        return SourceCopy(read_pushed(runner, commit), None, source.branch)
    tree = DiskTree(checkout.root, hidden=list_ignored(checkout.root))
    return SourceCopy(SourceFiles(tree, "", limits=runner.settings.limits), checkout, source.branch)


def read_pushed(runner: PipelineRunner, commit: str) -> SourceFiles:
    return SourceFiles(runner.reader.parser.repository, commit, limits=runner.settings.limits)


def require_record(files: SourceFiles) -> RetirementRecord:
    if (record := read_record(files.base, files.commit)) is None:
        raise Refused(f"{RECORD_FILE} cannot be read; restore it from Git's history")
    return record


def _write(file: Path, content: bytes) -> None:
    if content:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    else:
        file.unlink(missing_ok=True)
