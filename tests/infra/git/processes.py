"""Find the processes that a Git command left behind."""

from pathlib import Path


def find_processes(about: str) -> list[int]:
    """Return the IDs of the processes whose command line contains `about`."""
    pids = []
    for process in Path("/proc").iterdir():  # not `glob`, which can raise if a process ends meanwhile
        try:
            if process.name.isdigit() and about.encode() in (process / "cmdline").read_bytes():
                pids.append(int(process.name))
        except OSError:
            continue
    return pids
