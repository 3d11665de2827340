"""A remote repository's URL and credentials, and the interpretation of git's errors about it.

A URL is a path, `file://`, `http(s)://`, `ssh://` or `user@host:path`. It must not contain a secret. Secrets
are read at each use, from a file or an environment variable named in the settings.
"""

import os
import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from gitops_rollout.api.errors import (
    BadSettings,
    CredentialsRefused,
    RemoteUnavailable,
    RepositoryUnfit,
    RolloutError,
)
from gitops_rollout.infra.git.push_errors import server_messages
from gitops_rollout.infra.net.secrets import Token

_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")
_HOST = r"(?:[A-Za-z0-9_][\w.-]*|\[[0-9A-Fa-f:.]+\])"
_SCP_STYLE_URL = re.compile(rf"(?:[\w.+][\w.+-]*@)?{_HOST}:[^:@][^@]*")
_AUTHORITY = re.compile(rf"(?:[\w.+][\w.+-]*@)?{_HOST}(?::\d+)?")
_HELPER = re.compile(r"[^/\[]*::")  # a remote helper such as `ext::`, which would run a program
_SCHEMES = ("file", "http", "https", "ssh")
_PLAIN_PATH = re.compile(r"[\w./+@,=-]+")

# git reports denied access only as text (in English, because of LC_ALL=C). Any other failure is treated as an
# unavailable server.
_ACCESS_ERRORS = (
    "Authentication failed",
    "could not read Username",
    "could not read Password",
    "requested URL returned error: 401",
    "requested URL returned error: 403",
    "Permission denied (",
    "Host key verification failed",
    "Too many authentication failures",
    "Access denied",
    "denied to",
    "marked as read only",
)
_OWNERSHIP_ERROR = "dubious ownership"
_SHA256_ERROR = "does not support this repository's hash algorithm"
_ACCESS_DENIED = re.compile("|".join(map(re.escape, _ACCESS_ERRORS)))
_UNTRUSTED = re.compile(r"SSL certificate problem|certificate verification failed|certificate signer not")
_USERINFO = re.compile(r"//[^/\s'\"]*@")
_BEFORE_AT = re.compile(r"^.*@", re.DOTALL)  # in a malformed URL, all of this could be a secret


@dataclass(frozen=True, slots=True)
class HttpCredentials:
    """User name and password (or token) for HTTP Basic, read anew for every command."""

    password: Token
    username: str = "git"
    """Servers that take tokens mostly ignore it."""

    def __post_init__(self) -> None:
        if not self.username or not self.username.isprintable() or ":" in self.username:
            raise BadSettings("a user name must be printable and have no colon")


@dataclass(frozen=True, slots=True)
class SshCredentials:
    """The known_hosts file and the private key. Without a key, the SSH agent's keys are used."""

    known_hosts: Path
    key: Path | None = None


