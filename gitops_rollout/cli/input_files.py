"""Read the files that a command is given."""

from pathlib import Path

from gitops_rollout.api.documents.load import Limits


def read_within_limit(path: Path, limits: Limits | None = None) -> bytes:
    """Read at most one byte more than a file may have, which is enough for `load` to refuse it."""
    with path.open("rb") as file:
        return file.read((limits or Limits()).file_bytes + 1)
