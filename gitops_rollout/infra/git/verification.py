"""Verify that the head of the source branch is signed by a trusted key (`source.signatures`)."""

from collections.abc import Mapping
from pathlib import Path

from gitops_rollout.api.errors import NotSigned, RepositoryUnfit
from gitops_rollout.api.settings.credentials import Signers
from gitops_rollout.infra.git.delegating import DelegatingRepository
from gitops_rollout.infra.git.keyring import temporary_keyring
from gitops_rollout.infra.ports import SourceRepository


class VerifyingRepository(DelegatingRepository):
    """Verifies the signature of the commit at `ref` whenever the refs are listed.

    An untrusted commit raises RepositoryUnfit, so it is handled like an unreadable source. `clone` is the
    directory of the wrapped repository's clone.
    """

    behind: SourceRepository

    def __init__(self, repository: SourceRepository, clone: Path, ref: str, signers: Signers) -> None:
        super().__init__(repository)
        self._clone, self._ref, self._signers = clone, ref, signers

    def refs(self, *patterns: str) -> Mapping[str, str]:
        refs = self.behind.refs(*patterns)
        head = refs.get(self._ref)
        if head is not None:
            self.behind.fetch({self._ref: head})
            if problem := self._signature_problem(head):
                author = self.behind.info(head).author
                raise RepositoryUnfit(
                    f"{head[:10]} by {author} is not signed by a key of source.signatures ({problem}): put a "
                    "signed commit on top of it"
                )
        return refs

    def merged(self, ours: str, theirs: str) -> str | None:
        return self.behind.merged(ours, theirs)

    def _signature_problem(self, commit: str) -> str:
        try:
            with temporary_keyring() as keys:
                if self._signers.allowed_signers_file:
                    keys.add_ssh_signers(Path(self._signers.allowed_signers_file).read_bytes())
                if self._signers.gpg_keys_file:
                    keys.import_gpg_keys(Path(self._signers.gpg_keys_file))
                return keys.verify_commits(self._clone, [commit])
        except OSError as error:
            return f"{self._signers.allowed_signers_file} cannot be read: {error.strerror}"
        except NotSigned as error:
            return f"{self._signers.gpg_keys_file} cannot be used: {error}"
