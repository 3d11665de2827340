"""Sign the commits written to the output repository with an SSH or GPG key.

`git fast-import` writes each commit unsigned. It is then rewritten with a `gpgsig` header and verified with
git before its ID is returned.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from gitops_rollout.api.errors import NotSigned
from gitops_rollout.api.settings.credentials import Signing
from gitops_rollout.infra.git.delegating import DelegatingRepository
from gitops_rollout.infra.git.keyring import Keyring, temporary_keyring
from gitops_rollout.infra.git.objects import run_in_clone
from gitops_rollout.infra.git.process import GitCommand
from gitops_rollout.infra.ports import NewCommit, Repository

_TIMEOUT_SECONDS = 60.0
_ALLOWED_SIGNER_PREFIX = b'gitops-rollout namespaces="git" '

type Sign = Callable[[bytes], bytes]


class SigningRepository(DelegatingRepository):
    """Signs every commit that it writes. `clone` is the directory of the wrapped repository's clone.

    The key is read at each use. Raises NotSigned if it is missing or unusable, so the caller never gets an
    unsigned commit that it could push.
    """

    def __init__(self, repository: Repository, clone: Path, key: Signing) -> None:
        super().__init__(repository)
        self._clone, self._key = clone, key
        self._local = GitCommand(str(clone), _TIMEOUT_SECONDS)

    def write(self, commit: NewCommit) -> str:
        (commit_id,) = self.write_each([commit])
        return commit_id

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        unsigned = self.behind.write_each(commits)
        if not unsigned:
            return ()
        try:
            with _signing(self._key) as (keyring, sign):
                signed = tuple(self._with_signature(commit, sign) for commit in unsigned)
                if problem := keyring.verify_commits(self._clone, signed):
                    raise NotSigned(f"git rejects its signature: {problem}")
        except NotSigned as error:
            raise NotSigned(
                f"signing: {self._key.key_file} cannot sign, so nothing is pushed: {error}"
            ) from None
        return signed

    def _with_signature(self, commit: str, sign: Sign) -> str:
        unsigned = run_in_clone(self._local, "cat-file", "commit", commit).output
        headers, gap, message = unsigned.partition(b"\n\n")
        # Git's format: the signature is the last header, and its continuation lines start with a space.
        signature = sign(unsigned).rstrip(b"\n").replace(b"\n", b"\n ")
        signed = headers + b"\ngpgsig " + signature + gap + message
        arguments = ("hash-object", "-t", "commit", "-w", "--stdin")
        return run_in_clone(self._local, *arguments, stdin=signed).output.decode("ascii").strip()


@contextmanager
def _signing(key: Signing) -> Iterator[tuple[Keyring, Sign]]:
    """Yield a keyring that trusts only this key, and a function that signs with it."""
    with temporary_keyring() as keyring:
        if key.gpg_key_file:
            keyring.import_gpg_keys(Path(key.key_file))
            secret = ("--passphrase-file", key.gpg_passphrase_file) if key.gpg_passphrase_file else ()
            options = ("--batch", "--no-tty", "--quiet", "--pinentry-mode", "loopback", *secret)
            yield (
                keyring,
                lambda payload: keyring.run("gpg", *options, "--armor", "--detach-sign", stdin=payload),
            )
        else:
            keyring.add_ssh_signers(
                _ALLOWED_SIGNER_PREFIX + keyring.run("ssh-keygen", "-y", "-P", "", "-f", key.key_file)
            )
            yield (
                keyring,
                lambda payload: keyring.run(
                    "ssh-keygen", "-Y", "sign", "-n", "git", "-f", key.key_file, stdin=payload
                ),
            )