@dataclass(frozen=True, slots=True)
class Remote:
    """The location, credentials and timeout of a remote repository.

    Raises BadSettings for a URL that looks like an option, contains a secret or control characters, or uses
    an unsupported protocol. Messages never include the part of the URL before an `@`.
    """

    url: str
    credentials: HttpCredentials | SshCredentials | None = None
    timeout_seconds: float = 60.0
    ca_file: str | None = None
    """The certificate authorities that git trusts for this server, in place of the system's."""

    def __post_init__(self) -> None:
        protocol = self.protocol
        if self.timeout_seconds <= 0:
            raise BadSettings(f"{self}: the timeout must be above zero")
        kinds = {"http": HttpCredentials, "https": HttpCredentials, "ssh": SshCredentials}
        if self.credentials is not None and not isinstance(self.credentials, kinds.get(protocol, ())):
            raise BadSettings(f"{self} cannot use these credentials, which are for another protocol")
        if isinstance(self.credentials, SshCredentials):
            for path in filter(None, (self.credentials.known_hosts, self.credentials.key)):
                if not path.is_absolute() or not _PLAIN_PATH.fullmatch(str(path)):
                    raise BadSettings(f"{path}: SSH files need an absolute path without special characters")

    def __str__(self) -> str:
        return _CONTROL.sub("?", _BEFORE_AT.sub("…@", self.url))

    @property
    def protocol(self) -> str:
        """Return file, http, https or ssh. Raises BadSettings for an invalid URL."""
        shown = str(self)
        if not self.url or self.url.startswith("-") or _CONTROL.search(self.url) or _HELPER.match(self.url):
            raise BadSettings(f"not a repository URL: {shown}")
        scheme, separator, rest = self.url.partition("://")
        if separator:
            return _checked_scheme(scheme, rest, shown)
        if ":" in self.url.split("/")[0]:
            if not _SCP_STYLE_URL.fullmatch(self.url):
                raise BadSettings(f"not a repository URL (SSH is written user@host:path): {shown}")
            return "ssh"
        return "file"

    @property
    def address(self) -> str:
        """Return the argument to pass to git: the URL, or an absolute path."""
        return self.url if "://" in self.url or self.protocol == "ssh" else str(Path(self.url).absolute())

    @property
    def origin(self) -> str:
        """Return the scheme, host and port. The password is sent to this origin only."""
        return "{0.scheme}://{0.netloc}".format(urlsplit(self.url))

    def environment(self, askpass: Path) -> Mapping[str, str]:
        """Return the environment variables that let git authenticate, and use only this remote's protocol."""
        allowed = {"GIT_ALLOW_PROTOCOL": self.protocol, "GIT_ASKPASS": str(askpass)}
        if self.ca_file is not None and self.protocol == "https":
            if not Path(self.ca_file).is_file():
                raise CredentialsRefused(f"{self}: caFile {self.ca_file} is not a file")
            allowed["GIT_SSL_CAINFO"] = str(Path(self.ca_file).absolute())
        match self.credentials:
            case HttpCredentials(password, username):
                return allowed | {
                    "GITOPS_ROLLOUT_ORIGIN": self.origin,
                    "GITOPS_ROLLOUT_USERNAME": username,
                    "GITOPS_ROLLOUT_PASSWORD": password.read(),
                }
            case SshCredentials() | None:
                return allowed | {"GIT_SSH_VARIANT": "ssh", "GIT_SSH_COMMAND": self._ssh_command()}

    def error_from_stderr(self, stderr: str) -> RolloutError:
        """Map the standard error of a failed git command to an exception."""
        detail = self.sanitize(f"{_most_relevant_line(stderr)} {server_messages(stderr)}")
        if _OWNERSHIP_ERROR in stderr:
            return self.ownership_error()
        if _SHA256_ERROR in stderr:
            return self.sha256_error()
        if _ACCESS_DENIED.search(stderr):
            return CredentialsRefused(f"{self} denies access: {detail}")
        if _UNTRUSTED.search(stderr):
            detail += "; if a private authority signed its certificate, name that in caFile"
        return RemoteUnavailable(f"{self} cannot be used: {detail}")

    def ownership_error(self) -> RepositoryUnfit:
        """Build the error for a local repository owned by another user.

        `safe.directory` cannot help, because git runs without the user's configuration.
        """
        return RepositoryUnfit(
            f"another user owns {self}, so git refuses it (safe.directory is not read here). Run this as "
            f"its owner, change the owner (chown -R {os.getuid()}), or serve it over https or ssh"
        )

    def sha256_error(self) -> BadSettings:
        """Build the error for a repository with SHA-256 object IDs."""
        return BadSettings(
            f"{self} names objects by SHA-256, which is not supported; make one with --object-format=sha1"
        )

    def shallow_clone_error(self) -> RepositoryUnfit:
        """Build the error for a remote that is itself a shallow clone."""
        return RepositoryUnfit(
            f"{self} is a shallow clone, and nothing can be fetched from one: "
            "run `git fetch --unshallow` there, or name the repository that it was cloned from"
        )

    def sanitize(self, text: str, max_chars: int = 300) -> str:
        """Reduce a server's text to one line of at most `max_chars` characters, with secrets masked."""
        if isinstance(self.credentials, HttpCredentials):
            text = text.replace(self.credentials.password.read(), "***")
        line = " ".join(_CONTROL.sub(" ", _USERINFO.sub("//", text)).split())
        return line if len(line) <= max_chars else line[: max_chars - 1] + "…"

    def _ssh_command(self) -> str:
        options = ["BatchMode=yes", "StrictHostKeyChecking=yes"]
        if isinstance(self.credentials, SshCredentials):
            options += [
                f"UserKnownHostsFile={self.credentials.known_hosts}",
                "GlobalKnownHostsFile=/dev/null",
            ]
            if self.credentials.key:
                options += ["IdentitiesOnly=yes", f"IdentityFile={self.credentials.key}"]
        return shlex.join(
            ["ssh", "-F", "/dev/null", *(argument for option in options for argument in ("-o", option))]
        )


def _checked_scheme(scheme: str, rest: str, shown: str) -> str:
    if scheme not in _SCHEMES:
        raise BadSettings(f"{shown}: the protocol must be one of {', '.join(_SCHEMES)}")
    authority = rest.partition("/")[0]
    userinfo = authority.rpartition("@")[0]
    if ":" in userinfo or (userinfo and scheme != "ssh"):
        raise BadSettings(f"{shown}: credentials do not belong in a URL; name a file or a variable")
    # A file URL must have no host, and every other URL must have a valid one.
    if (scheme == "file") == bool(authority) or (authority and not _AUTHORITY.fullmatch(authority)):
        raise BadSettings(f"{shown}: the host name is not valid")
    return scheme


def _most_relevant_line(stderr: str) -> str:
    lines = [line for line in stderr.splitlines() if line.strip()]
    refusing = [line for line in lines if _ACCESS_DENIED.search(line)]
    fatal = [line for line in lines if line.startswith(("fatal:", "error:"))]
    return (refusing or fatal or lines or ["git printed no error message"])[0]
