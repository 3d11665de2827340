"""A temporary keyring for signing and verifying commits with SSH or GPG keys.

git, ssh-keygen and gpg see only the keys in this directory; `~/.gnupg` is neither read nor changed. The
directory is created below TMPDIR, is readable only by the current user, and is deleted after use. While
signing with GPG, it holds a copy of the private key.
"""

import os
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.errors import NotSigned
from gitops_rollout.infra.git.process import GitCommand

_TIMEOUT_SECONDS = 30.0
# Skip gpg's calibration of key stretching, which takes seconds and is pointless for a temporary copy.
_GPG_AGENT_CONFIG = "s2k-count 65536\n"


@dataclass(frozen=True, slots=True)
class Keyring:
    """A directory that serves as GNUPGHOME and holds an SSH allowed signers file."""

    folder: Path

    def add_ssh_signers(self, signers: bytes) -> None:
        """Add lines in the allowed signers format (see `man ssh-keygen`)."""
        with self._signers.open("ab") as file:
            file.write(signers.rstrip(b"\n") + b"\n")

    def import_gpg_keys(self, keys: Path) -> None:
        """Import a file of exported GPG keys. Raises NotSigned if it contains none."""
        self.run("gpg", "--batch", "--no-tty", "--quiet", "--import", str(keys))

    def run(self, program: str, *arguments: str, stdin: bytes = b"") -> bytes:
        """Run a program with only these keys and no terminal. Raises NotSigned with its error output."""
        environment = {
            "PATH": os.environ.get("PATH", os.defpath),
            "LC_ALL": "C",
            "GNUPGHOME": str(self.folder),
        }
        try:
            result = subprocess.run(
                [program, *arguments],
                input=stdin,
                capture_output=True,
                env=environment,
                timeout=_TIMEOUT_SECONDS,
                start_new_session=True,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise NotSigned(f"{program} cannot be used: {error}") from None
        if result.returncode:
            raise NotSigned(_one_line(result.stderr) or f"{program} says no")
        return result.stdout

    def verify_commits(self, clone: Path, commits: Sequence[str]) -> str:
        """Return git's error if a commit lacks a valid signature by one of these keys, otherwise ""."""
        git = GitCommand(str(clone), _TIMEOUT_SECONDS, {"GNUPGHOME": str(self.folder)})
        result = git.run("-c", f"gpg.ssh.allowedSignersFile={self._signers}", "verify-commit", *commits)
        return "" if result.status == 0 else _one_line(result.stderr.encode()) or "there is no signature"

    @property
    def _signers(self) -> Path:
        return self.folder / "allowed_signers"


@contextmanager
def temporary_keyring() -> Iterator[Keyring]:
    """Yield an empty keyring, and afterwards delete it and stop any gpg daemons started for it."""
    with tempfile.TemporaryDirectory(prefix="keys-", ignore_cleanup_errors=True) as folder:
        keys = Keyring(Path(folder))
        keys.add_ssh_signers(b"")
        (keys.folder / "gpg-agent.conf").write_text(_GPG_AGENT_CONFIG, encoding="ascii")
        try:
            yield keys
        finally:
            if (keys.folder / "pubring.kbx").exists():
                with suppress(NotSigned):
                    keys.run("gpgconf", "--kill", "all")


def _one_line(output: bytes) -> str:
    text = "".join(char if char.isprintable() else " " for char in output.decode(errors="replace"))
    return " ".join(text.split())[:300]
