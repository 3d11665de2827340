"""Passes whose cache is on a full or read-only disk. The tests mount a small tmpfs."""

import shutil
import subprocess
from collections.abc import Iterator
from copy import replace
from dataclasses import dataclass
from pathlib import Path

import pytest

from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings
from tests.abort.faults import small_disk
from tests.cli.shell import Team, create_team
from tests.reconcile.support.specs import serving


@dataclass(frozen=True)
class Disk:
    """A file system of 4 MB, and a service that keeps its cache there."""

    place: Path
    team: Team
    passes: ServiceJobs

    def tick(self) -> str:
        """Run a pass and return its error, or ""."""
        self.passes.poll_pipeline("default")
        return self.passes.board.pass_errors.get("default", "")

    def leave(self, free: int) -> None:
        """Fill the disk until only `free` bytes are left."""
        left = shutil.disk_usage(self.place).free - free
        (self.place / "ballast").write_bytes(b"\0" * max(left, 0))

    def remount(self, how: str) -> None:
        subprocess.run(["mount", "-o", f"remount,{how}", self.place], check=True)


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    place = tmp_path / "disk"
    place.mkdir()
    team = create_team(tmp_path)
    defaults = settings_from_urls(str(team.source), str(team.output), {"kthena": "v1.1"})
    settings = replace(defaults, cache=str(place / "cache"), listen=("127.0.0.1", 0))
    with small_disk(place):
        yield Disk(place, team, ServiceJobs(ActiveSettings(settings)))


@pytest.mark.slow
@pytest.mark.parametrize("free", [0, 20_000, 60_000, 150_000])
def test_a_full_disk_is_handled_and_the_first_pass_with_space_succeeds(disk: Disk, free: int) -> None:
    disk.team.commit({"chat.yaml": serving()})
    assert disk.tick() == ""
    disk.team.commit({"chat.yaml": serving(replicas=5), "other.yaml": serving("other")})
    disk.leave(free)
    assert "unexpected error" not in disk.tick()
    (disk.place / "ballast").unlink()
    assert disk.tick() == ""
    assert "replicas: 5" in disk.team.published()


def test_a_read_only_disk_is_reported_and_the_first_pass_after_it_succeeds(disk: Disk) -> None:
    disk.team.commit({"chat.yaml": serving()})
    assert disk.tick() == ""
    disk.team.commit({"chat.yaml": serving(replicas=5)})
    disk.remount("ro")
    assert "Read-only" in disk.tick()
    disk.remount("rw")
    assert disk.tick() == ""
    assert "replicas: 5" in disk.team.published()
