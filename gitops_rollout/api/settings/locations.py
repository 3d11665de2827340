"""Validate and compare the repository URLs, branches, folders and names in the settings.

An accepted value is safe as a git argument and as a path: it cannot look like an option, contain a control
character or escape its folder. Invalid values raise ValueError with a message for the user. Messages never
repeat a URL, because it may contain credentials.
"""

import re
from ipaddress import ip_address
from pathlib import Path

DEFAULT_SETTINGS_FILE = Path("gitops-rollout.yaml")

_CONTROL = re.compile(r"[\x00-\x20\x7f]")
_SCHEME = re.compile(r"([a-z][a-z0-9+.-]*)://(.*)", re.ASCII | re.IGNORECASE)
_SCP = re.compile(r"(?:([^@:/\s]+)@)?([^:/\s]+):(?!/)(.+)")
"""Matches an scp-style Git URL, `[user@]host:path`. The groups are user, host and path."""
_DNS_LABEL = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", re.ASCII)
_NOT_IN_BRANCH = re.compile(r"[\x00-\x20\x7f~^:?*\[\\]|\.\.|@\{|//|/\.|\.lock(/|$)|[./]$|^[-/.]")
"""Matches anything that Git does not allow in a branch name."""
_SECRET_IN_SCP = re.compile(r"[^/@]*:[^/@]*@")
"""Matches `user:password@` at the start of an scp-style URL."""
_CREDENTIALS_IN_URL = "credentials do not belong in a URL; write them under credentials"
PROTOCOLS = ("file", "http", "https", "ssh")


def check_url(value: str) -> str:
    """Accept a local path or a file://, http(s)://, ssh:// or scp-style URL that has no credentials."""
    match = _SCHEME.match(value)
    if not value or value.startswith("-") or _CONTROL.search(value) or "::" in value.partition("/")[0]:
        raise ValueError("this is not a repository URL")
    if match is None and _SECRET_IN_SCP.match(value):
        raise ValueError(_CREDENTIALS_IN_URL)
    if match is None:
        return value
    scheme, rest = match[1].lower(), match[2]
    if scheme not in PROTOCOLS:
        raise ValueError(f"protocol {scheme[:20]}:// is not one of {', '.join(PROTOCOLS)}")
    user, at, host = rest.partition("/")[0].rpartition("@")
    if at and (scheme != "ssh" or ":" in user):
        raise ValueError(_CREDENTIALS_IN_URL)
    if scheme != "file" and (not host or host.startswith(("-", ":")) or user.startswith("-")):
        raise ValueError("this URL has no host")
    return value


def check_branch(value: str) -> str:
    """Accept a valid Git branch name without the `refs/heads/` prefix."""
    if not value or _NOT_IN_BRANCH.search(value) or value in ("@", "HEAD") or value.startswith("refs/"):
        raise ValueError("this is not a branch name; write the short name, such as main")
    return value


def normalize_folder(value: str) -> str:
    """Normalise a folder of a repository: `./specs/` becomes `specs`, and `.` becomes "" (the root)."""
    parts = [part for part in value.split("/") if part not in ("", ".")]
    control = any(ord(letter) < 0x20 or ord(letter) == 0x7F for letter in value)
    if value.startswith("/") or "\\" in value or control or {"..", ".git"} & set(parts):
        raise ValueError("write a folder of the repository as a relative path, without ..")
    return "/".join(parts)


def check_dns_label(value: str) -> str:
    """Accept a DNS label."""
    if not _DNS_LABEL.fullmatch(value):
        raise ValueError("use at most 63 characters: a-z, 0-9 and inner dashes")
    return value


def folders_overlap(folder: str, other_folder: str) -> bool:
    """Return whether two folders are equal, or one contains the other."""
    shorter, longer = sorted((folder, other_folder), key=len)
    return not shorter or f"{longer}/".startswith(f"{shorter}/")


def is_loopback(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host.lower() == "localhost"


def same_repository(url: str, other_url: str) -> bool:
    """Return whether two URLs certainly name the same repository, whatever their protocol or spelling."""
    return _host_and_path(url) == _host_and_path(other_url)


def repository_id(url: str) -> str:
    """Return `host/path` for a repository URL, without protocol, user, default port or `.git`."""
    return "/".join(_host_and_path(url))


def _host_and_path(url: str) -> tuple[str, str]:
    match = _SCHEME.match(url)
    if match is None and not url.startswith(("/", ".")) and (scp := _SCP.fullmatch(url)):
        return scp[2].lower(), _normalize_path(scp[3])
    if match is None or match[1].lower() == "file":
        return "", "/" * url.startswith(("/", "file:///")) + _normalize_path(match[2] if match else url)
    authority, _, path = match[2].partition("/")
    host = authority.rpartition("@")[2].lower()
    default = {"http": ":80", "https": ":443", "ssh": ":22"}[match[1].lower()]
    return host.removesuffix(default), _normalize_path(path)


def _normalize_path(value: str) -> str:
    parts = [part for part in value.split("/") if part not in ("", ".")]
    return "/".join(parts).removesuffix(".git").removesuffix("/")
