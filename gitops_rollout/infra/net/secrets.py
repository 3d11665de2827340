"""Read secrets from files or environment variables at each use, and pass them to git.

Git obtains a password by running the script that GIT_ASKPASS names. Our script answers for one origin (scheme
and host) only, so a redirect to another server does not leak the password. The password is passed in the
environment of the git commands that contact a server, which only the same user can read. It never appears in
arguments, configuration, URLs or messages.
"""

import os
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from gitops_rollout.api.errors import BadSettings, CredentialsRefused
from gitops_rollout.api.settings.secret_files import SECRET_FOLDER, find_key, name_variable
from gitops_rollout.api.text.decoding import decode

_ASKPASS = r"""#!/bin/sh
# git asks "Username for 'https://host': " and "Password for 'https://user@host': ".
scheme=${GITOPS_ROLLOUT_ORIGIN%%://*}
host=${GITOPS_ROLLOUT_ORIGIN#*://}
case "$1" in
"Username for '$scheme://$host': ") printf '%s\n' "$GITOPS_ROLLOUT_USERNAME" ;;
"Password for '$scheme://"*"@$host': ") printf '%s\n' "$GITOPS_ROLLOUT_PASSWORD" ;;
*) exit 1 ;;
esac
"""


class Token(Protocol):
    """A source of a password or API token."""

    def read(self) -> str:
        """Return the current value.

        Raises CredentialsRefused if it cannot be obtained, and RemoteUnavailable if a retry may help.
        """
        ...


class UnusableSecret(CredentialsRefused):
    def __init__(self, source: object, cause: str) -> None:
        super().__init__(f"the secret in {source} {cause}")
        self.cause = cause


@dataclass(frozen=True, slots=True)
class SecretReader:
    """Reads a secret from either a file or an environment variable."""

    file: Path | None = None
    variable: str | None = None

    def __post_init__(self) -> None:
        if (self.file is None) == (self.variable is None):
            raise BadSettings("name either a file or an environment variable for the secret")

    def read(self) -> str:
        """Read the secret, without line ends and blank lines.

        Raises CredentialsRefused if it is missing or invalid.
        """
        lines = [line for line in self._text().splitlines() if line.strip()]
        if len(lines) != 1 or not lines[0].isprintable():
            raise UnusableSecret(self, "is empty or is not one printable line")
        return lines[0]

    def read_all(self) -> tuple[str, ...]:
        """Read one secret per line, so that the old and the new one are both valid during a rotation."""
        secrets = tuple(line.strip() for line in self._text().splitlines() if line.strip())
        if not secrets:
            raise CredentialsRefused(f"there is no secret in {self}")
        return secrets

    def __str__(self) -> str:
        return str(self.file) if self.file is not None else f"${self.variable}"

    def _text(self) -> str:
        try:
            if self.file is None:
                return os.environ[self.variable or ""]
            return decode(self.file.read_bytes())
        except UnicodeDecodeError:
            raise UnusableSecret(self, "cannot be read as UTF-8 or UTF-16") from None
        except OSError, KeyError:
            key = "" if os.path.isdir(SECRET_FOLDER) else find_key(str(self))
            hint = f". Outside the service's pod, use --token-file, or set {name_variable(key)} to your copy"
            raise UnusableSecret(self, f"cannot be read{hint if key else ''}") from None


def install_askpass(path: Path) -> None:
    """Write the ASKPASS script to `path` unless it is already there. The script contains no secret."""
    if path.exists() and path.read_bytes() == _ASKPASS.encode() and os.access(path, os.X_OK):
        return
    new = path.with_name(path.name + ".new")
    new.write_text(_ASKPASS, encoding="utf-8")
    new.chmod(0o700)
    new.replace(path)
