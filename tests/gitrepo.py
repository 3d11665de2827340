"""Create, change and inspect bare Git repositories, as users would while the service runs.

Everything uses plumbing commands with a fixed author and date, so equal input gives equal commit ids.
`branch` is always a short name such as `main`.
"""

import json
import os
import subprocess
import tempfile
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path

_DATE = "1700000000 +0000"
_ENVIRONMENT = {
    "PATH": os.environ["PATH"],
    "HOME": "/dev/null",
    "GIT_CONFIG_NOSYSTEM": "1",
    "GIT_CONFIG_GLOBAL": "/dev/null",
    "LC_ALL": "C",
} | {
    f"GIT_{who}_{what}": value
    for who in ("AUTHOR", "COMMITTER")
    for what, value in (("NAME", "Ada"), ("EMAIL", "ada@example.test"), ("DATE", _DATE))
}


def git(bare: Path, *arguments: str, stdin: bytes | None = None, index: Path | None = None) -> str:
    """Run git in `bare` and return its output. An error fails the test."""
    return _run(bare, list(arguments), stdin, index).rstrip("\n")


def _run(bare: Path, arguments: list[str], stdin: bytes | None = None, index: Path | None = None) -> str:
    environment = _ENVIRONMENT | ({"GIT_INDEX_FILE": str(index)} if index else {})
    command = ["git", "-C", str(bare), *arguments]
    done = subprocess.run(command, input=stdin, capture_output=True, env=environment, check=False)
    if done.returncode:
        raise AssertionError(f"git {' '.join(arguments)}: {done.stdout.decode()}{done.stderr.decode()}")
    return done.stdout.decode()


def make_bare(path: Path) -> Path:
    """Create an empty bare repository that accepts pushes, including over HTTP."""
    path.mkdir(parents=True)
    for name, data in _empty().items():
        if data is None:
            (path / name).mkdir()
        else:
            (path / name).write_bytes(data)
    return path


@cache
def _empty() -> dict[str, bytes | None]:
    """Return the files of an empty repository (None for a folder), as a template for new ones."""
    with tempfile.TemporaryDirectory() as folder:
        template = Path(folder)
        git(template, "init", "--quiet", "--bare", "--initial-branch=main")
        git(template, "config", "http.receivepack", "true")
        git(template, "config", "receive.autogc", "false")
        entries = [path for path in sorted(template.rglob("*")) if path.suffix != ".sample"]
        return {
            str(path.relative_to(template)): None if path.is_dir() else path.read_bytes() for path in entries
        }


def head(bare: Path, branch: str = "main") -> str | None:
    """Return the branch's commit, or None if the branch does not exist."""
    with suppress(OSError):
        return (bare / "refs/heads" / branch).read_text(encoding="ascii").strip()
    return branches(bare).get(branch)


def commit_files(
    bare: Path, branch: str, files: Mapping[str, str | bytes | None], message: str = "change"
) -> str:
    """Commit `files` (path → content, None: removed) on top of the branch, which may be new."""
    parent = head(bare, branch)
    identities = [f"{who} Ada <ada@example.test> {_DATE}\n".encode() for who in ("author", "committer")]
    start = [
        f"commit refs/heads/{branch}\nmark :1\n".encode(),
        *identities,
        _data(message.rstrip("\n") + "\n"),
    ]
    onto = [f"from {parent}\n".encode()] if parent else []
    changes = [_change(path, content) for path, content in files.items()]
    stream = b"".join([*start, *onto, *changes, b"\nget-mark :1\ndone\n"])
    return git(bare, "fast-import", "--quiet", "--done", stdin=stream)


def _read_loose_branches(bare: Path) -> dict[str, str] | None:
    """Read the branches from their files, which saves a git process. Return None if some may be packed."""
    root, found = bare / "refs/heads", {}
    for folder, _, names in os.walk(root):
        for file in (Path(folder, name) for name in names if not name.endswith(".lock")):
            with suppress(FileNotFoundError):  # deleted meanwhile
                found[file.relative_to(root).as_posix()] = file.read_text(encoding="ascii").strip()
    packed = bare / "packed-refs"
    if not root.is_dir() or (packed.exists() and b" refs/heads/" in packed.read_bytes()):
        return None
    return dict(sorted(found.items()))


def _change(path: str, content: str | bytes | None) -> bytes:
    named = json.dumps(path, ensure_ascii=False) if '"' in path or "\n" in path else path
    if content is None:
        return f"D {named}\n".encode()
    return f"M 100644 inline {named}\n".encode() + _data(content)


def _data(content: str | bytes) -> bytes:
    data = content.encode() if isinstance(content, str) else content
    return b"data %d\n%b\n" % (len(data), data)


def merge(bare: Path, branch: str, other: str, message: str = "merge") -> str:
    """Merge `other` into `branch` with a merge commit; a conflict fails the test."""
    both = [f"refs/heads/{branch}", f"refs/heads/{other}"]
    return _advance(bare, branch, _merged(bare, branch, other), both, message)


def squash(bare: Path, branch: str, other: str, message: str = "squash") -> str:
    """Put the changes of `other` on `branch` as one ordinary commit; a conflict fails the test."""
    return _advance(bare, branch, _merged(bare, branch, other), [f"refs/heads/{branch}"], message)


def conflicts(bare: Path, branch: str, other: str) -> bool:
    """Check whether merging `other` into `branch` would conflict."""
    try:
        _merged(bare, branch, other)
    except AssertionError:
        return True
    return False


def point(bare: Path, branch: str, commit: str | None) -> None:
    """Force the branch to `commit`, like a force push. None deletes the branch."""
    git(
        bare,
        "update-ref",
        *(["-d", f"refs/heads/{branch}"] if commit is None else [f"refs/heads/{branch}", commit]),
    )


def read(bare: Path, branch: str, path: str) -> str:
    """Return the exact text of a file on the branch. A missing file fails the test."""
    return _run(bare, ["cat-file", "blob", f"refs/heads/{branch}:{path}"])


def paths(bare: Path, branch: str = "main") -> list[str]:
    """List the files of the branch."""
    listed = git(bare, "ls-tree", "-r", "-z", "--name-only", f"refs/heads/{branch}")
    return [path for path in listed.split("\0") if path]


def commits(bare: Path, branch: str = "main") -> list[str]:
    """List the commits of the branch, newest first."""
    return git(bare, "rev-list", f"refs/heads/{branch}").split()


def branches(bare: Path) -> dict[str, str]:
    """Map each branch's short name to its commit."""
    if (loose := _read_loose_branches(bare)) is not None:
        return loose
    listed = git(bare, "for-each-ref", "--format=%(refname) %(objectname)", "refs/heads")
    return {
        name.removeprefix("refs/heads/"): oid for name, oid in (line.split() for line in listed.splitlines())
    }


def install_hook(bare: Path, name: str, script: str) -> None:
    """Install a server-side hook (`pre-receive`, `update`); `script` is the body of a sh script."""
    hook = bare / "hooks" / name
    hook.write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
    hook.chmod(0o755)


def _merged(bare: Path, branch: str, other: str) -> str:
    return git(bare, "merge-tree", "--write-tree", f"refs/heads/{branch}", f"refs/heads/{other}")


def _advance(bare: Path, branch: str, tree: str, parents: list[str], message: str) -> str:
    onto = [word for parent in parents for word in ("-p", parent)]
    commit = git(bare, "commit-tree", tree, *onto, "-m", message)
    git(bare, "update-ref", f"refs/heads/{branch}", commit)
    return commit
