"""The directory of a bare clone: locked for one process, disposable, and checked for tampering.

In a healthy clone, HEAD and config have exactly the content written here, no `*.lock` file is left over, and
every object is either complete or absent. A clone that differs is emptied rather than repaired, and its owner
fetches again.
"""

import fcntl
import os
import re
import shutil
import time
from pathlib import Path

from gitops_rollout.api.errors import BadSettings, CloneBusy, CloneDamaged

_FILES = {
    "HEAD": "ref: refs/heads/none\n",
    "config": "[core]\n\trepositoryformatversion = 0\n\tfilemode = true\n\tbare = true\n",
}
# These files would make Git take objects, settings or history from elsewhere. The clone never has them.
_FORBIDDEN_FILES = ("commondir", "shallow", "objects/info/alternates", "info/grafts", "info/attributes")
_FOLDERS = ("objects/info", "objects/pack", "refs")
_STALE_FILES = re.compile(r".*\.(lock|keep)|(fast_import_crash|tmp_pack|tmp_idx)_.*", re.DOTALL)
_CLAIM = b"the folder beside this file is a clone of gitops-rollout and disposable\n"
"""Written into the lock file to record that the directory may be deleted."""
_LAYOUT = {"HEAD", "config", "objects", "refs", "packed-refs", "info"}
_MANY_PACKS = 50
_POLL_SECONDS = 0.05


class ForeignFolder(BadSettings):
    """The clone's directory holds files that gitops-rollout did not write. They are never deleted."""


class CacheUnwritable(CloneDamaged):
    """The disk that holds a clone is full or cannot be written."""

    def __init__(self, path: Path, why: str | None) -> None:
        disk = next(folder for folder in (path, *path.parents) if os.path.ismount(folder))
        super().__init__(
            f"the cache {path} on the disk mounted at {disk} cannot be written: {why}. Free space there, "
            "or name another folder with --cache"
        )


class Clone:
    """The directory of one clone, locked from `__init__` until `close`.

    The lock file is next to the directory, so the directory can be deleted while the lock is held. It also
    records that the directory belongs to gitops-rollout. Raises CloneBusy if another process holds the lock
    for longer than the timeout, CacheUnwritable on a disk error, and ForeignFolder if the directory holds
    other files.
    """

    def __init__(self, path: Path, timeout_seconds: float) -> None:
        self.path = path.absolute()
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            self._lock = os.open(self.sibling("lock"), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            raise CacheUnwritable(self.path, error.strerror) from error
        try:
            self._acquire_lock(time.monotonic() + timeout_seconds)
            self._claim_and_repair()
        except OSError as error:
            self.close()
            raise CacheUnwritable(self.path, error.strerror) from error
        except BaseException:
            self.close()
            raise

    def sibling(self, suffix: str) -> Path:
        """Return the path of an auxiliary file next to the clone's directory, such as its lock."""
        return self.path.with_name(f"{self.path.name}.{suffix}")

    def check_unmodified(self) -> None:
        """Raise CloneDamaged if the clone's configuration or layout was modified."""
        try:
            intact = self._is_unmodified()
        except OSError:
            intact = False
        if not intact:
            raise CloneDamaged(f"{self.path} was modified")

    def reset(self) -> None:
        """Delete everything and create an empty clone. Raises CacheUnwritable on a disk error."""
        try:
            if self.path.is_symlink() or self.path.is_file():
                self.path.unlink()
            elif self.path.exists():
                shutil.rmtree(self.path)
            for folder in _FOLDERS:
                (self.path / folder).mkdir(parents=True)
            for name, text in _FILES.items():
                (self.path / name).write_text(text, encoding="utf-8")
        except OSError as error:
            raise CacheUnwritable(self.path, error.strerror) from error

    def has_many_packs(self) -> bool:
        """Check whether there are so many pack files that reads become slow."""
        return sum(name.endswith(".pack") for name in os.listdir(self.path / "objects/pack")) > _MANY_PACKS

    def is_mostly_one_pack(self) -> bool:
        """Check whether the largest pack file holds over four fifths of the data."""
        sizes = [pack.stat().st_size for pack in self.path.glob("objects/pack/*.pack")]
        return max(sizes, default=0) > 0.8 * sum(sizes)

    def close(self) -> None:
        """Release the lock."""
        if self._lock >= 0:
            os.close(self._lock)
            self._lock = -1

    def _acquire_lock(self, deadline: float) -> None:
        while True:
            try:
                return fcntl.flock(self._lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                if time.monotonic() >= deadline:
                    raise CloneBusy(f"{self.path} is in use by another process") from None
            time.sleep(_POLL_SECONDS)

    def _claim_and_repair(self) -> None:
        intact = self._check_and_clean()
        if not intact and not self._is_disposable():
            raise ForeignFolder(f"{self.path} contains other files; choose an empty folder for the cache")
        os.pwrite(self._lock, _CLAIM, 0)
        if not intact:
            self.reset()

    def _is_disposable(self) -> bool:
        """Check whether the directory is empty or is a clone made by gitops-rollout.

        The claim in the lock file may have been damaged too. The clone is then recognized by its layout:
        unlike a user's repository, it has no branches, tags or hooks.
        """
        if os.pread(self._lock, len(_CLAIM), 0) == _CLAIM or not self.path.exists():
            return True
        if not self.path.is_dir():
            return False
        names, refs = set(os.listdir(self.path)), self.path / "refs"
        only_our_refs = not refs.is_dir() or set(os.listdir(refs)) <= {"remote", "gitops-rollout"}
        config = self.path / "config"
        our_config = config.is_file() and config.read_bytes() == _FILES["config"].encode()
        has_our_trace = our_config or self.sibling("askpass").exists() or (refs / "remote").is_dir()
        return not names or (names <= _LAYOUT and only_our_refs and has_our_trace)

    def _check_and_clean(self) -> bool:
        """Check the clone and delete stale temporary files; return whether it is usable."""
        try:
            self.check_unmodified()
            # This process holds the lock, so any lock or temporary file was left by a command that died.
            for folder, _, names in os.walk(self.path):
                for name in filter(_STALE_FILES.fullmatch, names):
                    os.unlink(os.path.join(folder, name))
        except OSError, CloneDamaged:
            return False
        return True

    def _is_unmodified(self) -> bool:
        return (
            all((self.path / folder).is_dir() for folder in _FOLDERS)
            and all((self.path / name).read_bytes() == text.encode() for name, text in _FILES.items())
            and not any((self.path / name).exists() for name in _FORBIDDEN_FILES)
        )
