"""Keep a cache folder private to the user: clones and parsed specs can hold the values of Secrets."""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

_GROUP_AND_OTHERS = 0o077


@contextmanager
def private_folder(folder: Path) -> Iterator[None]:
    """Make a folder inaccessible to other users on entry, and every file in it on exit.

    The folder's mode protects files while they are written; their own modes protect copies of them. A umask
    would be simpler, but Git would also apply it to a local output repository that others share. An existing
    parent keeps its mode, and errors are left to the code that uses the folder.
    """
    with suppress(OSError):
        folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        folder.mkdir(mode=0o700, exist_ok=True)
        _restrict(folder.resolve())
    try:
        yield
    finally:
        for parent, _, files in os.walk(os.path.realpath(folder)):
            for path in (parent, *(f"{parent}/{name}" for name in files)):
                _restrict(path)


def _restrict(path: Path | str) -> None:
    """Remove the permissions of group and others, except from links and from files of other users."""
    with suppress(OSError):
        status = os.lstat(path)
        if (
            status.st_mode & _GROUP_AND_OTHERS
            and status.st_uid == os.geteuid()
            and not stat.S_ISLNK(status.st_mode)
        ):
            Path(path).chmod(stat.S_IMODE(status.st_mode) & ~_GROUP_AND_OTHERS)
