"""The output as it is written to where commits are to be signed: each of ours is, and git finds it good."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TypeAlias

from gitops_rollout.adapters.command import GitCommand
from gitops_rollout.adapters.delegating import Delegating
from gitops_rollout.adapters.keyring import Keyring, keyring
from gitops_rollout.adapters.objects import on_clone
from gitops_rollout.api.settings import Signing
from gitops_rollout.errors import NotSigned
from gitops_rollout.ports import NewCommit, Repository

_SECONDS = 60.0
_US = b'gitops-rollout namespaces="git" '

Sign: TypeAlias = Callable[[bytes], bytes]


class Signed(Delegating):
    """Writes commits that carry a signature; `clone` is the folder of the repository behind it.

    The key is read at each use. Raises NotSigned where it is missing, or does not sign: a commit that is not
    signed is never given to anybody, so that nothing can be pushed.
    """

    def __init__(self, repository: Repository, clone: Path, key: Signing) -> None:
        super().__init__(repository)
        self._clone, self._key = clone, key
        self._local = GitCommand(str(clone), _SECONDS)

    def write(self, commit: NewCommit) -> str:
        (written,) = self.write_each([commit])
        return written

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        written = self.behind.write_each(commits)
        if not written:
            return ()
        try:
            with _signing(self._key) as (keys, sign):
                signed = tuple(self._with_signature(one, sign) for one in written)
                if doubts := keys.doubts(self._clone, signed):
                    raise NotSigned(f"git rejects its signature: {doubts}")
        except NotSigned as error:
            raise NotSigned(f"signing: {self._key.file} cannot sign, so nothing is pushed: {error}") from None
        return signed

    def _with_signature(self, commit: str, sign: Sign) -> str:
        unsigned = on_clone(self._local, "cat-file", "commit", commit).output
        head, gap, message = unsigned.partition(b"\n\n")
        # As git writes it: the last line of the head, what follows it each after a space.
        signature = sign(unsigned).rstrip(b"\n").replace(b"\n", b"\n ")
        whole = head + b"\ngpgsig " + signature + gap + message
        arguments = ("hash-object", "-t", "commit", "-w", "--stdin")
        return on_clone(self._local, *arguments, stdin=whole).output.decode("ascii").strip()


@contextmanager
def _signing(key: Signing) -> Iterator[tuple[Keyring, Sign]]:
    """Give what signs, and the keyring that knows it and nobody else."""
    with keyring() as keys:
        if key.gpg:
            keys.let_gpg(Path(key.file))
            secret = ("--passphrase-file", key.passphrase_file) if key.passphrase_file else ()
            options = ("--batch", "--no-tty", "--quiet", "--pinentry-mode", "loopback", *secret)
            yield keys, lambda payload: keys.run("gpg", *options, "--armor", "--detach-sign", stdin=payload)
        else:
            keys.let_ssh(_US + keys.run("ssh-keygen", "-y", "-P", "", "-f", key.file))
            yield (
                keys,
                lambda payload: keys.run(
                    "ssh-keygen", "-Y", "sign", "-n", "git", "-f", key.file, stdin=payload
                ),
            )
